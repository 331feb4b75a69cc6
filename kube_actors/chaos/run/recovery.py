"""The recovery phase of a chaos run: awaits a healthy application, and reads back its data."""

import math
from typing import Final

import anyio
from attrs import evolve

from kube_actors.api import Object
from kube_actors.campaign.runner import settle
from kube_actors.chaos.plan import (
    Objects,
    Plan,
    rollout_steps_left,
)
from kube_actors.chaos.record import (
    NotReady,
    RefusedStart,
    RequestsFail,
)
from kube_actors.chaos.run.clients import ReadsLeft, WorkloadClients, Writer
from kube_actors.chaos.run.damage import Damage
from kube_actors.chaos.run.probation import Probation
from kube_actors.chaos.run.start import ApplicationRun
from kube_actors.faults import (
    RolloutRestart,
)

_PROBATION_POLL_S: Final = 5.0
"""The interval for polling recovered pods.

It is shorter than the kubelet's back-off, so that no crash loop hides between two polls.
"""
_ENDS: Final = ("simulate.kube-actors.dev/run-s", "simulate.kube-actors.dev/unhealthy-after-s")


class RecoveringRun(ApplicationRun):
    """Checks that the application recovers from the faults that a subclass injects.

    The subclass calls ``_begin_probation`` before the first fault, and ``_follow_recovery`` after
    each change of the pods. ``reads_left_s`` says for how much longer to read the data back after
    the faults.
    """

    def __init__(self, plan: Plan, seed: int, reads_left_s: ReadsLeft) -> None:
        super().__init__(plan, seed)
        self._reads_left_s = reads_left_s
        self._damage = Damage()
        self._refusing: set[str] = set()

    def _begin_probation(self) -> None:
        """From now on, a restarted container must stay up a while to count as recovered."""
        self._probation = Probation(self._mirror.objects(), anyio.current_time(), self._may_crash)

    def _follow_recovery(self, objects: Objects) -> None:
        """Track restarted containers, and pods that keep failing to start on a damaged disk."""
        self._probation.follow(objects, anyio.current_time())
        for member, keeps_failing in self._damage.unready(objects).items():
            if keeps_failing and self._phase == "recovery":
                self._note_refusal(member)

    async def recover(self) -> None:
        """Wait until rollouts have ended and the application is healthy, then read its data."""
        plan, self._phase = self._plan, "recovery"
        await self._await_damaged()
        if any(isinstance(entry.fault, RolloutRestart) for entry in self._record.schedule.entries):
            await self._await_rollouts()
        await self._settle(plan.expect)
        if self._probation.has_seen_crash:
            await self._await_probation()
        if self._writer:
            self._load.stop()
            await self._read_back(self._writer)
        self._load.close_count()
        await self._await_probation()

    async def _await_damaged(self) -> None:
        """Wait until each pod with a damaged disk is ready, or has repeatedly failed to start."""

        async def undecided() -> list[RefusedStart]:
            unready = self._damage.unready(self._mirror.objects())
            return [member for member in unready if member.pod not in self._refusing]

        self._damage.end_faults(self._mirror.objects())
        if await undecided():
            for member in await settle(undecided, timeout_s=self._plan.recover_s, stable_s=0) or ():
                self._note_refusal(member)

    def _note_refusal(self, member: RefusedStart) -> None:
        if member.pod not in self._refusing:
            self._refusing.add(member.pod)
            self._add(refused_starts=(*self._record.refused_starts, member))
            self._load.expect_silence(member.workload)

    async def _read_back(self, writer: Writer | WorkloadClients) -> None:
        plan = self._plan
        if self._record.lacks_majority:  # The store cannot answer, so use a short timeout.
            plan = evolve(plan, recover_s=plan.first_write_timeout_s)
        if isinstance(writer, Writer):
            self._add(writes=await writer.read_back(plan.read_timeout_s, self._reads_left_s))
            return
        failure = await writer.await_answers(plan.recover_s, self._refusing)
        if failure and not self._record.lacks_majority:
            member, rejection = failure
            self._stop_for(RequestsFail(rejection.reason), member, plan.recover_s)
            await anyio.sleep_forever()
        await writer.read_back(plan.read_timeout_s, self._reads_left_s)

    async def _await_rollouts(self) -> None:
        """Wait until the rollouts finish, or make no progress for the plan's ``recover_s`` seconds.

        kubectl waits for a rollout in the same way.
        """

        async def steps_left() -> dict[str, int]:
            steps = rollout_steps_left(self._mirror.objects())
            return {name: count for name, count in steps.items() if name in self._timelines.pods}

        fewest = await steps_left()
        while left := await settle(steps_left, timeout_s=self._plan.recover_s, stable_s=0):
            moved = {name: n for name, n in left.items() if n < fewest.get(name, math.inf)}
            if not moved:
                self._add(unfinished=tuple(left))
                return
            fewest |= moved

    async def _await_probation(self) -> None:
        """Wait until restarted containers have stayed up a while, and the application is healthy.

        A container that is still down or crashes again after the plan's ``recover_s`` has not
        recovered.
        """
        plan, probation = self._plan, self._probation
        deadline_s = anyio.current_time() + plan.recover_s
        while not self._record.lacks_majority:
            left_out = (*self._record.unfinished, *self._refusing)
            if not (left_s := probation.left_s(anyio.current_time(), deadline_s, left_out)):
                break
            await anyio.sleep(min(math.ceil(left_s), _PROBATION_POLL_S))
            is_late = anyio.current_time() >= deadline_s
            if is_late and (found := self._problem(())) and isinstance(found[0], NotReady):
                self._stop_for(*found, plan.recover_s)
                await anyio.sleep_forever()
        if self._problem(plan.expect):
            await self._settle(plan.expect)

    def _may_crash(self, pod: Object, image: str) -> bool:
        """Check whether a container can exit by itself: it runs a program, or simulates an exit."""
        annotations = pod["metadata"].get("annotations", ())
        return not self._dialer.is_scripted(pod, image) or any(a in annotations for a in _ENDS)
