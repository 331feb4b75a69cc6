"""With a cluster fixture, clients reach that cluster and never the developer's own."""

import os
import subprocess

import pytest

from kube_actors.host import user_kubeconfigs
from kube_actors.testing import BlockingCluster
from kube_actors.testing.client_guard import ClientGuard, WrongCluster, other_servers, set_variables
from tests.testing.suites import outcome, run_suite

SUITE = """
import asyncio, os, subprocess, sys
import kr8s, lightkube, pytest
from kubernetes import client, config
from lightkube.resources.core_v1 import Secret

config.load_kube_config()
EARLY, POOLED, CACHED = client.CoreV1Api(), lightkube.Client(), kr8s.api()
ENVIRONMENT = dict(os.environ)
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "leak"}}

def loaded_on_import():
    client.CoreV1Api().create_namespaced_secret("default", SECRET)

def loaded_now():
    config.load_kube_config()
    loaded_on_import()

def imported_now():
    import kubernetes_asyncio as official
    async def create():
        async with await official.config.new_client_from_config() as api:
            await official.client.CoreV1Api(api).create_namespaced_secret("default", SECRET)
    asyncio.run(create())

def cached_by_kr8s():
    kr8s.objects.Secret(SECRET).create()

def copied_environment():
    script = "import lightkube, lightkube.resources.core_v1 as v1; "
    script += f"lightkube.Client().create(v1.Secret.from_dict({SECRET}))"
    subprocess.run([sys.executable, "-c", script], env=ENVIRONMENT, check=True)

def bare_environment():
    script = "import os; assert os.environ['KUBECONFIG']"
    subprocess.run([sys.executable, "-c", script], env={"HOME": os.environ["HOME"]}, check=True)
    loaded_now()

@pytest.mark.parametrize(
    "create",
    [loaded_on_import, loaded_now, imported_now, imported_now, cached_by_kr8s, copied_environment,
     bare_environment],
)
def test_led_to_the_fixture(cluster, create):
    create()
    cluster.get("secrets", "leak")

def test_without_a_fixture():
    config.load_kube_config()
    client.CoreV1Api().create_namespaced_secret("default", {"metadata": {"name": "meant"}})
    assert len(list(POOLED.list(Secret))) == len(EARLY.list_namespaced_secret("default").items)

def test_refused(kubeconfig):
    with pytest.raises(RuntimeError, match="tried to reach"):
        POOLED.create(Secret.from_dict(SECRET))
    with pytest.raises(RuntimeError, match="a cluster in ~/.kube/config"):
        EARLY.create_namespaced_secret("default", SECRET)

@pytest.mark.trio
async def test_refused_in_async_tests(async_cluster):
    with pytest.raises(RuntimeError, match="tried to reach"):
        EARLY.create_namespaced_secret("default", SECRET)
"""


@pytest.mark.system
def test_only_a_test_without_a_fixture_writes_to_the_home_cluster(tmp_path):
    with BlockingCluster(1, 0) as own:
        own.write_kubeconfig(tmp_path / ".kube" / "config")
        output = run_suite(tmp_path, {"test_it.py": SUITE}, "-p", "trio", HOME=str(tmp_path))
        assert [secret["metadata"]["name"] for secret in own.items("secrets")] == ["meant"], output
    assert outcome(output).startswith("10 passed"), output


@pytest.mark.parametrize(
    ("environment", "expected"),
    [
        ({"KUBECONFIG": "missing:broken:two"}, {("a.example", 443), ("::1", 8080)}),
        ({"KUBECONFIG": "two", "KUBE_ACTORS_KUBECONFIG": "two"}, set()),
        ({"KUBERNETES_SERVICE_HOST": "h", "KUBERNETES_SERVICE_PORT": "1"}, {("h", 1)}),
    ],
)
def test_every_configured_server_is_protected(
    tmp_path, own_clusters, monkeypatch, environment, expected
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "broken").write_text("[")
    (tmp_path / "two").write_text(
        "clusters: [{name: a, cluster: {server: 'https://A.example/k8s'}},"
        " {name: b, cluster: {server: 'http://[::1]:8080'}}]"
    )
    assert set(other_servers(environment)) == expected


@pytest.mark.parametrize(
    ("command", "variables"),
    [
        ("true --kubeconfig ~/.kube/config", {}),
        ('true --kubeconfig="$HOME/.kube/config"', {}),
        ("KUBECONFIG=other:.kube/config true", {}),
        ("true", {"KUBECONFIG": ".kube/config"}),
        ("true --kubeconfig ~/.kube/staging", {}),
    ],
)
def test_a_subprocess_that_is_given_the_users_kubeconfig_is_refused(
    own_clusters, command, variables
):
    (own_clusters / ".kube").mkdir()
    for name in ("config", "staging"):
        (own_clusters / ".kube" / name).write_text(
            "clusters: [{name: a, cluster: {server: 'https://a.example'}}]"
        )
    options = {"shell": True, "cwd": own_clusters}
    with ClientGuard(dict(os.environ)).allowing_only("https://127.0.0.1:1", own_clusters / "test"):
        subprocess.check_call("true ~/.kube/cache", **options)
        with pytest.raises(WrongCluster, match="your own kubeconfig"):
            subprocess.check_call(command, env=os.environ | variables, **options)
        with pytest.raises(WrongCluster, match="your own kubeconfig"):
            os.system("true ~/.kube/config")
        subprocess.check_call("true", env=(empty := os.environ | {"KUBECONFIG": ""}), **options)
        assert empty["KUBECONFIG"] == str(own_clusters / "test")


@pytest.mark.parametrize("has_variable", [False, True])
def test_kubectl_is_refused_before_the_clusters_fixture_has_begun(
    own_clusters, monkeypatch, has_variable
):
    mine = own_clusters / ("mine" if has_variable else ".kube/config")
    mine.parent.mkdir(exist_ok=True)
    mine.write_text("clusters: [{name: a, cluster: {server: 'https://a.example'}}]")
    monkeypatch.setenv("KUBECONFIG", str(mine) * has_variable)
    with ClientGuard(dict(os.environ)).watching():
        subprocess.check_call("true git", shell=True)
        with pytest.raises(WrongCluster, match="request that fixture"):
            subprocess.check_call("true kubectl", shell=True)


def test_a_kubeconfig_stays_known_after_its_variable_is_redirected(own_clusters, monkeypatch):
    (mine := own_clusters / "mine").write_text("clusters: []")
    monkeypatch.setenv("KUBECONFIG", str(mine))
    for name in ("first", "second"):
        (own_clusters / name).write_text("clusters: []")
        set_variables(monkeypatch, os.environ, own_clusters / name)
    assert user_kubeconfigs() == [str(mine.resolve()), str((own_clusters / "second").resolve())]
