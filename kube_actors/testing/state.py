"""The pytest plugin's state in one run. It imports the rest of kube_actors only when needed."""

import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from kube_actors.testing.shared_loop import SharedLoop

if TYPE_CHECKING:
    from kube_actors.testing.blocking import BlockingCluster
    from kube_actors.testing.client_guard import ClientGuard
    from kube_actors.testing.session import SessionCluster

_KEY = pytest.StashKey["PluginState"]()


class PluginState:
    """The session's cluster, and what the report of the current test needs."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._environment = dict(os.environ)
        self.session: SessionCluster | None = None
        self.lent: BlockingCluster | None = None
        """The current test's fixture ``cluster``."""
        self.shared_loop = SharedLoop()
        config.add_cleanup(self.shared_loop.close)
        self.has_passed = False
        self.async_report = ""
        """The failures in the current test's ``async_cluster``, from before its reset or stop."""
        self.time_of_workers: dict[str, list[str]] = {}
        """The ``time_summary`` of each worker of xdist, by its name."""
        self._has_failed = False
        self._started_s = 0.0
        self._time_notes: list[str] | None = None
        self._death = ""

    @classmethod
    def of(cls, config: pytest.Config) -> "PluginState":
        """Return the state of this run."""
        if _KEY not in config.stash:
            config.stash[_KEY] = cls(config)
        return config.stash[_KEY]

    @cached_property
    def guard(self) -> "ClientGuard | None":
        """The guard of the developer's own clusters, unless it is switched off."""
        from kube_actors.testing.client_guard import ClientGuard

        return ClientGuard(self._environment) if self._config.getini("kube_actors_guard") else None

    def skip_idle_time(self) -> None:
        """Put the rest of the run on skipped time, with all the processes that it starts."""
        from kube_actors.host import HelperDied, skipped_time

        if self._time_notes is None:
            self._time_notes, stack = [], ExitStack()
            try:
                stack.enter_context(skipped_time(self._time_notes.append))
            except HelperDied as death:
                pytest.exit(f"kube-actors: {death}", pytest.ExitCode.INTERRUPTED)
            self._interrupt_if_tracer_dies(stack)
            self._config.add_cleanup(partial(self._clean_up, stack.close))

    def _clean_up(self, close: Callable[[], object]) -> None:
        """Call ``close``; exit with 2 if that reveals a death that has not stopped the session."""
        from kube_actors.host import HelperDied

        try:
            close()
        except HelperDied as death:
            if not self._death:
                self._death = str(death)
                sys.stderr.write(f"kube-actors: {death}\n")
                sys.exit(pytest.ExitCode.INTERRUPTED)

    def _interrupt_if_tracer_dies(self, stack: ExitStack) -> None:
        """Have the tracer's death raise in the running test, whose waits would take real time."""
        from kube_actors.host import tracer_process

        if (tracer := tracer_process()) and threading.current_thread() is threading.main_thread():
            import fcntl

            before = signal.signal(signal.SIGIO, lambda *_: self._stop_if_tracer_died())
            stack.callback(signal.signal, signal.SIGIO, before)
            fcntl.fcntl(tracer.lifeline, fcntl.F_SETOWN, os.getpid())
            fcntl.fcntl(tracer.lifeline, fcntl.F_SETFL, os.O_ASYNC)
            stack.callback(fcntl.fcntl, tracer.lifeline, fcntl.F_SETFL, 0)

    def _stop_if_tracer_died(self) -> None:
        from kube_actors.host import tracer_process

        if (tracer := tracer_process()) and (death := tracer.death()):
            self._stop(death)

    def _stop(self, death: Exception) -> None:
        """End the session as Ctrl-C does, with the exit code 2 and no result for this test."""
        if not self._death:
            self._death = str(death)
            raise pytest.Session.Interrupted(f"kube-actors: {death}")

    def summary(self) -> list[str]:
        """Return what there is to say about the session's cluster and about skipped time."""
        lines = [self.session.description] if self.session else []
        for worker, worker_lines in sorted(self.time_of_workers.items()):
            lines += (f"{worker}: {line}" for line in worker_lines)
        return lines + self.time_summary()

    def time_summary(self) -> list[str]:
        """Return how much time this process has skipped, or why it could not go on."""
        if self._death:
            return [self._death]
        if self._time_notes is None:
            return []
        from kube_actors.host import skipping_status

        return self._time_notes or skipping_status().summary

    def start_session(self, option: Path | None) -> "SessionCluster":
        """Return the session's cluster, started if need be. ``option`` is --kube-actors-config."""
        from kube_actors.testing.session import SessionCluster

        config = self._config
        if self.session is None:
            file = None
            if option is not None:
                file = config.invocation_params.dir / option
            elif setting := config.getini("kube_actors_config"):
                file = (config.inipath.parent if config.inipath else config.rootpath) / setting
            try:
                self.session = SessionCluster(file, self.guard)
            except (ValueError, OSError) as error:
                raise pytest.UsageError(f"kube-actors: {error}") from None
            config.add_cleanup(partial(self._clean_up, self.session.close))
        return self.session

    def open_pod_access(self) -> None:
        """Let tests reach the addresses of the session's cluster, if there is one."""
        # xdist's controller runs no test, and its workers would inherit its filter.
        runs_tests = not self._config.pluginmanager.has_plugin("dsession")
        if self.session and runs_tests and self._config.getini("kube_actors_pod_access"):
            self.session.open_pod_access()

    def add_section(self, report: pytest.TestReport, started_s: float) -> None:
        """Add the cluster's failures to the report of one phase, if the test has failed."""
        if report.failed:
            self._stop_if_tracer_died()
        if report.when == "setup":
            self._started_s, self._has_failed, self.async_report = started_s, False, ""
        self.has_passed = report.when == "call" and not report.failed
        self._has_failed |= report.failed
        text, self.async_report = self.async_report, ""
        if report.failed and not text:
            try:
                text = self._describe_failures()
            except Exception as error:  # The test may have stopped the cluster, or mocked anything.
                from kube_actors.host import HelperDied

                if isinstance(error, HelperDied):
                    self._stop(error)
                text = f"The cluster cannot be read: {error!r}"
        if self._has_failed and text:
            report.sections.append((f"Kubernetes cluster at {report.when}", text))

    def _describe_failures(self) -> str:
        cluster = self.lent or (self.session.cluster if self.session else None)
        kubeconfig = self._environment.get("KUBE_ACTORS_KUBECONFIG", "")
        if cluster is None and not kubeconfig:
            return ""
        from kube_actors.actor.loop import check_helpers
        from kube_actors.testing.failure_report import (
            describe_local_failures,
            describe_remote_failures,
        )

        async def checking_helpers() -> None:
            check_helpers()

        if cluster is None:
            return describe_remote_failures(kubeconfig, self._started_s)
        cluster.run(checking_helpers)
        return cluster.run(describe_local_failures, cluster.cluster.client, self._started_s)
