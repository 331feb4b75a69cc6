"""Users' own scheduler plugins: Filter, Score, Reserve and Permit functions."""

import inspect
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import Any

import attrs

from kube_actors._base.callbacks import USER_ERRORS, check_function
from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.serialization import checked

logger = logging.getLogger(__name__)

SCORE_MAX = 100
EXTENSION_POINTS = {
    "filter": "filter",
    "score": "score",
    "reserve": "reserve",
    "unreserve": "reserve",
    "permit": "permit",
}
"""Each function of a plugin, and the extension point at which a profile enables it."""


class _Requested(dict[str, int]):
    """A node's total requests: 0 for a resource that no pod requests, and one "pods" per pod."""

    def __init__(self, state: NodeState) -> None:
        super().__init__(state.requested)
        self._pods = len(state.pods)

    def __missing__(self, resource: str) -> int:
        return self._pods if resource == "pods" else 0


class NodeView:
    """A node as a scheduler plugin sees it, including pods that are placed but not yet bound.

    Attributes:
        name: The node's name.
        labels: The node's labels.
        allocatable: Its allocatable resources by name, in millicores, bytes or counts. A
            resource that the node lacks is 0.
        requested: The total requests of its pods, in the same units; 0 if there are none.
    """

    def __init__(self, state: NodeState, objects: "ObjectSource") -> None:
        self.name = state.info.name
        self.labels: Mapping[str, str] = dict(state.info.labels)
        self.allocatable: Mapping[str, int] = Counter(state.info.allocatable)
        self.requested: Mapping[str, int] = _Requested(state)
        self._state = state
        self._objects = objects

    @property
    def object(self) -> Object:
        """The whole Node object, which is decoded on each access."""
        return self._objects.node(self.name) or {}

    @property
    def pods(self) -> list[Object]:
        """The Pod objects on the node, which are decoded on each access."""
        return list(filter(None, map(self._objects.pod, self._state.pods.values())))

    @property
    def all_nodes(self) -> "list[NodeView]":
        """Every node of the cluster as the scheduler sees it now, including this one."""
        return [NodeView(state, self._objects) for state in self._objects.node_states()]


@checked
@frozen
class SchedulerPlugin:
    """A scheduler plugin of your own. Its functions take a Pod (a dict) and a ``NodeView``.

    All but ``permit`` run in the scheduling cycle, so they must be quick and cannot be async. If
    one raises, the traceback is logged and the pod is tried again after its backoff.

    Args:
        name: The name by which a profile of a KubeSchedulerConfiguration enables it.
        filter: Returns None to accept the node, or a reason to reject it. The reason appears in the
            pod's ``FailedScheduling`` event. Preemption calls it again without the victims.
        score: Returns a score from 0 to 100 for a node that passed all filters.
        weight: Multiplies the score. A profile's ``weight`` overrides it.
        reserve: Called once the pod counts on its chosen node, before the next pod is scheduled.
            Returns None, or a reason to reject the pod.
        unreserve: Called if the pod is then not bound. It is called for every plugin in reverse
            order, even if an earlier plugin rejected the pod before this one's ``reserve`` ran.
        permit: Returns None to let the pod be bound, or a reason to reject it. It may be async;
            while it waits, the pod keeps its room on the node and other pods are scheduled.
        permit_timeout_s: The pod is rejected if ``permit`` takes longer than this.

    Raises:
        ValueError: It has no function, or its name, weight or timeout is invalid.
        TypeError: A function is async, or has the wrong signature.
    """

    name: str = attrs.field(validator=attrs.validators.matches_re(r"[A-Za-z][\w.-]*"))
    filter: Callable[[Object, NodeView], str | None] | None = attrs.field(
        default=None, kw_only=True
    )
    score: Callable[[Object, NodeView], float] | None = attrs.field(default=None, kw_only=True)
    weight: int = attrs.field(default=1, kw_only=True)
    reserve: Callable[[Object, NodeView], str | None] | None = attrs.field(
        default=None, kw_only=True
    )
    unreserve: Callable[[Object, NodeView], object] | None = attrs.field(default=None, kw_only=True)
    permit: Callable[[Object, NodeView], str | Awaitable[str | None] | None] | None = attrs.field(
        default=None, kw_only=True
    )
    permit_timeout_s: float = attrs.field(default=30.0, kw_only=True)

    def __attrs_post_init__(self) -> None:
        if all(getattr(self, name) is None for name in EXTENSION_POINTS):
            raise ValueError(
                f"the scheduler plugin {self.name} needs a filter or a score function, "
                "or one for reserve, unreserve or permit"
            )
        timeout_s: object = self.permit_timeout_s
        if not (isinstance(timeout_s, int | float) and timeout_s > 0):
            raise ValueError(
                f"permit_timeout_s must be a number of seconds above 0, not {timeout_s!r}"
            )
        if self.weight not in range(1, 101):
            raise ValueError(
                f"a plugin's weight must be an integer from 1 to 100, not {self.weight!r}"
            )
        for name in EXTENSION_POINTS:
            if (function := getattr(self, name)) is not None:
                what = f"{self.name}'s {name}"
                check_function(what, function, "pod", "node", may_await=name == "permit")


class PluginFailed(Exception):
    """A user's scheduler plugin raised an exception or returned an invalid value."""


@frozen
class ObjectSource:
    """Looks up the whole API objects behind the scheduler cache's compact records."""

    pod: Callable[[PodInfo], Object | None]
    node: Callable[[str], Object | None]
    node_states: Callable[[], Iterable[NodeState]]


@frozen
class Reservation:
    """A pod, the node on which it is assumed, and the plugins that reserve or permit it."""

    plugins: Sequence[SchedulerPlugin]
    pod: Object
    node: NodeState


class CustomPlugins:
    """Runs the user-written plugins of a pod's scheduling profile.

    ``plugins`` maps each profile's ``schedulerName`` to the plugins that it enables.
    """

    def __init__(
        self, plugins: Mapping[str, Sequence[SchedulerPlugin]], objects: ObjectSource
    ) -> None:
        self._plugins = plugins
        self._objects = objects
        self._logged: dict[tuple[str, str], str] = {}

    def filters(self, pod: PodInfo) -> list[Callable[[NodeState], FilterFailure | None]]:
        """Return the node filters for a pod. They raise PluginFailed.

        Each remembers its result per node, so that a function with changing results cannot
        contradict itself within one scheduling cycle.
        """
        chosen = [each for each in self._plugins.get(pod.scheduler_name, ()) if each.filter]
        whole = self._objects.pod(pod) if chosen else None
        return [cache(partial(self._filter, each, whole)) for each in chosen] if whole else []

    def scores(self, pod: PodInfo, nodes: Sequence[NodeState]) -> list[list[int]]:
        """Return each plugin's weighted scores for the nodes. Raises PluginFailed."""
        chosen = [each for each in self._plugins.get(pod.scheduler_name, ()) if each.score]
        whole = self._objects.pod(pod) if chosen else None
        if whole is None:
            return []
        return [[self._score(plugin, whole, node) for node in nodes] for plugin in chosen]

    def reservation(self, pod: PodInfo, node: NodeState) -> Reservation | None:
        """Prepare the Reserve and Permit calls for a pod; None if its profile has none."""
        enabled = self._plugins.get(pod.scheduler_name, ())
        chosen = [
            plugin for plugin in enabled if plugin.reserve or plugin.unreserve or plugin.permit
        ]
        whole = self._objects.pod(pod) if chosen else None
        return Reservation(chosen, whole, node) if whole else None

    def reserve(self, reservation: Reservation) -> str:
        """Run the Reserve functions, and return the first rejection or "". Raises PluginFailed."""
        pod, node = reservation.pod, reservation.node
        for plugin in reservation.plugins:
            if plugin.reserve is not None:
                reason = self._call(
                    plugin.name, "reserve", plugin.reserve, _check_reason, pod, node
                )
                if reason:
                    return f'rejected by "{plugin.name}" reserve plugin: {reason}'
        return ""

    def unreserve(self, reservation: Reservation) -> None:
        """Run all Unreserve functions in reverse order, even if one of them fails."""
        pod, node = reservation.pod, reservation.node
        for plugin in reversed(reservation.plugins):
            if plugin.unreserve is not None:
                with suppress(PluginFailed):
                    self._call(
                        plugin.name, "unreserve", plugin.unreserve, lambda _: None, pod, node
                    )

    async def permit(self, plugin: SchedulerPlugin, reservation: Reservation) -> str | None:
        """Run a plugin's Permit function, if any, and return its result. Raises PluginFailed."""
        if plugin.permit is None:
            return None
        try:
            result = plugin.permit(reservation.pod, NodeView(reservation.node, self._objects))
            reason = await result if inspect.isawaitable(result) else result
            _check_reason(reason)
        except USER_ERRORS as error:
            raise self._failed(plugin.name, "permit", reservation.node, error) from error
        return reason

    def _filter(
        self, plugin: SchedulerPlugin, pod: Object, node: NodeState
    ) -> FilterFailure | None:
        reason = self._call(plugin.name, "filter", plugin.filter, _check_reason, pod, node)
        return FilterFailure(plugin.name, (reason,), resolvable=True) if reason else None

    def _score(self, plugin: SchedulerPlugin, pod: Object, node: NodeState) -> int:
        score: float = self._call(plugin.name, "score", plugin.score, _check_score, pod, node)
        return round(score * plugin.weight)

    def _call(
        self,
        name: str,
        point: str,
        function: Any,
        check: Callable[[object], None],
        pod: Object,
        node: NodeState,
    ) -> Any:
        try:
            result = function(pod, NodeView(node, self._objects))
            check(result)
        except USER_ERRORS as error:
            raise self._failed(name, point, node, error) from error
        return result

    def _failed(self, name: str, point: str, node: NodeState, error: BaseException) -> PluginFailed:
        message = f'running "{name}" {point} plugin: {type(error).__name__}: {error}'
        if self._logged.get((name, point)) != message:
            self._logged[name, point] = message
            text = "scheduler plugin %s failed on node %s"
            logger.error(text, name, node.info.name, exc_info=error)
        return PluginFailed(message)


def _check_reason(reason: object) -> None:
    if reason is not None and not isinstance(reason, str):
        raise TypeError(f"the function must return None or a reason as a string, not {reason!r}")


def _check_score(score: object) -> None:
    if not isinstance(score, int | float) or not 0 <= score <= SCORE_MAX:
        raise ValueError(f"a score must be a number from 0 to {SCORE_MAX}, not {score!r}")
