"""API Priority and Fairness: the mandatory and suggested priority levels and FlowSchemas.

Source: Kubernetes 1.37, API Priority and Fairness, "Defaults".
"""

from collections.abc import Iterator

from kube_actors.api.kinds import Object

API_VERSION = "flowcontrol.apiserver.k8s.io/v1"
AUTO_UPDATE = "apf.kubernetes.io/autoupdate-spec"
EXEMPT, CATCH_ALL = "exempt", "catch-all"
MANDATORY = (EXEMPT, CATCH_ALL)
"""Priority levels and FlowSchemas with these names always exist, exactly as defined here."""

_EVERYBODY = ("system:unauthenticated", "system:authenticated")
_NODES = ("system:nodes",)
_CONTROLLERS, _SCHEDULER = "system:kube-controller-manager", "system:kube-scheduler"
_BY_USER, _BY_NAMESPACE = "ByUser", "ByNamespace"

# Concurrency shares, lendable percent, number of queues, and shuffle sharding hand size.
_QUEUEING = {
    "system": (30, 33, 64, 6),
    "node-high": (40, 25, 64, 6),
    "leader-election": (10, 0, 16, 4),
    "workload-high": (40, 50, 128, 6),
    "workload-low": (100, 90, 128, 6),
    "global-default": (20, 50, 128, 6),
}
_QUEUE_LENGTH = 50


def flow_control_objects() -> Iterator[Object]:
    """Yield the default PriorityLevelConfigurations, and then the default FlowSchemas."""
    exempt = {"nominalConcurrencyShares": 0, "lendablePercent": 0}
    yield _object("PriorityLevelConfiguration", EXEMPT, {"type": "Exempt", "exempt": exempt})
    yield _level(CATCH_ALL, 5, 0, {"type": "Reject"})
    for name, (shares, lent, queues, hand) in _QUEUEING.items():
        queuing = {"queues": queues, "handSize": hand, "queueLengthLimit": _QUEUE_LENGTH}
        yield _level(name, shares, lent, {"type": "Queue", "queuing": queuing})
    yield from _schemas()


def _schemas() -> Iterator[Object]:
    everything = [_resources()], [_urls("*")]
    probes = [_urls("/healthz", "/readyz", "/livez", verb="get")]
    leases = _resources("coordination.k8s.io", "leases", cluster=False)
    elections = {**leases, "verbs": ["get", "create", "update"]}
    own = _resources("", "nodes", "nodes/status")
    masters, accounts = _groups("system:masters"), _groups("system:serviceaccounts")
    components = [*_users(_CONTROLLERS, _SCHEDULER), _SYSTEM_ACCOUNTS]
    yield _schema(EXEMPT, EXEMPT, 1, "", masters, *everything)
    yield _schema("probes", EXEMPT, 2, "", _groups(*_EVERYBODY), [], probes)
    yield _schema(
        "system-leader-election", "leader-election", 100, _BY_USER, components, [elections]
    )
    yield _schema("system-node-high", "node-high", 400, _BY_USER, _groups(*_NODES), [own, leases])
    yield _schema("system-nodes", "system", 500, _BY_USER, _groups(*_NODES), *everything)
    for name in (_CONTROLLERS, _SCHEDULER):
        short, users = name.removeprefix("system:"), _users(name)
        yield _schema(short, "workload-high", 800, _BY_NAMESPACE, users, *everything)
    yield _schema(
        "kube-system-service-accounts",
        "workload-high",
        900,
        _BY_NAMESPACE,
        [_SYSTEM_ACCOUNTS],
        *everything,
    )
    yield _schema("service-accounts", "workload-low", 9000, _BY_USER, accounts, *everything)
    for name, precedence in (("global-default", 9900), (CATCH_ALL, 10000)):
        yield _schema(name, name, precedence, _BY_USER, _groups(*_EVERYBODY), *everything)


def _object(kind: str, name: str, spec: Object) -> Object:
    metadata = {"name": name, "annotations": {AUTO_UPDATE: "true"}}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}


def _level(name: str, shares: int, lent: int, response: Object) -> Object:
    limited = {
        "nominalConcurrencyShares": shares,
        "lendablePercent": lent,
        "limitResponse": response,
    }
    return _object("PriorityLevelConfiguration", name, {"type": "Limited", "limited": limited})


def _schema(
    name: str,
    level: str,
    precedence: int,
    distinguisher: str,
    subjects: list[Object],
    resources: list[Object],
    urls: list[Object] | None = None,
) -> Object:
    rule: Object = {"subjects": subjects}
    if resources:
        rule["resourceRules"] = resources
    if urls:
        rule["nonResourceRules"] = urls
    spec: Object = {
        "priorityLevelConfiguration": {"name": level},
        "matchingPrecedence": precedence,
        "rules": [rule],
    }
    if distinguisher:
        spec["distinguisherMethod"] = {"type": distinguisher}
    return _object("FlowSchema", name, spec)


def _groups(*names: str) -> list[Object]:
    return [{"kind": "Group", "group": {"name": name}} for name in names]


def _users(*names: str) -> list[Object]:
    return [{"kind": "User", "user": {"name": name}} for name in names]


_SYSTEM_ACCOUNTS: Object = {
    "kind": "ServiceAccount",
    "serviceAccount": {"name": "*", "namespace": "kube-system"},
}


def _resources(group: str = "*", *resources: str, cluster: bool = True) -> Object:
    rule: Object = {
        "verbs": ["*"],
        "apiGroups": [group],
        "resources": list(resources) or ["*"],
        "namespaces": ["*"],
    }
    return {**rule, "clusterScope": True} if cluster else rule


def _urls(*urls: str, verb: str = "*") -> Object:
    return {"verbs": [verb], "nonResourceURLs": list(urls)}
