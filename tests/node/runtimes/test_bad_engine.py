"""A CRI socket that hangs or lies is a condition or an event, and a line in the log at most."""

import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import anyio
import pytest

from kube_actors import Cluster, NodeSpec, Timings
from kube_actors.api import StatusError
from kube_actors.cluster import NotReady
from kube_actors.net.grpc import GrpcServer, Unary
from kube_actors.node.runtimes.cri import runtime
from kube_actors.node.runtimes.cri.engine import CALL_S
from kube_actors.node.runtimes.cri.messages import pb
from tests.cluster.few_controllers import only
from tests.node.whole import container, pod
from tests.support.polling import NotYet, eventually, until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]
PATIENCE_S, LONG = 60, "x" * (4 << 20)


def status(**ready: bool) -> Any:
    conditions = [
        {"type": name, "status": ready.get(name, True), "reason": "Why", "text": "details"}
        for name in ("RuntimeReady", "NetworkReady")
    ]
    return pb.StatusResponse(status={"conditions": conditions})


HONEST = {
    "Status": status(),
    "RuntimeConfig": pb.RuntimeConfig(),
    "Version": pb.Version(runtime_name="fake", runtime_version="1"),
    "ListPodSandbox": pb.Listed(items=[{"text": "s"}]),
    "RunPodSandbox": pb.Word(text="s"),
    "PodSandboxStatus": pb.AboutSandbox(status={"network": {"text": "10.88.0.2"}}),
    "ImageStatus": pb.AboutImage(image={"id": "i"}),
    "ListImages": pb.Word(),
    "StopContainer": pb.Word(),
    "ContainerStatus": pb.AboutContainer(status={"state": 1}),
    "CreateContainer": pb.Word(text="c"),
    "ListContainers": pb.Listed(items=[{"text": "c"}]),
    **dict.fromkeys(("StartContainer", "StopPodSandbox", "RemovePodSandbox", "Exec"), pb.Word()),
}


class Anything:
    @staticmethod
    def FromString(data: bytes) -> bytes:  # noqa: N802 protobuf's name
        return data


class FakeEngine:
    """Gives ``answers`` by method; for None it never does."""

    def __init__(self, path: str) -> None:
        self.path, self.answers, self.asked = path, dict(HONEST), list[str]()
        self.requests: dict[str, bytes] = {}

    async def answer(self, method: str, *arguments: object) -> Any:
        [self.requests[method]] = (value for value in arguments if isinstance(value, bytes))
        self.asked.append(method)
        return self.answers[method] or await anyio.sleep_forever()

    def cluster(self, **options: Any) -> Cluster:
        node = NodeSpec("cri", cri_socket=self.path)
        timings = Timings(node_heartbeat_s=0.2)
        return Cluster(1, [node], listen=None, timings=timings, controllers=only(), **options)


@asynccontextmanager
async def serving(directory: pytest.TempPathFactory, **answers: Any) -> AsyncIterator[FakeEngine]:
    engine = FakeEngine(str(directory.mktemp("e") / "s"))
    engine.answers |= answers
    methods = {
        f"/runtime.v1.{service}Service/{name}": Unary(Anything, partial(engine.answer, name))
        for name in HONEST
        for service in ("Runtime", "Image")
    }
    listener = await anyio.create_unix_listener(engine.path)
    async with listener, anyio.create_task_group() as tasks:
        tasks.start_soon(GrpcServer(methods, lambda _: None).serve, listener)
        yield engine
        tasks.cancel_scope.cancel()


@pytest.fixture(autouse=True)
def hurried(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtime, "CHECK_S", 1.0)
    monkeypatch.setattr(runtime, "_RETRY_S", 0.1)


def lines(caplog: pytest.LogCaptureFixture) -> list[str]:
    assert not any(each.exc_info for each in caplog.records)
    return [e.getMessage() for e in caplog.records if e.levelno >= logging.WARNING]


@pytest.mark.parametrize(
    ("version", "why"),
    [
        (None, "no answer"),
        (pb.Version(), "did not send a valid CRI v1"),
        (pb.Version(runtime_name="fake", runtime_version=LONG), "did not send a valid CRI v1"),
    ],
)
async def test_a_cluster_that_does_not_start_says_what_the_engine_does(
    tmp_path_factory: Any, caplog: pytest.LogCaptureFixture, version: Any, why: str
) -> None:
    async with serving(tmp_path_factory, Version=version) as engine:
        with pytest.raises(NotReady, match=f"container runtime is down: Version: .*{why}"):
            async with engine.cluster(ready_timeout_s=5):
                pass
    [line] = lines(caplog)
    assert line.startswith("kubelet/node-1 runtime-down ")


async def test_a_node_is_not_ready_while_its_engine_hangs(
    tmp_path_factory: Any, caplog: pytest.LogCaptureFixture
) -> None:
    async with serving(tmp_path_factory) as engine, engine.cluster() as cluster:
        caplog.clear()
        engine.answers["Version"] = None
        down = "container runtime is down"
        await cluster.wait_for("node/node-1", lambda node: down in str(node), timeout_s=PATIENCE_S)
        engine.answers = HONEST
        node = await cluster.wait_for("node/node-1", "Ready", timeout_s=PATIENCE_S)
        assert node["status"]["nodeInfo"]["containerRuntimeVersion"] == "fake://1"
        assert sum("runtime-down" in each for each in lines(caplog)) == 1


@pytest.mark.parametrize(
    "lie",
    [
        {"RunPodSandbox": pb.Word()},
        *(
            {"PodSandboxStatus": pb.AboutSandbox(status={"network": {"text": address}})}
            for address in ("no address", "::ffff:10.88.0.2", "0.0.0.0", "224.0.0.1")
        ),
        {"CreateContainer": pb.Word()},
    ],
    ids=lambda lie: next(iter(lie)),
)
async def test_nonsense_about_a_pod_is_its_event(
    tmp_path_factory: Any, caplog: pytest.LogCaptureFixture, lie: dict[str, Any]
) -> None:
    async with serving(tmp_path_factory, **lie) as engine, engine.cluster() as cluster:
        await cluster.client.apply(pod("a", container()))
        said = f"{next(iter(lie))}: {engine.path} did not send a valid CRI v1 response"

        async def told() -> None:
            if said not in str(await cluster.client.list("events", "default")):
                raise NotYet

        await eventually(told)
    assert all("cannot reach Services" in each for each in lines(caplog))


@pytest.mark.parametrize(
    ("said", "code"),
    [
        *(({"state": state, "reason": "none"}, 137) for state in (3, 0, 99)),
        ({"state": 2, "exit_code": 1, "reason": LONG, "text": LONG}, 1),
    ],
    ids=["unknown", "created", "no state of CRI", "wordy"],
)
async def test_a_container_that_does_not_run_is_not_shown_running(
    tmp_path_factory: Any, said: dict[str, Any], code: int
) -> None:
    async with serving(tmp_path_factory) as engine, engine.cluster() as cluster:
        await cluster.client.apply(pod("a", container(), restartPolicy="Never"))
        await cluster.wait_for("pod/a", "Ready", timeout_s=PATIENCE_S)
        engine.answers["ContainerStatus"] = pb.AboutContainer(status=said)
        engine.answers["ListContainers"] = pb.Listed()
        found = await cluster.wait_for("pod/a", "jsonpath={.status.phase}=Failed", timeout_s=30)
        assert found["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == code
        assert ("StopContainer" in engine.asked) == (code == 137)


async def test_nonsense_about_a_session_is_its_error(
    tmp_path_factory: Any, caplog: pytest.LogCaptureFixture
) -> None:
    lie = pb.Word(text="http://[")
    async with serving(tmp_path_factory, Exec=lie) as engine, engine.cluster() as cluster:
        await cluster.client.apply(pod("a", container()))
        await cluster.wait_for("pod/a", "Ready", timeout_s=PATIENCE_S)
        with pytest.raises(StatusError, match="cannot connect to the engine's streaming server"):
            await cluster.client.pod("a").exec(["ls"])
    assert all("cannot reach Services" in each for each in lines(caplog))


async def test_a_pod_goes_to_the_node_that_says_it_has_its_image(tmp_path_factory: Any) -> None:
    def listing(*images: Any) -> Any:
        return pb.Images(images=images)

    large = {"repo_tags": ["any:1"], "repo_digests": ["any@sha256:0"], "size": 900 << 20}
    small = [{"repo_tags": [f"{n}:{tag}" for tag in "abcdef"], "size": n} for n in range(60)]
    async with serving(tmp_path_factory) as bare, serving(tmp_path_factory) as engine:
        nodes = [NodeSpec("cri", cri_socket=each.path) for each in (bare, bare, engine, bare)]
        async with Cluster(1, nodes, listen=None, timings=Timings(node_heartbeat_s=0.2)) as cluster:

            def wait(holds: Any) -> Any:
                return cluster.wait_for("node/node-3", holds, timeout_s=PATIENCE_S)

            engine.answers["ListImages"] = listing(*small, large, {"size": 1 << 40})
            listed = (await wait(lambda node: "images" in node["status"]))["status"]["images"]
            assert listed[0] == {"names": ["any@sha256:0", "any:1"], "sizeBytes": 900 << 20}
            assert (len(listed), listed[1]["sizeBytes"], len(listed[1]["names"])) == (50, 59, 5)
            await cluster.client.apply(pod("a", container()))
            placed = await cluster.wait_for("pod/a", "PodScheduled", timeout_s=PATIENCE_S)
            assert placed["spec"]["nodeName"] == "node-3"
            engine.answers["ListImages"] = listing()
            await wait(lambda node: "images" not in node["status"])


async def asked_for(engine: FakeEngine, method: str) -> None:
    await until(lambda: method in engine.asked, timeout_s=PATIENCE_S)


async def test_a_call_is_given_up_with_an_engine_that_hangs(tmp_path_factory: Any) -> None:
    async with serving(tmp_path_factory, RunPodSandbox=None) as engine, engine.cluster() as cluster:
        await cluster.client.apply(pod("a", container()))
        await asked_for(engine, "RunPodSandbox")
        engine.answers["Version"] = None
        await cluster.wait_for("node/node-1", "Ready=False", timeout_s=PATIENCE_S)
        engine.answers = HONEST
        await cluster.wait_for("pod/a", "Ready", timeout_s=PATIENCE_S)


@pytest.mark.parametrize("hanging", [["RunPodSandbox"], ["StopPodSandbox", "Version"]], ids=str)
async def test_a_node_stops_though_its_engine_hangs(
    tmp_path_factory: Any, hanging: list[str]
) -> None:
    async with serving(tmp_path_factory) as engine:
        async with engine.cluster() as cluster:
            engine.answers[hanging[0]] = None
            await cluster.client.apply(pod("a", container()))
            await asked_for(engine, "RunPodSandbox")
            engine.answers |= dict.fromkeys(hanging)
            began_s = anyio.current_time()
        assert anyio.current_time() - began_s < CALL_S / 2
