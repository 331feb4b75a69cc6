"""Words the typed findings of a run, and the trouble with the machine that spoilt a run. Pure."""

import os
import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final, assert_never

from kube_actors._base.invariants import Violation
from kube_actors.chaos.judge.findings import (
    BrokenOldPods,
    CutShort,
    DeadEnd,
    FailedJob,
    FewRequests,
    HistoryAudit,
    HookDeadlock,
    InRollback,
    InventedValues,
    Limited,
    LongOutage,
    LostClaim,
    ManyErrors,
    MissingObject,
    RepeatedValues,
    RunFinding,
    RunVerdict,
    StaleReads,
    Stall,
    Starvation,
    StuckRollout,
    UnfinishedReads,
    Unstartable,
    UnusableClient,
    WrongHistory,
    WrongWrites,
)
from kube_actors.chaos.judge.identity import crashes_of_unready_pods
from kube_actors.chaos.judge.reachability import unmeasured_services
from kube_actors.chaos.plan import (
    READY,
    ROLLBACK,
    Application,
    pods_by_workload,
    state_of,
)
from kube_actors.chaos.record import (
    CheckFails,
    Exit,
    FailingTest,
    Holdup,
    HookFails,
    NoFirstResponse,
    NotReady,
    Record,
    Rejection,
    RequestsFail,
    Silence,
    Stop,
)
from kube_actors.chaos.report.audits import describe_audit
from kube_actors.chaos.report.causes.sentences import describe_state
from kube_actors.chaos.report.causes.settings import why_not_ready
from kube_actors.chaos.report.phrases import (
    counted,
    describe_crash,
    describe_reads,
    last_lines,
    seconds,
)
from kube_actors.checkers import Write, linearizability
from kube_actors.node.runtimes import Property
from kube_actors.serialization import printable

_LESS_BUSY: Final = "run the test on a machine that is less busy"
_HOOK_LINES: Final = 10
_TEST_CHARACTERS_MAX: Final = 300
_WAIT_LINES: Final = 3
_LINE_CHARACTERS_MAX: Final = 500
LOG_QUOTE_PREFIX: Final = "the log of "
"""The words that begin the quotation of ``waiting_lines``, which ends a violation's text."""


def violations(record: Record, verdict: RunVerdict) -> list[Violation]:
    """Word each finding of a run. Trouble with the machine is a violation if there is no other."""
    if not verdict.findings and (error := set_up_error(record, verdict)):
        return [Violation("set-up", error, record.end_s)]
    return [violation_of(finding, record, verdict) for finding in verdict.findings]


def injected(record: Record) -> list[tuple[float, float, str]]:
    """Return the begin, end and description of each fault."""
    return [
        (round(each.hit.begin_s, 6), round(each.hit.end_s, 6), each.description)
        for each in record.injections
    ]


def unmeasured(record: Record) -> dict[str, str]:
    """Say for each Service that served nothing before the faults what its requests got."""
    return {name: describe_silence(each) for name, each in unmeasured_services(record).items()}


def waiting_lines(record: Record) -> list[tuple[str, str]]:
    """After a failed start, return the last log lines of the containers that keep running in vain.

    The lines are (container, line), and begin with the workload that the run waited for.
    """
    if record.stop is None or record.stop.phase != "start" or record.stop.waited_s is None:
        return []
    app, subject = Application.of(record.objects), record.stop.object
    problem = record.stop.problem
    own = app.services.get(subject.partition(":")[0], (subject,))
    found = []
    for name in sorted(app.workloads, key=lambda name: name not in own):
        is_probed = name in own and isinstance(problem, RequestsFail)
        running = [
            f"{pod['metadata']['name']}/{each['name']}"
            for pod in app.workloads[name].pods
            for field in ("initContainerStatuses", "containerStatuses")
            for each in pod["status"].get(field, ())
            if "running" in each["state"] and (is_probed or not each.get("ready"))
        ]
        ends = ([(each, line) for line in _log_end(each, record, _WAIT_LINES)] for each in running)
        found += next(filter(None, ends), [])
    return found if isinstance(problem, NotReady | RequestsFail) else []


def _log_end(container: str, record: Record, count: int) -> list[str]:
    """Return a container's last log lines. Of lines that differ only in numbers, the last stays."""
    lines = (line.strip() for _, name, line in reversed(record.pod_logs) if name == container)
    shapes: dict[str, str] = {}
    for line in filter(None, lines):
        shapes.setdefault(re.sub(r"\d+", "", line), line[:_LINE_CHARACTERS_MAX])
    return list(shapes.values())[:count][::-1]


def longest_starvation(verdict: RunVerdict) -> tuple[float, str] | None:
    """Return the longest time for which pods waited for a processor, and its description."""
    return max(((each.waited_s, _starvation(each)) for each in verdict.starved), default=None)


# -- findings


def violation_of(finding: RunFinding, record: Record, verdict: RunVerdict) -> Violation:
    """Word one finding of a run."""
    begun = (each.description for each in record.injections if each.hit.begin_s <= finding.time_s)
    revision, faults, obj = 0, tuple(begun), finding.object
    if isinstance(finding.detail, InRollback):
        faults = ()
    if isinstance(finding.detail, Stop):
        revision, faults = finding.detail.revision, finding.detail.faults
    elif isinstance(finding.detail, WrongHistory):
        obj = f"the {obj}"
    text = _finding(finding, record, verdict)
    return Violation(finding.invariant, text, finding.time_s, revision, obj, faults)


def _finding(finding: RunFinding, record: Record, verdict: RunVerdict) -> str:
    match detail := finding.detail:
        case Stop():
            return _describe_early_stop(detail, record, verdict)
        case Property():
            return str(detail)
        case WrongHistory(model, judgement):
            return linearizability.explain(judgement, model)
        case HistoryAudit():
            return describe_audit(detail)
        case InventedValues(values):
            return f"reads returned values that were never written, such as {values[0]}"
        case RepeatedValues(values):
            return f"a read had {counted(len(values), 'value')} more than once, such as {values[0]}"
        case InRollback(inner):
            assert record.rollback is not None
            assert verdict.rollback is not None
            return f"in the rollback, {_finding(inner, record.rollback, verdict.rollback)}"
        case LostClaim(is_deleted):
            fate = "was deleted, with its data" if is_deleted else "is no longer mounted"
            advice = "keep its name and its mount, or move its data"
            if record.group == ROLLBACK.group:
                advice = "if only the new version needs that data, accept this finding"
            return f"the claim {fate}; {advice}"
        case MissingObject(message):
            return f"its pods could not start: {message}; add that, or mark the reference optional"
        case HookDeadlock(hooks, waited_s):
            return (
                f"`helm install --wait` deadlocks: it is not ready after {waited_s:g} s without "
                f"the post-install hook {', '.join(hooks)}, which Helm runs only when all pods are "
                "ready; do that work in an init container, or in a Job that is no hook"
            )
        case DeadEnd(reason=reason, remedy=remedy):
            return f"requests {reason}; {remedy}"
        case Exit():
            return _joined(f"without any fault, {describe_crash(detail)}", last_lines(detail))
        case FailingTest():
            return f"it {describe_test(detail)}"
        case WrongWrites():
            return _wrong_writes(detail)
        case StaleReads(audit, limit_s):
            return f"{describe_reads([audit])}; --max-stale allows {limit_s:g} s"
        case UnfinishedReads(waited_s, failed):
            text = f"the final read was still changing after {waited_s:g} s; raise --recover"
            if failed and failed.rejection:
                source = f" from {_pod_name(failed.replica)}" if failed.replica else ""
                why = describe_rejection(failed.rejection)
                text = f"no final read{source} in {waited_s:g} s; reads {why}"
            return _joined(text, _last_logged(finding.object, record, failed and failed.replica))
        case LongOutage(outage_s, None):
            return f"it was down for {seconds(outage_s)}; fix that, or allow it with --max-outage"
        case LongOutage(outage_s, limit_s):
            return f"it was down for {seconds(outage_s)}; --max-outage allows {limit_s:g} s"
        case ManyErrors(failed_count, sent, allowed):
            return f"{failed_count:,} of {sent:,} requests failed; --max-errors allows {allowed:,}"
        case Silence():
            option = f"--exclude {finding.object.removeprefix('service/')}"
            advice = f"make the Service answer, or leave it out with {option}"
            if finding.object in record.visits and record.visits[finding.object].failure:
                advice = f"name a page that works with --probe, or use {option}"
            text = f"{describe_silence(detail)}; {advice}"
            return _joined(text, _last_logged(finding.object, record) if detail.endpoints else "")
        case FailedJob(reason, crash):
            when = "by itself" if finding.invariant == "start" else "in the upgrade"
            text = f"the Job failed {when} ({reason})"
            return _joined(text, describe_crash(crash), last_lines(crash)) if crash else text
        case CutShort():
            return "its outage was not measured to the end: it was still down when the run ended"
        case FewRequests(duration_s):
            every = f"every request failed for {seconds(duration_s)}"
            return (
                f"it was not measured: {every}, but too few were sent to reach each pod; "
                "raise --rate"
            )
        case StuckRollout(pod):
            text = "its rollout did not finish"
            text += f": {pod.name} is {describe_state(pod)}" if pod else ""
            why = why_not_ready(finding.object, record)
            return _joined(text, why, *_cannot_start(record, verdict))
        case BrokenOldPods(reason, failed_count):
            return (
                f"the upgrade broke the old version before its pods were replaced: "
                f"{failed_count:,} requests {reason}; keep the old pods working until then"
            )
        case Holdup(drain, duration_s, refusal):
            return f"it held up {drain} for {seconds(duration_s)}. {refusal}".strip()
        case _:
            assert_never(detail)


def _describe_early_stop(stop: Stop, record: Record, verdict: RunVerdict) -> str:
    match problem := stop.problem:
        case NoFirstResponse(request, rejection):
            what = "no write was acknowledged" if request == "write" else f"no {request} succeeded"
            calls = f"{request}s" if request in ("write", "read") else "its calls"
            why = describe_rejection(rejection)
            when = "after the power cut" if record.has_cut_first_start else "before any fault"
            text = f"{what} in {stop.waited_s:g} s {when}; {calls} {why}"
            return _joined(text, _last_logged(stop.object, record))
        case HookFails(pods=pods):
            return _joined(
                _failed_hook(problem, record), *() if pods else _cannot_start(record, verdict)
            )
        case FailingTest():
            failure = describe_test(problem)
            return f"it passes without the faults, but after {stop.waited_s:g} s still {failure}"
        case NotReady(ready, desired, pod):
            text = f"{ready} of {desired} replicas are ready"
            text = f"{pod.name} is {describe_state(pod)}: {text}" if pod else text
        case RequestsFail(reason, excerpt):
            text = f"requests {reason or 'fail'}" + (f" ({excerpt})" if excerpt else "")
        case CheckFails() | Violation():
            text = problem.text
        case _:
            assert_never(problem)
    if stop.waited_s is None:
        return text
    why = why_not_ready(stop.object, record)
    logs = (
        f"{LOG_QUOTE_PREFIX}{name} ends: {' | '.join(printable(line) for _, line in lines)}"
        for name, lines in groupby(waiting_lines(record), lambda pair: pair[0])
    )
    return _joined(f"{text} after {stop.waited_s:g} s", why, *_cannot_start(record, verdict), *logs)


def _failed_hook(problem: HookFails, record: Record) -> str:
    """Describe Helm's or the API's error, and the state and log of a failed hook's last pod."""
    verb = "" if problem.message.startswith("failed ") else "failed: "
    text = f"{problem.command} {verb}{problem.message}"
    if not problem.pods:
        return text
    pod, names = problem.pods[-1], {each["metadata"]["name"] for each in problem.pods}
    state = state_of(pod)
    fate = f"{state.name} {'still runs' if state.state == READY else f'is {describe_state(state)}'}"
    if failed := [each for each in record.exits if each.pod == state.name and each.code]:
        fate = f"{failed[-1].name} exited with code {failed[-1].code}"
    logged = [(name, line) for _, name, line in record.pod_logs if name.partition("/")[0] in names]
    lines = [printable(line) for name, line in logged if name == logged[-1][0] and line.strip()]
    log = " | ".join(list(dict.fromkeys(lines[::-1]))[:_HOOK_LINES][::-1])
    return _joined(text, fate, log and f"its log ends: {log}")


def _cannot_start(record: Record, verdict: RunVerdict) -> Iterator[str]:
    """Yield the last crash and log lines of each workload that has an unready pod at the end."""
    crashes = crashes_of_unready_pods(record, verdict)
    return (_joined(describe_crash(crash), last_lines(crash)) for crash in crashes)


def _wrong_writes(found: WrongWrites) -> str:
    audit = found.audit

    def describe(writes: Sequence[Write], fate: str) -> str:
        first, last = writes[0], writes[-1]
        count = f"{len(writes):,} of {audit.acknowledged:,} acknowledged writes"
        if len(writes) == 1:
            return f"{count} was {fate}: {first.value}, sent at {first.sent_s:.1f} s"
        span = f"{first.value} at {first.sent_s:.1f} s to {last.value} at {last.sent_s:.1f} s"
        return f"{count} were {fate}, from {span}"

    fates = ((audit.lost, "lost"), (audit.duplicated, "applied twice or more"))
    text = "; ".join(describe(writes, fate) for writes, fate in fates if writes)
    if found.page_size:
        page = f"The reads stayed at {found.page_size:,} values while the writes went on"
        return f"{text}. {page}; a guess: they are paginated, so read all pages in a --client file"
    if found.were_read:
        text += f"; {found.were_read:,} of the lost values had been read before"
    if found.right:
        wrong, right = (", ".join(map(_pod_name, side)) for side in (found.wrong, found.right))
        return f"{text}. The replicas differ: the last read was wrong on {wrong}, right on {right}"
    if len(audit.lost) == audit.acknowledged:
        advice = "check that the read returns the written values, and does not remove them"
        return f"{text}. Since all values are missing, {advice}"
    if len(audit.duplicated) == audit.acknowledged:
        advice = (
            "return each value once from read(), or set `read.occurrences` in the requests file"
        )
        return f"{text}. If the read always repeats each value, {advice}"
    return text


def _last_logged(service: str, record: Record, replica: str | None = None) -> str:
    """Quote the log of a Service's pods, since a response seldom says why a request failed."""
    pods = pods_by_workload(record.objects)
    workloads = record.application.services.get(service, ())
    names = {pod["metadata"]["name"] for name in workloads for pod in pods.get(name, ())}
    names = {_pod_name(replica)} if replica else names
    for _, name, text in reversed(record.pod_logs):
        if text.strip() and name.partition("/")[0] in names:
            return f"{name} last logged: {printable(text.strip())}"
    return ""


def describe_test(test: FailingTest) -> str:
    """Complete the sentence "the test …" with where and how it fails."""
    place = f" at {os.path.relpath(test.location)}" if test.location else ""
    return f"fails{place}: {printable(' '.join(test.message.split()))[:_TEST_CHARACTERS_MAX]}"


def describe_rollback(record: Record, verdict: RunVerdict) -> str:
    """Say how the rollback after a run's upgrade went, or return "" if there was none."""
    if not (record.rollback and verdict.rollback):
        return ""
    if verdict.rollback.trouble:
        return set_up_error(record.rollback, verdict.rollback)
    if any(isinstance(each.detail, InRollback) for each in (*verdict.findings, *verdict.accepted)):
        return "failed"
    errors = ["recovered"]
    for name, traffic in record.rollback.traffic.items():
        for reason, count in traffic.reasons.most_common(1):
            errors.append(f"{name}: {count:,} of {traffic.sent:,} requests {reason}")
    return "; ".join(errors)


def describe_rejection(rejection: Rejection) -> str:
    """Complete the sentence "the calls …" with how they failed."""
    return ": ".join(filter(None, (rejection.reason, rejection.excerpt)))


def describe_silence(silence: Silence) -> str:
    """Say how requests to a Service failed even before the faults."""
    share = f"{silence.endpoints - silence.answering} of {silence.endpoints} "
    return f"before any fault, {share if silence.answering else ''}requests {silence.reason}"


def _pod_name(pod: str) -> str:
    return pod.rpartition("/")[2] or "the ordinary read"


def _joined(*parts: str) -> str:
    return "; ".join(filter(None, parts))


# -- the machine


def set_up_error(record: Record, verdict: RunVerdict) -> str:
    """Describe the trouble that spoilt a run, or return "" if it had none."""
    match trouble := verdict.trouble:
        case None:
            return ""
        case UnusableClient(stop):
            assert isinstance(stop.problem, NoFirstResponse)
            text = f"the client does not work: {_describe_early_stop(stop, record, verdict)}"
            return "\n".join(filter(None, (text, stop.problem.rejection.traceback)))
        case Limited(stop, lack):
            failure = _describe_early_stop(stop, record, verdict)
            return f"{stop.object} did not start, perhaps only for lack of {lack}\n{failure}"
    return describe_trouble(trouble)


def describe_trouble(trouble: Stall | Starvation | Unstartable) -> str:
    """Describe a problem of the host machine that spoilt a run, and what to do about it."""
    match trouble:
        case Stall(begin_s, end_s):
            return f"{describe_stall(begin_s, end_s)}: {_LESS_BUSY}"
        case Starvation():
            return f"{_starvation(trouble)}: {_LESS_BUSY}"
        case Unstartable(name, "unsupported", message):
            advice = "pass --skip-idle to run the program as a real process instead"
            return f"{name} cannot run on virtual time: {message}; {advice}"
        case Unstartable(name, "no node", message):
            return (
                f"not tested: {name} fits on no node of the test cluster ({message}); raise "
                "--nodes, or give nodes with the sizes and labels of your cluster in --config"
            )
        case Unstartable(name, "not provided", message):
            return (
                f"not tested: the pod {name} waits for what a hook or a controller may provide, "
                f"which did not run: {message}; give that object in another -f, or run the real "
                "images with --runtime oci"
            )
        case Unstartable(name, "not created", message):
            return f"this machine cannot start {name}: {message}"
    return f"this machine lacks something that {trouble.container} needs: {trouble.message}"


def describe_stall(begin_s: float, end_s: float) -> str:
    """Say when the machine did not let the load generator run."""
    return (
        "this machine stalled the load generator for "
        f"{seconds(end_s - begin_s)}, from {seconds(begin_s)}"
    )


def _starvation(found: Starvation) -> str:
    return (
        f"pods waited for a processor of this machine for {seconds(found.waited_s)} of the "
        f"{seconds(found.duration_s)} in which {found.subject} was down"
    )
