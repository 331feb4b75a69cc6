"""Injecting and healing clock skew while a pod's processes exit, fork or end threads."""

import os
import subprocess
import sys
import time
from contextlib import asynccontextmanager
from types import SimpleNamespace

import anyio
import pytest

from kube_actors import host
from kube_actors.node.runtimes.process import clocks as clocks_module
from kube_actors.node.runtimes.process.clocks import PodClocks
from tests.support.polling import NotYet, eventually, until

pytestmark = [pytest.mark.system, pytest.mark.anyio, pytest.mark.real_time]

DAY_S = 86400
SUBJECT = """
import os, sys, time
for line in sys.stdin:
    if line == "fork\\n" and os.fork():
        os.wait()
        break
    print(time.time(), flush=True)
"""


class Subject:
    """A process that tells its time. After ``fork``, the child answers."""

    def __init__(self):
        pipe = subprocess.PIPE
        self.process = subprocess.Popen([sys.executable, "-c", SUBJECT], stdin=pipe, stdout=pipe)
        self.days_ahead()

    def days_ahead(self, command=b"time\n"):
        self.process.stdin.write(command)
        self.process.stdin.flush()
        return round((float(self.process.stdout.readline()) - time.time()) / DAY_S)

    async def comes_to(self, days):
        async def check():
            # In a thread, because the process cannot answer while a scan has stopped it.
            if await anyio.to_thread.run_sync(self.days_ahead) != days:
                raise NotYet

        await eventually(check, timeout_s=20)


@pytest.fixture
def subjects():
    if obstacle := host.skipping_obstacle():
        pytest.skip(obstacle)
    started = [Subject(), Subject()]
    yield started
    for subject in started:
        subject.process.communicate()


@asynccontextmanager
async def skewed_pod(subjects):
    groups = [SimpleNamespace(pid=each.process.pid, pidfd=0, stands_in=0) for each in subjects]
    pod = SimpleNamespace(
        config=SimpleNamespace(namespace="default", name="db"),
        containers=[SimpleNamespace(group=group) for group in groups],
    )
    clocks, warnings = PodClocks(lambda: [pod], lambda _: False), []
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(clocks.run)
        clocks.skew(lambda _: (3 * DAY_S, 1.0), warnings.append)
        yield lambda: clocks.skew(None, warnings.append)
        tasks.cancel_scope.cancel()
    assert not warnings


async def test_healing_clock_skew_goes_on_if_one_of_the_pods_processes_exits(subjects, monkeypatch):
    dying, survivor = subjects
    is_current = host.ShiftedClocks.is_current

    def exit_after_the_check(clocks):
        result = is_current(clocks)
        dying.process.kill()
        dying.process.wait()
        return result

    async with skewed_pod(subjects) as heal:
        await dying.comes_to(3)
        await survivor.comes_to(3)
        monkeypatch.setattr(host.ShiftedClocks, "is_current", exit_after_the_check)
        heal()
        await survivor.comes_to(0)


async def test_healing_clock_skew_resets_a_child_process_that_is_forked_meanwhile(
    subjects, monkeypatch
):
    parent, family, child_days = subjects[0], clocks_module.family, []

    def fork_after_the_listing(pid):
        pids = family(pid)
        if not child_days:
            child_days.append(parent.days_ahead(b"fork\n"))
        return pids

    async with skewed_pod([parent]) as heal:
        await parent.comes_to(3)
        monkeypatch.setattr(clocks_module, "family", fork_after_the_listing)
        heal()
        await until(lambda: child_days == [3], timeout_s=20)
        await parent.comes_to(0)


async def test_clock_skew_reaches_a_process_whose_thread_ends_during_the_injection(
    subjects, monkeypatch
):
    listdir, ended = os.listdir, ["0"]

    def list_an_ended_thread(path):
        is_due = ended and str(path).endswith("/task")
        return [ended.pop(), *listdir(path)] if is_due else listdir(path)

    monkeypatch.setattr(os, "listdir", list_an_ended_thread)
    monkeypatch.setattr(clocks_module, "family", lambda pid: [pid])
    async with skewed_pod(subjects[:1]):
        await subjects[0].comes_to(3)
    assert not ended
