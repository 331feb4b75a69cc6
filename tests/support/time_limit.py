"""``--minutes``: shares a time limit among the searches of ``make soak``, as a pytest plugin.

Each case runs in a fork, which is stopped when its time slice ends. An exception raised into the
search instead would count as a finding of the simulation that it hit.
"""

import math
import os
import pickle
import signal
import sys
import time
from argparse import ArgumentTypeError
from collections import Counter, defaultdict, deque
from contextlib import suppress
from itertools import chain, zip_longest
from pathlib import Path
from random import Random

import pytest
from _pytest.runner import runtestprotocol
from hypothesis.internal.conjecture import providers

from tests.support.polling import pause
from tests.support.suites import FIRST_SEED

SEARCH_S = 15.0
"""The shortest slice for a search by seeds: enough for a few runs of a cluster."""
PROPERTY_S = 2.0
"""The shortest slice for a property test."""
GRACE_S = 3.0
"""The time in which an interrupted case must clean up."""
POLL_S = 0.02
OUTCOMES = FINISHED, STOPPED, NOT_RUN = "finished", "stopped early", "not run"


def minutes(text: str) -> float:
    with suppress(ValueError):
        if 0 < float(text) < math.inf:
            return float(text)
    raise ArgumentTypeError(f"expected a positive number of minutes, such as 10, got {text!r}")


def pytest_addoption(parser):
    parser.addoption("--minutes", type=minutes, help="share this much time among the tests")
    parser.addoption("--forks", type=int, default=1, help="with --minutes, tests to run at once")


def pytest_configure(config):
    if config.option.minutes and not config.option.collectonly:
        config.pluginmanager.register(TimeLimit(60 * config.option.minutes))


def search_of(item) -> str:
    return item.nodeid.partition("[")[0]


def in_turns(items, seed: int) -> list:
    """Shuffle the cases, and give each test function a turn before any has its next."""
    cases = defaultdict(list)
    for item in Random(seed).sample(items, len(items)):
        cases[search_of(item)].append(item)
    return [item for item in chain(*zip_longest(*cases.values())) if item is not None]


def slice_s(waiting, available_s: float) -> float:
    """Return the share of the first waiting case in the time that all forks have left."""
    least_s = [SEARCH_S if item.get_closest_marker("soak") else PROPERTY_S for item in waiting]
    return least_s[0] * max(1.0, available_s / sum(least_s))


class Fork:
    """One case in a process group of its own. It appends its reports to the file ``path``."""

    def __init__(self, item, path: Path, until_s: float) -> None:
        self.item = item
        self.is_interrupted = False
        self.reports = []
        self._path = path
        self._until_s = until_s
        path.touch()
        sys.stdout.flush()
        self._pid = os.fork()
        if not self._pid:
            try:
                self._run()
            finally:
                os._exit(0)
        with suppress(OSError):
            os.setpgid(self._pid, self._pid)

    def _run(self) -> None:
        os.setpgid(0, 0)
        plugins = self.item.config.pluginmanager
        plugins.register(self)
        # The inherited capture files are shared with the other forks.
        capture = plugins.getplugin("capturemanager")
        capture.stop_global_capturing()
        capture.start_global_capturing()
        try:
            runtestprotocol(self.item, log=False)
        finally:
            self.item.session._setupstate.teardown_exact(None)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        data = item.ihook.pytest_report_to_serializable(config=item.config, report=report)
        with self._path.open("a") as file:
            print(pickle.dumps(data).hex(), file=file)
        return report

    def _read_reports(self) -> None:
        config = self.item.config
        self.reports = [
            config.hook.pytest_report_from_serializable(
                config=config, data=pickle.loads(bytes.fromhex(line))
            )
            for line in self._path.read_text().split("\n")[:-1]
        ]

    def poll(self) -> bool:
        """Enforce the time slice; return True once the process has ended."""
        if os.waitpid(self._pid, os.WNOHANG)[0]:
            self.send(signal.SIGKILL)
            if not self.is_interrupted:
                self._read_reports()
            return True
        if time.monotonic() > self._until_s and not self.is_interrupted:
            self._read_reports()  # What fails from now on may be due to the interrupt.
            self.is_interrupted = True
            self.send(signal.SIGINT)
        elif time.monotonic() > self._until_s + GRACE_S:
            self.send(signal.SIGKILL)
        return False

    def send(self, number: int) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self._pid, number)


class TimeLimit:
    """Replaces pytest's loop over the tests, and lists those that it stopped or never began."""

    def __init__(self, limit_s: float) -> None:
        self._end_s = time.monotonic() + limit_s
        self._outcomes = {}

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session):
        providers._get_local_constants()  # This takes seconds, and each fork would repeat it.
        directory = session.config._tmp_path_factory.mktemp("reports")
        forks = max(1, session.config.option.forks)
        self._outcomes = dict.fromkeys(session.items, NOT_RUN)
        waiting = deque(in_turns(session.items, FIRST_SEED))
        running = []
        try:
            while waiting or running:
                now_s = time.monotonic()
                left_s = self._end_s - now_s
                if left_s <= 0 or session.shouldfail:
                    waiting.clear()
                if waiting and len(running) < forks:
                    until_s = now_s + min(left_s, slice_s(waiting, forks * left_s))
                    running.append(Fork(waiting.popleft(), directory / str(len(waiting)), until_s))
                pause(POLL_S)
                for fork in [fork for fork in running if fork.poll()]:
                    running.remove(fork)
                    self._report(fork)
        finally:
            for fork in running:
                fork.send(signal.SIGINT)
        return True

    def _report(self, fork: Fork) -> None:
        item = fork.item
        reports = fork.reports
        if not fork.is_interrupted and not any(each.when == "teardown" for each in reports):
            text = "the test's process ended without a result"
            reports.append(
                pytest.TestReport(item.nodeid, item.location, {}, "failed", text, "call")
            )
        has_result = any(each.when == "call" or not each.passed for each in reports)
        self._outcomes[item] = FINISHED if has_result else STOPPED
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)

    def pytest_terminal_summary(self, terminalreporter):
        terminalreporter.section("time limit")
        searches = defaultdict(list)
        for item, outcome in self._outcomes.items():
            name = item.nodeid if terminalreporter.verbosity > 0 else search_of(item)
            searches[name].append(outcome)
        for name, outcomes in searches.items():
            if set(outcomes) != {FINISHED}:
                terminalreporter.line(f"{name}: {_counted(outcomes)}")
        terminalreporter.line(f"In all: {_counted(self._outcomes.values())}")


def _counted(outcomes) -> str:
    counts = Counter(outcomes)
    return ", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES if counts[outcome])
