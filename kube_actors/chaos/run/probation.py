"""How long a restarted server must stay up before it counts as recovered. Pure.

Readiness alone is not enough: a server that crashes shortly after each start is still ready for
most of the time. So each container that starts during or after the faults is on probation: it must
run for ``PROBATION_S``, and for longer than any earlier instance of it that started since the
faults began.
"""

from collections.abc import Callable, Collection, Iterator
from datetime import datetime
from typing import Final, NamedTuple

from kube_actors.api import Object
from kube_actors.chaos.plan import Objects, name_of, pods_by_workload

PROBATION_S: Final = 50.0
_MARGIN_S: Final = 10.0


class _Server(NamedTuple):
    """A long-running container of a live pod, which the kubelet restarts whenever it ends."""

    pod: Object
    image: str
    status: Object

    @property
    def key(self) -> tuple[str, str]:
        return self.pod["metadata"]["uid"], self.status["name"]

    def instance(self, state: Object) -> tuple[str, ...]:
        """Return a key for one start of this container, given its running or terminated state."""
        return *self.key, state.get("startedAt") or ""

    def states(self) -> Iterator[Object]:
        """Yield the states of the container's previous and current instance."""
        for state in (self.status.get("lastState", {}), self.status["state"]):
            yield from (state[name] for name in ("running", "terminated") if name in state)


class Probation:
    """Tracks how long each restarted server has stayed up.

    ``objects`` is the cluster's state before the faults, at ``now_s``. ``may_crash`` says whether a
    pod's container with a given image can end by itself.
    """

    def __init__(
        self, objects: Objects, now_s: float, may_crash: Callable[[Object, str], bool]
    ) -> None:
        self._objects, self._began_s, self._may_crash = objects, now_s, may_crash
        self._earlier = {
            server.instance(state) for server in _servers(objects) for state in server.states()
        }
        self._started_s: dict[tuple[str, ...], float] = {}
        self._ready_s: dict[tuple[str, ...], float] = {}
        self._longest_life_s: dict[tuple[str, str], float] = {}

    @property
    def has_seen_crash(self) -> bool:
        """True if a long-running container has both started and exited since the faults began."""
        return bool(self._longest_life_s)

    def follow(self, objects: Objects, now_s: float) -> None:
        """Record which containers have started, become ready or exited, after a pod has changed."""
        self._objects = objects
        for server in _servers(objects):
            for state in server.states():
                instance = server.instance(state)
                if instance in self._earlier or not state.get("startedAt"):
                    continue
                if state.get("finishedAt"):
                    # A fault may have set the node's clock forward in between.
                    life_s = min(_life_s(state), now_s - self._began_s)
                    known_s = self._longest_life_s.get(server.key, 0.0)
                    self._longest_life_s[server.key] = max(known_s, life_s)
                    self._earlier.add(instance)
                    continue
                self._started_s.setdefault(instance, now_s)
                if server.status.get("ready"):
                    self._ready_s.setdefault(instance, now_s)

    def left_s(self, now_s: float, deadline_s: float, left_out: Collection[str] = ()) -> float:
        """Return how much longer restarted containers must stay up to count as recovered.

        A restart after ``deadline_s`` does not prolong the wait, which might otherwise never end.
        The workloads and pods in ``left_out`` are not waited for.
        """
        grouped = pods_by_workload(self._objects)
        ignored = {*left_out, *(name_of(p) for name in left_out for p in grouped.get(name, ()))}
        ends_s = [now_s]
        for server in _servers(self._objects):
            since_s = self._since_s(server, now_s)
            if since_s is None or name_of(server.pod) in ignored:
                continue
            needed_s = PROBATION_S if self._may_crash(server.pod, server.image) else 0.0
            if server.key in self._longest_life_s:
                needed_s = max(needed_s, self._longest_life_s[server.key] + _MARGIN_S)
            ends_s.append(min(since_s, deadline_s) + needed_s)
        return max(ends_s) - now_s

    def _since_s(self, server: _Server, now_s: float) -> float | None:
        """Return when a restarted container began to be watched for crashes; None if unwatched."""
        running = server.status["state"].get("running")
        if running is None:
            return now_s if any(server.states()) else None
        # An entrypoint may wait for a database before it starts the server, so readiness counts.
        instance = server.instance(running)
        return self._ready_s.get(instance, self._started_s.get(instance))


def _servers(objects: Objects) -> Iterator[_Server]:
    for pod in objects.get("pods", ()):
        spec, status = pod["spec"], pod["status"]
        is_live = "deletionTimestamp" not in pod["metadata"] and status.get("phase") != "Failed"
        if not is_live or spec["restartPolicy"] != "Always":
            continue
        sidecars = (c for c in spec.get("initContainers", ()) if c.get("restartPolicy") == "Always")
        images = {each["name"]: each["image"] for each in (*sidecars, *spec["containers"])}
        for field in ("initContainerStatuses", "containerStatuses"):
            known = (each for each in status.get(field, ()) if each["name"] in images)
            yield from (_Server(pod, images[each["name"]], each) for each in known)


def _life_s(ended: Object) -> float:
    started, finished = (datetime.fromisoformat(ended[key]) for key in ("startedAt", "finishedAt"))
    return (finished - started).total_seconds()
