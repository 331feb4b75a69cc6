"""Build the default RBAC roles and bindings from their tables. Pure."""

from collections.abc import Iterable

from kube_actors.api import Object
from kube_actors.api.selectors import aggregated_rules
from kube_actors.apiserver.auth import RBAC_GROUP
from kube_actors.apiserver.bootstrap.policy.bindings import (
    CLUSTER_BINDINGS,
    NAMESPACE_BINDINGS,
    OTHER_ROLES,
)
from kube_actors.apiserver.bootstrap.policy.cluster_roles import (
    COMPONENTS,
    GENERAL,
    USER_FACING,
)
from kube_actors.apiserver.bootstrap.policy.controller_roles import CONTROLLERS
from kube_actors.apiserver.bootstrap.policy.namespace_roles import KUBE_PUBLIC, KUBE_SYSTEM
from kube_actors.apiserver.bootstrap.policy.table import read_table

_AGGREGATE = "rbac.authorization.k8s.io/aggregate-to-"
# The aggregated ClusterRoles, each with the role that it is aggregated into.
_GATHERING = (("view", "edit"), ("edit", "admin"), ("admin", ""))
_CONTROLLER = "system:controller:"
_METRICS = "system:aggregated-metrics-reader"


def policy_objects() -> list[Object]:
    """Return the default ClusterRoles, then the Roles, then the bindings of both."""
    return [*_with_gathering(list(_cluster_roles())), *_roles(), *_bindings()]


def _object(kind: str, name: str, namespace: str = "", **fields: object) -> Object:
    metadata: Object = {"name": name}
    if namespace:
        metadata["namespace"] = namespace
    metadata["labels"] = {"kubernetes.io/bootstrapping": "rbac-defaults"}
    metadata["annotations"] = {"rbac.authorization.kubernetes.io/autoupdate": "true"}
    return {"apiVersion": f"{RBAC_GROUP}/v1", "kind": kind, "metadata": metadata, **fields}


def _cluster_roles() -> Iterable[Object]:
    for table in (USER_FACING, GENERAL, COMPONENTS):
        for name, rules in read_table(table).items():
            role = _object("ClusterRole", name, rules=rules)
            target = "view" if name == _METRICS else name.removeprefix("system:aggregate-to-")
            if target != name:
                role["metadata"]["labels"][_AGGREGATE + target] = "true"
            yield role
    for name, rules in read_table(CONTROLLERS).items():
        yield _object("ClusterRole", _CONTROLLER + name, rules=rules)


def _with_gathering(roles: list[Object]) -> list[Object]:
    """Add the aggregated ClusterRoles (view, edit, admin) with their rules already filled in.

    They then work before the aggregation controller runs, and a new cluster needs fewer writes.
    """
    for name, above in _GATHERING:
        selectors = [{"matchLabels": {_AGGREGATE + name: "true"}}]
        known = [
            (role["metadata"]["name"], role["metadata"]["labels"], role["rules"]) for role in roles
        ]
        role = _object(
            "ClusterRole",
            name,
            aggregationRule={"clusterRoleSelectors": selectors},
            rules=aggregated_rules(name, selectors, known),
        )
        if above:
            role["metadata"]["labels"][_AGGREGATE + above] = "true"
        roles.append(role)
    return roles


def _roles() -> Iterable[Object]:
    for namespace, table in (("kube-public", KUBE_PUBLIC), ("kube-system", KUBE_SYSTEM)):
        for name, rules in read_table(table).items():
            yield _object("Role", name, namespace, rules=rules)


def _bindings() -> Iterable[Object]:
    for name, subjects in CLUSTER_BINDINGS.items():
        yield _binding(name, subjects)
    for name in read_table(CONTROLLERS):
        yield _binding(_CONTROLLER + name, (f"ServiceAccount {name}",))
    for namespace, bindings in NAMESPACE_BINDINGS.items():
        for name, subjects in bindings.items():
            yield _binding(name, subjects, namespace)


def _binding(name: str, subjects: Iterable[str], namespace: str = "") -> Object:
    role = OTHER_ROLES.get(name, name)
    kind = "Role" if namespace else "ClusterRole"
    binding = _object(
        f"{kind}Binding",
        name,
        namespace,
        roleRef={"apiGroup": RBAC_GROUP, "kind": kind, "name": role},
    )
    if subjects:
        binding["subjects"] = [_subject(subject) for subject in subjects]
    return binding


def _subject(text: str) -> Object:
    kind, name = text.split()
    if kind == "ServiceAccount":
        return {"kind": kind, "name": name, "namespace": "kube-system"}
    return {"apiGroup": RBAC_GROUP, "kind": kind, "name": name}
