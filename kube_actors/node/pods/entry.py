"""The kubelet's in-memory state for one pod, kept small because there are thousands.

The pod stays encoded, in bytes shared with the informer. Backoffs and problems are allocated on
first use.
"""

from collections.abc import Callable

import anyio
import orjson
from attrs import field

from kube_actors._base.frozen import define, frozen
from kube_actors.api import Object, containers_of
from kube_actors.client import CacheEntry
from kube_actors.node.backoff import Backoff
from kube_actors.node.env import Reference
from kube_actors.node.lifecycle.admission import PodAllocation
from kube_actors.node.lifecycle.observation import Eviction, Problem, Rejection, Resize
from kube_actors.node.probes import ProbeResults, ProbeSpec, ProbeState, combine_probe_results
from kube_actors.node.runtimes import ProbeKind

_OTHER_LISTS = ("initContainers", "ephemeralContainers")


@frozen
class Reported:
    """A pod that the kubelet got from its own status write, or reread after a conflict.

    It is used instead of the informer's copy until the informer catches up.
    """

    resource_version: int
    pod: bytes = field(repr=False)


@define(slots=True, eq=False)
class Probe:
    """The state of one liveness, readiness or startup probe of a running container.

    ``state`` holds its recent results. ``in_flight`` is true while it is being executed, and
    ``is_dormant`` while a scripted probe waits for the time at which its result can change.
    """

    container_id: str
    spec: ProbeSpec
    state: ProbeState
    in_flight: bool = False
    is_dormant: bool = False


@define(slots=True, eq=False)
class PodEntry:
    """The kubelet's mutable state for one pod.

    - ``pending_status``: the status still to be written, computed from resourceVersion
      ``pending_status_version``.
    - ``acknowledged``: the hash of the last status written (the API may normalize it). It is valid
      only at resourceVersion ``acknowledged_version``: a later write may have changed the status.
    - ``timer_at``: the earliest scheduled sync.
    - ``restart_by``: while a restart waits for the exit to be published, when it stops waiting.
    - ``finished``: the pod has finished and released its resources.
    - ``allocation``: the resources allocated to the pod; None until it is admitted.
    - ``pending_post_start``: containers whose postStart hook has not succeeded, with the error if
      it failed.
    - ``refresh_is_due``: a refresh of the volumes is scheduled, and has not yet read anything.
    """

    uid: str
    namespace: str
    name: str
    record: CacheEntry
    accepted_at: float
    allocation: PodAllocation | None = None
    resize_rejection: Rejection | None = None
    resize: Resize | None = None
    eviction: Eviction | None = None
    terminating_since: float | None = None
    ip: str = ""
    rejection: Rejection | None = None
    finished: bool = False
    has_run: bool = False
    gone: bool = False
    on_forgotten: Callable[[], None] | None = None
    """Adds the pod again, if it has come back with the same UID while it was ``gone``."""
    is_syncing: bool = False
    needs_sync: bool = False
    timer_at: float = float("inf")
    finish_at: float = 0.0
    restart_by: float | None = None
    pending_status: bytes | None = field(default=None, repr=False)
    pending_status_version: int = 0
    acknowledged: int = 0
    acknowledged_version: int = 0
    reported: Reported | None = None
    sandbox_problem: Problem | None = None
    probes: dict[tuple[str, ProbeKind], Probe] = field(factory=dict)
    problems: dict[str, Problem] | None = None
    backoffs: dict[str, Backoff] | None = None
    stopping: dict[str, float] | None = None
    unsignalled: dict[str, bool] | None = None
    pending_post_start: dict[str, str] | None = None
    resolved: dict[Reference, Object] | None = None
    refresh_is_due: bool = False
    _volume_lock: anyio.Lock | None = field(default=None, init=False)

    def volume_lock(self) -> anyio.Lock:
        """Return the lock under which the pod's volumes are set up, refreshed or removed."""
        if self._volume_lock is None:
            self._volume_lock = anyio.Lock(fast_acquire=True)
        return self._volume_lock

    def apply_update(self, record: CacheEntry) -> bool:
        """Store a pod update from the informer, and return whether the kubelet needs to act on it.

        It need not if it already has that version, or a later one, from an API response.
        """
        self.record = record
        reported = self.reported
        if reported is not None and reported.resource_version <= record.resource_version:
            self.reported = None
        return reported is None or reported.resource_version < record.resource_version

    def object(self) -> Object:
        """Decode and return the latest known version of the pod."""
        reported = self.reported
        if reported is not None:
            if reported.resource_version > self.record.resource_version:
                pod: Object = orjson.loads(reported.pod)
                return pod
            self.reported = None
        return self.record.object()

    def priority(self) -> int:
        """Return the pod's priority; it is rarely needed, so it is not cached."""
        return int(self.object()["spec"].get("priority", 0))

    def probe_results(self, pod: Object, running: dict[str, str]) -> dict[str, ProbeResults]:
        """Return each container's probe results; ``running`` maps names to container IDs."""
        views: dict[str, ProbeResults] = {}
        for container in containers_of(pod["spec"], ephemeral=True):
            name = container["name"]
            states = {
                kind: probe.state
                for (_, kind), probe in self.probes.items()
                if probe.container_id == running.get(name)
            }
            views[name] = combine_probe_results(container, states, name in running)
        return views

    def reference(self, container: str = "") -> dict[str, str]:
        """The ``involvedObject`` of an event about this pod."""
        reference = {
            "kind": "Pod",
            "apiVersion": "v1",
            "namespace": self.namespace,
            "name": self.name,
            "uid": self.uid,
        }
        if container:
            spec = self.object()["spec"]
            lists = (
                key
                for key in _OTHER_LISTS
                for each in spec.get(key, ())
                if each["name"] == container
            )
            reference["fieldPath"] = f"spec.{next(lists, 'containers')}{{{container}}}"
        return reference
