"""With several files in $KUBECONFIG, our entries hide nothing and lead to no other cluster."""

import json
import os
import subprocess
from functools import partial

import pytest

from kube_actors import BlockingCluster
from kube_actors.client.kubeconfig import BadKubeconfig, load_config
from kube_actors.cluster import in_kubeconfig, write_kubeconfig
from kube_actors.cluster.kind_replacement import command_environment
from kube_actors.serialization import OutputError
from tests.cluster import test_kubeconfig_file
from tests.cluster.test_kubeconfig_file import THEIRS, read
from tests.cluster.test_up import kube_actors
from tests.support.programs import KUBECTL

WORK = THEIRS.replace(", certificate-authority: ca.crt", "")
ours = partial(test_kubeconfig_file.ours, server="https://cluster.invalid")
THROUGH_KUBECTL = pytest.param("kubectl", marks=pytest.mark.system("kubectl"))


@pytest.fixture(autouse=True)
def work(tmp_path, monkeypatch):
    """The user's own kubeconfig, which no variable names yet."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    (tmp_path / "work").write_text(WORK)
    return tmp_path / "work"


@pytest.fixture(params=["ours", THROUGH_KUBECTL])
def token(request):
    """Return the token that a client sends with these files and this context; None if it fails."""

    def through_our_loader(environ, context):
        try:
            return load_config(context=context, environ=environ).user.text("token")
        except BadKubeconfig:
            return None

    def through_kubectl(environ, context):
        view = [KUBECTL, "config", "view", "--raw", "--minify", "-ojson", f"--context={context}"]
        done = subprocess.run(view, env=environ, capture_output=True, check=False)
        return None if done.returncode else json.loads(done.stdout)["users"][0]["user"]["token"]

    load = through_kubectl if request.param == "kubectl" else through_our_loader
    return lambda files, context="": load({"KUBECONFIG": listing(*files)}, context)


def listing(*files):
    return os.pathsep.join(map(str, files))


def users(path):
    return [user["name"] for user in read(path)["users"]]


def test_a_new_file_hides_no_user_of_a_file_that_is_listed_with_it_later(work, token):
    new = write_kubeconfig(work.with_name("new"), ours("a"))
    for files in ((new, work), (work, new)):
        assert (token(files, "work"), token(files, "kube-actors")) == ("theirs", "a")


def test_admin_is_an_alias_of_the_user_for_as_long_as_it_hides_no_other_user(work, monkeypatch):
    path = work.with_name("elsewhere") / "config"
    for name in "ab":
        write_kubeconfig(path, ours(name, server="http://virtual.invalid"))
        tokens = {user["name"]: user["user"]["token"] for user in read(path)["users"]}
        assert tokens == {"kube-actors-admin": name, "admin": name}
    assert read(path)["contexts"][0]["context"]["user"] == "kube-actors-admin"
    monkeypatch.setenv("KUBECONFIG", str(work))
    write_kubeconfig(path, ours("c", server="http://virtual.invalid"))
    assert users(path) == ["kube-actors-admin"]


@pytest.mark.parametrize("is_first", [True, False])
def test_two_of_our_clusters_in_listed_files_both_stay_reachable(
    work, token, is_first, monkeypatch
):
    first, second = work.with_name("first"), work.with_name("second")
    files = (second, first) if is_first else (first, second)
    monkeypatch.setenv("KUBECONFIG", listing(*files))
    write_kubeconfig(first, ours("a"))
    write_kubeconfig(second, ours("b"))
    assert (token(files, "kube-actors"), token(files, "kube-actors-2")) == ("a", "b")


def test_after_a_stop_the_next_file_supplies_no_current_context(work, token):
    shared = work.with_name("shared")
    shared.write_text(WORK.replace("work", "staging"))
    with in_kubeconfig(shared, ours("a")):
        assert token((shared, work)) == "a"
    assert token((shared, work)) is None
    assert token((shared, work), "work") == "theirs"


def test_run_restores_a_current_context_that_another_file_defines(work, token):
    """`kubectl config use-context` writes to the first file, wherever the context is."""
    shared = work.with_name("shared")
    shared.write_text(WORK.replace("work", "staging").replace("context: staging", "context: work"))
    before = read(shared)
    with in_kubeconfig(shared, ours("a"), switch_back=True):
        assert token((shared, work)) == "a"
    assert read(shared) == before


def test_run_gives_the_choice_of_context_back_to_the_next_file(work, token, monkeypatch):
    new = work.with_name("new")
    monkeypatch.setenv("KUBECONFIG", listing(new, work))
    with in_kubeconfig(new, ours("a"), switch_back=True):
        assert token((new, work)) == "a"
    assert token((new, work)) == "theirs"


def test_an_exported_kubeconfig_also_leads_helm_and_terraform_to_the_cluster(work, monkeypatch):
    for name in ("KUBECONFIG", "KUBE_CONFIG_PATH", "HELM_KUBEAPISERVER", "STAGING_KUBECONFIG"):
        monkeypatch.setenv(name, str(work))
    with BlockingCluster(masters=1, nodes=0, runtime="simulated") as cluster:
        path = str(cluster.export_kubeconfig())
    assert os.environ["KUBECONFIG"] == os.environ["KUBE_CONFIG_PATH"] == path
    assert "HELM_KUBEAPISERVER" not in os.environ
    assert os.environ["STAGING_KUBECONFIG"] == str(work)


@pytest.mark.parametrize("where", ["$KUBECONFIG", "~/.kube/config"])
def test_a_default_file_has_the_user_admin_until_the_users_own_file_has(work, where, monkeypatch):
    default, cluster = work.with_name("default"), ours("a")
    write_kubeconfig(default, cluster, is_default=True)
    write_kubeconfig(default, cluster)
    assert users(default) == ["admin"]
    if where == "$KUBECONFIG":
        monkeypatch.setenv("KUBECONFIG", str(work))
    else:
        work.with_name(".kube").mkdir()
        work.rename(work.with_name(".kube") / "config")
    write_kubeconfig(default, cluster, is_default=True)
    assert users(default) == ["kube-actors-admin"]


@pytest.mark.parametrize("names", [("work", "new"), ("new", "work"), ("", "work"), ("a", "b")])
def test_a_list_of_files_is_not_taken_for_one_file(work, names, monkeypatch):
    value = listing(*(name and work.with_name(name) for name in names))
    if "work" not in names:
        monkeypatch.setenv("KUBECONFIG", value)
    with pytest.raises(OutputError, match="list of kubeconfig files"):
        write_kubeconfig(type(work)(value), ours("a"))
    assert os.listdir() == ["work"]


def test_a_name_that_begins_with_an_existing_file_and_the_separator_is_a_list(work):
    with pytest.raises(OutputError, match="list of kubeconfig files"):
        write_kubeconfig(work.with_name(listing("work", "v2")), ours("a"))
    assert os.listdir() == ["work"]


def test_absolute_paths_are_a_list_even_if_no_file_exists(work):
    with pytest.raises(OutputError, match="list of kubeconfig files"):
        write_kubeconfig(type(work)(listing(work.with_name("a"), work.with_name("b"))), ours("a"))


@pytest.mark.system("kubectl")
def test_run_says_that_changes_to_its_temporary_kubeconfig_are_not_kept(work):
    for verb, is_changed in ((["view"], False), (["set-credentials", "ann", "--token=a"], True)):
        words = ["--runtime=simulated", "--nodes=0", "--kubeconfig=work", "--", KUBECTL, "config"]
        done = kube_actors("run", *words, *verb, cwd=work.parent)
        assert (done.returncode, "are not in work" in done.stderr) == (0, is_changed), done.stderr


def test_a_command_gets_no_environment_that_leads_elsewhere(work, monkeypatch):
    monkeypatch.setenv("KUBE_CONFIG_PATH", str(work))
    path = write_kubeconfig(work.with_name("new"), cluster := ours("a"))
    environment = command_environment(path, cluster)
    assert environment["KUBECONFIG"] == environment["KUBE_CONFIG_PATH"] == str(path)
    for wrong, expected in ((work, cluster), (path, ours("same address, other authority"))):
        with pytest.raises(ValueError, match="leads to another cluster"):
            command_environment(wrong, expected)


@pytest.mark.system("kubectl")
def test_run_starts_its_command_only_on_its_own_cluster(work):
    def run(*options, cwd=work.parent):
        command = [KUBECTL, "--user=admin", "--context=kube-actors", "get", "namespace", "default"]
        words = ["run", "--runtime=simulated", "--nodes=0", *options, "--", *map(str, command)]
        return kube_actors(*words, cwd=cwd)

    work.with_name(".kube").mkdir()
    (work.with_name(".kube") / "config").write_text(WORK)
    refused = run(f"--kubeconfig={listing(work, work.with_name('other'))}")
    assert (refused.returncode, refused.stdout) == (1, "")
    assert "list of kubeconfig files" in refused.stderr
    assert "Active" in run("--kubeconfig=12:30/config").stdout
    assert users(work.parent / "12:30/config") == ["kube-actors-admin"]

    work.with_name("12:45").mkdir()
    refused = run(cwd=work.with_name("12:45"))  # That directory is its $TMPDIR too.
    assert (refused.returncode, refused.stdout) == (1, "")
    assert "$TMPDIR" in refused.stderr
