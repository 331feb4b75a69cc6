"""``Cluster(raft=…)`` reaches the store's members, and is validated before anything starts."""

from pathlib import Path
from typing import Any

import anyio
import pytest
from click.testing import CliRunner

from kube_actors import Cluster, InvalidConfig, Timings
from kube_actors.cli.command import main
from kube_actors.cluster.directory import DataDirectoryError, record_master_count
from kube_actors.faults import DiskLoss, UnsupportedFault
from kube_actors.store import MembershipRefused, RemoveMember
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio


def simulated(masters: int, **raft: Any) -> Cluster:
    return Cluster(
        masters, 0, runtime="simulated", listen=None, seed=1, raft=raft, controllers=only()
    )


async def test_two_of_five_members_commit_under_flexible_quorums() -> None:
    async with simulated(5, quorum="flexible:4/2", tick_s=0.2) as cluster:
        with pytest.raises(UnsupportedFault, match="flexible:4/2"):
            cluster.faults.inject(DiskLoss("store/1"))
        with pytest.raises(MembershipRefused, match="flexible:4/2"):
            await cluster.actor.call("store/1", RemoveMember(5), timeout_s=10)
        cluster.faults.kill("3 of master/follower")
        await anyio.sleep(8)
        await cluster.client.apply(
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}
        )
        assert not cluster.health.describe().without_majority


@pytest.mark.system
@pytest.mark.parametrize("pre_vote", [True, False])
async def test_isolated_member_raises_its_term_only_without_pre_vote(pre_vote: bool) -> None:
    async with simulated(3, pre_vote=pre_vote, tick_s=0.2, election_ticks_max=15) as cluster:
        before = max(each.term for each in cluster.health.members.values() if each)
        cluster.faults.partition("1 of follower", for_s=10)
        await anyio.sleep(15)
        after = max(each.term for each in cluster.health.members.values() if each)
        assert (after == before) is pre_vote


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"raft": {"quorum": "flexible:2/1"}}, "allow_unsafe_quorum"),
        ({"raft": {"prevote": False}}, "unknown Raft option"),
        ({"raft": {"tick_s": "soon"}}, "tick_s must be a number"),
        ({"raft": "fast"}, "raft takes RaftOptions"),
        ({"raft": {}, "timings": Timings(store_tick_s=1)}, "leave those unset"),
    ],
)
def test_invalid_options_are_rejected(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(InvalidConfig, match=message):
        Cluster(3, 0, **arguments)


def test_up_passes_the_options_to_the_cluster() -> None:
    arguments = ["up", "--runtime", "simulated", "--raft", "quorum=flexible:4/2"]
    result = CliRunner().invoke(main, arguments)
    assert (result.exit_code, "there are 3 voters" in result.output) == (2, True)


@pytest.mark.parametrize("quorums", [("majority", "flexible:4/2"), ("flexible:4/2", "majority")])
def test_data_directory_keeps_its_quorum(tmp_path: Path, quorums: tuple[str, str]) -> None:
    record_master_count(tmp_path, 5, quorums[0])
    with pytest.raises(DataDirectoryError, match=f"quorum={quorums[0]}"):
        record_master_count(tmp_path, 5, quorums[1])
    record_master_count(tmp_path, 5, quorums[0])
