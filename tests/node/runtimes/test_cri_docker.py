"""Docker as a node's runtime: its log files, and what cri-dockerd reports of a sandbox.

Debian has no cri-dockerd, so a scripted engine gives its responses.
"""

import json
import os
import subprocess
from pathlib import Path

import anyio
import pytest

from kube_actors.api import StatusError
from kube_actors.node.runtimes import LogQuery
from kube_actors.node.runtimes.cri import network
from kube_actors.node.runtimes.cri.container import CriContainer
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.process import log_files, read_log
from kube_actors.node.serving.stored_logs import StoredLog
from kube_actors.node.timestamps import parse_timestamp
from tests.docker.engine import docker_engine
from tests.node.real.archives import BUSYBOX
from tests.node.runtimes.test_bad_engine import serving
from tests.node.whole import events, pod, run
from tests.support.polling import NotYet, eventually, until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
DOCKER = pb.Version(runtime_name="docker", runtime_version="26.1.5")


def entry(text, time="2027-01-01T00:00:00Z"):
    return json.dumps({"log": text, "stream": "stdout", "time": time}) + "\n"


async def text_of(path, **query):
    return b"".join([chunk async for chunk in read_log(StoredLog(path), LogQuery(**query))])


async def test_dockers_short_timestamps_are_compared_as_times_and_damage_is_skipped(tmp_path):
    times = ["00:00:01Z", "00:00:01.25Z", "00:00:01.5Z", "00:00:02Z"]
    lines = [entry(f"{number}\n", f"2027-01-01T{time}") for number, time in enumerate(times)]
    (path := tmp_path / "0.log").write_text('{"log": "a b c d\n{"log": 1}\n' + "".join(lines))
    assert await text_of(path) == b"0\n1\n2\n3\n"
    assert await text_of(path, since=parse_timestamp("2027-01-01T00:00:01.5Z")) == b"2\n3\n"
    last = await text_of(path, tail_lines=1, timestamps=True)
    assert last == b"2027-01-01T00:00:02.000000000Z 3\n"


async def test_only_the_end_of_a_log_that_docker_never_rotates_is_read(tmp_path, monkeypatch):
    monkeypatch.setattr(log_files, "_READ_BYTES_MAX", len(entry("0\n")) * 5 // 2)
    (path := tmp_path / "0.log").write_text("".join(entry(f"{n}\n") for n in range(10)))
    assert await text_of(path) == b"8\n9\n"


async def test_a_follower_keeps_up_with_dockers_rotation_and_the_node_does_not_rotate(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("kube_actors.node.runtimes.cri.container.FILE_BYTES_MAX", 1)
    monkeypatch.setattr(CriContainer, "ended", False)
    (file := tmp_path / "id-json.log").write_text(entry("first\n"))
    (link := tmp_path / "0.log").symlink_to(file)
    container = CriContainer("id", None, None, None, link)
    await container.rotate(None)
    chunks = read_log(container, LogQuery(follow=True))
    assert await anext(chunks) == b"first\n"
    file.write_text(entry("first\n") + entry("second\n"))
    file.rename(f"{file}.1")
    file.write_text(entry("third\n"))
    with anyio.fail_after(30):
        assert await anext(chunks) == b"second\nthird\n"
    await chunks.aclose()


@pytest.mark.system("dockerd")
def test_a_log_of_the_real_docker_reads_as_docker_logs_prints_it(tmp_path):
    script = r"""echo 'server is up'; echo; printf '{"a": "<\303\251>"}\r\n'
    seq 20000 | tr -d '\n'; echo; seq 300; printf 'no newline'"""
    (tmp_path / "busybox").write_bytes(Path(BUSYBOX).read_bytes())
    (tmp_path / "busybox").chmod(0o755)
    subprocess.run(["tar", "-cf", "image.tar", "busybox"], cwd=tmp_path, check=True)
    with docker_engine() as engine:
        engine.docker("import", tmp_path / "image.tar", "box")
        rotation = ("--log-opt=max-size=100k", "--log-opt=max-file=2", "--network=none")
        script = script.replace("seq ", "/busybox seq ").replace("| tr", "| /busybox tr")
        engine.docker("run", "--name=it", *rotation, "box", "/busybox", "sh", "-c", script)
        file = engine.docker("inspect", "--format={{.LogPath}}", "it")
        assert os.path.exists(f"{file}.1")
        (link := tmp_path / "0.log").symlink_to(file)
        printed = subprocess.check_output(["docker", "logs", "it"], env=os.environ | engine.env)
        assert anyio.run(text_of, link) == printed
    assert printed.startswith(b"server is up\n\n")


@pytest.mark.system
@pytest.mark.parametrize("reports_pid", [True, False])
async def test_a_pod_is_routed_by_its_sandbox_container_or_gets_an_event(
    reports_pid, tmp_path_factory, monkeypatch
):
    routed = []

    async def link_to_host(pid, address, block):
        routed.append((pid, address))

    async def has_event():
        if not await events(cluster, "ServicesUnreachable"):
            raise NotYet

    monkeypatch.setattr(network, "link_to_host", link_to_host)
    info = [{"key": "info", "value": '{"sandboxID":"","pid":4711}'}] if reports_pid else []
    answers = {"ContainerStatus": pb.AboutContainer(status={"state": 1}, info=info)}
    async with serving(tmp_path_factory, **answers) as engine, engine.cluster() as cluster:
        await run(cluster, pod("web"))
        if not reports_pid:
            await eventually(has_event)
        messages = await events(cluster, "ServicesUnreachable")
    assert routed == ([(4711, "10.88.0.2")] if reports_pid else [])
    assert ["process ID" in message for message in messages] == ([] if reports_pid else [True])


@pytest.mark.system
async def test_a_log_that_cannot_be_read_is_an_error_and_not_empty(tmp_path_factory):
    async with serving(tmp_path_factory, Version=DOCKER) as engine, engine.cluster() as cluster:
        await run(cluster, pod("web"))
        with pytest.raises(StatusError, match="log-driver to json-file"):
            await cluster.client.pod("web").logs()


@pytest.mark.system
async def test_the_containers_of_a_dead_sandbox_are_killed_before_it_is_stopped(tmp_path_factory):
    """Unlike containerd, cri-dockerd leaves them running."""
    async with serving(tmp_path_factory) as engine, engine.cluster() as cluster:
        await run(cluster, pod("web", restartPolicy="Never"))
        engine.asked.clear()
        engine.answers["ListPodSandbox"] = pb.Listed()
        await until(lambda: "StopPodSandbox" in engine.asked)
        stops = [method for method in engine.asked if method.startswith("Stop")]
    assert stops[:2] == ["StopContainer", "StopPodSandbox"]
