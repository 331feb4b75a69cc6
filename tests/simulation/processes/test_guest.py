"""A guest process as a container: signals, exit codes, pauses, and what cannot run."""

import signal
import sys

import anyio
import psutil
import pytest

from kube_actors.simulation.network import Network, connect
from kube_actors.simulation.processes import Unsupported, channel, process
from kube_actors.simulation.processes.shim import location
from tests.simulation.harness import Guest, running_timers
from tests.support.polling import until

pytestmark = [pytest.mark.anyio, pytest.mark.linux("seccomp")]
IMPORTS = "import asyncio, os, signal, socket, sqlite3, sys, threading, time\n"


@pytest.fixture
async def host():
    async with running_timers() as timers:
        yield Network(timers).add_host("10.0.0.5", "pod")


@pytest.mark.parametrize(
    ("text", "code", "last_line"),
    [
        ("sys.exit(259)", 3, []),
        ("sys.exit('why')", 1, ["why"]),
        ("raise KeyError(5)", 1, ["KeyError: 5"]),
        ("os._exit(27)", 27, []),
        ("import ctypes; ctypes.string_at(0)", 139, []),
        ("signal.raise_signal(15); print(socket.getfqdn(), os.uname()[1])", 0, ["pod pod"]),
    ],
)
async def test_exit_codes(host, tmp_path, text, code, last_line):
    guest = Guest(host, tmp_path)
    assert ((await guest.run(IMPORTS + text)).code, guest.lines[-1:]) == (code, last_line)


HANDLE = "signal.signal({}, lambda *_: sys.exit(7)); "
BLOCK = "signal.pthread_sigmask(signal.SIG_BLOCK, [15]); "
FROM_THREAD = (
    "signal.signal(2, signal.default_int_handler); threading.Timer(3, {}).start(); time.sleep(60)"
)
IN_ASYNCIO = "loop = asyncio.new_event_loop(); loop.add_signal_handler(15, loop.stop); "


@pytest.mark.parametrize(
    ("text", "is_init", "code", "end_s"),
    [
        ("time.sleep(60)", True, 0, 60),
        ("time.sleep(60)", False, 143, 10),
        (HANDLE.format(15) + "threading.Event().wait(60)", True, 7, 10),
        (HANDLE.format(14) + "signal.alarm(20); time.sleep(60)", True, 7, 20),
        ("signal.signal(15, print); time.sleep(60)", True, 0, 60),
        ("signal.signal(15, print); signal.pause()", True, 0, 10),
        (IN_ASYNCIO + "loop.run_forever()", True, 0, 10),
        ("sys.exit(signal.sigwait([15]))", True, 15, 10),
        ("signal.sigtimedwait([15], 1); time.sleep(60)", False, 143, 10),
        (BLOCK + "signal.sigtimedwait([15], 1); time.sleep(20); signal.sigwait([15])", True, 0, 21),
        (FROM_THREAD.format("__import__('_thread').interrupt_main"), True, 130, 3),
        (FROM_THREAD.format("signal.pthread_kill, [threading.get_ident(), 2]"), True, 130, 3),
    ],
)
async def test_sigterm_after_ten_seconds(host, tmp_path, text, is_init, code, end_s):
    guest = Guest(host, tmp_path, is_init=is_init)
    host.timers.after(10, lambda: guest.process.signal(signal.SIGTERM))
    with anyio.fail_after(99):
        assert ((await guest.run(IMPORTS + text)).code, anyio.current_time()) == (code, end_s)


async def test_a_paused_server_takes_connections_and_a_killed_one_resets_them(host, tmp_path):
    text = "peer = socket.create_server(('', 80)).accept()[0]; print(peer.recv(1)); time.sleep(99)"
    guest = Guest(host, tmp_path)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(guest.run, IMPORTS + text)
        await anyio.sleep(1)
        guest.process.pause()
        stream = await connect(host.network.add_host("10.0.0.6"), "pod", 80)
        await stream.send(b"ab")
        await anyio.sleep(60)
        assert guest.lines == []
        guest.process.unpause()
        await anyio.sleep(1)
        assert guest.lines == ["b'a'"]
        guest.process.kill()
        with anyio.fail_after(1), pytest.raises(anyio.BrokenResourceError):
            await stream.receive()


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("import _socket; _socket.socket().connect(('127.0.0.1', 1))", "socket in C code"),
        ("import _socket; _socket.socket().bind(('127.0.0.1', 0))", "socket in C code"),
        ("os.fork()", "forks"),
        ("while True: pass", "loops without waiting"),
    ],
)
async def test_what_cannot_run_is_named_with_its_line(host, tmp_path, monkeypatch, text, said):
    monkeypatch.setattr(process, "CPU_S", 0.2 if "while" in text else 20)
    with pytest.raises(Unsupported, match=f"{said}.* at .*main.py:2$"):
        await Guest(host, tmp_path).run("import os\n" + text)


SQLITE = """
import tempfile
path = tempfile.mkdtemp() + "/db"
holder = sqlite3.connect(path, check_same_thread=False)
holder.execute("BEGIN EXCLUSIVE")
threading.Timer(3, holder.commit).start()
waiter = sqlite3.connect(path)
waiter.execute("BEGIN EXCLUSIVE")
print(*waiter.execute("SELECT current_timestamp, random()").fetchone(), sep="\\n")
"""


async def test_sqlite_follows_the_clock_and_the_seed(host, tmp_path):
    guests = [Guest(host, tmp_path / str(number), seed) for number, seed in enumerate("112")]
    for guest in guests:
        await guest.run(IMPORTS + SQLITE)
    assert guests[0].lines[0] == "2026-01-01 00:00:03"
    assert guests[0].lines[1] == guests[1].lines[1] != guests[2].lines[1]


async def test_a_log_depends_neither_on_addresses_nor_on_earlier_guests(host, tmp_path):
    (library := tmp_path / "site-packages" / "dask").mkdir(parents=True)
    (library / "__init__.py").write_text("import logging; logging.error(object())")
    for name in "first", "second":
        guest = Guest(host, tmp_path / name)
        await guest.run("import dask", search_path=str(library.parent))
        assert guest.lines == ["ERROR:root:<object object at 0x0>"]


async def test_no_code_takes_zero_time(host, tmp_path):
    await (guest := Guest(host, tmp_path)).run(IMPORTS + "print(time.time() < time.time())")
    assert guest.lines == ["True"]


async def test_a_library_that_runs_as_the_main_module_has_a_network(host, tmp_path):
    guest = Guest(host, tmp_path)
    host.timers.after(1, guest.process.kill)
    await guest.run("import runpy; runpy._run_module_as_main('http.server')")
    assert guest.lines[-1].startswith("Serving HTTP on 0.0.0.0 port 8000")


def install(tmp_path, files):
    """Write stand-ins for libraries, and return their search path."""
    for name, text in files.items():
        path = tmp_path / "site-packages" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        (path.parent / "__init__.py").touch()
        path.write_text(text)
    return str(tmp_path / "site-packages")


DRAWS = """
import numpy.random, os, random, ssl, trio
random.seed()
print(random.random(), os.getrandom(8), ssl.RAND_bytes(8), numpy.random.rand(), sep="\\n")
order = []
async def append(number):
    for _ in range(40):
        await trio.sleep(0)
        order.append(number)
async def main():
    async with trio.open_nursery() as nursery:
        nursery.start_soon(append, 0)
        nursery.start_soon(append, 1)
trio.run(main)
print(order)
"""


@pytest.mark.system
async def test_every_generator_follows_the_seed_whether_or_not_it_is_preloaded(host, tmp_path):
    numpy = "import random; state = random.Random(); seed, rand = state.seed, state.random"
    path = install(tmp_path, {"numpy/random.py": numpy})
    guests = [Guest(host, tmp_path / str(number), seed) for number, seed in enumerate("112")]
    for guest in guests:
        await guest.run(DRAWS, search_path=path)
    draws = zip(*(guest.lines for guest in guests), strict=True)
    assert [first == again != other for first, again, other in draws] == [True] * 5


THREADS = """
print(threading.get_ident(), 140000000000001)
for _ in range(2):
    (thread := threading.Thread(target=lambda: print(threading.get_ident()))).start()
    thread.join()
"""


async def test_a_log_numbers_threads_in_the_order_of_their_start(host, tmp_path):
    await (guest := Guest(host, tmp_path)).run(IMPORTS + THREADS)
    assert guest.lines == ["1 140000000000001", "2", "3"]


async def test_os_times_follows_the_clock(host, tmp_path):
    text = "start = os.times(); time.sleep(60); print(round(os.times().elapsed - start.elapsed))"
    await (guest := Guest(host, tmp_path)).run(IMPORTS + text)
    assert guest.lines == ["60"]


async def test_libraries_that_cannot_run_are_named_at_their_first_use(host, tmp_path):
    libraries = {
        "zmq/__init__.py": "class Socket: bind = connect = print",
        "gevent/hub.py": "class Hub: switch = print",
        "grpc/_channel.py": "class MultiCallable: __call__ = print",
        "hypercorn/run.py": "import os; os.fork()",
    }
    path = install(tmp_path, libraries)
    programs = {
        "import zmq; (s := zmq.Socket()).bind('inproc://a')\ns.connect('tcp://a:1')": "ZeroMQ.*2$",
        "import gevent.hub\ngevent.hub.Hub().switch()": "gevent.*main.py:2$",
        "import grpc._channel as c; call = c.MultiCallable()\ncall()": "grpcio.*main.py:2$",
        "import hypercorn.run": "forks.*main.py:1.*--workers 0",
    }
    for number, (text, said) in enumerate(programs.items()):
        with pytest.raises(Unsupported, match=said):
            await Guest(host, tmp_path / str(number)).run(text, search_path=path)


BIND_IN_C = "import _socket; _socket.socket().bind(('127.0.0.1', 0))"


async def test_a_socket_in_a_thread_that_blocks_signals_is_named(host, tmp_path):
    text = "signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGSYS]); " + BIND_IN_C
    with pytest.raises(Unsupported, match="socket in C code"):
        await Guest(host, tmp_path).run(f"{IMPORTS}os.chdir({str(tmp_path)!r}); {text}")


async def test_a_subprocess_that_opens_a_socket_is_named(host, tmp_path):
    command = [sys.executable, "-Sc", BIND_IN_C]
    guest = Guest(host, tmp_path)
    await guest.run(f"import subprocess; subprocess.run({command}, cwd={str(tmp_path)!r})")
    assert "real clock" in guest.notes[0]
    assert "main.py:1 is killed: it opens a socket" in guest.notes[1]


async def test_a_process_below_a_shell_is_not_taken_as_blocked_while_it_computes(host, tmp_path):
    text = "import resource\nwhile sum(resource.getrusage(0)[:2]) < 0.3: pass\ntime.sleep(9)"
    guest, ticks = Guest(host, tmp_path, is_init=False), []
    host.timers.after(1, lambda: ticks.append(channel._cpu_ticks(guest.process._channel._group)))
    await guest.run(IMPORTS + text)
    assert ticks[0] is None or ticks[0] >= 25


@pytest.mark.parametrize("outer", [[], [("/app/main.py", 9)]])
def test_a_line_of_source_text_is_named_if_no_file_of_the_program_is(outer):
    expected = " at /app/main.py:9" if outer else " at <string>:2"
    assert location([("<string>", 2), *outer], or_library=True) == expected


async def test_epoll_is_a_context_manager(host, tmp_path):
    text = "import select\nwith select.epoll() as poll: print(poll.poll(5))"
    await (guest := Guest(host, tmp_path)).run(text)
    assert (guest.lines, anyio.current_time()) == (["[]"], 5)


async def test_replaced_functions_are_pickled_by_name(host, tmp_path):
    text = "import pickle; functions = [time.sleep, time.time_ns, os.urandom, os.stat]\n"
    guest = Guest(host, tmp_path)
    await guest.run(IMPORTS + text + "print(pickle.loads(pickle.dumps(functions)) == functions)")
    assert guest.lines == ["True"]


async def test_a_guest_that_has_ended_leaves_no_zombie(host, tmp_path):
    guest, processes = Guest(host, tmp_path), []
    host.timers.after(1, lambda: processes.append(psutil.Process(guest.process._channel._group)))
    await guest.run(IMPORTS + "time.sleep(2)")
    # In a thread of its own, the wait is on the machine's clock.
    await anyio.to_thread.run_sync(anyio.run, until, lambda: not processes[0].is_running())
