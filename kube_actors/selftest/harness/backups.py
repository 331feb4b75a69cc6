"""Checks ``snapshot-restores``: starts a new store from a snapshot, and reads all of its keys."""

from functools import partial

from attrs import frozen

from kube_actors.actor import ActorSystem, Child, Supervisor
from kube_actors.selftest.harness.history import ReportedHistory
from kube_actors.simulation import determinism
from kube_actors.store import (
    KeyValue,
    MemberConfig,
    Range,
    StoreClient,
    decode_saved,
    disks_from_snapshot,
    member_address,
    run_member,
)


@frozen
class Backup:
    """A saved snapshot. ``acknowledged`` is the newest revision that a client had before it."""

    origin: str
    data: bytes
    acknowledged: int

    @property
    def may_be_behind(self) -> bool:
        """True if the snapshot claims only the writes up to its own revision."""
        return decode_saved(self.data).may_be_behind


def check_restore(backup: Backup, history: ReportedHistory) -> None:
    """Report a write that a snapshot claims and does not restore. Runs its own event loop."""
    revision = decode_saved(backup.data).revision
    served: dict[bytes, KeyValue] = {}

    async def restore() -> None:
        address = member_address(1)
        disk = disks_from_snapshot(backup.data, 1)[1]
        run = partial(run_member, config=MemberConfig(member=1, members=1), disk=disk)
        async with (
            ActorSystem(seed=0) as system,
            Supervisor(system, name="restored") as supervisor,
            system.client("client/restore") as actor,
        ):
            supervisor.start(Child(address, run))
            response = await StoreClient(actor, [address]).range(Range(b"\0", b"\0"))
            served.update((kv.key, kv) for kv in response.kvs)

    determinism.run(restore, backend="asyncio", seed=0)
    expected = history.keys_at(revision)
    if revision < backup.acknowledged and not backup.may_be_behind:
        problem = f"does not say that it may be behind, but {backup.acknowledged} was acknowledged"
    elif wrong := [key for key in expected | served if expected.get(key) != served.get(key)]:
        problem = f"restores {len(wrong)} keys that differ from the history, such as {wrong[0]!r}"
    else:
        return
    text = f"the snapshot of {backup.origin} has revision {revision} and {problem}"
    history.violations.report("snapshot-restores", text)
