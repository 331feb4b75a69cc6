"""``Replicated`` over TCP and real files."""

import subprocess
import sys
from collections import defaultdict
from contextlib import AsyncExitStack

import anyio
import pytest

from kube_actors.lab import LabError
from kube_actors.replicated import Change, NodeInfo, Replicated, streams
from kube_actors.store import DiskInUse
from tests.actor.tcp.worlds import Certificates
from tests.replicated import member
from tests.support.ports import free_ports

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


class Overdrawn(Exception): ...


class Bank:
    def __init__(self):
        self.balances = {}

    def change(self, account, *, by):
        if self.balances.get(account, 0) + by < 0:
            raise Overdrawn(account)
        self.balances[account] = self.balances.get(account, 0) + by
        return self.balances[account]

    def opaque(self):
        return object()


class Tally:
    def __init__(self):
        self.counts = defaultdict(lambda: 0)

    def count(self, word):
        self.counts[word] += 1


class SavedTally(Tally):
    def snapshot(self):
        return dict(self.counts)

    def restore(self, value):
        self.counts.update(value)


def addresses(count):
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


def single_node(factory, directory, **options):
    return Replicated(factory, node=1, peers=addresses(1), data_dir=directory, **options)


async def test_three_nodes_share_results_and_exceptions_over_tls(tmp_path):
    peers = addresses(3)
    certificates = Certificates(tmp_path / "pki")
    async with AsyncExitStack() as stack:
        one, two, three = [
            await stack.enter_async_context(
                Replicated(
                    Bank,
                    node=node,
                    peers=peers,
                    data_dir=tmp_path / str(node),
                    tls=certificates.tls(f"node-{node}"),
                )
            )
            for node in (1, 2, 3)
        ]
        assert await one.write(Bank.change, "ann", by=5) == 5
        with pytest.raises(Overdrawn, match="ann"):
            await two.write(Bank.change, "ann", by=-6)
        (await three.read(lambda bank: bank.balances)).clear()
        assert await three.read(lambda bank: bank.balances) == {"ann": 5}


async def test_invalid_calls_raise_and_the_node_keeps_serving(tmp_path):
    async with single_node(Bank, tmp_path) as bank:
        with pytest.raises(TypeError, match=r"such as Bank\.NAME"):
            await bank.write(lambda _: None)
        with pytest.raises(TypeError, match="cannot serialize object"):
            await bank.write(Bank.change, object(), by=1)
        with pytest.raises(TypeError, match="opaque was applied, but"):
            await bank.write(Bank.opaque)
        with pytest.raises(ValueError, match="16 MiB"):
            await bank.write(Bank.change, bytes(17 << 20), by=1)
        assert await bank.write(Bank.change, "ann", by=1) == 1
    with pytest.raises(RuntimeError, match="async with"):
        await bank.read(vars)


async def test_state_that_cannot_be_serialized_needs_its_own_snapshot(tmp_path):
    with pytest.raises(LabError, match=r"defaultdict.*define snapshot"):
        await single_node(Tally, tmp_path).__aenter__()
    for expected in (40, 80):
        async with single_node(SavedTally, tmp_path, snapshot_entries=5) as tally:
            for _ in range(40):
                await tally.write(SavedTally.count, "word")
            while not list(tmp_path.glob("*.snap")):
                await tally.read(vars)
            assert await tally.read(lambda state: state.counts["word"]) == expected


async def test_data_directory_rejects_a_second_user_another_node_or_another_class(tmp_path):
    async with single_node(Bank, tmp_path) as bank:
        await bank.write(Bank.change, "ann", by=1)
        with pytest.raises(DiskInUse):
            await single_node(Bank, tmp_path).__aenter__()
    with pytest.raises(LabError, match="replica 1 of 1, not of replica 2 of 3"):
        await Replicated(Bank, node=2, peers=addresses(3), data_dir=tmp_path).__aenter__()
    with pytest.raises(LabError, match=r"calls Items\.change, which this node lacks"):
        async with single_node(member.Items, tmp_path) as items:
            await items.read(vars)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"peers": ["localhost"]}, "expected HOST:PORT"),
        ({"peers": "localhost:1"}, "must be a list"),
        ({"peers": ["localhost:1", "localhost:1"]}, "twice"),
        ({"peers": ["localhost:1", "192.0.2.1:1"]}, "not a loopback address"),
        ({"peers": ["localhost:1"], "node": 0}, "node must be 1 to 1"),
    ],
)
def test_invalid_peers_or_node_number_is_rejected_by_the_constructor(options, text, tmp_path):
    with pytest.raises(LabError, match=text):
        Replicated(Bank, **{"node": 1, "data_dir": tmp_path, **options})


def write_until_killed(peers, directory):
    """Run three writing processes, kill all with SIGKILL, and return what they acknowledged."""
    command = [sys.executable, member.__file__]
    processes = [
        subprocess.Popen(
            [*command, str(node), directory / str(node), *peers], stdout=subprocess.PIPE
        )
        for node in (1, 2, 3)
    ]
    try:
        output = [process.stdout.readline() for process in processes for _ in range(40)]
    finally:
        for process in processes:
            process.kill()
    for process in processes:
        with process:
            output.append(process.stdout.read())
    return b"".join(output).decode().split()


async def read_from_two(peers, directory):
    async with (
        Replicated(member.Items, node=2, peers=peers, data_dir=directory / "2") as items,
        Replicated(member.Items, node=3, peers=peers, data_dir=directory / "3"),
    ):
        with anyio.fail_after(120):
            return await items.read(lambda state: state.items)


@pytest.mark.system
def test_nothing_acknowledged_is_lost_when_all_three_processes_are_killed(tmp_path):
    peers = addresses(3)
    acknowledged = write_until_killed(peers, tmp_path)
    stored = anyio.run(read_from_two, peers, tmp_path)
    assert len(acknowledged) >= 120
    assert set(acknowledged) <= set(stored)
    assert len(set(stored)) == len(stored)


async def test_replacing_the_only_node_keeps_the_data_and_publishes_changes_and_leaders(tmp_path):
    peers = addresses(2)
    options = {"election_timeout_s": 0.2}
    with anyio.fail_after(120):
        async with (
            Replicated(Bank, node=1, peers=peers[:1], data_dir=tmp_path / "1", **options) as one,
            Replicated(
                Bank, node=2, peers=peers, data_dir=tmp_path / "2", join=True, **options
            ) as two,
            two.changes() as changes,
            two.leaders() as leaders,
        ):
            await one.write(Bank.change, "ann", by=5)
            with pytest.raises(LabError, match="node 1 is at"):
                await one.add_node(2, peers[0])
            await one.add_node(2, peers[1])
            assert await anext(changes) == Change("change", ("ann",), {"by": 5}, 5)
            assert await two.verify() == [1, 2]
            assert (await one.nodes())[2] == NodeInfo(peers[1], votes=True)
            await two.remove_node(1)
            assert await two.write(Bank.change, "ann", by=1) == 6
        seen = [leader async for leader in leaders]
        assert (seen[:2], seen[-1]) == ([None, 1], 2)
        async with Replicated(Bank, node=2, peers=peers, data_dir=tmp_path / "2") as two:
            assert await two.read(lambda bank: bank.balances) == {"ann": 6}


async def test_lagging_change_stream_gets_a_gap_marker(tmp_path, monkeypatch):
    monkeypatch.setattr(streams, "BUFFER_MAX", 2)
    async with single_node(Bank, tmp_path) as bank, bank.changes() as changes:
        for _ in range(3):
            await bank.write(Bank.change, "ann", by=1)
    assert [(change.method, change.result) async for change in changes] == [
        (None, None),
        ("change", 3),
    ]
