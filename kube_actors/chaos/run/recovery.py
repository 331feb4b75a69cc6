"""The recovery phase of a chaos run: awaits a healthy application, and ends the workloads."""

import math
from collections.abc import Sequence
from typing import Final

import anyio

from kube_actors.api import Object
from kube_actors.campaign import Check
from kube_actors.campaign.runner import settle
from kube_actors.chaos.plan import (
    ROLLOUTS,
    UPGRADE,
    Objects,
    crashing_owned_pod,
    replica_counts,
    rollout_steps_left,
)
from kube_actors.chaos.record import NotReady, RefusedStart
from kube_actors.chaos.run.damage import Damage
from kube_actors.chaos.run.health import (
    RunStopped,
    Unhealthy,
    await_health,
    failed_check,
    missing_replicas,
)
from kube_actors.chaos.run.probation import Probation
from kube_actors.chaos.run.run_state import RunState
from kube_actors.chaos.run.timelines import Timelines
from kube_actors.chaos.run.workloads.workload import Workload
from kube_actors.faults import Schedule

_STABLE_POLL_S: Final = 5.0
"""The interval for polling recovered pods.

It is shorter than the kubelet's back-off, so that no crash loop hides between two polls.
"""
_EXIT_ANNOTATIONS: Final = (
    "simulate.kube-actors.dev/run-s",
    "simulate.kube-actors.dev/unhealthy-after-s",
)


class Recovery:
    """Checks that the application recovers from one run's faults.

    Create it before the first fault: from then on, a restarted container must stay up a while to
    count as recovered. ``is_sweep`` says whether the run tries a single fault of the sweep.

    Attributes:
        damage: The pods whose disk a fault has damaged.
        unfinished: The workloads whose rollout made no more progress.
    """

    def __init__(
        self, run: RunState, timelines: Timelines, workloads: Sequence[Workload], *, is_sweep: bool
    ) -> None:
        self._run, self._plan, self._objects = run, run.plan, run.installation.objects
        self._timelines, self._workloads, self._is_sweep = timelines, workloads[::-1], is_sweep
        self._probation = Probation(self._objects(), anyio.current_time(), self._may_crash)
        self._may_lose_workloads = False
        """True after a change of the application's version, which may drop a workload."""
        self.damage = Damage()
        self.unfinished: tuple[str, ...] = ()

    def pods_changed(self, objects: Objects) -> None:
        """Track restarted containers, and pods that keep failing to start on a damaged disk."""
        self._probation.follow(objects, anyio.current_time())
        for member, keeps_failing in self.damage.unready(objects).items():
            if keeps_failing and self._run.phase == "recovery":
                self._note_refusal(member)

    async def wait(self, schedule: Schedule) -> None:
        """Wait until rollouts have ended and the application is healthy, and finish the workloads.

        Raises RunStopped if the application does not recover.
        """
        await self._await_damaged()
        names = {entry.fault.name for entry in schedule.entries}
        self._may_lose_workloads = not names.isdisjoint((UPGRADE, "rollback"))
        if not names.isdisjoint(ROLLOUTS):
            await self._await_rollouts()
        await self._await_health()
        if self._probation.has_seen_crash:
            await self._await_stable_restarts()
        for workload in self._workloads:
            await workload.finish()
        await self._await_stable_restarts()
        # Without a majority, or without a pod that nothing replaces, the tests cannot pass.
        if names and not (self._run.lacks_majority or self.lost_pods(self._objects())):
            suite = self._run.installation.suite
            await suite.await_passes(self._plan.recover_s, is_upgraded=UPGRADE in names)

    async def _await_damaged(self) -> None:
        """Wait until each pod with a damaged disk is ready, or has repeatedly failed to start."""

        async def undecided() -> list[RefusedStart]:
            unready = self.damage.unready(self._objects())
            return [member for member in unready if member.pod not in self._run.refused_starts]

        self.damage.end_faults(self._objects())
        if await undecided():
            for member in await settle(undecided, timeout_s=self._plan.recover_s, stable_s=0) or ():
                self._note_refusal(member)

    def _note_refusal(self, member: RefusedStart) -> None:
        self._run.refused_starts.setdefault(member.pod, member)
        self._run.installation.targets.expect_silence(member.workload)

    async def _await_rollouts(self) -> None:
        """Wait until the rollouts finish, or make no progress for the plan's ``recover_s`` seconds.

        kubectl waits for a rollout in the same way.
        """

        async def steps_left() -> dict[str, int]:
            steps = rollout_steps_left(self._objects())
            return {name: count for name, count in steps.items() if name in self._timelines.pods}

        fewest = await steps_left()
        while left := await settle(steps_left, timeout_s=self._plan.recover_s, stable_s=0):
            moved = {name: n for name, n in left.items() if n < fewest.get(name, math.inf)}
            if not moved:
                self.unfinished = tuple(left)
                return
            fewest |= moved

    async def _await_health(self) -> None:
        plan = self._plan

        async def diagnose() -> Unhealthy | None:
            found = self._diagnose(plan.expect)
            for workload in self._workloads:
                found = found or await workload.verify()
            return found

        await await_health(diagnose, plan.expect, self._objects, plan.recover_s)

    async def _await_stable_restarts(self) -> None:
        """Wait until restarted containers have stayed up a while, and the application is healthy.

        A container that is still down or crashes again after the plan's ``recover_s`` has not
        recovered.
        """
        plan = self._plan
        deadline_s = anyio.current_time() + plan.recover_s
        while not self._run.lacks_majority:
            left_out = (*self.unfinished, *self._run.refused_starts)
            if not (left_s := self._probation.left_s(anyio.current_time(), deadline_s, left_out)):
                break
            await anyio.sleep(min(math.ceil(left_s), _STABLE_POLL_S))
            found = self._diagnose(()) if anyio.current_time() >= deadline_s else None
            if found and isinstance(found.problem, NotReady):
                raise RunStopped(*found, plan.recover_s)
        if self._diagnose(plan.expect):
            await self._await_health()

    def _diagnose(self, checks: Sequence[Check]) -> Unhealthy | None:
        """Return the first reason why the application is not healthy."""
        if self._run.lacks_majority:
            return None  # A store without a majority may keep any other workload down.
        objects = self._objects()
        earlier = () if self._may_lose_workloads else self._timelines.ready
        lost = self.lost_pods(objects)
        refused = self._run.refused_starts
        if found := missing_replicas(objects, earlier=earlier, lost=lost, excused_pods=refused):
            return found
        if crashing := crashing_owned_pod(objects):
            return Unhealthy(NotReady(0, 1, crashing), crashing.name)
        failures = (workload.failure(lost) for workload in self._workloads)
        return next(filter(None, failures), None) or failed_check(checks, objects)

    def lost_pods(self, objects: Objects) -> tuple[str, ...]:
        """Return the pods without a controller that are gone, if this is a run of the sweep.

        Nothing recreates these pods, so the run does not wait for them to recover. The sweep tries
        each single fault in turn; for any other run the result is empty.
        """
        if not self._is_sweep or self._may_lose_workloads:
            return ()
        counts = replica_counts(objects)
        return tuple(n for n in self._timelines.ready if n not in counts and n.startswith("pod/"))

    def _may_crash(self, pod: Object, image: str) -> bool:
        """Check whether a container can exit by itself: it runs a program, or simulates an exit."""
        annotations = pod["metadata"].get("annotations", ())
        is_scripted = self._run.installation.dialer.is_scripted(pod, image)
        return not is_scripted or any(name in annotations for name in _EXIT_ANNOTATIONS)
