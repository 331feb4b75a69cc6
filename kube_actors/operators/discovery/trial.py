"""A trial: one short run that starts the operator, and applies one sample after another."""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from copy import copy
from typing import Protocol

import anyio
from attrs import evolve

from kube_actors.api import Object, StatusError
from kube_actors.apiserver import Request
from kube_actors.faults import Traced
from kube_actors.operators.deployment.deployment import with_namespaces
from kube_actors.operators.discovery.inputs import Input
from kube_actors.operators.discovery.observation import (
    Grade,
    Observation,
    Reaction,
    Watch,
    assess,
    served_kinds,
    work_in,
)
from kube_actors.operators.judge import Expectations, JudgedRecord
from kube_actors.operators.plan import OperatorTest, Step, StepRejected
from kube_actors.operators.record.events import Exited, Key
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.record.logs import split_log
from kube_actors.operators.record.record import INVARIANTS
from kube_actors.operators.run.operator_run import OperatorRun, Workload
from kube_actors.operators.run.waiting import START_S

_CRASHES_MAX = 8
_IDLE_S, _POLL_S = 6.0, 65.0
"""The silence after which an operator counts as idle: one that watches, and one that polls."""


class Chooser(Protocol):
    """Decides which sample objects to apply in a trial run, to see whether the operator reacts."""

    def next_input(self, seen: Observation, record: JudgedRecord) -> Input | None:
        """Return the sample objects to apply next, given the run so far; None ends the run."""

    def report(self, tried: Input, reaction: Reaction, seen: Observation) -> None:
        """Receive the operator's reaction to the sample objects that were applied."""


class Trial(Workload):
    """A short run without faults or checks, which applies the sample objects that a chooser picks.

    Each sample is removed before the next, and the run ends when none is left. A crash loop or a
    hot loop ends the trial early. ``has_started`` says whether the operator called the API and kept
    running.
    """

    def __init__(self, test: OperatorTest, chooser: Chooser) -> None:
        test = copy(test)
        test.without = frozenset(INVARIANTS) - {"alive", "quiescence"}
        self._expectations = Expectations.of(test)
        self._run = OperatorRun(test, 1, (), self._expectations, workload=self)
        self.has_started = False
        self._chooser = chooser
        self._watches: dict[Watch, None] = {}
        self._current: Input | None = None
        self._first_moment = self._first_byte = 0

    async def disturb(self) -> None:
        """Start the operator, and apply one set of sample objects after another."""
        self._run.cluster.app.faults.request_listeners.append(self._note_watch)
        self._run.observer.step = 0
        self._run.tasks.start_soon(self._run.supervisor.run)
        await self._await_start()
        existing = set(self._run.observer.state)
        while candidate := self._chooser.next_input(self._observation(), self._since(0, 0)):
            await self._remove_input(existing)
            await self._try(candidate)

    async def recover(self) -> None:
        """Do nothing, since a trial run does not wait for or check a final state."""

    def finish(self) -> None:
        """Grade the reaction to any sample that is still applied."""
        if self._current:
            self._report(assess(self._recent()))

    def execute(self) -> JudgedRecord:
        """Perform the trial run, and return its judged record."""
        return self._expectations.judge(self._run.execute())

    def _note_watch(self, line: Traced, request: Request, revision: int) -> None:
        if line.verb in ("list", "watch"):
            name = re.search(r"metadata\.name==?([^,]+)", request.query.get("fieldSelector"))
            selection = request.query.get("labelSelector"), name[1] if name else ""
            self._watches[Watch(line.group, line.resource, line.namespace, *selection)] = None

    async def _await_start(self) -> None:
        observer, supervisor, record = self._run.observer, self._run.supervisor, self._run.record

        def has_failed() -> bool:
            # An operator may exit on purpose once it has written its certificates or CRDs.
            return record.exited and not record.wrote

        def is_over() -> bool:
            # A launcher survives the crashes of the program that it restarts.
            crashes = self._run.output.getvalue().count(b"Traceback (most recent call last)")
            return has_failed() or (crashes >= _CRASHES_MAX and not record.lines)

        def is_ready() -> bool:
            return any(watch.resource != "customresourcedefinitions" for watch in self._watches)

        await self._await_idle(is_ready, 3 * _IDLE_S, is_over)
        if has_failed():
            end = next(remark for remark in record.remarks if isinstance(remark, Exited))
            observer.observe(Incident(IncidentType.EXIT_AT_START, end.reason))
        elif not supervisor.has_reached_api:
            observer.observe(Incident(IncidentType.API_UNUSED))
        await anyio.lowlevel.checkpoint()
        self.has_started = True

    async def _try(self, candidate: Input) -> None:
        def has_worked() -> bool:
            return any(not work.is_status for work in work_in(self._recent()))

        self._run.observer.step += 1
        self._current = candidate
        self._first_moment = len(self._run.record.moments)
        self._first_byte = self._run.output.tell()
        try:
            await self._apply(candidate.objects)
            await self._await_idle(has_worked, self._patience_s(candidate))
            if candidate.update and not has_worked():
                await self._apply(candidate.update)
                await self._await_idle(has_worked, self._patience_s(candidate))
        except StepRejected as error:
            self._report(
                Reaction(
                    Grade.REJECTED, str(error), evolve(self._recent(), log=str(error)), str(error)
                )
            )
        else:
            self._report(assess(self._recent()))

    async def _apply(self, objects: Sequence[Object]) -> None:
        await self._run.user.take(
            Step("the API server rejects the sample objects", with_namespaces(objects))
        )

    def _patience_s(self, candidate: Input) -> float:
        kind = self._observation().kind_of(candidate.main)
        listed = {watch.resource for watch in self._watches}
        watched = {line.resource for line in self._run.record.lines if line.verb == "watch"}
        is_polled = not watched or (kind and kind.plural in listed - watched)
        # The likeliest input gets the time of a slow handler or a timer, where waiting is cheap.
        least_s = self._run.test.operator.linger_s if self._run.observer.step == 1 else 0
        return max(least_s, candidate.wait_s, _POLL_S if is_polled else _IDLE_S)

    async def _await_idle(
        self, is_done: Callable[[], bool], idle_s: float, is_over: Callable[[], bool] = bool
    ) -> None:
        """Wait until the operator has done work and gone quiet, or has idled for ``idle_s``."""
        observer = self._run.observer
        pace, quiet_s = self._run.test.operator.pace, self._run.test.quiet_s
        observer.last_activity_s = anyio.current_time()
        deadline_s = anyio.current_time() + (START_S + idle_s) * pace
        done = False
        while idle_s > 0 and anyio.current_time() < deadline_s and not is_over():
            await anyio.sleep(quiet_s / 2 * pace)
            if self._run.supervisor.is_busy:
                continue
            idle_s -= quiet_s / 2
            if not done and (done := is_done()):
                idle_s = _IDLE_S
            if done and anyio.current_time() - observer.last_activity_s >= quiet_s * pace:
                return

    async def _remove_input(self, existing: set[Key]) -> None:
        """Delete the sample objects that were applied last, with force if their finalizers stay."""
        applied = self._run.user.applied
        for key in [key for key in applied if key in existing]:
            del applied[key]
        if not applied:
            return
        await self._run.user.delete_applied(existing)
        await self._await_idle(lambda: True, _IDLE_S)
        if remaining := sorted(applied.keys() & self._run.observer.state.keys()):
            for key in remaining:
                patch = {"metadata": {"finalizers": None}}
                with suppress(StatusError):
                    await self._run.cluster.client.patch(
                        applied[key], key.name, patch, key.namespace or None
                    )
            await self._await_idle(
                lambda: self._run.observer.state.keys().isdisjoint(remaining), _POLL_S
            )
        applied.clear()

    def _report(self, reaction: Reaction) -> None:
        assert self._current
        tried, self._current = self._current, None
        self._chooser.report(tried, reaction, self._observation())

    def _observation(self) -> Observation:
        kinds = served_kinds(list(self._run.observer.objects.values()))
        polls = all(line.verb != "watch" for line in self._run.record.lines)
        is_cheap = bool(self._run.test.operator.linger_s)
        return Observation(kinds, list(self._watches), self._run.test.namespace, polls and is_cheap)

    def _recent(self) -> JudgedRecord:
        return self._since(self._first_moment, self._first_byte)

    def _since(self, moment: int, byte: int) -> JudgedRecord:
        """Return the run's record from event number ``moment`` and output offset ``byte`` on."""
        output = self._run.output.getvalue()[byte:]
        writes = [
            (offset - byte, at_s, position - moment)
            for offset, at_s, position in self._run.output.writes
            if offset >= byte
        ]
        redactor = self._run.observer.redactor()
        moments = self._run.record.moments[moment:]
        return evolve(
            self._expectations.judge(self._run.record),
            moments=moments,
            end=dict(self._run.observer.state),
            log=redactor.text(output.decode(errors="replace")),
            output=split_log(output, writes, redactor),
            refusals=[
                each for each in self._run.record.refusals if moments and each[0] >= moments[0].at_s
            ],
        )
