"""Injects the faults in the life of objects: late collection, and slow or unasked deletion."""

import re
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from typing import Final

import anyio
import orjson
from anyio.abc import TaskGroup

from kube_actors.actor import ActorError, Blob
from kube_actors.api import StatusError
from kube_actors.apiserver.cache import Entry
from kube_actors.cluster import Cluster, NotRunning
from kube_actors.operators.suite.record import LASTS_S, Dependents
from kube_actors.store.messages import DeleteRange, Put, Range, Txn

FINALIZER: Final = "kube-actors.dev/slow-termination"
_COLLECTOR: Final = "garbage-collector"
_TIMESTAMP: Final = re.compile(r'"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)((?:\.\d+)?Z)"')
_REACTION_S: Final = 0.5
"""The time that the operator gets to see a change, before the next one."""
_CONFLICTS_MAX: Final = 20
_COLLECTED_MAX: Final = 10
"""The rest are left to the real collector, so that the fault ends while the test is blocked."""
_ENDED: Final = (ActorError, StatusError, NotRunning)
"""The errors that a fault ignores: the test may delete the object, or stop the cluster."""


def has_collector(cluster: Cluster) -> bool:
    """Check whether a cluster runs a garbage collector, which envtest's does not."""
    return cluster.config.runs_controller(_COLLECTOR)


def _paused_collector(cluster: Cluster) -> ExitStack:
    pause = ExitStack()
    if has_collector(cluster):
        pause.enter_context(cluster.faults.pause(f"controller/{_COLLECTOR}/*"))
    return pause


def as_of_namesake(dependents: Dependents, owner: str, now: float) -> list[tuple[str, str]]:
    """Move dependents to the owner ``NAMESPACE/NAME`` of this run, and their times to the past.

    They keep their own UIDs, and that of their earlier owner.
    """
    shift_s = now - 1 - dependents.taken_at
    renames = zip(dependents.owner.split("/"), owner.split("/"), strict=True)
    new_names = {old: new for old, new in renames if old != new}
    old_names = "|".join(map(re.escape, sorted(new_names, key=len, reverse=True)))

    def renamed(text: str) -> str:
        return re.sub(old_names, lambda found: new_names[found[0]], text) if new_names else text

    def shifted(found: re.Match[str]) -> str:
        at = datetime.fromisoformat(found[1]).replace(tzinfo=UTC).timestamp() + shift_s
        return f'"{datetime.fromtimestamp(at, UTC):%Y-%m-%dT%H:%M:%S}{found[2]}"'

    return [
        (renamed(key), _TIMESTAMP.sub(shifted, renamed(text))) for key, text in dependents.objects
    ]


async def plant(cluster: Cluster, tasks: TaskGroup, dependents: Dependents, owner: str) -> bool:
    """Store the dependents of an earlier ``owner``, and collect them later; False if none fits.

    They go straight into the store, because the API refuses to create an object with a status.
    """
    namespaces = {each["metadata"]["name"] for each in await cluster.client.items("namespaces")}
    puts = []
    for key, text in as_of_namesake(dependents, owner, time.time()):
        is_taken = (await cluster.store.range(Range(key.encode()))).kvs
        if not is_taken and key.split("/")[4] in {"-", *namespaces}:
            puts.append(Put(key.encode(), Blob(text.encode())))
    if not puts:
        return False
    pause = _paused_collector(cluster)
    for put in puts:
        await cluster.store.txn(Txn((), (put,)))
    tasks.start_soon(_collect, cluster, pause, puts)
    await anyio.sleep(_REACTION_S)
    return True


async def _collect(cluster: Cluster, pause: ExitStack, planted: Sequence[Put]) -> None:
    with suppress(*_ENDED), pause:
        await anyio.sleep(LASTS_S)
        for put in planted:
            earlier = orjson.loads(put.value)["metadata"]["ownerReferences"]
            for found in (await cluster.store.range(Range(put.key))).kvs:
                owners = orjson.loads(found.value)["metadata"].get("ownerReferences") or ()
                # The operator may have adopted, released or replaced the object.
                if owners and {each["uid"] for each in owners} <= {each["uid"] for each in earlier}:
                    await cluster.store.txn(Txn((), (DeleteRange(put.key),)))


async def evict(cluster: Cluster, kind: str, name: str, namespace: str) -> None:
    """Delete an object soon after its creation."""
    await anyio.sleep(_REACTION_S)
    with suppress(*_ENDED):
        await cluster.client.delete(kind, name, namespace or None, propagation="Background")


async def prolong_termination(cluster: Cluster, tasks: TaskGroup, entry: Entry) -> bool:
    """Give an object a finalizer for a while, before its deletion; False if that is refused."""

    async def set_finalizer(*, is_held: bool) -> None:
        metadata = (await cluster.client.get(*_address(entry)))["metadata"]
        others = [each for each in metadata.get("finalizers") or () if each != FINALIZER]
        finalizers = [*others, FINALIZER] if is_held else others
        patch = {"finalizers": finalizers, "resourceVersion": metadata["resourceVersion"]}
        kind, name, namespace = _address(entry)
        await cluster.client.patch(kind, name, {"metadata": patch}, namespace)

    async def release() -> None:
        await anyio.sleep(LASTS_S)
        for _ in range(_CONFLICTS_MAX):
            with suppress(*_ENDED):
                await set_finalizer(is_held=False)
                return

    with suppress(*_ENDED):
        await set_finalizer(is_held=True)
        tasks.start_soon(release)
        return True
    return False


async def collect_slowly(cluster: Cluster, owner: Entry, dependents: Sequence[Entry]) -> None:
    """Stand in for the garbage collector: begin late, and take the newest dependent first."""
    with suppress(*_ENDED), _paused_collector(cluster):
        await anyio.sleep(LASTS_S)
        with suppress(StatusError):
            metadata = (await cluster.client.get(*_address(owner)))["metadata"]
            if "foregroundDeletion" not in (metadata.get("finalizers") or ()):
                return  # The dependents are to be orphaned, or the owner is still being finalized.
        for entry in dependents[::-1][:_COLLECTED_MAX]:
            metadata = entry.decode()["metadata"]
            if len(metadata["ownerReferences"]) == 1:
                with suppress(StatusError):
                    address = _address(entry)
                    await cluster.client.delete(
                        *address, uid=metadata["uid"], propagation="Background"
                    )
                await anyio.sleep(_REACTION_S)


def _address(entry: Entry) -> tuple[str, str, str | None]:
    return (
        f"{entry.kind.plural}.{entry.kind.group}".rstrip("."),
        entry.name,
        entry.namespace or None,
    )
