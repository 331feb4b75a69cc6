"""`up` and `run` start the masters and nodes that a data directory holds."""

import shutil

import pytest

import kube_actors
from kube_actors import Cluster
from kube_actors.cli import main
from kube_actors.cli.cluster_options import ClusterOptions
from kube_actors.cluster.directory import DataDirectoryError


def start(data_dir, masters, nodes):
    async def main():
        async with Cluster(masters, nodes, data_dir=data_dir):
            pass

    kube_actors.run(main, virtual_time=True)


@pytest.fixture(autouse=True)
def _no_log(monkeypatch):
    monkeypatch.setattr("kube_actors.cli.cluster_options.begin_log", lambda _: None)


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    start(data_dir := tmp_path_factory.mktemp("data"), 3, 4)
    return data_dir


def size(command, data_dir, *flags):
    """Return the numbers of masters and nodes that a command would start."""
    words = ["--runtime=simulated", f"--data-dir={data_dir}", *flags]
    words += ["--", "true"] if command == "run" else []
    with main.commands[command].make_context(command, words) as context:
        config = ClusterOptions(context.params).cluster().config
    return config.masters, len(config.nodes)


@pytest.mark.parametrize("command", ["up", "run"])
def test_the_stored_size_replaces_a_default_but_not_a_flag(command, stopped):
    assert size(command, stopped) == (3, 4)
    assert size(command, stopped, "--nodes=2") == (3, 2)


def test_up_starts_the_one_master_of_a_restore_and_the_nodes_of_an_earlier_release(tmp_path):
    (tmp_path / "masters").write_text("1")
    for number in range(1, 6):
        (tmp_path / f"nodes/node-{number}").mkdir(parents=True)
    assert size("up", tmp_path) == (1, 5)


@pytest.mark.parametrize("members", ["123", "1", "2"])
def test_a_store_without_its_settings_is_not_served_by_fewer_members(members, stopped, tmp_path):
    for member in members:
        shutil.copytree(stopped / "store" / member, tmp_path / "store" / member)
    assert size("run", tmp_path)[0] == 3
    with pytest.raises(DataDirectoryError, match="holds a cluster of 3 masters"):
        start(tmp_path, 1, 0)


def test_a_node_with_pods_that_is_not_started_is_named(tmp_path, caplog):
    (tmp_path / "masters").write_text("1")
    (tmp_path / "nodes/gpu-1/pods/a").mkdir(parents=True)
    start(tmp_path, 1, 0)
    assert "gpu-1 has pods" in caplog.text
