"""The kernel's TCP timers keep their schedule on skipped time."""

import pytest

from kube_actors.host.time_skipping.tcp import next_retry_ns
from tests.host.time_skipping.driver import skipped
from tests.support.programs import find_program

LINK = f"""
import ctypes, errno
TCP, NFT = socket.IPPROTO_TCP, {find_program("nft")!r}

def cut(is_cut):
    rules = "table ip t {{ chain c {{ type filter hook input priority 0; policy drop; }}; }}"
    subprocess.run([NFT, rules if is_cut else "flush ruleset"], check=True)
    time_skipping.links_changed(is_cut=is_cut)

def report(wait):
    began = time.monotonic()
    try:
        outcome = wait().decode()
    except OSError as error:
        outcome = errno.errorcode[error.errno]
    print(outcome, time.monotonic() - began)

def connect():
    global server, near, far
    assert ctypes.CDLL(None).unshare(0x40000000) == 0
    subprocess.run([{find_program("ip")!r}, "link", "set", "lo", "up"], check=True)
    server = socket.create_server(("127.0.0.1", 0))
    near, far = socket.create_connection(server.getsockname()), server.accept()[0]
"""
KEEPALIVE = """
near.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
near.setsockopt(TCP, socket.TCP_KEEPIDLE, 600)
near.setsockopt(TCP, socket.TCP_KEEPINTVL, 100)
near.setsockopt(TCP, socket.TCP_KEEPCNT, 3)
cut(True)
"""
CASES = {
    "a retransmission after a partition": (
        "cut(True); near.send(b'late'); time.sleep(500); cut(False); report(lambda: far.recv(9))",
        "late",
        # After 0.2 s, doubling up to 120 s, Linux sends it again 565 s after the first attempt.
        range(50, 130),
    ),
    "a connection attempt": (
        "cut(True); report(lambda: socket.create_connection(server.getsockname()))",
        "ETIMEDOUT",
        range(127, 140),
    ),
    "TCP_USER_TIMEOUT": (
        "near.setsockopt(TCP, socket.TCP_USER_TIMEOUT, 400_000); cut(True); near.send(b'x')\n"
        "report(lambda: near.recv(1))",
        "ETIMEDOUT",
        range(400, 415),
    ),
    "unanswered data": (
        "cut(True); near.send(b'x'); report(lambda: near.recv(1))",
        "ETIMEDOUT",
        range(924, 940),
    ),
    "keepalive during a partition": (
        f"{KEEPALIVE}report(lambda: near.recv(1))",
        "ETIMEDOUT",
        range(890, 915),
    ),
    "keepalive after the peer has vanished": (
        f"{KEEPALIVE}far.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b'\\1' + bytes(7))\n"
        "far.close(); cut(False); report(lambda: near.recv(1))",
        "ECONNRESET",
        range(590, 615),
    ),
    "keepalive that is answered in time": (
        f"{KEEPALIVE}time.sleep(750); cut(False)\n"
        "threading.Timer(999, far.send, [b'alive']).start()\n"
        "report(lambda: near.recv(9))",
        "alive",
        range(998, 1010),
    ),
}


@pytest.mark.system("nft", "ip", "unshare")
@pytest.mark.parametrize("case", CASES)
def test_tcp_timers_fire_at_the_same_times_as_in_real_time(case):
    script, expected, seconds = CASES[case]
    (line,), status = skipped(f"connect()\n{script}", LINK, ["unshare", "--map-root-user"])
    outcome, took_s = line.split()
    assert outcome == expected
    assert int(float(took_s)) in seconds
    assert status.skipped_s > seconds[0] * 0.8


@pytest.mark.parametrize(
    ("after_s", "expected_s"), [(0, 1), (1, 3), (6, 7), (127, 247), (250, 367)]
)
def test_the_tcp_retransmission_interval_backs_off_to_at_most_two_minutes(after_s, expected_s):
    assert next_retry_ns(0, 10**9, after_s * 10**9) == expected_s * 10**9
