"""The first fault-free run, and the repetitions that rule out a harmless cause of its failure."""

from copy import copy

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.operators.judge import (
    Expectations,
    JudgedRecord,
    Mask,
    reruns,
)
from kube_actors.operators.plan import OperatorTest, extended, initial_timing, late_watch_s, variant
from kube_actors.operators.record.record import NON_FATAL, Timing
from kube_actors.operators.run_cache.entries import Cache
from kube_actors.operators.search.confirmation import confirm_fault_free
from kube_actors.operators.search.single_run import check_start, run_once

_CONSEQUENCES = {
    "finalizers": ("no-leak",),
    "progress": ("expect", "finalizers", "no-leak"),
    "quiescence": (),
}
"""Maps each invariant that can be turned off to the others that would fail from the same cause."""


def make_first_run(
    cache: Cache, test: OperatorTest, varying: Mask
) -> tuple[JudgedRecord, Mask, set[Exempted]]:
    """Make the first fault-free run; return it, the initial mask, and the exemptions it needed.

    The mask has the fields of ``varying``, and the objects that the operator creates at its start.

    Raises:
        InvalidTest: The test cannot be run.
    """
    # Seed 0 comes later: the first run of a process also imports the libraries.
    first = _first_run(cache, test)
    idle = test.steps and not first.wrote and "progress" not in test.without
    first, exempted = confirm_fault_free(
        first,
        lambda: _first_run(cache, test, timing=extended(test, initial_timing(test))),
        lambda record: idle or reruns.may_be_slow(record),
    )
    check_start(test, first)
    if not first.failed_invariants and (start_s := late_watch_s(test, first)):
        # Otherwise every run would lose the first step's events, and all would end alike.
        timing = evolve(first.timing or initial_timing(test), steps_s=(start_s,))
        first = _first_run(cache, test, timing=timing)
    mask = Mask(test.uncompared, varying.learned, given=test.given | varying.given)
    mask = evolve(mask, varying_lines=varying.varying_lines).learn_standing(first)
    if first.leaks and not first.failed_invariants:
        first, mask = _without_standing_objects(cache, test, first, mask)
    if reruns.has_leak(first) and not first.failed_invariants:
        timing = extended(test, first.timing or initial_timing(test))
        if slow := set(reruns.exempted_by_rerun(first, _first_run(cache, test, mask, timing))):
            exempted |= slow
            del first.symptoms["no-leak"]
    if "idempotent" in first.symptoms:
        timing = evolve(first.timing or initial_timing(test), final_wait_s=test.settle_s)
        later = _first_run(cache, test, mask=mask, timing=timing)
        if time_driven := reruns.exempted_by_later_restart(first, later):
            exempted.update(time_driven)
            del first.symptoms["idempotent"]
    return first, mask, exempted


def cache_slot(cache: Cache, test: OperatorTest, seed: int, timing: Timing | None) -> str:
    """Return the cache key for the next fault-free run with these settings."""
    checks = sorted(test.without), sorted(test.logged_keys), len(test.expect), len(test.always)
    return cache.slot(len(test.steps), checks, seed, timing)


def _first_run(
    cache: Cache, test: OperatorTest, mask: Mask | None = None, timing: Timing | None = None
) -> JudgedRecord:
    """Make the first fault-free run, or read it from the cache. Only passing runs are cached."""
    slot = cache_slot(cache, test, 1, timing)
    if cached := cache.load(slot):
        return Expectations.of(test, mask=mask).judge(cached)
    record = run_once(test, 1, mask=mask, timing=timing)
    if not record.failed_invariants:
        cache.save(slot, record)
    return record


def _without_standing_objects(
    cache: Cache, test: OperatorTest, first: JudgedRecord, mask: Mask
) -> tuple[JudgedRecord, Mask]:
    """Mask the standing objects, which the operator creates even if the user does nothing.

    Returns the first run, repeated if such objects had counted as leaks in it, and the new mask.
    """
    timing = first.timing or initial_timing(test)
    steps_s = (
        max(moment.at_s for moment in first.moments if moment.step <= len(test.steps))
        / test.operator.pace
    )
    timing = evolve(timing, learned=True, steps_s=(steps_s,))
    idle = _first_run(cache, variant(test, ()), timing=timing)
    known = mask.standing
    mask = mask.learn_standing(idle)
    if any(key.resource in first.leaks for key in mask.standing - known):
        first = _first_run(cache, test, mask=mask, timing=first.timing)
    return first, mask


def relaxed(test: OperatorTest, record: JudgedRecord) -> OperatorTest | None:
    """Return a test that tolerates a fault-free run's violations, and as little else as it can.

    Returns None if there is no final state to compare: the operator crash-loops, does nothing, or
    sends requests in a hot loop.
    """
    test = copy(test)
    for name, symptom in record.symptoms.items():
        if name == "no-secret-logged":
            test.logged_keys |= {symptom.logged[0].name}
        elif name in ("expect", "always"):
            checks = enumerate(getattr(test, name))
            others = [check for index, check in checks if index != symptom.check]
            setattr(test, name, () if symptom.check is None else others)
        elif name in _CONSEQUENCES and name not in test.without:
            if record.hot_loop or not record.wrote:
                return None
            test.without |= {name, *_CONSEQUENCES[name]}
        elif name not in NON_FATAL:
            return None
    return test
