"""A process whose clocks are shifted, observed from inside it."""

import subprocess
import sys
from contextlib import closing
from random import Random

import pytest

from kube_actors.host.time_skipping import ShiftedClocks, skipping_obstacle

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


@pytest.mark.parametrize("shifted", [(0,), (0, 1)], ids=["skew", "skipped time"])
def test_the_patched_vdso_adds_the_offset_only_to_the_chosen_clocks(shifted):
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    random, pipe = Random(0), subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", SUBJECT], stdin=pipe, stdout=pipe) as process:
        process.stdout.readline()
        with closing(ShiftedClocks(process.pid)) as clocks:
            for offset_s in (*(random.uniform(-5, 5) for _ in range(50)), 1e7, 0.999999999, 0):
                if 1 in shifted:
                    offset_s = abs(offset_s)
                    clocks.skip_to(round(offset_s * 1e9))
                else:
                    clocks.adjust(clocks.adjustment.changed(0, offset_s, 1.0))
                process.stdin.write(b"\n")
                process.stdin.flush()
                for clock, resolution_s in (0, 0), (0, 0), (0, 1), (1, 0), (2, 0):
                    before, seen, after = map(float, process.stdout.readline().split())
                    seen -= offset_s if clock in shifted else 0
                    assert before - resolution_s - 1e-5 < seen < after + 1e-5
            assert clocks.is_current()
            process.communicate()
            assert not clocks.is_current()
