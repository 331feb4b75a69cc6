"""Old names do what they did, not only exist."""

import ssl
from functools import partial

import anyio
import attrs
import pytest
from click.testing import CliRunner

from kube_actors import Cluster, api, controllers, etcd, raft, scheduler
from kube_actors.actor import ActorSystem, Child, MemoryNetwork, State, Supervisor
from kube_actors.cli import main
from kube_actors.client import ApiRequest, Client, FailoverTransport, Watch
from kube_actors.raft.rules import replication

pytestmark = pytest.mark.anyio


async def test_a_supervisor_takes_and_gives_its_system_and_is_found_by_its_child():
    seen = []

    async def child(actor):
        seen.append(actor.system)
        await anyio.sleep_forever()

    async with ActorSystem(MemoryNetwork()) as system:
        async with Supervisor(system=system, name="root") as supervisor:
            supervisor.start(Child("worker", child))
            await anyio.sleep(1)
            assert seen == [system] == [supervisor.system]
            assert system.supervisors == [supervisor]
            system.supervisor_of("worker").kill("worker")
            assert supervisor.statistics().children[0].state is State.KILLED
        with pytest.raises(KeyError):
            system.supervisor_of("worker")
        assert system.open_port("plain").address == "plain"
        with pytest.raises(TypeError, match="both 'runtime' and its old name 'system'"):
            Supervisor(system=system, runtime=system, name="root")
        with pytest.raises(TypeError, match="unexpected keyword argument 'nmae'"):
            Supervisor(system, nmae="root")


def test_with_fast_init_gives_a_class_that_is_still_frozen():
    @raft.with_fast_init
    @attrs.frozen
    class Vote:
        term: int
        granted: bool = True

    assert attrs.astuple(Vote(3)) == (3, True)
    with pytest.raises(attrs.exceptions.FrozenInstanceError):
        Vote(3).term = 4
    assert raft.quickly is raft.with_fast_init


async def test_run_controller_runs_one_controller_without_being_given_metrics():
    gathered = []
    async with Cluster(1, 0, runtime="simulated", listen=None) as cluster:
        config = controllers.ControllersConfig(1, ("apiserver/1",))
        known = next(each for each in controllers.controllers(config) if each.name == "namespace")
        own = controllers.Controller(
            "own", "", known.watches[:1], lambda _, key: gathered.append(key), lambda *_: ()
        )
        async with cluster.system.client("own") as actor:
            actor.spawn(partial(controllers.run_controller, actor, own, config))
            await cluster.client.apply("{apiVersion: v1, kind: Namespace, metadata: {name: a}}")
            await cluster.client.delete("namespaces", "a")
            await anyio.sleep(5)
    assert "a" in gathered


def test_moved_names_are_todays_objects():
    node = scheduler.project_node({"metadata": {"name": "n"}})
    assert isinstance(node, scheduler.NodeInfo)
    assert raft.replication is replication
    with pytest.raises(AttributeError, match="has no attribute 'Nothing'"):
        _ = scheduler.Nothing


def test_tls_context_asks_for_client_certificates_if_given_an_authority(pki):
    files = [str(pki / name) for name in ("m1.crt", "m1.key", "ca.crt")]
    assert etcd.tls_context(*files).verify_mode is ssl.CERT_REQUIRED
    assert etcd.tls_context(*files[:2], None).verify_mode is ssl.CERT_NONE


@pytest.mark.parametrize(
    "words",
    [
        "--kubeconfig {} kill leader",
        "--kubeconfig={} heal",
        "--kubeconfig {} kill -- leader",
        "--kubeconfig {} api list",
        "kill --kubeconfig {} leader",
    ],
)
def test_chaos_takes_its_kubeconfig_before_the_verb_too(words, tmp_path):
    chosen, other = tmp_path / "chosen", tmp_path / "other"
    result = CliRunner().invoke(
        main, ["chaos", *words.format(chosen).split()], env={"KUBECONFIG": str(other)}
    )
    assert str(chosen) in result.output
    assert str(other) not in result.output


@pytest.mark.parametrize(
    ("make", "old", "new", "default"),
    [
        (partial(raft.RaftConfig, id=1), "tell_commits", "broadcast_commits", True),
        (partial(Child, "a/1", anyio.sleep), "rests", "passivates", False),
    ],
)
def test_a_renamed_field_is_set_read_and_evolved_under_both_names(make, old, new, default):
    assert getattr(make(), old) is getattr(make(), new) is default
    for name in (old, new):
        changed = make(**{name: not default})
        assert getattr(changed, old) is getattr(changed, new) is (not default)
        assert attrs.evolve(make(), **{name: not default}) == changed == attrs.evolve(changed)
        assert attrs.evolve(changed, **{name: default}) == make()
    with pytest.raises(TypeError, match="unexpected keyword argument 'unknown'"):
        make(unknown=1)


@pytest.mark.parametrize(
    ("attribute", "method", "retry"),
    [("door", "hurried", "patience_s"), ("transport", "with_timeouts", "retry_s")],
)
async def test_a_client_takes_its_transport_and_timeouts_under_both_names(attribute, method, retry):
    async with ActorSystem(MemoryNetwork()) as system, system.client("user") as actor:
        transport = FailoverTransport(actor, ["apiserver/1"], "me", (), **{retry: 7})
        client = Client(actor, ["apiserver/1"], **{attribute: transport})
        assert client.transport is client.door is transport
        assert transport.retry_s == transport.patience_s == 7
        assert getattr(client, method)(attempt_s=1, **{retry: 2}).transport.retry_s == 2
        other = getattr(transport, method)(attempt_s=1, **{retry: 3})
        setattr(client, attribute, other)
        assert client.transport.retry_s == 3
        setattr(other, retry, 4)
        assert client.door.retry_s == 4
        watch = Watch(request=ApiRequest("GET", "/api/v1/pods"), **{attribute: other})
        assert watch.apiserver == "apiserver/1"


async def test_a_cluster_has_its_dashboard_and_disk_errors_under_both_names():
    async with Cluster(1, 0, runtime="simulated", listen=None) as cluster:
        assert cluster.page is cluster.dashboard
        assert cluster.troubles == cluster.disk_errors == []


@pytest.mark.parametrize("flag", ["--page", "--dashboard"])
def test_up_takes_the_dashboard_flag_under_both_names(flag):
    assert main.commands["up"].make_context("up", [flag]).params["dashboard"] is True


def test_readonly_still_makes_a_hashable_class_that_allows_assignment():
    @api.readonly(kw_only=True)
    class Point:
        x: int

    point = Point(x=1)
    point.x = 2
    assert point in {Point(x=2)}
