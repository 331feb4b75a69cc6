"""``run_member`` raises one disk error, however many of its tasks hit the failure."""

import pytest

from kube_actors.actor import ActorSystem, MemoryNetwork
from kube_actors.store import DiskFailed, MemberConfig, MemoryDisk, run_member
from kube_actors.store.member.ticker import Ticker
from kube_actors.store.member.writer import Writer


@pytest.mark.anyio
async def test_disk_failure_in_two_tasks_raises_a_single_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def fail(_self: object) -> None:
        raise DiskFailed("the sync failed")

    monkeypatch.setattr(Writer, "run", fail)
    monkeypatch.setattr(Ticker, "run", fail)
    async with ActorSystem(MemoryNetwork(1)) as system, system.client("store/1") as actor:
        with pytest.raises(DiskFailed, match="the sync failed"):
            await run_member(actor, MemberConfig(member=1, members=1), MemoryDisk())
