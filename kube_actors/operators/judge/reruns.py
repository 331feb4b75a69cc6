"""Decides from reruns with longer timeouts whether a failed run shows a bug. Pure."""

from collections.abc import Iterator, Sequence

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.operators.judge.exemptions import SLOW, VARIES
from kube_actors.operators.judge.failures import Failure
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.record.events import Change, Remark
from kube_actors.operators.record.record import SAFETY


def may_be_slow(record: JudgedRecord) -> bool:
    """Check whether a run violated an invariant that it might satisfy with a longer wait."""
    return bool(record.failed_invariants - set(SAFETY))


def has_leak(record: JudgedRecord) -> bool:
    """Check whether a fault-free run left an object behind that should have gone."""
    return "no-leak" in record.symptoms and record.symptoms["no-leak"].is_finding


def exempted_by_rerun(record: JudgedRecord, rerun: JudgedRecord) -> Iterator[Exempted]:
    """Exempt from findings, as mere slowness, each violation that a longer ``rerun`` lacks."""
    failed = record.failed_invariants | (record.symptoms.keys() & {"no-leak"})
    for invariant in sorted(failed - rerun.symptoms.keys()):
        yield record.symptoms[invariant].exempted_as(SLOW)


def exempted_by_later_restart(first: JudgedRecord, later: JudgedRecord) -> list[Exempted]:
    """Exempt from findings the changes that followed an operator restart, if a timer made them.

    That is assumed if the run ``later``, which restarts the operator later, shows no such change.
    """
    if "idempotent" in later.symptoms or later.failed_invariants:
        return []
    differences = first.symptoms["idempotent"].differences
    return [Exempted(VARIES, f"{key} {path}") for key, path, *_ in differences]


def recovery_s(record: JudgedRecord, rerun: JudgedRecord, steps: int, *, real_time: bool) -> float:
    """Return the seconds that the operator took to recover in ``rerun``, which waited longer.

    Returns 0 if the rerun failed too, or did not need the extra time.
    """
    if rerun.symptoms or (real_time and rerun.lasted_s <= record.lasted_s):
        return 0.0
    began_s = ended_s = 0.0
    for at_s, step, event in rerun.moments:
        if step <= steps and isinstance(event, Remark) and event.who in ("fault", "user"):
            began_s = at_s
        elif step <= steps and isinstance(event, Change):
            ended_s = at_s
    return max(ended_s - began_s, 1.0)


def judge_unrepeated(
    unrepeated: Sequence[Failure], *, has_recovered: bool
) -> tuple[list[Failure], list[Failure], list[Exempted]]:
    """Sort the failures that a rerun did not reproduce into findings, undecided and exempted ones.

    A safety violation is a finding even if it does not recur. But large jumps of the clock over
    idle time may cause any violation.
    """
    findings, undecided, exempted = [], [], []
    for failure in (evolve(each, repeats=False) for each in unrepeated):
        is_safety = failure.invariant in SAFETY
        if failure.record.has_coarse_jumps or (has_recovered and not is_safety):
            exempted.append(failure.symptom.exempted_as(SLOW))
        elif is_safety:
            findings.append(failure)
        else:
            undecided.append(failure)
    return findings, undecided, exempted
