"""The liveness phase: after the faults stop, every member must serve and every watch catch up.

What is still missing after ``TIMEOUT_S`` is a violation.
"""

from typing import Protocol

import anyio

from kube_actors._base.invariants import Violations
from kube_actors.actor import ActorError, Blob
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.hashes import differing_hashes
from kube_actors.selftest.store.checkers.leases import LeaseChecker
from kube_actors.selftest.store.checkers.watching import WatchChecker
from kube_actors.selftest.store.faults import StoreInjector
from kube_actors.selftest.store.group import MemberSlot, StoreGroup
from kube_actors.selftest.store.history import History
from kube_actors.selftest.store.operator import Operator
from kube_actors.store import NoSpace, Put, Range, Txn

POLL_S = 0.25
TIMEOUT_S = 60.0
RESPONSE_S = 2.0


class RecoveryState(Protocol):
    """The state of a store simulation after its faults have stopped."""

    administrator: Administrator
    group: StoreGroup
    operator: Operator
    injector: StoreInjector
    history: History
    watches: list[WatchChecker]
    leases: LeaseChecker
    violations: Violations

    def settle(self, *, final: bool = False) -> None:
        """Run the checks for which the history is complete."""


async def recover(state: RecoveryState) -> None:
    """Wait until the store has recovered, and report what has not in time."""
    deadline_s = anyio.current_time() + TIMEOUT_S
    probed_slots: dict[int, None] = {}
    problems = [("store-heals", "nothing was tried")]
    while problems and anyio.current_time() < deadline_s:
        await anyio.sleep(POLL_S)
        await state.injector.rebuild_damaged()
        await state.operator.finish_removals()
        problems = await state.administrator.membership_problems(state.operator.actor)
        for slot in _members(state):
            if slot.at not in probed_slots:
                error_text = await _probe_member(state, slot)
                if error_text:
                    problems.append(("store-heals", f"{slot.address}: {error_text}"))
                else:
                    probed_slots[slot.at] = None
        state.settle()
        problems += _lag_problems(state)
    for invariant, text in problems:
        state.violations.report(invariant, f"after {TIMEOUT_S:g} s without faults: {text}")
    state.settle(final=True)
    await _compare_members(state)
    await state.administrator.save_last_snapshot(state.operator.actor)


def _members(state: RecoveryState) -> list[MemberSlot]:
    """Return the slots that must serve: all but those whose members were removed."""
    return [slot for slot in state.group.occupied if slot.at not in state.administrator.removed]


async def _probe_member(state: RecoveryState, slot: MemberSlot) -> str:
    """Write and read through one member; return the problem, or an empty string."""
    client = state.operator.client(slot)
    key = b"f/%d" % slot.at
    value = b"fresh at %r" % anyio.current_time()
    try:
        with anyio.fail_after(RESPONSE_S):
            write = await client.txn(Txn((), (Put(key, Blob(value)),)))
            read = await client.range(Range(key))
    except NoSpace as error:
        await state.operator.recover_from_nospace()
        return str(error) or "no space"
    except (ActorError, TimeoutError) as error:
        return f"a fresh write or read failed: {type(error).__name__} {error} {slot.error_text}"
    if not read.kvs or read.revision < write.revision:
        return f"it reads {read} after a write at revision {write.revision}"
    return ""


def _lag_problems(state: RecoveryState) -> list[tuple[str, str]]:
    """Describe the watchers that are behind and the leases that have not expired."""
    history = state.history
    problems = []
    for slot in _members(state):
        applied = history.applied.get(slot.at, 0)
        if applied < history.revision:
            text = f"{slot.address} is at revision {applied} of {history.revision}"
            problems.append(("store-heals", text))
    for watch in state.watches:
        if watch.missing(history.revision):
            text = f"{watch.name} was shown nothing after revision {watch.revision}"
            problems.append(("watch-complete", text))
    if state.leases.pending:
        problems.append(("lease-ends", "a lease that is not renewed still exists"))
    return problems


async def _compare_members(state: RecoveryState) -> None:
    """Check ``members-equal``, including the saved snapshots."""
    revision = state.history.revision
    members = [slot.at for slot in _members(state)]
    if text := await differing_hashes(state.operator.actor, members, revision):
        state.violations.report("members-equal", text)
    for address, saved in state.operator.saved:
        if saved.revision <= revision:
            key_count = len(state.history.within(b"\0", b"\0", saved.revision))
            if saved.keys != key_count:
                text = f"a snapshot saved at {address} at revision {saved.revision} has"
                state.violations.report(
                    "members-equal", f"{text} {saved.keys} keys, the history {key_count}"
                )
