"""A process whose clocks are shifted, observed from inside it."""

import subprocess
import sys
from contextlib import closing
from random import Random

import pytest

from kube_actors.machine.skipping import WALL_CLOCKS, ShiftedClocks, skipping_obstacle
from kube_actors.machine.skipping.vdso import ELAPSED_CLOCKS

pytestmark = pytest.mark.system

SUBJECT = """
import ctypes, sys, time
libc, pair = ctypes.CDLL(None), (ctypes.c_long * 2)()
libc.time.restype = ctypes.c_long

def of_day():
    libc.gettimeofday(pair, None)
    assert 0 <= pair[1] < 10**6
    return pair[0] + pair[1] / 1e6

def true(clock):
    libc.syscall(228, clock, pair)
    return pair[0] + pair[1] / 1e9

readers = (0, time.time), (0, of_day), (0, lambda: libc.time(None)), (1, time.monotonic)
print(flush=True)
for _ in sys.stdin:
    for clock, read in readers:
        print(true(clock), read(), true(clock))
    print(true(2), time.process_time(), true(2), flush=True)
"""


@pytest.mark.parametrize("shifted", [WALL_CLOCKS, ELAPSED_CLOCKS], ids=["wall", "elapsed"])
def test_only_the_chosen_clocks_are_ahead_by_the_offset(shifted):
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    random, pipe = Random(0), subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", SUBJECT], stdin=pipe, stdout=pipe) as process:
        process.stdout.readline()
        with closing(ShiftedClocks(process.pid, shifted)) as clocks:
            for offset_s in (*(random.uniform(-5, 5) for _ in range(50)), 1e7, 0.999999999, 0):
                clocks.shift(offset_s)
                process.stdin.write(b"\n")
                process.stdin.flush()
                for clock, resolution_s in (0, 0), (0, 0), (0, 1), (1, 0), (2, 0):
                    before, seen, after = map(float, process.stdout.readline().split())
                    seen -= offset_s if clock in shifted else 0
                    assert before - resolution_s - 1e-5 < seen < after + 1e-5
            assert clocks.is_current()
            process.communicate()
            assert not clocks.is_current()
