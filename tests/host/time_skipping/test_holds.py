"""What keeps the clock from jumping, and what is left when skipped time ends."""

import socket
import subprocess
import sys

import psutil
import pytest

from kube_actors.host import is_skipping, skipped_time
from kube_actors.host.time_skipping import session
from tests.host.time_skipping.driver import command, skipped
from tests.support.programs import find_program

pytestmark = pytest.mark.system

CHILD = "subprocess.Popen([sys.executable, '-Sc', {!r}], stdout=subprocess.PIPE)"
RACE = """
child = {}
child.communicate(timeout=600)
print(child.returncode)
"""


@pytest.mark.parametrize(
    "work",
    [
        "sum(range(10**7))",
        "import os\nwith open('file', 'wb', 0) as f:\n"
        " for _ in range(50): f.write(bytes(1 << 16)); os.fsync(f.fileno())",
        "import os\nfor _ in range(100): os.fork() or os.execv('/bin/true', ['true']); os.wait()",
        "import os\na, b, child = os.pipe(), os.pipe(), os.fork()\n"
        "for _ in range(5000):\n"
        " os.write((a if child else b)[1], b'x'); os.read((b if child else a)[0], 1)",
        # The second write waits for a delayed acknowledgement, which is a timer of the kernel.
        "import socket\nserver = socket.create_server(('127.0.0.1', 0))\n"
        "a = socket.create_connection(server.getsockname()); b = server.accept()[0]\n"
        "for _ in range(8):\n a.send(b'x'); a.send(b'y')\n"
        " b.recv(2, socket.MSG_WAITALL); b.send(b'z'); a.recv(1)",
    ],
    ids=["a processor", "a disk", "forks", "two processes in turns", "Nagle's algorithm"],
)
def test_time_is_not_skipped_while_a_child_process_is_working(work, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lines, status = skipped(RACE.format(CHILD.format(work)))
    assert lines == ["0"]
    assert status.skipped_s < 1  # At the end, ``communicate`` polls for the exit.


@pytest.mark.parametrize("family", [socket.AF_INET, socket.AF_UNIX], ids=["TCP", "Unix"])
def test_a_connection_to_an_untraced_peer_prevents_time_skipping_and_is_reported(family):
    with socket.socket(family) as server:
        server.bind(("127.0.0.1", 0) if family == socket.AF_INET else "")
        server.listen()
        lines, status = skipped(f"""
            with socket.socket({family:d}) as client:
                client.connect({server.getsockname()!r})
                time.sleep(2)
                print(time_skipping.skipping_status().skipped_s)
            time.sleep(1000)
        """)
    assert lines == ["0.0"]
    assert status.skipped_s > 900
    (note,) = status.notes
    assert note.endswith(", outside the cluster")


def test_an_unsupported_kind_of_wait_prevents_time_skipping_and_is_reported():
    _, status = skipped("""
        import ctypes
        libc, context, events = ctypes.CDLL(None), ctypes.c_long(), (ctypes.c_long * 4)()
        libc.syscall(206, 1, ctypes.byref(context))
        threading.Timer(1, int).start()
        libc.syscall(208, context, 1, 1, events, (ctypes.c_long * 2)(2, 0))
    """)
    assert status.skipped_s == 0
    assert "waits in io_getevents, which is not understood" in status.notes[0]


@pytest.mark.system("ip", "unshare")
def test_time_is_not_skipped_while_a_process_sleeps_inside_a_slow_netlink_request():
    """Deleting a link sleeps inside ``sendmsg`` until an RCU grace period has passed."""
    lines = "link add one type veth peer name two\nlink del one\n" * 10
    words = ["unshare", "--map-root-user", "--net", find_program("ip"), "-batch", "-"]
    _, status = skipped(f"subprocess.check_output({words}, input={lines.encode()}, timeout=600)")
    assert status.skipped_s < 1


def test_time_is_skipped_even_if_a_thread_was_stopped_and_continued_before_tracing_began():
    before = """
        import select
        threading.Thread(target=select.poll().poll, daemon=True).start()
        subprocess.run("sleep 0.1; kill -STOP $PPID; sleep 0.1; kill -CONT $PPID", shell=True)
    """
    _, status = skipped("time.sleep(5)", before)
    assert status.jumps == 1


def test_no_time_is_skipped_inside_a_real_time_only_block():
    lines, status = skipped("""
        with time_skipping.real_time_only():
            time.sleep(0.2)
        print(time_skipping.skipping_status().jumps)
        time.sleep(1000)
    """)
    assert (lines, status.jumps) == (["0"], 1)


def test_the_clock_jumps_past_a_deadline_only_inside_a_coarse_jumps_block():
    _, status = skipped("""
        with time_skipping.coarse_jumps(100_000):
            time.sleep(1000)
        time.sleep(1000)
    """)
    assert 100_000 < status.skipped_s < 102_000


def test_ending_time_skipping_kills_only_processes_started_under_it_and_restores_the_clock():
    before = """
        import atexit
        earlier, began = subprocess.Popen(["sleep", "infinity"]), time.time()

        def report():
            print(earlier.poll(), later.wait(), time.time() - began < 1e5)
            print(subprocess.run(["timeout", "0.01", "sleep", "9"]).returncode)
            earlier.kill()

        atexit.register(report)
    """
    script = """
        later = subprocess.Popen(["sleep", "infinity"], start_new_session=True)
        time.sleep(1e6)
    """
    printed = subprocess.check_output(command(script, before), text=True)
    assert printed.splitlines()[1:] == ["None -9 True", "124"]


def test_the_tracer_keeps_no_descriptor_of_a_process_that_has_ended():
    lines, _ = skipped("""
        (tracer,) = open(f"/proc/self/task/{os.getpid()}/children").read().split()
        for _ in range(2):
            subprocess.run(["sh", "-c", "for i in $(seq 50); do env env true; done"])
            time.sleep(100)
            print(len(os.listdir(f"/proc/{tracer}/fd")))
    """)
    assert abs(int(lines[1]) - int(lines[0])) < 5


def test_descendants_end_when_the_root_process_is_killed():
    script = """
        subprocess.Popen("trap '' TERM HUP; sleep infinity", shell=True, start_new_session=True)
        print()
        signal.pause()
    """
    with subprocess.Popen(command(script), stdout=subprocess.PIPE) as root:
        root.stdout.readline()
        descendants = psutil.Process(root.pid).children(recursive=True)
        root.kill()
        assert root.stdout.read() == b""  # Its end shows that the last holder of the pipe is gone.
    assert len(descendants) >= 2


def test_an_already_traced_process_reports_why_it_cannot_skip_time():
    inner = "from kube_actors.host import skipped_time\nwith skipped_time(print): print('ran')"
    lines, _ = skipped(f"subprocess.run([{sys.executable!r}, '-c', {inner!r}])")
    assert "this process is already traced" in lines[0]
    assert lines[1:] == ["ran"]


def test_a_skipped_time_block_runs_in_real_time_if_the_self_test_fails(monkeypatch):
    monkeypatch.setattr(session, "_self_test", lambda: "ptrace is denied")
    warnings = []
    with skipped_time(warnings.append):
        assert not is_skipping()
    assert warnings == ["idle time cannot be skipped, so this runs in real time: ptrace is denied"]


@pytest.mark.parametrize("rate", [0.5, 3])
def test_a_process_with_clock_drift_sleeps_and_reads_time_by_its_own_clock_even_after_exec(rate):
    inner = (
        "import os, select, signal, time\nbegan = time.monotonic()\n"
        "time.sleep(100); select.select([], [], [], 100)\n"
        "signal.signal(14, lambda *_: 0); signal.alarm(100); signal.pause()\n"
        "print(time.monotonic() - began, time.time())"
    )
    lines, _ = skipped(f"""
        time.sleep(1000)
        words = ["sh", "-c", 'read line; "$@"', "sh", sys.executable, "-Sc", {inner!r}]
        child = subprocess.Popen(words, stdin=subprocess.PIPE)
        time_skipping.adjust_clock(child.pid, -50, {rate})
        time_skipping.skipping_status()
        began = time.time()
        child.communicate(b"\\n")
        print(began, time.time())
    """)
    (own_s, own_end_s), (began_s, end_s) = (map(float, line.split()) for line in lines)
    assert own_s == pytest.approx(300, abs=10)
    assert end_s - began_s == pytest.approx(300 / rate, abs=10)
    assert own_end_s == pytest.approx(began_s - 50 + 300, abs=10)


def test_time_is_skipped_while_threads_block_on_sockets_and_terminals_without_a_timeout():
    _, status = skipped("""
        import pty, termios, tty
        server = socket.create_server(("127.0.0.1", 0))
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 3600)
        client = socket.create_connection(server.getsockname())
        client.send(b"x")
        plain = socket.create_server(("127.0.0.1", 0))
        silent = socket.create_connection(plain.getsockname())
        (master, timed), (_, untimed) = pty.openpty(), pty.openpty()
        tty.setraw(untimed), tty.setraw(timed)
        settings = termios.tcgetattr(timed)
        settings[6][termios.VTIME] = 1
        termios.tcsetattr(timed, termios.TCSANOW, settings)
        for wait, *arguments in [
            (os.read, master, 1),
            (os.read, untimed, 1),
            (os.splice, client.fileno(), os.pipe()[1], 1),
        ]:
            threading.Thread(target=wait, args=arguments, daemon=True).start()
        time.sleep(100)
    """)
    assert status.skipped_s > 90
    assert status.notes == []
