"""Old names do what they did, not only exist."""

import ssl
from functools import partial

import anyio
import pytest
from click.testing import CliRunner

from kube_actors import Cluster, controllers, etcd, raft, scheduler
from kube_actors.actor import ActorSystem, Child, MemoryNetwork, State, Supervisor
from kube_actors.cli import main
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


def test_tls_context_asks_for_client_certificates_if_given_an_authority(stored):
    files = [str(stored / "pki" / name) for name in ("m1.crt", "m1.key", "ca.crt")]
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
