"""Validation of a Job's status, which an external controller may write (KEP-4368)."""

from collections.abc import Iterator

from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.batch.policies import count_indexes
from kube_actors.api.validation.numbers import each_at, none_negative

_AT_ODDS = (
    ("Complete", "Failed"),
    ("Complete", "FailureTarget"),
    ("SuccessCriteriaMet", "Failed"),
    ("SuccessCriteriaMet", "FailureTarget"),
)
_INTERIM_CONDITIONS = {"Failed": "FailureTarget", "Complete": "SuccessCriteriaMet"}


def job_status(new: Tree, old: Tree) -> Causes:
    """Validate a Job status update: counters never decrease, and a Job finishes only once.

    Existing errors are tolerated: an earlier version may have written them.
    Source: Kubernetes' ``ValidateJobStatusUpdate``.
    """
    spec, status, before = new["spec"], new["status"], old.get("status") or {}
    if faults := list(_whole(spec, status)):
        known = set(_whole(spec, before))
        yield from (fault for fault in faults if fault not in known)
    holds, held = _true(status), _true(before)
    for end in ("Failed", "Complete", "FailureTarget"):
        if end in held - holds:
            yield _of_conditions(f"cannot disable the terminal {end}=True condition")
    elastic = spec.get("completionMode") == "Indexed" and spec["completions"] == spec["parallelism"]
    for key in ("failed",) if elastic else ("failed", "succeeded"):
        if (count := status.get(key, 0)) < before.get(key, 0):
            yield Cause.invalid(f"status.{key}", count, f"cannot decrease the {key} counter")
    ended = status.get("completionTime")
    if before.get("completionTime", ended) != ended:
        yield Cause.invalid("status.completionTime", ended, "field is immutable")
    rests = spec.get("suspend") or "Suspended" in held
    if before.get("startTime", status.get("startTime")) != status.get("startTime") and not rests:
        detail = "field is immutable for unsuspended job once set"
        yield Cause.invalid("status.startTime", status.get("startTime"), detail)
    if "SuccessCriteriaMet" in held - holds:
        yield _of_conditions("cannot disable the SuccessCriteriaMet=True condition")


def _true(status: Tree) -> set[str]:
    return {each["type"] for each in status.get("conditions") or () if each["status"] == "True"}


def _of_conditions(detail: str) -> Cause:
    return Cause("FieldValueInvalid", "status.conditions", f"Invalid value: {detail}")


def _whole(spec: Tree, status: Tree) -> Causes:
    counts = ("active", "succeeded", "failed", "ready", "terminating")
    yield from none_negative(status, counts, "status")
    uncounted, seen = status.get("uncountedTerminatedPods") or {}, set()
    for key in ("succeeded", "failed"):
        for uid, here in each_at(uncounted, key, "status.uncountedTerminatedPods"):
            if not uid:
                yield Cause.invalid(here, uid, "must not be empty")
            elif uid in seen:
                yield Cause.duplicate(here, uid)
            seen.add(uid)
    yield from _ending(spec, status)
    yield from _indexes(spec, status)
    if "ready" in status and (ready := status["ready"]) > status.get("active", 0):
        yield Cause.invalid("status.ready", ready, "cannot set more ready pods than active")


def _ending(spec: Tree, status: Tree) -> Causes:
    holds, ended = _true(status), status.get("completionTime")
    for one, other in _AT_ODDS:
        if {one, other} <= holds:
            yield _of_conditions(f"cannot set {one}=True and {other}=true conditions")
    for end, interim in _INTERIM_CONDITIONS.items():
        if end in holds and interim not in holds:
            yield _of_conditions(
                f"cannot set {end}=True condition without the {interim}=true condition"
            )
    if ended and "Complete" not in holds:
        detail = "cannot set completionTime when there is no Complete=True condition"
        yield Cause.invalid("status.completionTime", ended, detail)
    if not ended and "Complete" in holds:
        yield Cause.required(
            "status.completionTime", "completionTime is required for Complete jobs"
        )
    if ended and ended < status.get("startTime", ""):
        yield Cause.invalid("status.completionTime", ended, "must be equal to or after `startTime`")
    if holds.isdisjoint(_INTERIM_CONDITIONS):
        return
    for key in ("active", "terminating"):
        if status.get(key, 0) > 0:
            yield Cause.invalid(
                f"status.{key}", status[key], f"{key}>0 is invalid for finished job"
            )
    # A suspended Job with zero completions is complete without ever having started.
    if "startTime" not in status and not (spec.get("suspend") and spec.get("completions") == 0):
        yield Cause.required("status.startTime", "startTime is required for finished job")
    if uncounted := status.get("uncountedTerminatedPods"):
        detail = "must be empty for finished job"
        yield Cause.invalid("status.uncountedTerminatedPods", uncounted, detail)


def _indexes(spec: Tree, status: Tree) -> Causes:
    per_index, sound = "backoffLimitPerIndex" in spec, []
    for key in ("completedIndexes", "failedIndexes") if per_index else ("completedIndexes",):
        if key in status and "completions" in spec:
            if fault := count_indexes(status[key], spec["completions"])[1]:
                yield Cause.invalid(f"status.{key}", status[key], f"error parsing {key}: {fault}")
            else:
                sound.append(status[key])
    if "completedIndexes" in status and spec.get("completionMode") != "Indexed":
        detail = "cannot set non-empty completedIndexes when non-indexed completion mode"
        yield Cause.invalid("status.completedIndexes", status["completedIndexes"], detail)
    if "failedIndexes" in status and not per_index:
        detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null"
        yield Cause.invalid("status.failedIndexes", status["failedIndexes"], detail)
    if len(sound) == 2 and (both := next(_shared(sound), None)) is not None:
        detail = f"failedIndexes and completedIndexes overlap at index: {both}"
        yield Cause.invalid("status.failedIndexes", status["failedIndexes"], detail)


def _shared(texts: list[str]) -> Iterator[int]:
    parts = (part.split("-") for text in texts if text for part in text.split(","))
    reached = -1
    for first, last in sorted((int(ends[0]), int(ends[-1])) for ends in parts):
        if first <= reached:
            yield first
        reached = max(reached, last)
