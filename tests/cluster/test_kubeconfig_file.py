"""A kubeconfig is shared with other clusters and programs, and none of them loses an entry."""

import os
import shlex
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from kube_actors import Cluster
from kube_actors.api.manifest import dump_yaml
from kube_actors.apiserver.auth import create_authority, kubeconfig
from kube_actors.client.kubeconfig import merge_files
from kube_actors.cluster import in_kubeconfig, write_kubeconfig
from kube_actors.cluster.kubeconfig import file as kubeconfig_file
from kube_actors.serialization import OutputError, read_document
from tests.cluster.test_up import kube_actors

THEIRS = """\
kind: Config
apiVersion: v1
current-context: work
extensions: [{name: tool, extension: {since: 2024-01-01, id: "0123", flag: "n"}}]
clusters: [{name: work, cluster: {server: "https://127.0.0.1:1", certificate-authority: ca.crt}}]
users: [{name: admin, user: {token: theirs}}]
contexts: [{name: work, context: {cluster: work, user: admin}}]
"""


def ours(token, server="https://127.0.0.1:0", **names):
    authority = create_authority("kube-actors-ca", now_s=time.time(), entropy=os.urandom)
    return kubeconfig(server, authority.certificate_pem, token=token, **names)


def read(path):
    return read_document(path).value


def tokens(path):
    """Return the token of each context."""
    file = merge_files([path])
    return {
        name: file.users[each.text("user")].text("token") for name, each in file.contexts.items()
    }


@pytest.fixture
def path(tmp_path):
    (tmp_path / "config").write_text(THEIRS)
    return tmp_path / "config"


@pytest.mark.parametrize(
    ("name", "added"), [("work", "kube-actors"), ("kube-actors", "kube-actors-2")]
)
def test_what_was_added_is_all_that_is_removed(path, name, added):
    # Their cluster has stopped. Only root could find that out for port 1.
    path.write_text(THEIRS.replace("work", name).replace("127.0.0.1:1", "localhost:0"))
    before = read(path)
    with in_kubeconfig(path, ours("a"), switch_back=True):
        assert tokens(path) == {name: "theirs", added: "a"}
        assert read(path)["current-context"] == added
    assert read(path) == before
    assert os.listdir(path.parent) == ["config"]


@pytest.mark.anyio
async def test_clients_of_a_stopped_cluster_are_not_led_to_another(path):
    before = read(path)
    async with Cluster(masters=1, nodes=0, runtime="simulated") as cluster:
        cluster.write_kubeconfig(path)
        cluster.write_kubeconfig(path)
        assert list(tokens(path)) == ["kube-actors", "work"]
    assert read(path) == before | {"current-context": "kube-actors-stopped"}


def test_a_running_cluster_keeps_its_name_and_a_stopped_one_is_replaced(tmp_path):
    path = tmp_path / "config"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        write_kubeconfig(path, ours("a", f"https://127.0.0.1:{listener.getsockname()[1]}"))
        with in_kubeconfig(path, ours("b")):
            assert tokens(path) == {"kube-actors": "a", "kube-actors-2": "b"}
        assert tokens(path) == {"kube-actors": "a"}
    write_kubeconfig(path, last := ours("c"))
    assert (read(path)["clusters"], tokens(path)) == (last["clusters"], {"kube-actors": "c"})


def test_changes_by_others_survive_the_removal(path):
    with in_kubeconfig(path, ours("a"), switch_back=True):
        config = read(path) | {"current-context": "dev"}
        config["contexts"].append({"name": "dev", "context": {**config["contexts"][0]["context"]}})
        path.write_text(yaml.safe_dump(config))
    assert (tokens(path), read(path)["current-context"]) == ({"work": "theirs", "dev": "a"}, "dev")


def test_a_successors_entries_and_a_damaged_file_are_not_touched(path, caplog):
    with in_kubeconfig(path, ours("a")):
        write_kubeconfig(path, ours("b"))
    assert tokens(path)["kube-actors"] == "b"
    with in_kubeconfig(path, ours("c")):
        path.write_text("[")
    assert (path.read_text(), "stays in a kubeconfig" in caplog.text) == ("[", True)


def test_concurrent_writers_lose_no_entry(path):
    configs = [ours(str(number), f"https://host-{number}.invalid") for number in range(6)]
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(write_kubeconfig, [path] * 6, configs))
    assert sorted(tokens(path).values()) == [*"012345", "theirs"]


def test_kubectls_lock_is_respected_and_that_of_a_killed_writer_taken_over(path, monkeypatch):
    monkeypatch.setattr(kubeconfig_file, "_LOCK_ATTEMPTS", 1)
    lock = path.with_suffix(".lock")
    lock.touch()
    with pytest.raises(OutputError, match=f"remove {lock}"):
        write_kubeconfig(path, ours("a"))
    assert (path.read_text(), lock.exists()) == (THEIRS, True)
    lock.write_text("kube-actors\n")
    write_kubeconfig(path, ours("a"))
    assert (tokens(path)["kube-actors"], lock.exists()) == ("a", False)


@pytest.mark.parametrize(
    "text", ["replicas: 3", "kind: Pod", "# notes", "users: 1", "kind: Config\n---\na: 1", THEIRS]
)
def test_a_file_that_cannot_be_merged_without_loss_is_refused(path, text):
    path.write_text(text)
    with pytest.raises(OutputError):
        write_kubeconfig(path, ours("a", name="chosen", user="admin"))
    assert path.read_text() == text


@pytest.mark.system
def test_the_command_of_run_keeps_its_cluster_when_the_context_is_switched(path):
    before = read(path)
    script = (
        "sed -i '/^current-context/s/kube-actors/work/' config && grep -q kube-actors config && "
        f"{sys.executable} -m kube_actors status"
    )
    words = ["run", "--runtime=simulated", "--kubeconfig=config", "--", "sh", "-c", script]
    done = kube_actors(*words, cwd=path.parent)
    assert (done.returncode, read(path)) == (0, before), done.stderr


@pytest.mark.system
def test_run_passes_on_a_file_of_its_own_which_a_second_run_does_not_switch(tmp_path) -> None:
    run = ["run", "--runtime=simulated", "--nodes=0", "--kubeconfig=config", "--", "sh", "-c"]
    inner = 'test ! "$KUBECONFIG" -ef config && grep -x "current-context: kube-actors" config'
    second = shlex.join([sys.executable, "-m", "kube_actors", *run, inner])
    done = kube_actors(*run, f'test "$KUBECONFIG" -ef config && {second}', cwd=tmp_path)
    assert done.returncode == 0, done.stderr


def test_a_renamed_context_keeps_its_stopped_cluster(path):
    write_kubeconfig(path, ours("first"))
    config = read(path)
    config["contexts"][0]["name"] = "mine"
    path.write_text(yaml.safe_dump(config))
    write_kubeconfig(path, ours("second"))
    assert config["clusters"][0] in read(path)["clusters"]
    assert tokens(path) == {"mine": "first", "kube-actors-2": "second", "work": "theirs"}


def add_settings(path):
    config = read(path)
    config["clusters"][0]["cluster"]["tls-server-name"] = "kubernetes"
    config["users"][0]["user"]["as"] = "me"
    config["contexts"][0]["context"]["namespace"] = "team"
    path.write_text(dump_yaml(config))
    return config


@pytest.mark.parametrize("text", [THEIRS, ""], ids=["shared", "alone"])
@pytest.mark.parametrize("switch_back", [False, True])
@pytest.mark.parametrize("is_same", [False, True], ids=["another", "same"])
def test_a_temporary_cluster_leaves_a_stopped_ones_entries(path, text, switch_back, is_same):
    path.write_text(text)
    write_kubeconfig(path, durable := ours("a"))
    before = add_settings(path)
    with in_kubeconfig(path, durable if is_same else ours("b"), switch_back=switch_back):
        assert tokens(path)["kube-actors"] == ("a" if is_same else "b")
    assert read(path) == before


def test_a_restarted_cluster_renews_its_own_fields_and_keeps_the_users(path):
    write_kubeconfig(path, durable := ours("a"))
    expected = add_settings(path)
    for config in (durable, expected):
        config["clusters"][0]["cluster"]["server"] = "https://localhost:0"
        config["users"][0]["user"]["token"] = "renewed"
    write_kubeconfig(path, durable)
    assert read(path) == expected


def test_a_stopped_cluster_with_settings_gets_a_number_and_finds_it_again(path):
    write_kubeconfig(path, first := ours("a"))
    add_settings(path)
    write_kubeconfig(path, ours("b"))
    assert tokens(path) == {"kube-actors": "b", "kube-actors-2": "a", "work": "theirs"}
    write_kubeconfig(path, first)
    context = read(path)["contexts"][0]
    assert (context["name"], context["context"]["namespace"]) == ("kube-actors-2", "team")
    assert (len(read(path)["users"]), read(path)["current-context"]) == (3, "kube-actors-2")
