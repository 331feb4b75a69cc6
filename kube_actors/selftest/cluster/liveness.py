"""The liveness phase: after the faults stop the cluster must converge, with dead machines still
down.

It ends once everything has held for a moment. What is still missing at the plan's timeout is a
violation.
"""

from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

from kube_actors._base.invariants import Violations
from kube_actors.actor import Actor, ActorError
from kube_actors.api import StatusError
from kube_actors.campaign.runner import settle
from kube_actors.client import Client
from kube_actors.selftest.cluster.checkers.convergence import unfinished
from kube_actors.selftest.cluster.checkers.watching import WatchChecker
from kube_actors.selftest.cluster.clients import register
from kube_actors.selftest.cluster.history import History
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.hashes import differing_hashes
from kube_actors.store.messages import GetStatus, MemberStatus
from kube_actors.store.state import STEP_VERSIONS_MAX

POLL_S = 0.5
QUIET_POLLS = 6
"""The number of consecutive successful checks after which the cluster counts as converged."""


_Expectations = Sequence[Callable[[], Awaitable[None]]]


class RecoveryState(Protocol):
    """A cluster simulation after its faults; ``dead`` names the machines that stay down."""

    administrator: Administrator
    history: History
    violations: Violations
    watches: list[WatchChecker]
    dead: tuple[str, ...]

    @property
    def surviving_masters(self) -> tuple[int, ...]:
        """The masters that are not dead."""

    def settle(self, *, final: bool = False) -> None:
        """Run the checks for which the history is complete."""


async def recover(
    client: Client, state: RecoveryState, expected: _Expectations, timeout_s: float
) -> None:
    """Wait until the cluster has converged, and report what has not in time."""
    probes_done = target_revision = 0

    async def problems() -> list[tuple[str, str]]:
        """Poll once, and return (invariant, description) for all that has not converged.

        Each poll probes with a write and a read until two probes have succeeded. Members and
        watches need only reach the revision of the previous poll.
        """
        nonlocal probes_done, target_revision
        missing = await state.administrator.membership_problems(client.actor)
        if probes_done < 2:
            try:
                await client.apply(register(f"fresh-{probes_done}", probes_done))
                configmap = await client.get("configmaps", f"fresh-{probes_done}", "default")
                assert configmap["data"]["value"] == str(probes_done)
                probes_done += 1
            except (StatusError, ActorError) as error:
                missing.append(("store-heals", f"a fresh write or read failed: {error}"))
        state.settle()
        missing += _convergence_problems(state, target_revision)
        target_revision = state.history.revision
        return missing + await _unmet_expectations(expected)

    unresolved = await settle(
        problems, timeout_s=timeout_s, stable_s=QUIET_POLLS * POLL_S, period_s=POLL_S
    )
    for invariant, text in unresolved or ():
        text = f"after {timeout_s:g} s without faults: {text}"
        state.violations.report(invariant, text)
    state.settle(final=True)
    await _check_steps(state, client.actor)
    members = _members(state)
    if text := await differing_hashes(client.actor, members, state.history.revision):
        state.violations.report("store-members-equal", text)
    await state.administrator.save_last_snapshot(client.actor)


def _members(state: RecoveryState) -> list[int]:
    """Return the masters whose store members must serve: those neither dead nor removed."""
    return [each for each in state.surviving_masters if each not in state.administrator.removed]


def _convergence_problems(state: RecoveryState, target_revision: int) -> list[tuple[str, str]]:
    """Describe what has not converged, ignoring changes after revision ``target_revision``."""
    dead_nodes = tuple(name.removeprefix("node/") for name in state.dead)
    problems = unfinished(state.history, dead_nodes)
    for member in _members(state):
        applied = state.history.applied.get(member, 0)
        if applied < target_revision:
            text = f"store/{member} is at revision {applied} of {target_revision}"
            problems.append(("store-heals", text))
    for watch in state.watches:
        is_master_dead = f"master/{watch.name.rpartition('-')[2]}" in state.dead
        change = None if is_master_dead else watch.missing()
        if change is not None and change.revision <= target_revision:
            text = f"{watch.name} never delivered {change.key} at revision {change.revision}"
            problems.append(("watch-complete", text))
    return problems


async def _unmet_expectations(expected: _Expectations) -> list[tuple[str, str]]:
    """Run the plan's expectations; return (invariant, description) for each that fails."""
    problems = []
    for expectation in expected:
        try:
            await expectation()
        except AssertionError as error:
            problems.append(("expectation", str(error) or "the expectation is not met"))
        except (StatusError, ActorError) as error:
            problems.append(("expectation", f"{type(error).__name__}: {error}"))
    return problems


async def _check_steps(state: RecoveryState, actor: Actor) -> None:
    """Check ``steps-bounded``, using each member's own maximum since its start."""
    for member in _members(state):
        try:
            status: MemberStatus = await actor.call(f"store/{member}", GetStatus(), timeout_s=5)
        except ActorError:
            continue  # Other checks report an unresponsive member.
        if status.step_versions > STEP_VERSIONS_MAX:
            text = f"store/{member} went through {status.step_versions} versions without a pause"
            state.violations.report("steps-bounded", text, object=f"store/{member}")
