"""What one master has acknowledged counts at another whose cache lags: it refuses nobody for it."""

from functools import partial
from typing import Any

import anyio
import attrs
import orjson
import pytest

from kube_actors.actor import Address, Blob, Child
from kube_actors.apiserver import ApiServerConfig, run_apiserver
from kube_actors.client import ApiRequest, ApiResponse
from tests.apiserver.world import MAPS, MASTERS, MERGE, PODS, World, config_map, pod, world

pytestmark = pytest.mark.anyio
Write = tuple[str, str, Any]
CORE, RULES = "/api/v1/namespaces/default", "/apis/admissionregistration.k8s.io/v1"
NAMESPACES, SERVICES, CLAIMS = "/api/v1/namespaces", f"{CORE}/services", "persistentvolumeclaims"
CLASSES = "/apis/storage.k8s.io/v1/storageclasses"
ENFORCE = "pod-security.kubernetes.io/enforce"


@attrs.frozen
class Story:
    """``wanted`` is refused after ``before``, and taken once ``news`` are acknowledged too."""

    news: list[Write]
    wanted: Write
    before: list[Write] = attrs.Factory(list)


def post(path: str, name: str = "x", **fields: Any) -> Write:
    return "POST", path, {"metadata": {"name": name}, **fields}


def pod_with(**spec: Any) -> Write:
    return post(PODS, spec={**pod("x")["spec"], **spec})


def service(name: str, port: dict[str, int], **spec: Any) -> Write:
    return post(SERVICES, name, spec={"ports": [{"port": 80, **port}], **spec})


def labelled(level: str) -> Write:
    return "PATCH", CORE, {"metadata": {"labels": {ENFORCE: level}}}


def storage(size: str) -> dict[str, Any]:
    return {"resources": {"requests": {"storage": size}}}


def policy(kind: str, spec: dict[str, Any], **binding: Any) -> list[Write]:
    """A policy that refuses pods for as long as its parameter, a ConfigMap, is missing."""
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"]}
    spec = {
        "matchConstraints": {"resourceRules": [{**rule, "resources": ["pods"]}]},
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        **spec,
    }
    param = {"name": "x", "parameterNotFoundAction": "Deny"}
    bound = {"policyName": "x", "paramRef": param, **binding}
    return [
        post(f"{RULES}/{kind}admissionpolicies", spec=spec),
        post(f"{RULES}/{kind}admissionpolicybindings", spec=bound),
    ]


CLAIM = {"accessModes": ["ReadWriteOnce"], "storageClassName": "x", **storage("1Gi")}
BOUND_CLAIM = [
    post(f"{CORE}/{CLAIMS}", spec=CLAIM),
    ("PATCH", f"{CORE}/{CLAIMS}/x/status", {"status": {"phase": "Bound"}}),
]
GROWTH = "PATCH", f"{CORE}/{CLAIMS}/x", {"spec": storage("2Gi")}
GROWING = post(CLASSES, provisioner="x", allowVolumeExpansion=True)
ONE_GI = {"requests.storage": "1Gi"}
NO_PATCH = {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}}
STORIES = {
    "namespace": Story([post(NAMESPACES)], post(f"{NAMESPACES}/x/configmaps")),
    "namespace made again": Story(
        before=[post(NAMESPACES), ("DELETE", f"{NAMESPACES}/x", None)],
        news=[("PUT", f"{NAMESPACES}/x/finalize", post("", spec={})[2]), post(NAMESPACES)],
        wanted=post(f"{NAMESPACES}/x/configmaps"),
    ),
    "service account": Story([post(f"{CORE}/serviceaccounts")], pod_with(serviceAccountName="x")),
    "priority class": Story(
        [post("/apis/scheduling.k8s.io/v1/priorityclasses", value=1)],
        pod_with(priorityClassName="x"),
    ),
    "runtime class": Story(
        [post("/apis/node.k8s.io/v1/runtimeclasses", handler="x")], pod_with(runtimeClassName="x")
    ),
    "storage class": Story([GROWING], GROWTH, BOUND_CLAIM),
    "limit range": Story(
        before=[
            post(f"{CORE}/limitranges", spec={"limits": [{"type": "Pod", "max": {"cpu": "1"}}]})
        ],
        news=[("DELETE", f"{CORE}/limitranges/x", None)],
        wanted=pod_with(),
    ),
    "pod security": Story([labelled("privileged")], pod_with(), [labelled("restricted")]),
    "quota": Story(
        before=[
            GROWING,
            *BOUND_CLAIM,
            post(f"{CORE}/resourcequotas", spec={"hard": ONE_GI}),
            (
                "PATCH",
                f"{CORE}/resourcequotas/x/status",
                {"status": {"hard": ONE_GI, "used": ONE_GI}},
            ),
        ],
        news=[("DELETE", f"{CORE}/resourcequotas/x", None)],
        wanted=GROWTH,
    ),
    "address": Story(
        before=[service("a", {}, clusterIP="127.96.0.7")],
        news=[("DELETE", f"{SERVICES}/a", None)],
        wanted=service("b", {}, clusterIP="127.96.0.7"),
    ),
    "node port": Story(
        before=[service("a", {"nodePort": 30007}, type="NodePort"), service("b", {})],
        news=[("DELETE", f"{SERVICES}/a", None)],
        wanted=(
            "PATCH",
            f"{SERVICES}/b",
            {"spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30007}]}},
        ),
    ),
    "validating policy": Story(
        before=policy(
            "validating", {"validations": [{"expression": "true"}]}, validationActions=["Deny"]
        ),
        news=[("POST", MAPS, config_map("x"))],
        wanted=pod_with(),
    ),
    "mutating policy": Story(
        before=policy("mutating", {"mutations": [NO_PATCH], "reinvocationPolicy": "Never"}),
        news=[("POST", MAPS, config_map("x"))],
        wanted=pod_with(),
    ),
}


async def status_of(w: World, server: int, write: Write, **query: str) -> int:
    method, path, body = write
    media = MERGE if method == "PATCH" else "application/json"
    raw = Blob(orjson.dumps(body) if body else b"")
    request = ApiRequest(method, path, tuple(query.items()), media, raw, "admin", MASTERS)
    response = await w.client.call(f"apiserver/{server}", request)
    assert isinstance(response, ApiResponse)
    return response.status


def start_second(w: World) -> None:
    config = ApiServerConfig(stores=(Address("store/1"),), bootstrap=False)
    w.supervisor.start(Child("apiserver/2", partial(run_apiserver, config=config)))


async def release_soon(w: World) -> None:
    await anyio.sleep(0.1)
    w.network.release("store/1", "apiserver/2")


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
async def test_nobody_is_refused_for_what_was_acknowledged_before(story: Story) -> None:
    async with world() as w, anyio.create_task_group() as tasks:
        start_second(w)
        for write in story.before:
            assert await status_of(w, 1, write) < 300, write
        await anyio.sleep(1)
        assert await status_of(w, 2, story.wanted) in (403, 404, 422)
        w.network.hold("store/1", "apiserver/2")
        for write in story.news:
            assert await status_of(w, 1, write) < 300, write
        tasks.start_soon(release_soon, w)
        assert await status_of(w, 2, story.wanted) < 300


@pytest.mark.parametrize("method", ["PATCH", "DELETE"])
async def test_a_dry_run_is_of_what_was_acknowledged_before(method: str) -> None:
    async with world() as w, anyio.create_task_group() as tasks:
        start_second(w)
        await w.ok("POST", MAPS, config_map("x"))
        await anyio.sleep(1)
        w.network.hold("store/1", "apiserver/2")
        await w.ok("DELETE", f"{MAPS}/x")
        tasks.start_soon(release_soon, w)
        body = {"data": {"a": "b"}} if method == "PATCH" else {"dryRun": ["All"]}
        assert await status_of(w, 2, (method, f"{MAPS}/x", body), dryRun="All") == 404


async def test_a_pod_gets_what_a_default_account_says_that_was_made_a_moment_ago() -> None:
    async with world() as w, anyio.create_task_group() as tasks:
        start_second(w)
        await anyio.sleep(1)
        w.network.hold("store/1", "apiserver/2")
        secrets = [{"name": "pull"}]
        await w.ok(*post(f"{CORE}/serviceaccounts", "default", imagePullSecrets=secrets))
        tasks.start_soon(release_soon, w)
        assert await status_of(w, 2, pod_with()) == 201
        assert (await w.ok("GET", f"{PODS}/x"))["spec"].get("imagePullSecrets") == secrets


async def test_a_request_ends_at_its_own_timeout() -> None:
    async with world() as w:
        w.network.hold("store/1", "apiserver/1")
        began_s = anyio.current_time()
        answered = await w.ask("GET", MAPS, query={"timeout": "250ms"})
        assert (answered.status, answered.body["reason"]) == (504, "Timeout")
        assert anyio.current_time() - began_s == pytest.approx(0.25)
