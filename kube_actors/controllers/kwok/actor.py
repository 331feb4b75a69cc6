"""The ``kwok`` actor: watches objects, runs their stages after a delay, and renews node Leases.

Each change of an object selects its next stage again; a stage that changes nothing is not repeated.
"""

import math
from collections.abc import Mapping, Sequence
from functools import partial

import anyio
from attrs import frozen

from kube_actors.actor import Actor, ActorError, Address
from kube_actors.api import Object, StatusError
from kube_actors.client import Client, EventRecorder, Informer, WorkQueue
from kube_actors.controllers.kwok.spec import ResourceRef, StageSpec
from kube_actors.controllers.kwok.stage import Stage, choose
from kube_actors.controllers.kwok.steps import MANAGER, play, reference_to
from kube_actors.controllers.kwok.template_functions import FAKE, TemplateFunctions

WORKERS = 32
_NODES, _PODS = ResourceRef("Node"), ResourceRef("Pod")
_HEARTBEAT = ResourceRef("heartbeat")
_KIND_S = 5.0

Key = tuple[ResourceRef, str, str]


@frozen
class _Seen:
    """The few fields of a watched object that the kwok actor keeps.

    ``fake`` is true for a node that KWOK manages. ``node`` and ``address`` are a pod's node name
    and IP.
    """

    namespace: str
    name: str
    uid: str
    version: int
    fake: bool
    node: str
    address: str


@frozen
class _PendingStage:
    """The KWOK stage that will run next on an object, and the time at which it is due.

    ``version`` is the resourceVersion of the object for which the stage was chosen.
    """

    version: int
    stage: Stage | None = None
    due_s: float = math.inf


def _seen(obj: Object) -> _Seen:
    meta, is_pod = obj["metadata"], (obj["apiVersion"], obj["kind"]) == ("v1", "Pod")
    return _Seen(
        meta.get("namespace", ""),
        meta["name"],
        meta["uid"],
        int(meta["resourceVersion"]),
        FAKE in (meta.get("annotations") or {}).items(),
        obj["spec"].get("nodeName", "") if is_pod else "",
        obj["status"].get("podIP", "") if is_pod else "",
    )


async def run_stages(
    actor: Actor, apiservers: Sequence[Address], stages: Mapping[str, StageSpec], heartbeat_s: float
) -> None:
    """Apply KWOK stages to the objects that they match, until cancelled.

    The client is in ``system:masters``, because a stage may target any kind.
    """
    client = Client(actor, apiservers, user=MANAGER, groups=("system:masters",))
    await _Player(client, stages, heartbeat_s).run()


class _Player:
    def __init__(self, client: Client, stages: Mapping[str, StageSpec], heartbeat_s: float) -> None:
        self._client, self._actor, self._clock = client, client.actor, client.actor.clock
        self._heartbeat_s = heartbeat_s
        self._views: dict[ResourceRef, Informer[_Seen]] = {}
        self._scene = TemplateFunctions(
            self._clock.now, self._actor.random, lambda name: self._views[_NODES].stored("", name)
        )
        self._stages: dict[ResourceRef, list[Stage]] = {_NODES: [], _PODS: []}
        for name, spec in stages.items():
            self._stages.setdefault(spec.resource_ref, []).append(Stage(name, spec, self._scene))
        self._queue = WorkQueue(self._clock, backoff_first_s=0.1, backoff_max_s=heartbeat_s)
        self._events = EventRecorder(client, MANAGER, self._clock)
        self._cues: dict[Key, _PendingStage] = {}

    async def run(self) -> None:
        # Sync pods first, so that the IPs in use are known before any is assigned.
        for about in (_PODS, _NODES):
            await self._watch(about)
        for about in list(self._stages)[2:]:
            self._actor.spawn(self._watch, about)
        for each in (self._events.run, *[self._work] * WORKERS):
            self._actor.spawn(each)
        await self._queue.run()

    async def _watch(self, about: ResourceRef) -> None:
        while True:
            try:
                kind = await self._client.kind_of(
                    {"apiVersion": about.api_group, "kind": about.kind}
                )
                break
            except LookupError, StatusError, ActorError:
                # The kind's CRD may be created later.
                await anyio.sleep(_KIND_S)
        indexes = {"node": lambda seen: (seen.node,) if seen.node else ()}
        view = Informer(self._client, kind, project=_seen, indexes=indexes, keep_stored=True)
        self._views[about] = view
        view.subscribe(partial(self._changed, about))
        self._actor.spawn(view.run)
        await view.wait_synced()

    def _changed(self, about: ResourceRef, old: _Seen | None, new: _Seen | None) -> None:
        seen, addresses = new or old, self._scene.addresses
        assert seen is not None
        self._queue.add((about, seen.namespace, seen.name))
        if old and old.node in addresses and (new is None or new.uid != old.uid):
            addresses[old.node].pop(old.uid, None)
            if not addresses[old.node]:
                del addresses[old.node]
        if new and new.address:
            addresses.setdefault(new.node, {})[new.uid] = new.address
        if about == _NODES and new and new.fake and not (old and old.fake):
            self._queue.add((_HEARTBEAT, "", new.name))
            for pod in self._views[_PODS].indexed("node", new.name):
                self._queue.add((_PODS, pod.namespace, pod.name))

    async def _work(self) -> None:
        while True:
            key = await self._queue.get()
            try:
                await (self._renew if key[0] == _HEARTBEAT else self._advance)(key)
                self._queue.forget(key)
            except Exception as error:
                # Objects and templates are user input: one failure must not stop the others.
                self._record_failure(key, error)
                self._queue.add_rate_limited(key)
            finally:
                self._queue.done(key)

    def _record_failure(self, key: Key, error: Exception) -> None:
        """Record a FailedStage Event on the object, unless the error is a race or transient."""
        cue = self._cues.get(key)
        replaced = any(each.field == "metadata.uid" for each in getattr(error, "causes", ()))
        raced = replaced or getattr(error, "code", 0) in (404, 409)
        passing = raced or isinstance(error, ActorError)
        if cue and cue.stage and not passing and (obj := self._views[key[0]].stored(*key[1:])):
            text = f"stage {cue.stage.name}: {error}"
            self._events.record(reference_to(obj), "Warning", "FailedStage", text)

    def _fake(self, name: str) -> _Seen | None:
        node = self._views[_NODES].get("", name)
        return node if node and node.fake else None

    async def _advance(self, key: Key) -> None:
        about, view, random = key[0], self._views[key[0]], self._actor.random
        seen = view.get(*key[1:])
        if seen is None or (
            about in (_NODES, _PODS) and not self._fake(seen.node if about == _PODS else seen.name)
        ):
            self._cues.pop(key, None)
            return
        obj, cue, now_s = view.stored(*key[1:]), self._cues.get(key), self._clock.monotonic()
        assert obj is not None
        if cue is None or cue.version < seen.version:
            stage = choose(self._stages[about], obj, random)
            delay_s = stage.delay_s(obj, self._clock.now(), random) if stage else math.inf
            cue = self._cues[key] = _PendingStage(seen.version, stage, now_s + delay_s)
        if cue.stage is None:
            return
        if cue.due_s > now_s + 1e-6:
            self._queue.add_after(key, cue.due_s - now_s)
            return
        left = await play(self._client, self._events, cue.stage, obj)
        # Intermediate versions trigger no stage; the last step's result does.
        self._cues[key] = _PendingStage(
            max(seen.version, int(left["metadata"]["resourceVersion"]) - 1)
        )

    async def _renew(self, key: Key) -> None:
        if (node := self._fake(key[2])) is None:
            return
        owner = {"apiVersion": "v1", "kind": "Node", "name": node.name, "uid": node.uid}
        lease = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": node.name, "ownerReferences": [owner]},
            "spec": {
                "holderIdentity": MANAGER,
                "leaseDurationSeconds": math.ceil(4 * self._heartbeat_s),
                "renewTime": self._clock.micro_timestamp(),
            },
        }
        await self._client.patch(
            "leases", node.name, lease, "kube-node-lease", type="apply", manager=MANAGER, force=True
        )
        self._queue.add_after(key, self._heartbeat_s)
