"""Compile FlowSchemas and PriorityLevelConfigurations into a classifier and seat limits. Pure."""

import math
from collections.abc import Iterable, Mapping

from kube_actors.api import Object
from kube_actors.api.defaults import EXEMPT, MANDATORY, flow_control_objects
from kube_actors.apiserver.flow_control.schemas import (
    Flow,
    distinguisher,
    in_order,
    matches,
    shuffle_shard,
)
from kube_actors.apiserver.flow_control.seats import Limits
from kube_actors.apiserver.request import User
from kube_actors.apiserver.target import Target

GROUP = "flowcontrol.apiserver.k8s.io"
FLOWS_KEPT = 4096
"""The size of the cache of classification results."""
_WIDEST = 10
_WIDEST_PART = 0.15


class FlowControlConfig:
    """The compiled FlowSchemas and priority levels of API Priority and Fairness.

    ``limits`` holds each priority level's seat limits, and ``flow`` classifies a request.
    """

    def __init__(self, levels: Mapping[str, Object], schemas: list[Object], seats: int) -> None:
        self.limits = _limits(levels, seats)
        self._levels = levels
        self._schemas = schemas
        self._flows: dict[tuple[object, ...], Flow] = {}

    def flow(self, user: User, target: Target) -> Flow:
        """Classify a request into a flow by the first FlowSchema that matches it.

        If none matches, the last FlowSchema is used.
        """
        key = (
            user.name,
            user.groups,
            target.verb,
            target.group,
            target.resource,
            target.subresource,
            target.namespace,
            "" if target.resource else target.path,
        )
        found = self._flows.get(key)
        if found is None:
            if len(self._flows) >= FLOWS_KEPT:
                self._flows.clear()
            found = self._flows[key] = self._find(user, target)
        return found

    def _find(self, user: User, target: Target) -> Flow:
        matching = (schema for schema in self._schemas if matches(schema, user, target))
        schema = next(matching, self._schemas[-1])
        name, level = schema["metadata"]["name"], _level_of(schema)
        queuing = _queuing(self._levels[level])
        hand: tuple[int, ...] = ()
        flow_distinguisher = distinguisher(schema, user, target)
        if queuing:
            hand = shuffle_shard(name, flow_distinguisher, queuing["queues"], queuing["handSize"])
        headers = (
            (b"x-kubernetes-pf-flowschema-uid", _uid(schema)),
            (b"x-kubernetes-pf-prioritylevel-uid", _uid(self._levels[level])),
        )
        return Flow(name, level, hand, headers, f"{name}/{flow_distinguisher}")


def configured(
    levels: Iterable[Object], schemas: Iterable[Object], seats: int
) -> FlowControlConfig:
    """Compile the configuration, dividing ``seats`` among the priority levels.

    FlowSchemas whose level does not exist are skipped; mandatory objects are always included.
    """
    found = {"PriorityLevelConfiguration": _named(levels), "FlowSchema": _named(schemas)}
    for obj in flow_control_objects():
        if obj["metadata"]["name"] in MANDATORY:
            found[obj["kind"]].setdefault(obj["metadata"]["name"], obj)
    there = found["PriorityLevelConfiguration"]
    used = [schema for schema in found["FlowSchema"].values() if _level_of(schema) in there]
    return FlowControlConfig(there, in_order(used), seats)


def _named(objects: Iterable[Object]) -> dict[str, Object]:
    return {obj["metadata"]["name"]: obj for obj in objects}


def _level_of(schema: Object) -> str:
    name: str = schema["spec"]["priorityLevelConfiguration"]["name"]
    return name


def _uid(obj: Object) -> bytes:
    uid: str = obj["metadata"].get("uid", "")
    return uid.encode()


def _queuing(level: Object) -> Object:
    limited = level["spec"].get("limited") or {}
    queuing: Object = (limited.get("limitResponse") or {}).get("queuing") or {}
    return queuing


def _limits(levels: Mapping[str, Object], seats: int) -> dict[str, Limits]:
    specs = {name: _shared(level) for name, level in levels.items()}
    shares = sum(spec.get("nominalConcurrencyShares", 0) for spec in specs.values()) or 1
    found = {}
    for name, spec in specs.items():
        nominal = math.ceil(seats * spec.get("nominalConcurrencyShares", 0) / shares)
        lent = _part(nominal, spec.get("lendablePercent", 0))
        limit = spec.get("borrowingLimitPercent")
        most = nominal + (seats if limit is None else _part(nominal, limit))
        queuing = _queuing(levels[name])
        # Cap a request's seats so that the flow's other queues still get some, even on a small
        # server.
        widest = min(
            _WIDEST,
            math.ceil(nominal * _WIDEST_PART),
            nominal // queuing.get("handSize", 1),
        )
        length = queuing.get("queueLengthLimit", 0)
        found[name] = Limits(
            nominal, nominal - lent, most, max(1, widest), length, exempt=name == EXEMPT
        )
    return found


def _shared(level: Object) -> Object:
    spec: Object = level["spec"]
    found: Object = spec.get("limited") or spec.get("exempt") or {}
    return found


def _part(whole: int, percent: int) -> int:
    return math.floor(whole * percent / 100 + 0.5)
