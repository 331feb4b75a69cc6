"""The RBAC rules that a user's controller needs, and the manifests that grant them. All pure."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import Final

from kube_actors._base.frozen import frozen
from kube_actors._base.near_miss import did_you_mean
from kube_actors.api import BUILTIN, Kinds, Object, UnknownKind
from kube_actors.api.resource_classes import definition_of, is_official, resource_name

_RBAC: Final = "rbac.authorization.k8s.io"
_READ: Final = ("get", "list", "watch")
_CHANGE: Final = ("update", "patch")
_FIELDS: Final = ("apiGroups", "resources", "verbs", "resourceNames", "nonResourceURLs")
_EXAMPLE: Final = '{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}'
_QUALIFIED: Final = re.compile(
    r"(?P<plural>[a-z0-9-]+)\.(v[0-9]+((alpha|beta)[0-9]+)?\.)?(?P<group>[a-z0-9-]+\.[a-z0-9.-]+)"
)


@frozen
class Resource:
    """A kind as RBAC names it. ``is_namespaced`` is False if its scope is unknown."""

    group: str
    plural: str
    is_namespaced: bool
    is_built_in: bool = False


@frozen
class Grant:
    """A PolicyRule that holds in one namespace, or in the whole cluster if that is ""."""

    namespace: str
    rule: Object


def checked_rules(rules: Iterable[Mapping[str, Sequence[str]]]) -> tuple[Object, ...]:
    """Return copies of a user's PolicyRules. Raises ValueError for one that could allow nothing."""
    copies = []
    for index, rule in enumerate(rules):
        for key, values in rule.items():
            if key not in _FIELDS:
                hint = did_you_mean(key, _FIELDS)
                raise ValueError(f"rules[{index}] has the unknown field {key!r}{hint}")
            if isinstance(values, str):
                raise ValueError(f"rules[{index}]: {key} takes a list: write [{values!r}]")
        given = {key for key, values in rule.items() if values}
        is_for_resources = given - {"resourceNames"} == {"apiGroups", "resources", "verbs"}
        if not is_for_resources and given != {"nonResourceURLs", "verbs"}:
            raise ValueError(
                f"rules[{index}] needs apiGroups, resources and verbs, as in {_EXAMPLE}, or only "
                "nonResourceURLs and verbs"
            )
        copies.append({key: list(values) for key, values in rule.items()})
    return tuple(copies)


def resource_of(kind: str | type, classes: Iterable[type], served: Kinds | None = None) -> Resource:
    """Find a kind's resource, among the built-in kinds and ``classes``, or in its qualified name.

    ``served``, the result of discovery, is the last resort: the rules that a test has run under are
    then those of the manifests, if there can be manifests. Raises ValueError.
    """
    if isinstance(kind, type) and not is_official(kind):
        spec = definition_of(kind)["spec"]
        return Resource(spec["group"], spec["names"]["plural"], spec["scope"] == "Namespaced")
    kind = resource_name(kind)
    with suppress(UnknownKind):
        found = BUILTIN.find(kind)
        return Resource(found.group, found.plural, found.namespaced, is_built_in=True)
    for cls in classes:
        names = definition_of(cls)["spec"]["names"]
        if kind.lower() in (names["plural"], names["kind"].lower(), *names["shortNames"]):
            return resource_of(cls, ())
    if qualified := _QUALIFIED.fullmatch(kind):
        return Resource(qualified["group"], qualified["plural"], is_namespaced=False)
    if served is None:
        raise ValueError(
            f"a role needs the API group of the kind {kind!r}: write PLURAL.GROUP, such as "
            "'certificates.cert-manager.io', or pass its custom_resource class"
        )
    found = served.find(kind)
    return Resource(found.group, found.plural, found.namespaced)


def reconcile_grants(
    reconciled: Resource,
    owned: Sequence[Resource],
    watched: Sequence[Resource],
    rules: Sequence[Object],
    *,
    namespace: str | None,
    has_finalizer: bool,
) -> Iterator[Grant]:
    """Yield the RBAC rules that a controller's reconcile loop needs, then the user's ``rules``.

    ``namespace`` is the only one that the controller watches, if any.
    """
    # The children and Events of a cluster-scoped object may be in any namespace.
    scope = namespace or "" if reconciled.is_namespaced else ""

    def grant(resource: Resource, verbs: Sequence[str], subresource: str = "") -> Grant:
        rule = _rule(resource.group, resource.plural + subresource, verbs)
        return Grant(scope if resource.is_namespaced else "", rule)

    # A controller that only follows a built-in kind, such as Secrets, gets no right to change it.
    is_changed = has_finalizer or not reconciled.is_built_in
    yield grant(reconciled, _READ + _CHANGE if is_changed else _READ)
    yield grant(reconciled, ("get", *_CHANGE), "/status")
    if owned:
        # OwnerReferencesPermissionEnforcement, as on OpenShift, asks this of blockOwnerDeletion.
        yield grant(reconciled, ("update",), "/finalizers")
    for resource in owned:
        yield grant(resource, (*_READ, "create", *_CHANGE, "delete"))
    for resource in watched:
        yield grant(resource, _READ)
    yield Grant(scope, _rule("", "events", ("create", "patch")))
    for rule in rules:
        yield Grant("" if _is_cluster_scoped(rule) else scope, rule)


def election_grants(namespace: str, lease: str) -> list[Grant]:
    """Return the RBAC rules for leader election. RBAC cannot limit a ``create`` to one name."""
    create = _rule("coordination.k8s.io", "leases", ("create",))
    renew = {**create, "resourceNames": [lease], "verbs": ["get", "update"]}
    return [Grant(namespace, create), Grant(namespace, renew)]


def account_manifests(
    name: str, namespace: str, lease: str, grants: Iterable[Grant]
) -> list[Object]:
    """Return a ServiceAccount, and the roles and bindings that give it ``grants``."""
    by_namespace: dict[str, list[Object]] = {}
    for grant in grants:
        by_namespace.setdefault(grant.namespace, []).append(deepcopy(grant.rule))
    account = {"name": name, "namespace": namespace}
    manifests: list[Object] = [{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account}]
    # A bare name could overwrite a role such as "view", or that of another copy.
    role = f"controller:{namespace}:{lease}"
    for scope, rules in by_namespace.items():
        kind = "Role" if scope else "ClusterRole"
        metadata = {"name": role, "namespace": scope} if scope else {"name": role}
        manifests += (
            {"apiVersion": f"{_RBAC}/v1", "kind": kind, "metadata": metadata, "rules": rules},
            {
                "apiVersion": f"{_RBAC}/v1",
                "kind": f"{kind}Binding",
                "metadata": dict(metadata),
                "roleRef": {"apiGroup": _RBAC, "kind": kind, "name": role},
                "subjects": [{"kind": "ServiceAccount", **account}],
            },
        )
    return manifests


def _rule(group: str, resource: str, verbs: Iterable[str]) -> Object:
    return {"apiGroups": [group], "resources": [resource], "verbs": list(verbs)}


def _is_cluster_scoped(rule: Object) -> bool:
    """Check whether a rule names something that a namespaced Role cannot grant."""
    plurals = {resource.partition("/")[0] for resource in rule.get("resources", ())}
    return bool(rule.get("nonResourceURLs")) or any(
        kind.plural in plurals and kind.group in rule["apiGroups"] and not kind.namespaced
        for kind in BUILTIN.all()
    )
