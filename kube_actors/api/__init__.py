"""The Kubernetes API model: kinds, schemas, defaults, validation, selectors, patches and errors.

Everything here is pure: no waiting, clock, randomness or disk access (except for the schema data,
which is read once on first use). Objects are plain JSON dictionaries and are never mutated: a
result shares its unchanged parts with the input.

The top-level modules also cover names, quantities, taints, discovery documents, copy-on-write,
interning and caches.
"""

from kube_actors.api import discovery, errors, names
from kube_actors.api.addresses import (
    CNI_LABEL,
    ip_family,
    ipv6_counterpart,
    is_ip_address,
    stacked,
    untwinned,
    with_port,
)
from kube_actors.api.amounts import (
    Amounts,
    in_units,
    pod_amounts,
    pod_requests,
    quality_of_service,
    read_amounts,
)
from kube_actors.api.causes import Cause, aggregate, quote, without_values
from kube_actors.api.conditions import (
    Condition,
    drop_condition,
    find_condition,
    has_condition,
    is_true,
    new_condition,
    set_condition,
)
from kube_actors.api.containers import (
    HostPort,
    allocated_spec,
    container_statuses,
    containers_of,
    host_ports_of,
    is_sidecar,
    ports_collide,
    resources_by_name,
    running_containers,
    with_resources,
)
from kube_actors.api.copy_on_write import dropped, only
from kube_actors.api.device_claims import DEVICE_FINALIZER, device_claims_of
from kube_actors.api.discovery import paths
from kube_actors.api.errors import (
    StatusError,
    forbidden,
    from_status,
    service_unavailable,
    unauthorized,
)
from kube_actors.api.jsonpath import JsonPath, JsonPathError, MissingElement, parse_jsonpath
from kube_actors.api.kinds import (
    BETA,
    BUILTIN,
    CORE_EVENT_FIELDS,
    Custom,
    Definition,
    Group,
    Kind,
    Kinds,
    Object,
    Propagation,
    Subresource,
    UnknownKind,
    subresource_kind,
)
from kube_actors.api.names import decimal_of
from kube_actors.api.node_labels import restricted_labels
from kube_actors.api.quantities import MalformedQuantity, is_quantity, parse_quantity
from kube_actors.api.releases import (
    DEFAULT_RELEASE,
    OLDEST_RELEASE,
    SUPPORTED_VERSIONS,
    Release,
    release_of,
)
from kube_actors.api.resource_versions import RESTORE_STEP, restored_between
from kube_actors.api.script_annotations import annotation_seconds
from kube_actors.api.sharing import remembered, shared_condition, shared_labels
from kube_actors.api.simulated import (
    KWOK_NODE,
    RUNTIME_LABEL,
    SIMULATE_PREFIX,
    is_remote,
    is_simulated_node,
    is_simulated_pod,
    simulated_ingress,
)
from kube_actors.api.taints import (
    HEALTHY_CONDITIONS,
    NOT_READY,
    OUT_OF_SERVICE,
    UNREACHABLE,
    UNSCHEDULABLE,
    Taint,
    Toleration,
    repelled,
    taints_of,
    tolerations_of,
)

__all__ = [
    "BUILTIN",
    "Cause",
    "Kind",
    "Kinds",
    "Object",
    "Propagation",
    "StatusError",
    "UnknownKind",
    "find_condition",
    "has_condition",
    "parse_quantity",
    "set_condition",
]
