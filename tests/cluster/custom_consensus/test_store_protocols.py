"""``Cluster(protocol=…)`` serves on any ordered log, and shows what a broken protocol costs."""

import anyio
import pytest

from kube_actors import Cluster, InvalidConfig, Livelock, NotReady
from kube_actors.actor import Unreachable
from kube_actors.client import Client
from kube_actors.cluster.directory import DataDirectoryError
from kube_actors.consensus.protocols.multi_paxos import MultiPaxos
from kube_actors.lab import load_protocol
from kube_actors.store import (
    InvalidRequest,
    LeaseGrant,
    NotAMember,
    Range,
    RemoveMember,
    prepare_rebuild,
)
from kube_actors.store.messages import LeaseTimeToLive
from tests.cluster.custom_consensus import sequencers

pytestmark = pytest.mark.anyio
system = pytest.mark.system


def bare(protocol, masters=3, **arguments):
    arguments |= {"runtime": "simulated", "listen": None, "seed": 1, "dns": False}
    controllers = ["serviceaccount"]
    return Cluster(
        masters, 0, protocol=protocol, controllers=controllers, scheduler=False, **arguments
    )


def at(cluster, master):
    return Client(cluster.actor, [f"apiserver/{master}"], user="me", groups=("system:masters",))


def config_map(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}


async def stored(cluster, master, **options):
    """Return the names of the ConfigMaps in one member of the store."""
    prefix = b"/registry/core/configmaps/default/"
    listed = await cluster.actor.call(f"store/{master}", Range(prefix, prefix + b"z", **options))
    return [kv.key.removeprefix(prefix).decode() for kv in listed.kvs]


def found(cluster):
    return {(each.invariant, each.object): each.text for each in cluster.store_violations}


@pytest.mark.parametrize(
    ("protocol", "masters"),
    [
        (MultiPaxos, 3),
        pytest.param("raft", 3, marks=system),
        pytest.param("viewstamped", 5, marks=system),
        pytest.param("epaxos", 3, marks=system),
    ],
)
async def test_objects_and_leases_outlast_the_leader(protocol, masters):
    async with bare(protocol, masters) as cluster:
        await cluster.client.create(config_map("a"))
        lease = await cluster.store.lease(LeaseGrant(1))
        leader = cluster.health.leader
        with cluster.faults.kill("master/leader"):
            await anyio.sleep(1.5)
            await cluster.client.create(config_map("b"))
            assert (await cluster.status())["store"]["leader"] not in (0, leader)
        await anyio.sleep(1.5)
        assert await stored(cluster, leader) == ["a", "b"]
        assert (await cluster.store.lease(LeaseTimeToLive(lease.id))).ttl_s == -1
        with pytest.raises(InvalidRequest, match="does not offer RemoveMember"):
            await cluster.actor.call("store/1", RemoveMember(3))
    assert cluster.store_violations == []


@system
@pytest.mark.parametrize("name", ["Sequencer", "Silent", "OwnStateMachine", "Snapshots"])
async def test_every_master_serves_whichever_node_takes_requests(name):
    async with bare(getattr(sequencers, name), ready_timeout_s=120) as cluster:
        for master in (1, 2, 3):
            await at(cluster, master).create(config_map(f"m{master}"))
        assert [await stored(cluster, master) for master in (1, 2, 3)] == [["m1", "m2", "m3"]] * 3
    assert cluster.store_violations == []


@pytest.mark.parametrize(
    ("protocol", "reason"),
    [
        pytest.param("abd", "abd cannot serve .* no total order: .* 0, 0, 0", marks=system),
        (sequencers.Unordered, "in different orders"),
        (sequencers.Arithmetic, r"strings: .*sequencers.py:\d+: TypeError"),
        (sequencers.SendsObjects, "on_request sends or writes what is not msgpack"),
        ("paxos", "unknown protocol 'paxos'"),
        (dict, "protocol takes a subclass of"),
    ],
)
def test_protocol_that_cannot_serve_is_refused_with_the_reason(protocol, reason):
    with pytest.raises(InvalidConfig, match=reason):
        bare(protocol)


def test_subclass_in_a_file_may_send_that_files_classes(tmp_path):
    (tmp_path / "p.py").write_text(
        "from typing import NamedTuple\n"
        "from kube_actors.consensus.protocols.multi_paxos import MultiPaxos\n"
        "class Mark(NamedTuple): pass\n"
        "class Marked(MultiPaxos):\n"
        "    def on_start(self, out, records):\n"
        "        super().on_start(out, ()), out.write(Mark(), ((), None))\n"
        "class Mine(Marked): pass\n"
    )
    assert bare(f"{tmp_path}/p.py:Mine").protocol.name == "Mine"


@system
async def test_data_directory_opens_only_under_its_protocol(tmp_path):
    async with bare("multi-paxos", data_dir=tmp_path) as cluster:
        await cluster.client.create(config_map("kept"))
    files = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    for other in ("raft", None):
        with pytest.raises(DataDirectoryError, match="holds a store on multi-paxos"):
            await bare(other, data_dir=tmp_path).start()
    with pytest.raises(NotAMember, match="cannot replace a member"):
        prepare_rebuild(tmp_path / "store/1")
    assert {path: path.read_bytes() for path in files} == files
    async with bare(MultiPaxos, data_dir=tmp_path) as cluster:
        await cluster.client.create(config_map("new"))
        assert await stored(cluster, 1) == ["kept", "new"]
    (tmp_path / "protocol").unlink()
    with pytest.raises(NotReady, match="disk of store/1 on multi-paxos"):
        await bare(None, data_dir=tmp_path).start()


@system
async def test_snapshot_moves_objects_between_protocols():
    snapshot = None
    for number, protocol in enumerate((None, "multi-paxos", None)):
        async with bare(protocol, snapshot=snapshot) as cluster:
            await cluster.client.create(config_map(f"m{number}"))
            cluster.faults.crash("store/*")
            await anyio.sleep(3)
            assert await stored(cluster, 2) == ["m0", "m1", "m2"][: number + 1]
            snapshot = await cluster.snapshot()


@system
async def test_restarted_member_serves_nothing_until_it_has_caught_up():
    async with bare("multi-paxos") as cluster:
        await cluster.client.create(config_map("a"))
        with cluster.faults.partition("store/1"):
            cluster.faults.crash("store/1")
            await anyio.sleep(2)
            with pytest.raises(Unreachable):
                await stored(cluster, 1, serializable=True)
        await anyio.sleep(3)
        await at(cluster, 1).create(config_map("b"))
        with cluster.faults.disk_loss("store/1") as fault:
            await anyio.sleep(2)
            await at(cluster, 1).create(config_map("c"))
            assert await stored(cluster, 1, serializable=True) == ["a", "b", "c"]
        assert "without its records" in fault.warnings[0]


async def test_forgotten_votes_show_as_a_lost_object():
    async with bare("multi-paxos/forgets-accepted", 1) as cluster:
        await cluster.client.create(config_map("a"))
        cluster.faults.kill("master/1", for_s=0.1)
        await anyio.sleep(2)
        assert await stored(cluster, 1) == []
    assert "the object is lost" in found(cluster)["object-kept", "configmaps/default/a"]
    assert "the revision went back" in found(cluster)["revision-monotonic", "store/1"]


@system
async def test_split_brain_shows_as_two_leaders_and_a_pod_bound_twice():
    options = {"quorum": "flexible:2/1", "allow_unsafe_quorum": True}
    pod = config_map("p") | {"kind": "Pod", "spec": {"containers": [{"name": "c", "image": "c"}]}}
    async with bare(load_protocol("raft", options)) as cluster:
        await cluster.wait_for("serviceaccount/default", "create")
        await cluster.client.create(pod)
        leader = cluster.health.leader
        cluster.faults.partition("master/leader")
        await anyio.sleep(2)
        for master in (leader, leader % 3 + 1):
            client, name = at(cluster, master), f"on-{master}"
            await client.create(config_map("p") | {"kind": "Binding", "target": {"name": name}})
            lease = config_map("lock") | {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
            await client.create(
                lease | {"spec": {"holderIdentity": name, "leaseDurationSeconds": 9}}
            )
    assert f"bound twice: to on-{leader} " in found(cluster)["pod-bound-once", "pods/default/p"]
    assert f"two leaders: on-{leader} " in found(cluster)["lease-exclusive", "leases/default/lock"]


@system
async def test_stale_read_shows_as_a_revision_that_goes_back():
    async with bare(load_protocol("raft/local-reads", {"check_quorum": False})) as cluster:
        leader = cluster.health.leader
        cluster.faults.partition("master/leader")
        await anyio.sleep(2)
        await at(cluster, leader % 3 + 1).create(config_map("a"))
        assert await stored(cluster, leader) == []
    assert "a consistent read saw" in found(cluster)["revision-monotonic", f"store/{leader}"]


@system
async def test_exception_of_the_protocol_is_a_violation():
    async with bare(sequencers.Raises, 1) as cluster:
        await anyio.sleep(4)
    assert found(cluster)["exception", "store/1"].endswith("KeyError: 'ballot'")


@system
@pytest.mark.both_loops
@pytest.mark.parametrize("masters", [1, 3])
async def test_loop_of_messages_raises_livelock(masters):
    with pytest.raises(Livelock, match=r"at 3\.000 s.*echo"):
        async with bare(sequencers.Echoes, masters):
            await anyio.sleep(4)
