"""Threads and clocks behave alike on the machine, in a guest and in a run's own process."""

import subprocess
import sys
from pathlib import Path

import anyio
import pytest

import kube_actors
from kube_actors.simulation.network import Network
from kube_actors.simulation.processes import shim
from tests.simulation.harness import Guest, running_timers
from tests.simulation.processes.programs import threads_and_clocks
from tests.simulation.processes.programs.threads_and_clocks import observe

pytestmark = pytest.mark.linux("its behaviour as the reference")

IMPORT = """
import _thread, datetime, queue, sys, threading, time
owners = time, threading, threading.Thread, _thread, _thread.LockType, queue, datetime.datetime
before = [dict(vars(owner)) for owner in owners]
sys.path.append(sys.argv[1])
import shim.scheduling
assert before == [dict(vars(owner)) for owner in owners]
"""


@pytest.mark.anyio
async def test_a_guest_observes_what_a_real_process_does(tmp_path):
    async with running_timers() as timers:
        guest = Guest(Network(timers).add_host("10.0.0.5", "pod"), tmp_path)
        await guest.run(await anyio.Path(threads_and_clocks.__file__).read_text())
    assert guest.lines == [str([*observe()])]


def test_each_thread_of_a_run_observes_what_a_real_one_does():
    async def main():
        return [[*observe()], await anyio.to_thread.run_sync(list, observe())]

    assert kube_actors.run(main, virtual_time=True) == [[*observe()]] * 2


def test_the_import_needs_only_the_standard_library_and_patches_nothing():
    subprocess.run([sys.executable, "-ISc", IMPORT, Path(shim.__file__).parents[1]], check=True)
