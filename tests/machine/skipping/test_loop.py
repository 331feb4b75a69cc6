"""A real Go program on skipped time: kubectl, under another name, makes one request."""

import asyncio
import os
import shutil
import signal
import subprocess
import sys
import threading
from contextlib import contextmanager
from pathlib import Path

import anyio.to_thread
import pytest

from kube_actors.machine.skipping import (
    ProcessTree,
    SkippingLoop,
    is_go_program,
    real_time_only,
    skipped_s,
    skipping_obstacle,
    traced,
)
from tests.programs import KUBECTL

pytestmark = pytest.mark.system("kubectl")

TIMEOUT_S = 900


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    copy = Path(shutil.copy(KUBECTL, tmp_path_factory.mktemp("go") / "client"))
    yield copy
    copy.unlink()


@contextmanager
def start(script):
    with subprocess.Popen(
        traced(["/bin/sh", "-c", script]),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        env={"PATH": "/usr/bin:/bin", "KUBECONFIG": "/dev/null"},
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def request(client, think, script="{}", *, is_outside=False):
    """Return the output, the notes, and the time that was skipped while the server thought."""
    notes, skipped = [], []

    async def serve(reader, writer):
        try:
            await reader.readuntil(b"\r\n\r\n")
            before_s = skipped_s()
            await think()
            skipped.append(skipped_s() - before_s)
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nanswer")
        finally:
            writer.close()

    async def main():
        loop, output = asyncio.get_running_loop(), asyncio.StreamReader()
        async with await asyncio.start_server(serve, "127.0.0.1") as server:
            port = server.sockets[0].getsockname()[1]
            line = f"{client} get --raw / -s http://127.0.0.1:{port} --request-timeout {TIMEOUT_S}s"
            with (
                start(script.format(line)) as process,
                loop.following(
                    ProcessTree(process.pid, lambda: () if is_outside else (port,), notes.append)
                ),
            ):
                protocol = asyncio.StreamReaderProtocol(output)
                await loop.connect_read_pipe(lambda: protocol, process.stdout)
                return (await output.read()).decode()

    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        return runner.run(main()), notes, sum(skipped)


async def wait(seconds):
    loop, done = asyncio.get_running_loop(), asyncio.Event()
    loop.call_later(seconds, done.set)
    await done.wait()


@pytest.mark.parametrize("script", ["{}", "true; exec env A=b {}", "{} | cat", "{} & wait"])
def test_an_answer_shortly_before_the_timeout_arrives(client, script):
    output, notes, skipped = request(client, lambda: wait(TIMEOUT_S - 30), script)
    assert (output, notes) == ("answer", [])
    assert skipped > TIMEOUT_S / 2


def test_an_answer_shortly_after_the_timeout_is_too_late(client):
    output, _, _ = request(client, lambda: wait(TIMEOUT_S + 30), "{}; echo exit $?")
    assert "exceeded" in output
    assert output.endswith("exit 1\n")


def test_nothing_is_skipped_while_a_worker_thread_is_busy(client):
    result = request(client, lambda: asyncio.to_thread(threading.Event().wait, 0.5))
    assert result == ("answer", [], 0)


def test_an_idle_anyio_worker_does_not_prevent_skipping(client):
    async def think():
        await anyio.to_thread.run_sync(int)
        await wait(9)  # Less than the time after which anyio ends an idle worker.

    _, _, skipped = request(client, think)
    assert skipped > 0


def test_nothing_is_skipped_inside_real_time_only(client):
    async def think():
        with real_time_only():
            await wait(0.5)

    assert request(client, think) == ("answer", [], 0)


def test_nothing_is_skipped_during_a_connection_to_the_outside(client):
    output, (note,), skipped = request(client, lambda: wait(4), is_outside=True)
    assert (output, skipped) == ("answer", 0)
    assert note.startswith("it is connected to port ")


def test_nothing_is_skipped_beside_a_process_on_the_machines_clock(client):
    output, notes, skipped = request(client, lambda: wait(4), "sleep 99 & {}; kill $!")
    assert (output, skipped) == ("answer", 0)
    assert "sleep runs on the machine's clock" in notes


def test_go_programs_are_told_from_tools_and_other_files(client, tmp_path):
    with client.open("rb") as file:
        (tmp_path / "cut").write_bytes(file.read(100))
    assert is_go_program(str(client))
    others = KUBECTL, sys.executable, __file__, tmp_path, tmp_path / "cut", tmp_path / "none"
    assert [path for path in others if is_go_program(str(path))] == []
