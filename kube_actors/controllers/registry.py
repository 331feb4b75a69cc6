"""Registry of all built-in controllers, in start order."""

from collections.abc import Sequence
from functools import cache
from typing import Any

from kube_actors.controllers.access.bootstrap_tokens import BOOTSTRAP_SIGNER, TOKEN_CLEANER
from kube_actors.controllers.access.clusterrole_aggregation import CLUSTERROLE_AGGREGATION
from kube_actors.controllers.access.policy_types import POLICY_TYPES
from kube_actors.controllers.access.secret_tokens import secret_tokens
from kube_actors.controllers.autoscaling.autoscaler import AUTOSCALER, AUTOSCALER_TO_ZERO
from kube_actors.controllers.certificates.requests import certificate_requests
from kube_actors.controllers.config import ControllersConfig
from kube_actors.controllers.custom import CustomController
from kube_actors.controllers.definitions.cleanup import DEFINITION_CLEANUP
from kube_actors.controllers.definitions.migration import STORAGE_MIGRATION
from kube_actors.controllers.definitions.naming import DEFINITION_NAMING
from kube_actors.controllers.devices.reservations import DEVICE_RESERVATIONS
from kube_actors.controllers.devices.templates import DEVICE_CLAIMS
from kube_actors.controllers.garbage import GARBAGE_COLLECTOR, paced_collector
from kube_actors.controllers.loop import Controller
from kube_actors.controllers.namespaces.deletion import NAMESPACE
from kube_actors.controllers.namespaces.quota import RESOURCE_QUOTA
from kube_actors.controllers.namespaces.root_ca import root_ca_publisher
from kube_actors.controllers.namespaces.serviceaccount import SERVICE_ACCOUNT
from kube_actors.controllers.nodes import (
    NODE_EVICTION,
    NODE_TTL,
    TAINT_EVICTION,
    Grace,
    node_ipam,
    node_lifecycle,
    pod_garbage_collector,
)
from kube_actors.controllers.services.endpoints import ENDPOINTS
from kube_actors.controllers.services.endpointslice import ENDPOINTSLICE
from kube_actors.controllers.services.mirroring import ENDPOINTSLICE_MIRRORING
from kube_actors.controllers.services.service_cidrs import SERVICE_CIDRS
from kube_actors.controllers.storage.attachment import ATTACH_DETACH
from kube_actors.controllers.storage.binder import VOLUME_BINDER
from kube_actors.controllers.storage.ephemeral import EPHEMERAL_VOLUMES
from kube_actors.controllers.storage.protection import PV_PROTECTION, PVC_PROTECTION, VAC_PROTECTION
from kube_actors.controllers.switches import LOAD_BALANCER, switched_on
from kube_actors.controllers.workloads.cronjob import CRONJOB
from kube_actors.controllers.workloads.daemonset.daemonset import DAEMONSET
from kube_actors.controllers.workloads.deployment.deployment import DEPLOYMENT
from kube_actors.controllers.workloads.disruption import DISRUPTION
from kube_actors.controllers.workloads.job.job import JOB
from kube_actors.controllers.workloads.job.tracking import JOB_TRACKING
from kube_actors.controllers.workloads.job.ttl_after_finished import TTL_AFTER_FINISHED
from kube_actors.controllers.workloads.replicaset import REPLICASET, REPLICATION
from kube_actors.controllers.workloads.statefulset.statefulset import STATEFULSET


def controllers(config: ControllersConfig) -> tuple[Controller[Any], ...]:
    """Create the built-in controllers, or just those named in ``config.only`` if it is set.

    Raises ValueError if one of those names is unknown.
    """
    grace = Grace(config.node_grace_s, config.node_startup_grace_s, config.node_monitor_s)
    everything: tuple[Controller[Any], ...] = (
        SERVICE_ACCOUNT,
        root_ca_publisher(config.root_certificate),
        NAMESPACE,
        RESOURCE_QUOTA,
        DEPLOYMENT,
        REPLICASET,
        REPLICATION,
        ENDPOINTSLICE,
        ENDPOINTS,
        ENDPOINTSLICE_MIRRORING,
        SERVICE_CIDRS,
        node_lifecycle(grace, config.lazy_leases.observer() if config.lazy_leases else None),
        NODE_EVICTION,
        TAINT_EVICTION,
        pod_garbage_collector(config.terminated_pods_max, config.node_quarantine_s),
        STATEFULSET,
        DAEMONSET,
        JOB,
        JOB_TRACKING,
        TTL_AFTER_FINISHED,
        CRONJOB,
        DISRUPTION,
        PVC_PROTECTION,
        PV_PROTECTION,
        AUTOSCALER_TO_ZERO if "HPAScaleToZero" in config.feature_gates else AUTOSCALER,
        CLUSTERROLE_AGGREGATION,
        POLICY_TYPES,
        secret_tokens(config.sign_token, config.root_certificate),
        TOKEN_CLEANER,
        BOOTSTRAP_SIGNER,
        DEFINITION_NAMING,
        DEFINITION_CLEANUP,
        certificate_requests(config.sign),
        VOLUME_BINDER,
        EPHEMERAL_VOLUMES,
        ATTACH_DETACH,
        VAC_PROTECTION,
        DEVICE_CLAIMS,
        DEVICE_RESERVATIONS,
        node_ipam(config.dual_stack, config.ipv6_alone),
        NODE_TTL,
        STORAGE_MIGRATION,
        paced_collector(GARBAGE_COLLECTOR) if config.paced else GARBAGE_COLLECTOR,
    )
    if not config.only:
        return everything
    known = {controller.name: controller for controller in everything}
    unknown = [name for name in config.only if name not in known]
    if unknown:
        raise ValueError(f"no such controller: {', '.join(unknown)}; there are {', '.join(known)}")
    return tuple(known[name] for name in config.only)


def enabled_controllers(changes: Sequence[CustomController | str]) -> frozenset[str]:
    """Return the names of the built-in controllers that the strings in ``changes`` leave on.

    Raises ValueError for an item that is neither a switch nor a ``CustomController``.
    """
    for change in changes:
        if not isinstance(change, CustomController | str):
            raise ValueError(f"{change!r} is neither a CustomController nor a controller's name")
    return switched_on([each for each in changes if isinstance(each, str)], _names())


@cache
def _names() -> tuple[str, ...]:
    built_in = controllers(ControllersConfig(1, ("apiserver/1",)))
    return (*(each.name for each in built_in), LOAD_BALANCER)


def select_controllers(
    config: ControllersConfig, changes: Sequence[CustomController | str]
) -> tuple[Controller[Any] | CustomController, ...]:
    """Return the controllers that a controller manager runs: the built-in ones, with changes.

    A ``CustomController`` is added, and replaces a built-in controller of the same name. Strings
    switch built-in controllers on and off, as in kube-controller-manager's ``--controllers``.
    Raises ValueError for a wrong switch, and for two custom controllers with one name.
    """
    enabled = enabled_controllers(changes)
    chosen: dict[str, Controller[Any] | CustomController] = {
        each.name: each for each in controllers(config) if each.name in enabled
    }
    for change in changes:
        if isinstance(change, CustomController):
            if isinstance(chosen.get(change.name), CustomController):
                raise ValueError(f"two controllers are named {change.name!r}: rename one")
            chosen[change.name] = change
    return tuple(chosen.values())
