"""The stand-ins for etcd and kube-apiserver, started as envtest starts the real programs."""

import os
import shutil
import ssl
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import anyio
import httpx
import psutil
import pytest

from kube_actors import Cluster
from kube_actors.api import DEFAULT_RELEASE, Release
from kube_actors.cluster.kind_replacement import Hiding
from kube_actors.cluster.stand_ins import Envtest, serving
from kube_actors.cluster.stand_ins.control_plane import _events_first
from tests.cluster.stand_ins.environment import Environment
from tests.support.polling import NotYet, eventually
from tests.support.programs import ETCD, find_program

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]

CORE = "/api/v1/namespaces/default"
CONFIG_MAPS = f"{CORE}/configmaps"
CONTAINERS = [{"name": "main", "image": "app"}]
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
BACKEND = {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}


class Served:
    """The environment variables of the command, and the refusals that were reported."""

    def __init__(self, directory, variables, reports):
        self.variables, self.reports, self._directory = variables, reports, directory

    def environment(self, name="suite"):
        programs = (self.variables[f"TEST_ASSET_{each}"] for each in ("ETCD", "KUBE_APISERVER"))
        return Environment(self._directory / name, *programs)

    async def run_apiserver(self, *flags):
        command = [self.variables["TEST_ASSET_KUBE_APISERVER"], *flags]
        return await anyio.run_process(command, check=False)


@asynccontextmanager
async def stand_ins(directory, tool=None):
    reports = []
    async with serving(
        tool or Envtest(), directory / "kubeconfig", reports.append, Hiding()
    ) as variables:
        yield Served(directory, variables, reports)


async def create(client, path, name, **fields):
    response = await client.post(path, json={"metadata": {"name": name}, **fields})
    assert response.status_code == 201, response.text
    return response.json()


async def names(client, path):
    return [item["metadata"]["name"] for item in (await client.get(path)).json()["items"]]


async def access(client):
    """Return which credentials and permissions a control plane accepts."""

    async def review(group, resource, **spec):
        response = await client.post(f"/apis/{group}.k8s.io/v1/{resource}", json={"spec": spec})
        return response.json()["status"]

    async def is_authenticated(token):
        return (await review("authentication", "tokenreviews", token=token)).get("authenticated")

    seen = {}
    view = await client.get("/apis/rbac.authorization.k8s.io/v1/clusterroles/view")
    seen["view has rules"] = bool(view.json().get("rules"))
    node = {"user": "system:node:a", "groups": ["system:nodes"]}
    wanted = {"verb": "list", "resource": "services"}
    status = await review(
        "authorization", "subjectaccessreviews", **node, resourceAttributes=wanted
    )
    seen["node"] = status["allowed"]
    system = "/api/v1/namespaces/kube-system"
    await create(client, f"{system}/serviceaccounts", "robot")
    for name, audiences in (("own", []), ("of kind", ["https://kubernetes.default.svc"])):
        request = {"spec": {"audiences": audiences}}
        response = await client.post(f"{system}/serviceaccounts/robot/token", json=request)
        seen[f"audience {name}"] = await is_authenticated(response.json()["status"]["token"])
    data = {
        "token-id": "abcdef",
        "token-secret": "0" * 16,
        "usage-bootstrap-authentication": "true",
    }
    secret = {"type": "bootstrap.kubernetes.io/token", "stringData": data}
    await create(client, f"{system}/secrets", "bootstrap-token-abcdef", **secret)
    seen["bootstrap token"] = await is_authenticated(f"abcdef.{'0' * 16}")
    lease = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"
    seen["controller manager"] = (await client.get(lease)).is_success
    return {name for name, is_true in seen.items() if is_true}


async def admitted(client):
    """Return what a control plane makes of the objects that depend on admission and add-ons."""

    async def default_objects():
        if not await names(client, f"{CORE}/services"):
            raise NotYet

    await eventually(default_objects)
    seen = {}
    for path in (
        "namespaces/default/serviceaccounts",
        "namespaces/default/configmaps",
        "services",
        "nodes",
        "pods",
    ):
        seen[path] = await names(client, f"/api/v1/{path}")
    seen["access"] = await access(client)
    seen["classes"] = await names(client, "/apis/storage.k8s.io/v1/storageclasses")
    for name, spec in (("plain", {}), ("runner", {"serviceAccountName": "absent"})):
        pod = await create(client, f"{CORE}/pods", name, spec={"containers": CONTAINERS, **spec})
        seen[name] = pod["spec"], pod["status"]
    log = await client.get(f"{CORE}/pods/plain/log")
    seen["log without a node"] = log.status_code, log.text
    claim = await create(client, f"{CORE}/persistentvolumeclaims", "data", spec=CLAIM)
    seen["claim"] = claim["spec"], claim["metadata"]["finalizers"]
    service = await create(client, f"{CORE}/services", "web", spec={"ports": [{"port": 80}]})
    seen["service range"] = service["spec"]["clusterIP"].rpartition(".")[0]
    groups = (await client.get("/apis")).json()["groups"]
    versions = (each["groupVersion"] for group in groups for each in group["versions"])
    seen["beta versions"] = [version for version in versions if "beta" in version]
    networking = "/apis/networking.k8s.io/v1"
    metadata = {
        "name": "edge",
        "annotations": {"ingressclass.kubernetes.io/is-default-class": "true"},
    }
    spec = {"controller": "example.com/edge"}
    await create(client, f"{networking}/ingressclasses", "edge", metadata=metadata, spec=spec)

    async def ingress_class():
        path = f"{networking}/namespaces/default/ingresses?dryRun=All"
        spec = (await create(client, path, "web", spec=BACKEND))["spec"]
        return spec["ingressClassName"]

    seen["ingress class"] = await eventually(ingress_class, KeyError, timeout_s=10)
    return seen


@pytest.mark.system("kube-apiserver", "etcd")
async def test_objects_are_admitted_and_defaulted_as_by_the_real_programs(tmp_path):
    real = Environment(tmp_path / "real", ETCD, find_program("kube-apiserver"))
    # Without a route to the outside, kube-apiserver finds no address of its own.
    async with real.running("--advertise-address=192.0.2.1") as client:
        expected = await admitted(client)
    async with stand_ins(tmp_path) as served, served.environment().running() as client:
        assert await admitted(client) == expected


@pytest.mark.both_loops
async def test_pods_get_no_token_and_claims_get_no_class(tmp_path):
    async with stand_ins(tmp_path) as served, served.environment().running() as client:
        seen = await admitted(client)
    assert "volumes" not in seen["plain"][0]
    assert seen["runner"][0]["serviceAccountName"] == "absent"
    assert "storageClassName" not in seen["claim"][0]
    assert seen["beta versions"] == []
    assert seen["access"] == {"audience own"}
    assert (seen["namespaces/default/serviceaccounts"], seen["ingress class"]) == ([], "edge")


async def test_flags_grant_the_access_that_envtest_withholds_by_default(tmp_path):
    flags = ("--authorization-mode=Node", "--enable-bootstrap-token-auth")
    flags += ("--api-audiences=https://kubernetes.default.svc",)
    async with stand_ins(tmp_path) as served, served.environment().running(*flags) as client:
        seen = await access(client)
    assert seen == {"node", "bootstrap token", "audience own", "audience of kind"}


async def test_a_suite_can_fake_the_metrics_api_with_a_definition_of_its_own(tmp_path):
    name, path = "pods.metrics.k8s.io", "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods"
    metadata = {"name": name, "annotations": {"api-approved.kubernetes.io": "unapproved"}}
    schema = {"openAPIV3Schema": {"type": "object"}}
    spec = {"group": "metrics.k8s.io", "scope": "Namespaced"}
    spec["names"] = {"plural": "pods", "kind": "PodMetrics"}
    spec["versions"] = [{"name": "v1beta1", "served": True, "storage": True, "schema": schema}]
    async with stand_ins(tmp_path) as served, served.environment().running() as client:
        definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        await create(client, definitions, name, metadata=metadata, spec=spec)
        assert await eventually(lambda: names(client, path), KeyError, timeout_s=20) == []
        await create(client, path, "web", apiVersion="metrics.k8s.io/v1beta1", kind="PodMetrics")
        assert await names(client, path) == ["web"]


async def test_with_its_plugin_a_pod_needs_the_default_service_account(tmp_path):
    async with stand_ins(tmp_path) as served:
        environment = served.environment()
        kept = [flag for flag in environment.flags() if "ServiceAccount" not in flag]
        environment.flags = lambda: kept
        async with environment.running() as client:
            pod = {"metadata": {"name": "web"}, "spec": {"containers": CONTAINERS}}
            assert (await client.post(f"{CORE}/pods", json=pod)).status_code == 403


@pytest.mark.parametrize("phase", ["Mutating", "Validating"])
async def test_a_disabled_webhook_plugin_calls_no_webhook(tmp_path, phase):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    hook = {"name": "absent.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None"}
    hook["clientConfig"] = {"service": {"namespace": "default", "name": "absent"}}
    flag = f"--disable-admission-plugins={phase}AdmissionWebhook"
    async with stand_ins(tmp_path) as served, served.environment().running(flag) as client:
        for each, resource in (("mutating", "configmaps"), ("validating", "secrets")):
            path = f"/apis/admissionregistration.k8s.io/v1/{each}webhookconfigurations"
            hooks = [{**hook, "rules": [{**rule, "resources": [resource]}]}]
            await create(client, path, "absent", webhooks=hooks)
            await names(client, path)
            response = await client.post(f"{CORE}/{resource}", json={"metadata": {"name": "a"}})
            assert response.status_code == (201 if each == phase.lower() else 500)


async def test_the_response_to_a_write_does_not_overtake_its_watch_event():
    order, watching, finished = [], anyio.Event(), anyio.Event()

    async def request(app, method, query, body, send):
        token = f"Bearer {cluster.keys.admin_token}".encode()
        scope = {"type": "http", "method": method, "path": CONFIG_MAPS, "query_string": query}
        messages = [{"type": "http.request", "body": body}]

        async def receive():
            return messages.pop() if messages else await anyio.sleep_forever()

        await app(scope | {"headers": [(b"authorization", token)]}, receive, send)

    async def note_event(message):
        watching.set()
        if b"ADDED" in message.get("body", b""):
            order.append("event")
            finished.set()

    async def note_response(message):
        if message["type"] == "http.response.body":
            order.append("response")

    cluster = Cluster(1, 0, listen=None, dns=False, scheduler=False, controllers=["-*"])
    async with cluster, anyio.create_task_group() as tasks:
        app = _events_first(cluster.app)
        tasks.start_soon(request, app, "GET", b"watch=1", b"", note_event)
        await watching.wait()
        await request(app, "POST", b"", b'{"metadata": {"name": "a"}}', note_response)
        await finished.wait()
        tasks.cancel_scope.cancel()
    assert order == ["event", "response"]


@pytest.mark.system
async def test_environments_that_run_together_share_neither_objects_nor_users(tmp_path):
    async with stand_ins(tmp_path) as served:
        first, second = served.environment("first"), served.environment("second")
        async with first.running() as first_admin, second.running() as second_admin:
            await create(first_admin, CONFIG_MAPS, "only-here")
            assert await names(second_admin, CONFIG_MAPS) == []
            async with second.client(trusted_by=first) as stranger:
                with pytest.raises((ssl.SSLError, httpx.TransportError)):
                    await stranger.get(CONFIG_MAPS)
            async with first.client("alice", ()) as alice:
                assert (await alice.get(CONFIG_MAPS)).status_code == 403


def workers():
    children = psutil.Process().children()
    return [each for each in children if each.is_running() and "stand_ins.worker" in words(each)]


def words(process):
    with suppress(psutil.Error):
        return " ".join(process.cmdline())
    return ""


@pytest.fixture
def two_cores(monkeypatch):
    monkeypatch.setattr(os, "process_cpu_count", lambda: 2)


@pytest.mark.system
@pytest.mark.both_loops
async def test_a_second_control_plane_runs_in_a_child_process_and_follows_its_etcd(
    tmp_path, two_cores, capfd
):
    async with stand_ins(tmp_path) as served, served.environment("first").running():
        assert workers() == []
        second = served.environment("second")
        async with AsyncExitStack() as etcd:
            await etcd.enter_async_context(second.etcd())
            async with second.apiserver(), second.client() as client:
                assert len(workers()) == 1
                await create(client, CONFIG_MAPS, "kept")
            async with second.apiserver(), second.client() as client:
                assert await names(client, CONFIG_MAPS) == ["kept"]
                await etcd.aclose()
                body = {"metadata": {"name": "after"}}
                await eventually(partial(until_write_fails, client, body))
        assert workers() == []
    assert capfd.readouterr() == ("", "")


async def until_write_fails(client, body):
    if (await client.post(f"{CONFIG_MAPS}?timeout=100ms", json=body)).status_code < 500:
        raise NotYet


@pytest.mark.system
async def test_a_child_control_plane_reports_a_taken_port_and_its_own_death(tmp_path, two_cores):
    async with stand_ins(tmp_path) as served:
        first, second = served.environment("first"), served.environment("second")
        async with first.apiserver():
            assert (await served.run_apiserver(*first.flags())).returncode == 1
            async with second.apiserver() as process:
                workers()[0].kill()
                assert await process.wait() == 1
    assert "already in use" in served.reports[0]
    assert served.reports[1].endswith("the process of its control plane has died")


async def test_a_control_plane_speaks_http2(tmp_path):
    async with stand_ins(tmp_path) as served:
        environment = served.environment()
        async with environment.apiserver(), environment.client(http2=True) as client:
            assert (await client.get(CONFIG_MAPS)).http_version == "HTTP/2"


@pytest.mark.both_loops
async def test_objects_outlive_a_restart_of_the_api_server_but_not_of_etcd(tmp_path):
    async with stand_ins(tmp_path) as served:
        environment = served.environment()
        async with environment.etcd():
            async with environment.apiserver(), environment.client() as client:
                await create(client, CONFIG_MAPS, "kept")
            async with environment.apiserver(), environment.client() as client:
                assert await names(client, CONFIG_MAPS) == ["kept"]
        async with environment.running() as client:
            assert await names(client, CONFIG_MAPS) == []


async def test_writes_fail_once_the_suite_has_stopped_etcd(tmp_path):
    async with stand_ins(tmp_path) as served, AsyncExitStack() as etcd:
        environment = served.environment()
        await etcd.enter_async_context(environment.etcd())
        async with environment.apiserver(), environment.client() as client:
            await create(client, CONFIG_MAPS, "before")
            await etcd.aclose()
            body = {"metadata": {"name": "after"}}
            response = await client.post(f"{CONFIG_MAPS}?timeout=100ms", json=body)
    assert response.status_code >= 500


async def test_a_flag_of_etcd_that_clients_would_notice_is_refused(tmp_path):
    async with stand_ins(tmp_path) as served:
        command = [served.variables["TEST_ASSET_ETCD"], "--max-request-bytes=10000"]
        with anyio.fail_after(30):
            assert (await anyio.run_process(command, check=False)).returncode == 1
    assert "--max-request-bytes" in served.reports[0]


async def test_asking_for_all_api_versions_gets_a_warning(tmp_path):
    flag = "--runtime-config=api/all=true"
    async with stand_ins(tmp_path) as served, served.environment().running(flag):
        assert "api/all adds only" in served.reports[0]


@pytest.mark.parametrize(("variable", "kept"), [("-race", "-race"), ("", "-mod=mod")])
async def test_go_caches_no_test_result_and_keeps_the_users_flags(
    tmp_path, monkeypatch, variable, kept
):
    (tmp_path / "env").write_text("GOPROXY=off\nGOFLAGS=-mod=mod\n")
    monkeypatch.setenv("GOENV", str(tmp_path / "env"))
    monkeypatch.setenv("GOFLAGS", variable)
    async with stand_ins(tmp_path) as served:
        assert served.variables["GOFLAGS"] == f"-count=1 {kept}"


async def test_a_control_plane_ends_when_its_process_is_killed(tmp_path):
    async with stand_ins(tmp_path) as served:
        environment = served.environment()
        async with environment.apiserver() as process:
            process.kill()

        async def port_is_closed():
            try:
                await (await anyio.connect_tcp("127.0.0.1", environment.port)).aclose()
            except OSError:
                return
            raise NotYet

        await eventually(port_is_closed)


async def test_chosen_controllers_delete_dependents_and_finish_namespaces(tmp_path):
    tool = Envtest(["namespace", "garbage-collector"])
    async with stand_ins(tmp_path, tool) as served, served.environment().running() as client:
        await create(client, "/api/v1/namespaces", "short")
        owner = (await create(client, CONFIG_MAPS, "owner"))["metadata"]
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["uid"]}
        metadata = {"name": "dependent", "ownerReferences": [reference]}
        await create(client, CONFIG_MAPS, "dependent", metadata=metadata)
        await client.delete(f"{CONFIG_MAPS}/owner")
        await client.delete("/api/v1/namespaces/short")

        async def both_are_gone():
            if await names(client, CONFIG_MAPS) or "short" in await names(
                client, "/api/v1/namespaces"
            ):
                raise NotYet

        await eventually(both_are_gone)
        assert await names(client, "/api/v1/serviceaccounts") == []


async def test_a_refusal_reaches_the_user_once_although_envtest_retries_in_silence(tmp_path):
    async with stand_ins(tmp_path) as served:
        flags = [*served.environment().flags(), "--encryption-provider-config=keys.yaml"]
        results = [await served.run_apiserver(*flags) for _ in range(2)]
    (report,) = served.reports
    assert "--encryption-provider-config" in report
    assert [(done.returncode, done.stderr.decode()) for done in results] == [(1, f"{report}\n")] * 2


async def test_a_taken_port_and_a_second_api_server_on_one_etcd_are_refused(tmp_path):
    async with stand_ins(tmp_path) as served:
        environment, other = served.environment(), served.environment("other")
        async with environment.running() as client:
            await served.run_apiserver(*other.flags(), f"--secure-port={environment.port}")
            await served.run_apiserver(*environment.flags(), f"--secure-port={other.port}")
            assert await names(client, CONFIG_MAPS) == []
    assert f"cannot listen on 127.0.0.1:{environment.port}" in served.reports[0]
    assert "second API server" in served.reports[1]


async def variables_of_recipe(served, version):
    """Return the variables that make gives to a test target like kubebuilder's."""
    if not shutil.which("make"):
        pytest.skip("needs make")
    makefile = f"test:\n\t@env\nENVTEST_K8S_VERSION ?= $(shell echo '{version}')\n"
    done = await anyio.run_process(
        ["make", "-f", "-"], input=makefile.encode(), env=served.variables
    )
    pairs = (line.partition("=") for line in done.stdout.decode().splitlines())
    return {name: value for name, _, value in pairs if "ENVTEST" in name}


@pytest.mark.parametrize(
    ("asked", "chosen", "expected"),
    [
        ("1.35", None, "v1.35.0"),
        ("1.36.x!", None, "v1.36.0"),
        ("latest", None, str(DEFAULT_RELEASE)),
        ("1.31.0", Release("1.34"), "v1.34.0"),
    ],
)
async def test_the_version_is_the_makefiles_unless_the_user_has_chosen_one(
    tmp_path, monkeypatch, asked, chosen, expected
):
    async with stand_ins(tmp_path, Envtest(release=chosen)) as served:
        for name, value in (await variables_of_recipe(served, asked)).items():
            monkeypatch.setenv(name, value)
        async with served.environment().running() as client:
            assert (await client.get("/version")).json()["gitVersion"] == expected


async def test_a_makefiles_unsupported_version_is_refused_by_name(tmp_path, monkeypatch):
    async with stand_ins(tmp_path) as served:
        for name, value in (await variables_of_recipe(served, "1.31.0")).items():
            monkeypatch.setenv(name, value)
        with anyio.fail_after(30):
            await served.run_apiserver(*served.environment().flags())
    (report,) = served.reports
    assert "ENVTEST_K8S_VERSION: Kubernetes 1.31 is not supported" in report
    assert "--kubernetes-version" in report


async def test_the_command_cannot_reach_the_users_cluster(tmp_path, monkeypatch):
    for name in ("KUBECONFIG", "USE_EXISTING_CLUSTER", "KUBERNETES_SERVICE_HOST"):
        monkeypatch.setenv(name, "of-the-user")
    async with stand_ins(tmp_path) as served:
        assert "of-the-user" not in served.variables.values()
        assert "cluster" not in await anyio.Path(served.variables["KUBECONFIG"]).read_text()


@pytest.mark.linux("a socket address through /proc")
async def test_stand_ins_work_below_a_long_path_with_spaces_and_quotes(tmp_path):
    (directory := tmp_path / ("it's long " * 12)).mkdir()
    async with stand_ins(directory) as served:
        assert (await served.run_apiserver("--help")).returncode == 0
        assets = Path(served.variables["KUBEBUILDER_ASSETS"])
        assert sorted(os.listdir(assets)) == ["etcd", "kube-apiserver", "kubectl"]


async def test_only_a_control_plane_that_serves_counts_as_a_use(tmp_path):
    async with stand_ins(tmp_path, tool := Envtest()) as served:
        await served.run_apiserver("--help")
        await served.run_apiserver("--no-such-flag")
        assert "started no control plane" in tool.unused
        async with served.environment().running():
            assert not tool.unused
