"""Signs that an operator never reached its goal in a fault-free run. Pure.

Such an operator ends in the same unfinished state with and without faults, so a pass means little.
"""

import re
import sys
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any

import orjson
from attrs import evolve

from kube_actors.api import Object
from kube_actors.campaign import Exempted
from kube_actors.faults import Traced
from kube_actors.operators.judge.exemptions import OPTIONAL
from kube_actors.operators.judge.permissions import forbidden_at_start
from kube_actors.operators.judge.retries import endless_retries, is_still_retried
from kube_actors.operators.judge.rollouts import rollouts
from kube_actors.operators.judge.symptoms import Weight
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.judge.work import has_done_main_job, real_work
from kube_actors.operators.record.events import Key, LogLine
from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.record.logs import is_error, last_error, readable
from kube_actors.operators.record.record import (
    NOISE,
    OperatorRecord,
    is_custom,
    is_successful_write,
    is_write,
    key_of,
)

_BAD_PHASES = ("failed", "failure", "error", "pending", "degraded", "creating", "provisioning")
GOOD_CONDITIONS = ("Ready", "Available", "Reconciled", "Synced")
_BAD_CONDITIONS = ("Failed", "Degraded", "Stalled", "ReplicaFailure")
_GAVE_UP = re.compile(r"' failed (permanently|with an exception and will stop)")
_PROBE = re.compile(r"GET \S+/customresourcedefinitions\S* -> APIForbiddenError")
_INTO_PODS = ("pods/exec", "pods/attach", "pods/portforward", "pods/proxy", "services/proxy")
_PORT = re.compile(r":\d+$")
_OWNERS_MAX = 4
_INVALID = ("400", "405", "413", "415", "422")
_REJECTED = (*_INVALID, "403", "409")
"""The status codes that blame a request, and not an absent object or a server."""
_WAITING = re.compile(r"(?i)wait|pending|missing|not ?(found|ready)|error|fail|invalid|cannot")


def unmet_goals(record: OperatorRecord, steps: int) -> list[Unmet]:
    """List the signs of unfinished work at the end of a scenario that has ``steps`` steps."""
    changed = {change.key for change in record.changes} - _bystanders(record)
    problems = [
        problem
        for key, obj in sorted(record.end.items())
        if key in changed
        for problem in (*_failing_handlers(key, obj), *_readiness_problems(key, obj))
    ]
    problems += _failing_requests(record, steps, steps)
    if steps and not record.wrote:
        problems.append(Unmet(UnmetType.NO_WRITE))
    after_scenario = (index for index, moment in enumerate(record.moments) if moment.step > steps)
    end = next(after_scenario, sys.maxsize)
    lines = [line for line in record.output if line.position <= end]
    if permanent_failures := [line for line in lines if _GAVE_UP.search(line.text)]:
        problems.append(Unmet(UnmetType.LOGGED_GIVING_UP, message=permanent_failures[-1].text))
    writes = [at_s for at_s, _, event in record.moments[:end] if is_successful_write(event)]
    lines = without_probes(lines)
    if not problems and (error := last_error(lines, max(writes, default=0) + 1e-3)):
        problems.append(Unmet(UnmetType.LOGGED_LAST, message=error.text))
    return problems


def obstacles(record: OperatorRecord, steps: int) -> list[Unmet]:
    """List the signs of unfinished work that can explain why two runs end in different states.

    A log line that merely speaks of giving up does not count. A logged error counts only if there
    is no other sign, and either no successful write followed the error, or it came in the last step
    and no real work followed.
    """
    goals = [
        each for each in unmet_goals(record, steps) if each.kind is not UnmetType.LOGGED_GIVING_UP
    ]
    last_step = [index for index, moment in enumerate(record.moments) if moment.step == steps]
    if goals or not last_step:
        return goals
    lines = [line for line in record.output if last_step[0] < line.position <= last_step[-1] + 1]
    errors = [line for line in without_probes(lines) if is_error(line.text)]
    if errors and not any(real_work(record.moments[errors[-1].position : last_step[-1] + 1])):
        return [Unmet(UnmetType.LOGGED_LAST, message=readable(errors[-1].text))]
    return []


def is_probe(text: str) -> bool:
    """Check for kopf's harmless complaint that it is not allowed to list CRDs."""
    return bool(_PROBE.search(text))


def without_probes(lines: Sequence[LogLine]) -> list[LogLine]:
    """Drop the log lines in which kopf harmlessly complains that it may not list CRDs."""
    return [line for line in lines if not is_probe(line.text)]


def unfinished_work(record: OperatorRecord, steps: int) -> list[Unmet]:
    """List the signs that the operator did not finish, such as unready pods or endless retries.

    The list includes the result of ``unmet_goals``, and writes that were denied while the operator
    started. Retries do not count if all goals are met and every custom object says that it is
    ready: the failing request is then taken to be optional.
    """
    problems = unmet_goals(record, steps)
    earlier = _failing_requests(record, 1, steps)  # A later step, such as a deletion, hides them.
    problems += (unmet for unmet in earlier if unmet.message in _INVALID)
    problems += _unready_real_pods(record, {unmet.key for unmet in problems})
    if problems or not _all_ready(record):
        problems += endless_retries(record, steps)[:1]
    if steps and not problems and not any(real_work(record.moments)):
        problems.append(_idleness(record))
    problems += (*_endless_rollouts(record, steps), *_collected_children(record))
    problems += (
        Unmet(UnmetType.FORBIDDEN, subject=request) for request in forbidden_at_start(record)
    )
    return list(dict.fromkeys(problems))


def weigh(unmet: Unmet, record: OperatorRecord, *, has_checks: bool) -> Weight:
    """Decide whether a sign of unfinished work is the operator's fault, or may be the test's.

    ``has_checks`` says that the user has stated the final state, for which the operator may need
    no write.
    """
    match unmet.kind:
        case UnmetType.ENDLESS_ROLLOUT | UnmetType.INVALID_OWNER:
            return Weight.FINDING
        case UnmetType.FAILING_REQUEST if unmet.message in _REJECTED:
            is_into_pod = any(resource in unmet.subject for resource in _INTO_PODS)
            return Weight.UNDECIDED if is_into_pod else Weight.FINDING
        case UnmetType.FAILING_HANDLER | UnmetType.LOGGED_GIVING_UP if not _lacks_something(record):
            return Weight.FINDING
        case UnmetType.FORBIDDEN:  # It was denied at the start, and not needed later.
            return Weight.NOTE
        case UnmetType.NO_WRITE | UnmetType.ONLY_BOOKKEEPING if has_checks:
            return Weight.NOTE
        case UnmetType.LOGGED_LAST if has_checks or _all_ready(record) or _lost_race(record):
            return Weight.NOTE
    return Weight.UNDECIDED


def is_blocked(record: OperatorRecord, steps: int) -> bool:
    """Check whether an operator only edited the user's objects, and seems to wait for something.

    Without such a sign, writing a status is taken to be the operator's whole job.
    """
    if has_done_main_job(record, steps) or _all_ready(record):
        return False
    statuses = (obj.get("status") for key, obj in record.end.items() if is_custom(key))
    values = (str(value) for status in statuses for _, value in fields_of(status))
    return _lacks_something(record) or any(map(_WAITING.search, values))


def _lacks_something(record: OperatorRecord) -> bool:
    """Check whether the operator failed to reach a server, or looked for an absent object."""
    present = {change.key for change in record.changes}
    absent = (line for line in record.lines if (line.verb, line.code) == ("get", 404))
    return bool(outside_calls(record)) or any(
        line.resource not in ("", *NOISE) and key_of(line) not in present for line in absent
    )


def _lost_race(record: OperatorRecord) -> bool:
    """Check whether a write met a conflict, after which a retry may find nothing left to do."""
    return any(line.code == 409 for line in record.lines if line.resource not in NOISE)


def _endless_rollouts(record: OperatorRecord, steps: int) -> Iterator[Unmet]:
    """Yield the workloads whose pods are still replaced periodically after the last step."""
    end_s = next((moment.at_s for moment in record.moments if moment.step > steps), record.lasted_s)
    times_s = defaultdict(list)
    for rollout in rollouts([moment for moment in record.moments if moment.step == steps]):
        times_s[rollout.difference[:2]].append(rollout.at_s)
    for (key, path), times in times_s.items():
        if len(times) >= 3 and is_still_retried(times, end_s):
            yield Unmet(UnmetType.ENDLESS_ROLLOUT, key, path)


def _collected_children(record: OperatorRecord) -> Iterator[Unmet]:
    """Yield the operator's objects that were garbage-collected for lack of a valid owner."""
    versions = [*record.end.values(), *(each.after or each.before or {} for each in record.changes)]
    owners = {
        (obj["metadata"].get("uid"), obj["metadata"].get("namespace", "")) for obj in versions
    }
    for work in real_work(record.moments):
        created = work.change.after if work.change else None
        references = (created or {}).get("metadata", {}).get("ownerReferences") or ()
        valid = {
            (each.get("uid"), scope) for each in references for scope in ("", work.key.namespace)
        }
        if references and work.key not in record.end and owners.isdisjoint(valid):
            yield Unmet(UnmetType.INVALID_OWNER, work.key, references[0].get("name", ""))


def optional_failures(record: OperatorRecord, steps: int) -> Iterator[Exempted]:
    """Exempt from findings the denied or failing requests that the operator can do without.

    In the fault-free run ``record``, a 403 is exempt unless it blocked the operator's work. An
    endless retry is exempt only if the run met all its goals regardless.
    """
    denied = {line.about for line in record.lines if line.code == 403}
    if _all_ready(record) and not (unmet_goals(record, steps) or _unready_real_pods(record, ())):
        denied |= {unmet.subject or unmet.message for unmet in endless_retries(record, steps)}
    denied -= {unmet.subject for unmet in unfinished_work(record, steps)} - {
        *forbidden_at_start(record)
    }
    return (Exempted(OPTIONAL, subject) for subject in sorted(denied))


def _unready_real_pods(record: OperatorRecord, known: Collection[Key | None]) -> list[Unmet]:
    """List the pods with real containers that run but are not ready, except those in ``known``.

    Such pods are kept out of ``unmet_goals``, where they could make a difference between two runs
    be tolerated.
    """
    if record.images is None:
        return []
    changed = {change.key for change in record.changes} - _bystanders(record)
    return [
        Unmet(UnmetType.BAD_CONDITION, key, "Ready=False", condition.get("message", ""))
        for key, obj in sorted(record.end.items())
        if key[:2] == ("", "pods") and key in changed and key not in known
        if obj.get("status", {}).get("phase") == "Running"
        and "deletionTimestamp" not in obj["metadata"]
        for condition in obj["status"].get("conditions") or ()
        if (condition.get("type"), condition.get("status")) == ("Ready", "False")
    ]


def unready_pods(record: OperatorRecord) -> list[Unmet]:
    """List every pod that is not ready at the end of a run, and has not finished its work."""
    problems = []
    for key, pod in sorted(record.end.items()):
        status = pod.get("status") or {}
        if key[:2] != ("", "pods") or status.get("phase") == "Succeeded":
            continue
        ready = {each["type"]: each for each in status.get("conditions", ())}.get("Ready", {})
        if ready.get("status") != "True":
            reason = ready.get("message") or status.get("message") or ""
            unready = Unmet(UnmetType.BAD_CONDITION, key, "Ready=False", reason)
            problems.append(next(_readiness_problems(key, pod), unready))
    return problems


def _all_ready(record: OperatorRecord) -> bool:
    statuses = [obj.get("status") for key, obj in record.end.items() if is_custom(key)]
    return bool(statuses) and all(map(_is_ready, statuses))


def _idleness(record: OperatorRecord) -> Unmet:
    """Report that the operator did nothing, naming the first object that it did not find."""
    reads = [
        line for line in record.lines if line.verb == "get" and line.resource not in ("", *NOISE)
    ]
    absent = (line.about for line in reads if line.code == 404)
    return Unmet(UnmetType.ONLY_BOOKKEEPING, subject=next(absent, ""))


def _is_ready(status: Any) -> bool:
    fields = dict(fields_of(status))
    states = {str(value).title() for path, value in fields.items() if path.count(".") == 1}
    return any(
        name in states or fields.get(f".conditions[{name}].status") == "True"
        for name in GOOD_CONDITIONS
    )


def wrote_recently(record: OperatorRecord, steps: int) -> bool:
    """Check whether the operator tried a write in the second half of the test's last step."""
    began_s = next((moment.at_s for moment in record.moments if moment.step == steps), 0.0)
    ended_s = next(
        (moment.at_s for moment in record.moments if moment.step > steps), record.lasted_s
    )
    middle_s = (began_s + ended_s) / 2
    late = (event for at_s, step, event in record.moments if step == steps and at_s > middle_s)
    return any(isinstance(event, Traced) and is_write(event) for event in late)


def outside_calls(record: OperatorRecord) -> set[str]:
    """Name the hosts that the operator failed to reach, and its calls into simulated pods."""
    hosts = {_PORT.sub("", target) for _, target in record.refusals}
    if record.images is not None:
        return hosts
    return hosts | {line.resource for line in record.lines if line.resource in _INTO_PODS}


def _bystanders(record: OperatorRecord) -> set[Key]:
    """Return the objects that are unrelated to the operator, so their readiness does not matter.

    These are the built-in objects from the test's set-up that the operator never wrote, and their
    dependents.
    """
    created_after_setup = {change.key for change in record.changes if change.before is None}
    by_uid = {obj["metadata"].get("uid"): key for key, obj in record.end.items()}

    def root_owner(key: Key) -> Key:
        for _ in range(_OWNERS_MAX):
            owners = record.end[key]["metadata"].get("ownerReferences")
            if not owners or owners[0].get("uid", "") not in by_uid:
                break
            key = by_uid[owners[0]["uid"]]
        return key

    roots = {key: root_owner(key) for key in record.end}
    written_roots = {roots.get(key_of(line)) for line in record.lines if is_write(line)}
    return {
        key
        for key, root in roots.items()
        if not (root in created_after_setup or root in written_roots or is_custom(root))
    }


def _failing_handlers(key: Key, obj: Object) -> Iterator[Unmet]:
    """Read the progress that kopf stores, in annotations or the status, for unfinished handlers."""
    stored: dict[str, Any] = {}
    for name, text in (obj["metadata"].get("annotations") or {}).items():
        with suppress(ValueError):
            stored[name.rpartition("/")[2]] = orjson.loads(text)
    with suppress(TypeError, KeyError):
        stored = obj["status"]["kopf"]["progress"] | stored
    for name, progress in stored.items():
        if isinstance(progress, dict) and progress.get("retries") and "success" in progress:
            message = str(progress.get("message") or "")
            if not progress["success"]:
                yield Unmet(UnmetType.FAILING_HANDLER, key, name, message)


def _readiness_problems(key: Key, obj: Object) -> Iterator[Unmet]:
    """Yield the first sign that an object is not ready: a condition, a container or its phase.

    An object that is being deleted yields nothing.
    """
    status = obj.get("status")
    if not isinstance(status, dict) or "deletionTimestamp" in obj["metadata"]:
        return
    conditions = status.get("conditions")
    if not isinstance(conditions, list):
        conditions = []
    good = GOOD_CONDITIONS if is_custom(key) else ("PodScheduled",)
    for condition in conditions:
        if not isinstance(condition, dict):
            continue
        kind, value = condition.get("type"), condition.get("status")
        if (kind in good and value == "False") or (kind in _BAD_CONDITIONS and value == "True"):
            reason = str(condition.get("message") or condition.get("reason") or "")
            unmet = UnmetType.UNSCHEDULABLE if kind == "PodScheduled" else UnmetType.BAD_CONDITION
            yield Unmet(unmet, key, f"{kind}={value}", reason)
            return
    if (key.group, key.resource) == ("", "pods"):
        for container in status.get("containerStatuses", ()):
            if waiting := container.get("state", {}).get("waiting"):
                reason = str(waiting.get("message") or waiting.get("reason") or "")
                yield Unmet(UnmetType.NOT_STARTING, key, message=reason)
                return
    if (key.group, key.resource) == ("", "persistentvolumeclaims"):
        return  # A claim is Pending until a pod needs it, and that pod then shows any problem.
    phase = status.get("phase") or status.get("state")
    if str(phase).lower() in _BAD_PHASES:
        yield Unmet(UnmetType.BAD_PHASE, key, str(phase))


def _failing_requests(record: OperatorRecord, first_step: int, last_step: int) -> Iterator[Unmet]:
    """Name the writes that were rejected in these steps, and did not succeed later.

    An operator may also replace an immutable object, after its update was rejected.
    """
    last_writes: dict[str, Traced] = {}
    for _, step, line in record.moments:
        if first_step <= step <= last_step and isinstance(line, Traced) and is_write(line):
            last_writes[line.about] = line
            if (line.verb, line.code) == ("create", 201):
                for verb in ("update", "patch"):
                    last_writes.pop(evolve(line, verb=verb).about, None)
    for line in last_writes.values():
        if line.code >= 400 and line.code not in (404, 409):
            yield Unmet(UnmetType.FAILING_REQUEST, None, line.about, str(line.code))
