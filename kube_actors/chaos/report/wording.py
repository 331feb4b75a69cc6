"""Turns a run's observations and verdict into the ``Result`` text that all reports show."""

from collections.abc import Iterator, Sequence
from copy import deepcopy
from typing import Final, assert_never

from kube_actors.api.storage import SIMULATED_VOLUMES
from kube_actors.chaos.judge import (
    CLUSTER_NOTICES,
    FAILED_JOB,
    SMALL_CLUSTER,
    CutShort,
    FewRequests,
    HistoryAudit,
    Limited,
    LongOutage,
    ManyErrors,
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
from kube_actors.chaos.judge.causes import signals_of
from kube_actors.chaos.plan import (
    DEFAULT_CLASS,
    READY,
    Application,
    Plan,
    defined_workloads,
    pods_by_workload,
    state_of,
)
from kube_actors.chaos.record import (
    CheckFails,
    Holdup,
    HookFails,
    Misplaced,
    NoDisks,
    NoFirstResponse,
    Note,
    Notice,
    NotReady,
    Record,
    Rejection,
    RequestsFail,
    ScriptedProbe,
    Silence,
    SimulatedClass,
    SparedVolume,
    Stop,
    Unloaded,
    UnreadWorkload,
)
from kube_actors.chaos.report.audits import compressed_history, describe_audit
from kube_actors.chaos.report.causes import describe_state, why_not_ready
from kube_actors.chaos.report.disks import ranked_losses, why_not_measured
from kube_actors.chaos.report.hazards import find_hazards
from kube_actors.chaos.report.phrases import (
    describe_crash,
    describe_reads,
    event_lines,
    last_lines,
    seconds,
)
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.unused_input import ignored_annotations
from kube_actors.checkers import Write, linearizability
from kube_actors.client import objects_of
from kube_actors.invariants import Violation
from kube_actors.node.runtimes import Property
from kube_actors.serialization import printable

_UNDECIDED: Final = (
    "a history was not judged: the checker gave up, or no operation or no read completed"
)
_LESS_BUSY: Final = "run the test on a machine that is less busy"
_HOOK_LINES: Final = 10
_REAL_VOLUMES: Final = {
    "disk": "disk volumes, each on the node of its first pod",
    "directory": "directories, each on the node of its first pod",
    "shared directory": "directories that all nodes share",
}
_NO_DISKS: Final = {
    "real time": "in real time, claims are plain directories",
    "own class": f"the manifests define the StorageClass {DEFAULT_CLASS}",
    "runtime": "disk volumes need the runtime process or oci, with isolation",
    "machine": "disk volumes need ",
    "no check": "without root, claims are plain directories unless the run checks data",
    "no claim": "that volume is not a PersistentVolumeClaim",
    "other class": "its StorageClass does not provide disk volumes",
}


def result_of(plan: Plan, record: Record, verdict: RunVerdict) -> Result:
    """Build the ``Result`` of one run, from which the terminal, HTML, JUnit and JSON are made."""
    violations = [_violation(finding, record, verdict) for finding in verdict.findings]
    set_up_error = _set_up_error(record, verdict)
    if set_up_error and not violations:
        violations.append(Violation("set-up", set_up_error, record.end_s))
    evidence = deepcopy(record.totals)
    evidence.checked.update(verdict.checked)
    app, silences = record.application, record.silences.items()
    # If the start failed, the record has no application, so use the final objects.
    started = app if app.workloads else Application.of(record.objects)
    return Result(
        record.seed,
        record.schedule,
        violations[0] if violations else None,
        injected=[
            (round(each.hit.begin_s, 6), round(each.hit.end_s, 6), each.description)
            for each in record.injections
        ],
        skipped=[f"{each.entry}: {each.message}" for each in record.withheld],
        ready={name: list(counts) for name, counts in record.ready.items()},
        requests={name: list(series) for name, series in record.requests.items()},
        end_s=record.end_s,
        log=list(record.errors),
        group=record.group,
        application=app,
        hits=record.hits,
        traffic={} if record.is_preparation else dict(record.traffic),
        pods={name: list(timeline) for name, timeline in record.pods.items()},
        holdups=dict(record.holdups),
        unfinished=list(record.unfinished),
        pod_logs=list(record.pod_logs),
        properties=list(record.properties),
        hazards=find_hazards(started, record.objects, record.is_scripted, record.refusals),
        scripted=set(record.scripted),
        warnings=[*_set_up_warnings(plan, record), *_run_warnings(plan, record, verdict)],
        evidence=evidence,
        real_pod_faults=record.real_pod_faults,
        writes=verdict.writes,
        unmeasured={name: _silence(silence) for name, silence in silences if not silence.answering},
        set_up_error=set_up_error,
        event_lines=event_lines(record.objects.get("events", ()), record.epoch_s),
        signals=signals_of(record),
        is_preparation=record.is_preparation,
        further_violations=violations[1:],
        exempted=list(verdict.exempted),
        crashes=list(verdict.crashes),
        title=record.title,
        outdated_images=dict(getattr(plan.cluster.get("local_images"), "doubts", ())),
        series=record.series,
        groups=record.groups,
        addresses=dict(record.addresses),
        log_gaps=record.log_gaps,
        reads=verdict.reads,
        sent=record.writes.writes[record.writes.earlier :] if record.writes else (),
        has_skipped=record.has_skipped,
        visits=dict(record.visits),
        starvation=max(
            ((each.waited_s, _starvation(each)) for each in verdict.starved), default=None
        ),
        links=dict(record.links),
        diagnoses=verdict.diagnoses,
        history=verdict.history,
        history_file=compressed_history(record.operations),
        losses=ranked_losses(record),
        refused_starts=[member.pod for member in record.refused_starts],
        not_measured=why_not_measured(verdict),
        record=record,
    )


# -- findings


def _violation(finding: RunFinding, record: Record, verdict: RunVerdict) -> Violation:
    begun = (each.description for each in record.injections if each.hit.begin_s <= finding.time_s)
    revision, faults, obj = 0, tuple(begun), finding.object
    if isinstance(finding.detail, Stop):
        revision, faults = finding.detail.revision, finding.detail.faults
    elif isinstance(finding.detail, WrongHistory):
        obj = f"the {obj}"
    text = _finding(finding, record, verdict)
    return Violation(finding.invariant, text, finding.time_s, revision, obj, faults)


def _finding(finding: RunFinding, record: Record, verdict: RunVerdict) -> str:
    match detail := finding.detail:
        case Stop():
            return _stop(detail, record, verdict)
        case Property():
            return str(detail)
        case WrongHistory(model, judgement):
            return linearizability.explain(judgement, model) if judgement else _UNDECIDED
        case HistoryAudit():
            return describe_audit(detail)
        case WrongWrites():
            return _wrong_writes(detail)
        case StaleReads(audit, limit_s):
            return f"{describe_reads([audit])}; --max-stale allows {limit_s:g} s"
        case UnfinishedReads(waited_s, failed):
            text = f"the final read was still changing after {waited_s:g} s; raise --recover"
            if failed and failed.rejection:
                source = f" from {_pod_name(failed.replica)}" if failed.replica else ""
                text = f"no final read{source} in {waited_s:g} s; reads {_why(failed.rejection)}"
            return _joined(text, _last_logged(finding.object, record, failed and failed.replica))
        case LongOutage(outage_s, limit_s):
            return f"it was down for {seconds(outage_s)}; --max-outage allows {limit_s:g} s"
        case ManyErrors(failed_count, sent, allowed):
            return f"{failed_count:,} of {sent:,} requests failed; --max-errors allows {allowed:,}"
        case Silence():
            option = f"--exclude {finding.object.removeprefix('service/')}"
            advice = f"make the Service answer, or leave it out with {option}"
            return f"it was not measured: {_silence(detail)}; {advice}"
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
        case Holdup(drain, duration_s, refusal):
            return f"it held up {drain} for {seconds(duration_s)}. {refusal}".strip()
        case _:
            assert_never(detail)


def _stop(stop: Stop, record: Record, verdict: RunVerdict) -> str:
    match problem := stop.problem:
        case NoFirstResponse(request, rejection):
            what = "no write was acknowledged" if request == "write" else f"no {request} succeeded"
            calls = f"{request}s" if request in ("write", "read") else "its calls"
            text = f"{what} in {stop.waited_s:g} s before any fault; {calls} {_why(rejection)}"
            return _joined(text, _last_logged(stop.object, record))
        case HookFails():
            return _failed_hook(problem, record)
        case NotReady(ready, desired, pod):
            text = f"{ready} of {desired} replicas are ready"
            text = f"{pod.name} is {describe_state(pod)}: {text}" if pod else text
        case RequestsFail(reason):
            text = f"requests {reason or 'fail'}"
        case CheckFails() | Violation():
            text = problem.text
        case _:
            assert_never(problem)
    if stop.waited_s is None:
        return text
    why = why_not_ready(stop.object, record)
    return _joined(f"{text} after {stop.waited_s:g} s", why, *_cannot_start(record, verdict))


def _failed_hook(problem: HookFails, record: Record) -> str:
    """Describe a failed Helm hook: Helm's error, and the state and log of the hook's last pod."""
    text = f"helm install {problem.message}"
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
    pods = map(state_of, record.objects.get("pods", ()))
    waiting = {pod.name for pod in pods if pod.state != READY}
    last = {crash.workload: crash for crash in verdict.crashes if crash.pod in waiting}
    return (_joined(describe_crash(crash), last_lines(crash)) for crash in last.values())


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
        page = f"the response has exactly {found.page_size:,} values, as a full page would"
        return (
            f"{text}. The read may be paginated: {page}. Use a --client file that reads all pages"
        )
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


def _why(rejection: Rejection) -> str:
    return ": ".join(filter(None, (rejection.reason, rejection.excerpt)))


def _silence(silence: Silence) -> str:
    share = f"{silence.endpoints - silence.answering} of {silence.endpoints} "
    return f"before any fault, {share if silence.answering else ''}requests {silence.reason}"


def _pod_name(pod: str) -> str:
    return pod.rpartition("/")[2] or "the ordinary read"


def _joined(*parts: str) -> str:
    return "; ".join(filter(None, parts))


# -- the machine, and warnings


def _set_up_error(record: Record, verdict: RunVerdict) -> str:
    match trouble := verdict.trouble:
        case None:
            return ""
        case UnusableClient(stop):
            assert isinstance(stop.problem, NoFirstResponse)
            text = f"the client does not work: {_stop(stop, record, verdict)}"
            return "\n".join(filter(None, (text, stop.problem.rejection.traceback)))
        case Limited(stop, lack):
            failure = _stop(stop, record, verdict)
            return f"{stop.object} did not start, perhaps only for lack of {lack}\n{failure}"
    return describe_trouble(trouble)


def describe_trouble(trouble: Stall | Starvation | Unstartable) -> str:
    """Describe a problem of the host machine that spoilt a run, and what to do about it."""
    match trouble:
        case Stall(begin_s, end_s):
            return f"{_stall(begin_s, end_s)}: {_LESS_BUSY}"
        case Starvation():
            return f"{_starvation(trouble)}: {_LESS_BUSY}"
        case Unstartable(name, "unsupported", message):
            advice = "pass --skip-idle to run the program as a real process instead"
            return f"{name} cannot run on virtual time: {message}; {advice}"
        case Unstartable(name, "not created", message):
            return f"this machine cannot start {name}: {message}"
    return f"this machine lacks something that {trouble.container} needs: {trouble.message}"


def _stall(begin_s: float, end_s: float) -> str:
    return (
        "this machine stalled the load generator for "
        f"{seconds(end_s - begin_s)}, from {seconds(begin_s)}"
    )


def _starvation(found: Starvation) -> str:
    return (
        f"pods waited for a processor of this machine for {seconds(found.waited_s)} of the "
        f"{seconds(found.duration_s)} in which {found.subject} was down"
    )


def _set_up_warnings(plan: Plan, record: Record) -> Iterator[str]:
    if plan.rate and plan.rate != plan.load_rate:
        yield f"--rate {plan.rate:g} could miss an outage, so --max-outage sends 1 request a second"
    yield from ignored_annotations(
        objects_of(plan.manifests),
        lambda image: bool(record.real_nodes) or image in record.programs,
    )
    kills = (hit for hit in record.hits if hit.fault.name in ("kill", "crash"))
    has_power_cut = any(record.application.zones.keys() & hit.targets for hit in kills)
    notes = (n for n in record.notes if has_power_cut or not isinstance(n, SparedVolume))
    yield from (_note(note, plan) for note in notes)
    is_one_read = record.writes and not any(read.replica for read in record.writes.before)
    if plan.client and record.groups and is_one_read:
        yield "read() may reach only one member: add read_member(address) to check each member"
    if plan.client and plan.workload and record.groups and not plan.client.takes_address:
        yield "all clients may reach the same member: define connect(address) to spread the clients"
    if plan.client and not plan.workload:
        for name in defined_workloads(plan.client.functions):
            yield f"only write and read are checked; add --model {name} to use the other functions"
    for name, silence in record.silences.items():
        if silence.answering:
            yield f"{name}: {_silence(silence)}"


def _run_warnings(plan: Plan, record: Record, verdict: RunVerdict) -> Iterator[str]:
    for each in record.injections:
        # A generated fault may well affect nothing.
        warnings = each.warnings if plan.schedule is not None or record.group else ()
        yield from (f"{each.hit.fault}: {text}" for text in (*warnings, each.refusal) if text)
    if verdict.is_history_undecided:
        yield _UNDECIDED
    jobs = (each.subject for each in verdict.exempted if each.exemption == FAILED_JOB)
    yield from (f"{job} has not succeeded; use --expect to make that a failure" for job in jobs)
    for name in (each.subject for each in verdict.exempted if each.exemption == SMALL_CLUSTER):
        yield (
            f"the rollout of {name} was not tested to its end: the test cluster has no room for "
            "its new pod; raise --nodes, or give larger nodes in --config"
        )
    events = record.objects.get("events", ()) if record.real_nodes else ()
    yield from (event["message"] for event in events if event.get("reason") in CLUSTER_NOTICES)
    yield from (_stall(*stall) for stall in record.stalls[:1])
    yield from map(_starvation, sorted(verdict.starved, key=lambda each: each.waited_s)[-1:])


def describe_no_disks(obstacle: NoDisks) -> str:
    """Say why PVCs cannot get volumes that lose unsynced writes in a simulated power cut."""
    return _NO_DISKS[obstacle.cause] + obstacle.lacking


def _note(note: Note, plan: Plan) -> str:
    match note:
        case Notice(text):
            return text
        case Unloaded(service, ""):
            return f"{service} gets no load: it leads to none of the application's pods"
        case Unloaded():
            return f"{note.service} gets no load: {note.standby} is meant to have no pod"
        case ScriptedProbe(probe):
            return f"--probe {probe} only connects: its pods are scripted (see --images)"
        case SimulatedClass(name, provisioner, kind):
            volumes = _REAL_VOLUMES.get(kind, f"simulated {kind} volumes")
            if not provisioner:
                return f"the manifests do not define the StorageClass {name}, so it gets {volumes}"
            text = f"{provisioner} does not run, so the StorageClass {name} gets {volumes}"
            hint = f"; its annotation {SIMULATED_VOLUMES} chooses the kind of volume"
            return text if kind in _REAL_VOLUMES else text + hint
        case UnreadWorkload(name, rejection) if plan.workload:
            return (
                f"the pods of {name} do not count as members of the store, "
                f"because operations on them {_why(rejection)}"
            )
        case UnreadWorkload(name, rejection):
            return f"the pods of {name} are not checked one by one: read_member {_why(rejection)}"
        case Misplaced(name):
            return (
                f"the pods of {name} do not follow the seed's choice of nodes, so a node "
                "fault may miss its pods"
            )
        case SparedVolume(name, volume, cause):
            why = describe_no_disks(cause) if isinstance(cause, NoDisks) else _NO_DISKS[cause]
            return f"killing a node loses no unsynced write in the volume {volume} of {name}: {why}"
        case _:
            assert_never(note)
