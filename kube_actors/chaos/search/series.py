"""Runs single-fault experiments one after another on the same running application.

The application is reinstalled if an experiment leaves it unfit for the next.
"""

from collections import Counter

import anyio

from kube_actors.campaign import Channel
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.judge.verdict import is_damaged, judge_run
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import (
    Application,
    Experiment,
    Plan,
    has_upgrade,
    needs_first_placement,
    needs_new_installation,
    placement_of,
)
from kube_actors.chaos.record import Record
from kube_actors.chaos.report import Result, result_of
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.chaos.run.series import Series
from kube_actors.host import real_time_only


def serve_series(plan: Plan, seed: int, channel: Channel[Experiment, Result]) -> None:
    """Run each experiment that this worker process receives, until there are no more."""
    _Series(plan, seed, channel).serve()


class _Series:
    def __init__(self, plan: Plan, seed: int, channel: Channel[Experiment, Result]) -> None:
        self._plan, self._seed, self._channel = plan, seed, channel
        self._experiment = channel.receive()
        self._is_answered = False
        self._placement: Counter[tuple[str, str]] | None = None

    def serve(self) -> None:
        while self._experiment is not None:
            self._is_answered, self._placement = False, None
            try:
                series = Series(self._hand_over, self._await_end)
                self._run = ChaosRun(self._plan, self._seed, reads_left_s, self._experiment, series)
                record = self._run.execute()
                if self._experiment is not None and not self._is_answered:
                    self._answer(record)
                    self._experiment = self._channel.receive()
            except Exception as error:
                self._channel.fail(error)
                return

    def _answer(self, record: Record) -> RunVerdict:
        """Judge a run, and send its result to the parent process."""
        verdict = judge_run(self._plan, record)
        self._channel.send(result_of(self._plan, record, verdict))
        self._is_answered = True
        return verdict

    async def _await_end(self) -> None:
        """Wait for the parent process to tell this worker to stop.

        The parent sends no other message during a run.
        """
        await anyio.wait_readable(self._channel.fileno())
        self._experiment = self._channel.receive()

    async def _hand_over(self, record: Record) -> Experiment | None:
        with real_time_only(), anyio.CancelScope(shield=True):
            verdict = self._answer(record)
            await anyio.wait_readable(self._channel.fileno())
            experiment = self._experiment = self._channel.receive()
        if self._placement is None:
            self._placement = placement_of(record.application)
        has_moved = placement_of(Application.of(record.objects)) != self._placement
        if (
            experiment is None
            or is_damaged(record, verdict)
            or needs_new_installation(experiment.schedule)
            or (record.disk_activity and record.disk_activity.is_overgrown)
            or (
                self._plan.upgrade_from
                and any(map(has_upgrade, (record.schedule, experiment.schedule)))
            )
            or (has_moved and needs_first_placement(experiment.schedule))
            or not await self._run.resume_writes(verdict.writes)
        ):
            return None
        self._is_answered = False
        return experiment
