"""Python operators in a process of their own, on virtual time."""

import os
import signal
import socket
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from random import Random
from typing import Any

import anyio
import pytest

from kube_actors.operators import Program
from kube_actors.operators.runners.network import OperatorNetwork
from kube_actors.simulation.files import HostView
from kube_actors.simulation.in_process import host_guests
from kube_actors.simulation.processes import (
    GuestProcess,
    Hooks,
    Unsupported,
    channel,
    parse_invocation,
    process,
)
from tests.simulation.harness import running_timers
from tests.support.programs import find_program

Client = Callable[[GuestProcess, OperatorNetwork], Awaitable[None]]


EXITED = "it has exited"
"""How ``run`` ends the output of a program that has ended by itself."""


def run(
    folder: Path,
    text: str,
    seed: int = 0,
    client: Client | None = None,
    hash_seed: str = "0",
    python: str | None = None,
) -> list[str]:
    """Return the program's output, its notes, and how it ended."""
    (folder / "o.py").write_text(text)
    output = bytearray()
    notes: list[str] = []

    async def main() -> None:
        async with running_timers() as timers, anyio.create_task_group() as tasks:
            network = OperatorNetwork(timers, Random(seed), lambda stream: None)
            guest = GuestProcess(
                network.host,
                Hooks(output.extend, notes.append),
                seed=str(seed),
                wall_clock=lambda: 86400.0 + timers.now(),
                is_operator=True,
            )
            if client:
                tasks.start_soon(client, guest, network)
            await start(guest)

    async def start(guest: GuestProcess) -> None:
        files = {"/no/such/folder/tls.key": b"key", "/var/run/no-such/token": b"token"}
        invocation = parse_invocation(folder / "o.py", python, more=["--flag"])
        env = {"PYTHONHASHSEED": hash_seed}
        ending = await guest.run(invocation, env, HostView(folder, files), folder)
        notes.append(ending.description)

    host_guests(main, seed)
    return [*output.decode().splitlines(), *notes]


THREADS = """
import concurrent.futures, datetime, queue, random, time, uuid
done = queue.Queue()
def work(n):
    time.sleep(3600)
    done.put(n)
with concurrent.futures.ThreadPoolExecutor(8) as pool:
    pool.map(work, range(8))
print([done.get() for _ in range(8)])
print(uuid.uuid4(), random.random(), random.Random().random(), uuid.uuid1())
print(time.time(), datetime.datetime.utcnow())
"""


def test_the_seed_decides_the_thread_order_and_all_randomness_of_the_operator(folder: Path) -> None:
    first, other, again = (run(folder, THREADS, seed) for seed in (1, 2, 1))
    assert first == again
    assert first[0] != other[0]
    assert set(first[1].split()).isdisjoint(other[1].split())
    assert first[2:] == ["90000.0 1970-01-02 01:00:00", EXITED]


SETS = """
import asyncio, os, threading
class Item: pass
async def main():
    makers = Item, threading.Thread, asyncio.get_running_loop().create_future
    padding, names = [], {}
    for n in range(60):
        padding += [makers[n % 2 * 2]() for _ in range((os.getpid() + n * n) % 7)]
        names[makers[n % 3]()] = n
    print([names[each] for each in set(names)])
asyncio.run(main())
"""


def test_set_iteration_order_in_the_operator_does_not_depend_on_memory_addresses(
    folder: Path,
) -> None:
    first, again = run(folder, SETS), run(folder, SETS)
    assert first == again
    assert first[1:] == [EXITED]


def test_a_thread_can_close_a_stream_that_another_thread_is_reading(folder: Path) -> None:
    text = """
import socket, threading, time
stream = socket.create_connection(("kubernetes.default", 443)).makefile("rb")
threading.Thread(target=stream.readline, daemon=True).start()
time.sleep(1)
stream.close()
"""
    assert run(folder, text) == [EXITED]


def test_readinto_works_on_a_partly_read_socket_file(folder: Path) -> None:
    text = """
import socket
with socket.create_server(("", 80)) as server:
    stream = socket.create_connection(("localhost", 80)).makefile("rb")
    server.accept()[0].sendall(b"head\\n" + bytes(50_000))
    stream.readline()
    print([stream.readinto(bytearray(10_240)) for _ in range(6)])
"""
    assert run(folder, text) == [str([10_240] * 4 + [9040, 0]), EXITED]


def test_a_tight_loop_of_requests_advances_virtual_time(folder: Path) -> None:
    text = """
import socket, time
api = socket.create_connection(("kubernetes.default", 443))
for _ in range(3200): api.send(b"x")
print(round(time.time()))
"""
    note = f"the operator sends requests without a pause at {folder}/o.py:4, and is slowed"
    assert run(folder, text) == ["86410", note, EXITED]


@pytest.mark.linux("seccomp")
def test_c_code_cannot_connect_to_real_tcp_udp_or_unix_sockets(folder: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as tcp, socket.socket(socket.AF_UNIX) as unix:
        path = str(folder / "s")
        unix.bind(path)
        unix.listen()
        text = f"""
import _socket, errno
for family, address in (_socket.AF_INET, {tcp.getsockname()}), (_socket.AF_UNIX, {path!r}):
    print(errno.errorcode.get(_socket.socket(family).connect_ex(address)))
_socket.socket(type=_socket.SOCK_DGRAM).sendto(b"x", {tcp.getsockname()})
"""
        output = run(folder, text)
    assert output[:2] == ["ECONNREFUSED"] * 2
    assert output[-1].startswith("ConnectionRefusedError")


def test_interpreter_start_failure_includes_its_output(folder: Path) -> None:
    with pytest.raises(Unsupported, match=r"does not start .*PYTHONHASHSEED must be"):
        run(folder, "", hash_seed="none")


def test_the_operator_process_sees_its_arguments_and_files_but_no_modules_of_the_host(
    folder: Path,
) -> None:
    text = """
import os, pathlib, sys
print(sys.argv[1:], os.listdir("/no/such"), pathlib.Path("/no/such/folder/tls.key").read_text())
print({"unittest", "pytest", "kube_actors", "anyio"} & set(sys.modules))
print(open(os.path.realpath("/var/run") + "/no-such/token").read())
import unittest
"""
    for _ in range(2):
        assert run(folder, text)[:3] == ["['--flag'] ['folder'] key", "set()", "token"]


@pytest.mark.system("python3.8")
def test_pathlib_on_the_oldest_supported_python_sees_the_pods_files(folder: Path) -> None:
    text = """
import pathlib
key = pathlib.Path("/no/such/folder/tls.key")
print(key.exists(), key.read_text(), list(key.parent.iterdir()) == [key])
"""
    python = find_program("python3.8")
    assert run(folder, text, python=python) == ["True key True", EXITED]


SERVERS = {
    "threads": """
import http.server
http.server.ThreadingHTTPServer(("", 8080), http.server.BaseHTTPRequestHandler).serve_forever()
""",
    "asyncio with TLS": """
import asyncio, ssl
async def respond(reader, writer):
    await reader.readline()
    writer.write(b"HTTP/1.0 501")
async def main():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    await (await asyncio.start_server(respond, port=8080, ssl=context)).serve_forever()
asyncio.run(main())
""",
}


@pytest.mark.parametrize("name", SERVERS)
def test_the_cluster_can_connect_to_a_port_on_which_the_operator_listens(
    folder: Path, name: str
) -> None:
    async def client(guest: GuestProcess, network: OperatorNetwork) -> None:
        await anyio.sleep(1)
        with pytest.raises(ConnectionRefusedError):
            await network.dial(8081)
        stream = await network.dial(8080)
        await stream.send(b"GET / HTTP/1.0\r\n\r\n")
        with anyio.fail_after(1):
            assert (await stream.receive()).startswith(b"HTTP/1.0 501")
        guest.kill()

    assert run(folder, SERVERS[name], client=client)[-1] == "it was killed"


@pytest.mark.parametrize("host", ["192.0.2.1", "db.invalid"])
def test_connection_outside_the_simulation_fails_and_names_the_source_line(
    folder: Path, host: str
) -> None:
    *_, note, ending = run(folder, f"import socket\nsocket.create_connection(({host!r}, 22501))")
    assert host in note
    assert "o.py:2" in note
    assert ending.endswith(f"is not in the simulated world at {folder}/o.py:2")


def test_time_passes_for_a_loop_that_only_reads_the_clock(folder: Path) -> None:
    text = "import time\nwhile time.time() < 86402: pass"
    assert run(folder, text) == [f"the operator busy-waits at {folder}/o.py:2", EXITED]


def test_a_subprocess_takes_no_virtual_time(folder: Path) -> None:
    text = "import subprocess as s, time\nprint(s.check_output(['echo'], timeout=1), time.time())"
    assert run(folder, text)[0] == r"b'\n' 86400.0"


def test_asyncio_feeds_a_subprocess_and_gets_its_exit_code(folder: Path) -> None:
    text = """
import asyncio, time
async def main():
    child = await asyncio.create_subprocess_shell("cat; exit 3", stdin=-1, stdout=-1)
    print(await child.communicate(b"x"), child.returncode, time.time())
asyncio.run(main())
"""
    assert run(folder, text)[0] == "(b'x', None) 3 86400.0"


@pytest.mark.linux("trio on epoll: kqueue is not simulated")
def test_trio_sleeps_threads_and_sockets_work_in_an_operator_on_virtual_time(folder: Path) -> None:
    text = """
import time, trio
async def main():
    await trio.sleep(60)
    ours, theirs = trio.socket.socketpair()
    with ours, theirs:
        async with trio.open_nursery() as tasks:
            tasks.start_soon(ours.recv, 1)
            await trio.to_thread.run_sync(time.sleep, 40)
            await theirs.send(b"x")
trio.run(main)
print(round(time.time()))
"""
    assert run(folder, text) == ["86500", EXITED]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("while True: pass", "loops without waiting"),
        ("open(os.pipe()[0]).read()", "blocks in a call that is not simulated"),
        ("os.fork()", "forks a process"),
        ("import multiprocessing as m; m.get_context('spawn').Process().start()", "forks"),
        ("os.execlp('true', 'true')", "replaces its process"),
        ("subprocess.run(['kubectl', 'version'])", "runs kubectl"),
        ("os.system('helm version')", "runs helm"),
    ],
)
def test_unsupported_operation_is_reported_with_its_source_line(
    folder: Path, monkeypatch: pytest.MonkeyPatch, line: str, message: str
) -> None:
    run(folder, "")
    monkeypatch.setattr(process, "CPU_S", 0.1)
    monkeypatch.setattr(channel, "BLOCKED_S", 1 if "read" in line else 60)
    with pytest.raises(Unsupported, match=f"{message}.* at .*o.py:2$"):
        run(folder, f"import os, subprocess\n{line}")


def test_ctrl_c_ends_a_run_whose_operator_is_stuck(folder: Path) -> None:
    text = f"""
import os
for _ in range(10_000_000): pass
os.kill({os.getpid()}, {signal.SIGINT.value})
open(os.pipe()[0]).read()
"""
    with pytest.raises(KeyboardInterrupt):
        run(folder, text)


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("-m pkg --a 'b c'", ("pkg", True, ("--a", "b c"))),
        ("python3 -u -m pkg", ("pkg", True, ())),
        ("pkg/__main__.py x", ("pkg.__main__", True, ("x",))),
        (
            "kopf run -A",
            (str(Path(sys.executable).with_name("kopf").resolve()), False, ("run", "-A")),
        ),
    ],
)
def test_a_programs_command_line_is_split_into_interpreter_target_and_arguments(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, expected: Any
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("pkg").mkdir()
    Path("pkg/__init__.py").touch()
    Path("pkg/__main__.py").write_text("from . import handlers")
    invocation = parse_invocation(command)
    assert (invocation.target, invocation.is_module, invocation.arguments) == expected


@pytest.mark.parametrize(
    ("source", "options", "message"),
    [
        ("nowhere.py", {}, "not 'nowhere.py'"),
        ("sh -c true", {}, "not a Python program"),
        ("-m pkg", {"interpreter": "/no/python"}, "neither a Python interpreter"),
        ("-m pkg", {"files": {"tls.key": ""}}, "absolute paths"),
    ],
)
def test_a_program_that_cannot_start_is_rejected(source: str, options: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Program(source, **options)


@pytest.mark.linux("waitid")
def test_a_thread_blocked_in_waitid_lets_other_threads_run_and_supports_wnowait(
    folder: Path,
) -> None:
    text = """
import os, subprocess, threading, time
child = subprocess.Popen(["sh", "-c", "cat; exit 3"], stdin=subprocess.PIPE)
began = threading.Event()
def wait():
    began.set()
    found = os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
    print(found.si_status, found.si_code == os.CLD_EXITED)
(waiter := threading.Thread(target=wait)).start()
began.wait()
child.stdin.close()
waiter.join()
print(os.waitstatus_to_exitcode(os.waitpid(child.pid, 0)[1]))
"""
    assert run(folder, text)[:2] == ["3 True", "3"]
