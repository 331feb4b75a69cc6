"""Images that map to async functions and ASGI apps, on simulated nodes."""

import sys
from contextlib import asynccontextmanager

import anyio
import httpx
import pytest
from starlette.applications import Starlette
from starlette.responses import JSONResponse, PlainTextResponse
from starlette.routing import Route

import kube_actors
from kube_actors import Cluster, InvalidConfig
from kube_actors.api import StatusError
from kube_actors.simulation.files import Files, FileSystem, Mount, Volume
from tests.cluster.few_controllers import DEPLOYMENTS, QUIET_MASTER, SERVICES, VOLUMES, only

pytestmark = pytest.mark.anyio


def cluster_of(nodes=1, **images):
    return Cluster(
        1,
        nodes,
        runtime="simulated",
        listen=None,
        seed=1,
        images=images,
        controllers=only(*DEPLOYMENTS, *SERVICES, *VOLUMES, "statefulset"),
    )


def obj(kind, name, api="v1", **rest):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **rest}


def pod(name, image, container=(), **spec):
    containers = [{"name": "c", "image": image, **dict(container)}]
    return obj("Pod", name, spec={"containers": containers, "restartPolicy": "Never", **spec})


def workload(name, image, replicas=2, kind="Deployment", **service):
    labels = {"app": name}
    probe = {"httpGet": {"path": "/ready", "port": 8080}, "periodSeconds": 1}
    container = {"name": "c", "image": image, "readinessProbe": probe}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    spec |= {"serviceName": name} if kind == "StatefulSet" else {}
    ports = [{"port": port, "name": f"p{port}", "targetPort": 8080} for port in (80, 443)]
    return [
        obj(kind, name, "apps/v1", spec=spec),
        obj("Service", name, spec={"selector": labels, "ports": ports, **service}),
    ]


async def name(request):
    await anyio.sleep(float(request.query_params.get("takes", 0)))
    return PlainTextResponse(request.state.container.pod)


async def ready(request):
    return PlainTextResponse("", 503 if request.state.flags.get("unready") else 200)


async def sulk(request):
    request.state.flags["unready"] = True
    return await name(request)


async def review(request):
    asked = (await request.json())["request"]
    response = {"uid": asked["uid"], "allowed": asked["name"] != "bad", "status": {"message": "no"}}
    return JSONResponse(obj("AdmissionReview", "", "admission.k8s.io/v1", response=response))


@asynccontextmanager
async def lifespan(app):
    yield {"flags": {}}


APP = Starlette(
    routes=[
        Route("/", name),
        Route("/ready", ready),
        Route("/sulk", sulk),
        Route("/review", review, methods=["POST"]),
    ],
    lifespan=lifespan,
)


async def exit_code(cluster, name):
    status = (await cluster.client.get("pods", name, "default"))["status"]
    return status["containerStatuses"][0]["state"]["terminated"]["exitCode"]


async def test_a_program_gets_its_environment_and_files_and_sees_them_change():
    async def show(container):
        container.log(container.env["MODE"], *container.args, container.files["/etc/app/mode"])
        await anyio.sleep(15)
        container.files["/data/kept"] = container.files["/etc/app/mode"]
        with pytest.raises(StatusError, match="system:serviceaccount:default:default"):
            await container.client.list("secrets")
        container.files["/etc/app/mode"] = b""

    async def recall(container):
        container.log(container.files["/data/kept"])

    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    volumes = [
        {"name": "config", "configMap": {"name": "app"}},
        {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
    ]
    container = {
        "args": ["--mode=$(MODE)"],
        "env": [{"name": "MODE", "valueFrom": {"configMapKeyRef": {"name": "app", "key": "mode"}}}],
        "volumeMounts": [
            {"name": "config", "mountPath": "/etc/app"},
            {"name": "data", "mountPath": "/data"},
        ],
    }
    async with cluster_of(show=show, recall=recall) as cluster:
        await cluster.client.apply(obj("PersistentVolumeClaim", "data", spec=claim))
        await cluster.client.apply(pod("a", "show:1", container, volumes=volumes))
        for mode in ("old", "new"):
            await anyio.sleep(8)
            await cluster.client.apply(obj("ConfigMap", "app", data={"mode": mode}))
        await cluster.wait_for("pod/a", "jsonpath={.status.phase}=Failed")
        lines = (await cluster.pod("a").logs()).splitlines()
        assert lines[0] == "old --mode=old b'old'"
        assert "Read-only file system: '/etc/app/mode'" in lines[-1]
        assert await cluster.pod("a").logs(tail_lines=1) == f"{lines[-1]}\n"
        await cluster.client.apply(pod("b", "recall", container, volumes=volumes))
        await cluster.wait_for("pod/b", "jsonpath={.status.phase}=Succeeded")
        assert await cluster.pod("b").logs() == "b'new'\n"


async def test_exit_codes_follow_returns_probes_signals_and_faults():
    ended = []

    async def program(container):
        async def failing(argv):
            return 1

        container.on_exec = failing
        try:
            match container.pod:
                case "returns":
                    return 3
                case "exits":
                    sys.exit(4)
                case "graceful":
                    await container.wait_for_stop()
                    await anyio.sleep(1)
                    return 5
                case "stubborn":
                    await container.wait_for_stop()
            await anyio.sleep_forever()
        finally:
            ended.append(container.pod)

    probe = {"livenessProbe": {"exec": {"command": ["x"]}, "periodSeconds": 1}}
    codes = {"returns": 3, "exits": 4, "graceful": 5, "stubborn": 137, "plain": 143, "oom": 137}
    async with cluster_of(app=program) as cluster:
        for each in codes:
            probed = probe if each != "oom" else {}
            await cluster.client.apply(pod(each, "app", probed, terminationGracePeriodSeconds=3))
        await anyio.sleep(10)
        cluster.faults.oom_kill("pod/default/oom")
        await anyio.sleep(1)
        assert {each: await exit_code(cluster, each) for each in codes} == codes
        assert sorted(ended) == sorted(codes)


@pytest.mark.system
async def test_a_service_balances_over_ready_pods_and_reports_failures():
    async with cluster_of(web=APP) as cluster:
        await cluster.client.apply(workload("web", "web"))
        await cluster.client.apply(workload("db", "web", 1, "StatefulSet", clusterIP="None"))
        await cluster.wait_for("deployment/web", "jsonpath={.status.readyReplicas}=2")
        await anyio.sleep(3)

        async def answering(url="http://web.default.svc.cluster.local"):
            return {(await cluster.http.get(url)).text for _ in range(4)}

        both = await answering()
        assert len(both) == 2
        assert await answering("http://db-0.db:8080") == {"db-0"}
        unready = (await cluster.http.get("http://web/sulk")).text
        await anyio.sleep(5)
        assert await answering("http://web") == both - {unready}
        for url, error in [
            ("http://web:81", ConnectionRefusedError),
            ("http://web/?takes=6", TimeoutError),
            ("http://nowhere.invalid", OSError),
            ("web", ValueError),
        ]:
            with pytest.raises(error):
                await cluster.http.get(url)
        async with httpx.AsyncClient(transport=cluster.http.transport()) as client:
            assert (await client.get("http://web/missing")).status_code == 404
            with pytest.raises(httpx.ConnectError):
                await client.get("http://web:81")


async def test_an_app_that_raises_answers_500_and_a_killed_one_resets_the_connection():
    async def app(scope, receive, send):
        assert scope["path"] == "/ready", "no such page"
        await anyio.sleep(len(scope["query_string"]))
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})

    async with cluster_of(web=app) as cluster, anyio.create_task_group() as tasks:
        await cluster.client.apply(workload("web", "web", 1, "StatefulSet"))
        await anyio.sleep(5)
        assert (await cluster.http.get("http://web/")).status == 500
        assert "no such page" in await cluster.pod("web-0").logs()

        async def kill():
            await anyio.sleep(1)
            cluster.faults.container_exit("pod/default/web-0")

        tasks.start_soon(kill)
        with pytest.raises(ConnectionResetError):
            await cluster.http.get("http://web/ready?slow")


async def test_a_coroutine_pod_serves_an_admission_webhook():
    hook = {
        "name": "no.example.com",
        "clientConfig": {"service": {"namespace": "default", "name": "web", "path": "/review"}},
        "rules": [
            {
                "apiGroups": [""],
                "apiVersions": ["v1"],
                "operations": ["*"],
                "resources": ["secrets"],
            }
        ],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    group = "admissionregistration.k8s.io/v1"
    async with cluster_of(web=APP) as cluster:
        await cluster.client.apply(workload("web", "web", 1))
        await cluster.client.apply(
            obj("ValidatingWebhookConfiguration", "no", group, webhooks=[hook])
        )
        await anyio.sleep(5)
        await cluster.client.apply(obj("Secret", "good"))
        with pytest.raises(StatusError, match="denied the request: no"):
            await cluster.client.apply(obj("Secret", "bad"))
        with cluster.faults.partition("node/node-1"), pytest.raises(StatusError, match="deadline"):
            await cluster.client.apply(obj("Secret", "late"))


async def rollout_under_a_partition():
    outcomes = []

    async def caller(container):
        while True:
            await anyio.sleep(0.2 + container.random.random())
            try:
                outcomes.append((await container.http.get("http://web", timeout_s=1)).text)
            except OSError as error:
                outcomes.append(type(error).__name__)

    async with Cluster(
        1,
        2,
        images={"web": APP, "caller": caller},
        timings=QUIET_MASTER,
        controllers=only(*DEPLOYMENTS, *SERVICES),
    ) as cluster:
        await cluster.client.apply(workload("web", "web:1"))
        await anyio.sleep(5)
        await cluster.client.apply(pod("caller", "caller", nodeName="node-1"))
        await anyio.sleep(5)
        calm = len(outcomes)
        with cluster.faults.partition("node/node-2"):
            await cluster.client.apply(workload("web", "web:2"))
            await anyio.sleep(10)
            with cluster.faults.kill("kubelet/node-1"):
                await anyio.sleep(2)
        with cluster.faults.kill("node/node-2"):
            await anyio.sleep(1)
        await anyio.sleep(20)
    return outcomes[:calm], outcomes[calm:]


@pytest.mark.system
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_a_rollout_under_a_partition_fails_the_same_requests_for_the_same_seed(backend):
    first, second = (
        kube_actors.run(rollout_under_a_partition, virtual_time=True, seed=3, backend=backend)
        for _ in range(2)
    )
    assert first == second
    calm, troubled = first
    assert all(each.startswith("web-") for each in calm)
    assert "TimeoutError" in troubled
    assert all(each.startswith("web-") and each not in calm for each in troubled[-5:])


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"images": {"a": lambda: None}, "runtime": "simulated"}, r"images\['a'\]: expected"),
        ({"images": {"a": APP}}, "only simulated nodes"),
    ],
)
def test_a_program_that_cannot_run_is_rejected(options, text):
    with pytest.raises(InvalidConfig, match=text):
        Cluster(1, 1, **options)


def test_the_deepest_mount_has_a_path_and_sub_paths_narrow_it(tmp_path):
    outer, inner, scratch = (Volume(tmp_path / name) for name in "abc")
    outer.project({"a": (b"1", 0o644), "in/hidden": (b"2", 0o644)}, 0)
    inner.project({"x/b": (b"3", 0o644), "xy": (b"4", 0o644)}, 0)
    mounts = [Mount("/v/", outer), Mount("/v/in", inner, "x"), Mount("/one", inner, "xy")]
    files = Files(FileSystem(scratch, mounts, "node"), lambda: 1e9)
    files["/v/in/../in/c"] = files["/vv"] = b"5"
    assert files == {"/one": b"4", "/v/a": b"1", "/v/in/b": b"3", "/v/in/c": b"5", "/vv": b"5"}
    assert (inner.directory / "x/c").read_bytes() == b"5"


@pytest.mark.system
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_httpx_and_its_cookies_work_on_virtual_time(backend):
    async def visit(request):
        response = JSONResponse([request.client.host, request.cookies, await request.json()])
        response.set_cookie("seen", "yes", max_age=60)
        return response

    async def main():
        app = Starlette(routes=[Route("/", visit, methods=["POST"]), Route("/ready", name)])
        async with Cluster(
            1, 1, images={"web": app}, controllers=only(*DEPLOYMENTS, *SERVICES)
        ) as cluster:
            await cluster.client.apply(workload("web", "web", 1))
            cookies = []
            async with httpx.AsyncClient(transport=cluster.http.transport()) as client:
                for pause_s in (5, 50, 70):
                    await anyio.sleep(pause_s)
                    cookies.append((await client.post("http://web", json=0)).json()[1])
            return cookies, (await cluster.http.post("http://web", json=1)).json()

    cookies, posted = kube_actors.run(main, virtual_time=True, backend=backend)
    assert cookies == [{}, {"seen": "yes"}, {}]
    assert posted == ["127.0.0.1", {}, 1]
