"""A process tree's waits for a processor, from the kernel's scheduler statistics."""

import subprocess
import sys

import pytest

from kube_actors.node import runtimes

# Two processes want one processor at once, and then sleep until their input ends.
SHARING = """
import os, sys, time
os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
os.fork()
while time.process_time() < 0.1:
    pass
os.write(1, b"%d\\n" % os.getpid())
sys.stdin.read()
"""


@pytest.mark.system
@pytest.mark.linux("/proc")
def test_each_thread_of_a_tree_has_its_wait_and_no_other_thread_is_read():
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", SHARING], start_new_session=True, **pipes) as tree:
        pids = {int(tree.stdout.readline()) for _ in range(2)}
        waits = runtimes.cpu_waits([tree.pid])
    assert waits.keys() == pids
    assert all(0 < waited_s < 1000 for waited_s in waits.values())
