"""``master --raft`` reaches the store, and a quorum that could lose writes is refused."""

import os
import time
from contextlib import AsyncExitStack

import anyio
import pytest
from click.testing import CliRunner

from kube_actors import InvalidConfig, Timings
from kube_actors.cli import main
from kube_actors.cluster.addresses import claim_block
from kube_actors.cluster.directory import DataDirectoryError
from kube_actors.cluster.processes import MasterOptions, MasterProcess, PkiDirectory, parse_join
from kube_actors.cluster.processes.master import _keep_place
from kube_actors.faults import DiskLoss, UnsupportedFault
from kube_actors.raft import RaftOptions
from kube_actors.store import MembershipRefused, RemoveMember
from tests.processes.masters import free_ports
from tests.support.polling import until

THREE = ("m1=h:1", "m2=h:2", "m3=h:3")
NUMBERED = ("m1@1=h:1", "m2@2=h:2", "m3@3=h:3")
FLEXIBLE = "flexible:3/1"


@pytest.mark.parametrize(
    ("join", "option", "error"),
    [
        (THREE, "prevote=false", "unknown Raft option"),
        (THREE, "quorum=flexible:4/2", "there are 3 voters"),
        (THREE, "quorum=flexible:2/1", "is unsafe"),
        ((*THREE, "m4@4=h:4"), f"quorum={FLEXIBLE}", "members cannot change"),
    ],
)
def test_wrong_options_are_refused_before_anything_is_written(tmp_path, join, option, error):
    words = ["master", "--name", "m1", "--pki", str(tmp_path), "--data-dir", str(tmp_path / "d")]
    result = CliRunner().invoke(main, [*words, *(f"--join={at}" for at in join), "--raft", option])
    assert (result.exit_code, error in result.output) == (2, True), result.output
    assert not (tmp_path / "d").exists()


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ((THREE, "majority"), (THREE, FLEXIBLE)),
        ((THREE, FLEXIBLE), (THREE, "majority")),
        ((THREE, FLEXIBLE), (NUMBERED, "majority")),
        ((NUMBERED, "majority"), (THREE, FLEXIBLE)),
    ],
)
def test_directory_keeps_its_quorum_however_the_masters_are_listed(tmp_path, first, second):
    def start(join, quorum):
        _keep_place(tmp_path, parse_join(join), "m1", promote=True, quorum=quorum)

    start(*first)
    with pytest.raises(DataDirectoryError, match=f"--raft quorum={first[1]}"):
        start(*second)
    start(*first)


@pytest.fixture
def master(tmp_path):
    ports = free_ports(3)
    claim = claim_block(ports[0])
    claim.close()
    now = {"now_s": time.time(), "entropy": os.urandom}
    pki = PkiDirectory.create(tmp_path / "pki", block=claim.block, **now)
    join = parse_join([f"m{n}=127.0.0.1:{port}" for n, port in enumerate(ports, 1)])

    def make(name, quorum, **options):
        pki.issue(name, **now)
        options |= {"data_dir": tmp_path / name, "listen": ("127.0.0.1", 0)}
        raft = RaftOptions(quorum=quorum)
        return MasterProcess(MasterOptions(name=name, join=join, pki=pki, raft=raft, **options))

    return make


@pytest.mark.linux("addresses in 127.0.0.0/8")
def test_options_do_not_silently_replace_timings(master):
    with pytest.raises(InvalidConfig, match="leave those unset"):
        master("m1", "majority", timings=Timings(store_tick_s=1))


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_one_of_three_masters_commits_under_a_flexible_quorum(master):
    async with AsyncExitStack() as stack:
        masters = [await stack.enter_async_context(master(f"m{n}", FLEXIBLE)) for n in (1, 2, 3)]
        with anyio.fail_after(15):
            for each in masters:
                await each.ready()
        leader = masters[masters[0].health.leader - 1]
        assert (await leader.status())["store"]["quorum"] == FLEXIBLE
        with pytest.raises(MembershipRefused, match=FLEXIBLE):
            await leader.actor.call(f"store/{leader.number}", RemoveMember(3), timeout_s=10)
        with pytest.raises(UnsupportedFault, match=FLEXIBLE):
            leader._faults.inject(DiskLoss(f"store/{leader.number}"))
        for each in masters:
            if each is not leader:
                each._faults.kill(f"master/{each.number}")
        await leader.client.apply(
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}
        )


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_masters_with_different_quorums_form_no_store_and_say_why(master):
    async with (
        master("m1", FLEXIBLE) as odd,
        master("m2", "majority") as second,
        master("m3", "majority") as third,
    ):
        masters = (odd, second, third)
        await until(
            lambda: all("quorum" in each.missing() or each.health.leader for each in masters),
            timeout_s=15,
        )
        assert f"m1 has the quorum {FLEXIBLE}, and m2 has majority" in second.missing()
        assert f"has the quorum majority, and m1 has {FLEXIBLE}" in odd.missing()
        assert not any(each.health.leader for each in masters)
