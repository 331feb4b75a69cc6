"""Turns each diagnosed harm of a run into a ``Weakness``, a row of the final table. Pure."""

import re
from collections.abc import Iterator, Mapping, Sequence
from enum import IntEnum
from typing import Final, Literal, NamedTuple, assert_never

from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.causes.losses import ORDINARY_OPERATIONS, victims
from kube_actors.chaos.plan import majority
from kube_actors.chaos.record import NODE_DOWN, WAITED, Hit, Holdup
from kube_actors.chaos.report.causes.sentences import (
    LINGER_MIN_S,
    describe_state,
    word_cause,
    word_wait,
)
from kube_actors.chaos.report.causes.settings import budget_terms, quote
from kube_actors.chaos.report.phrases import seconds
from kube_actors.chaos.report.remedies import Remedy, unless_followed
from kube_actors.chaos.report.result import Result
from kube_actors.faults import Partition

Kind = Literal[
    "dependency",
    "outage",
    "strategy",
    "changed",
    "unmeasured",
    "margin",
    "blocked",
    "drain",
    "rollout",
    "start",
    "stop",
    "warning",
    "errors",
]
"""The kinds of weakness, the most harmful first."""
_KINDS_OF_HARMS: Final[Mapping[type, Kind]] = {
    kinds.LostMargin: "margin",
    kinds.HeldReplacement: "blocked",
    kinds.StrandedPod: "blocked",
    kinds.LoneStart: "blocked",
    Holdup: "drain",
    kinds.UnfinishedRollout: "rollout",
}
_KINDS_OF_CAUSES: Final[Mapping[type, Kind]] = {
    type(None): "errors",
    kinds.Dependency: "dependency",
    kinds.RolloutPace: "strategy",
    kinds.EarlyStart: "start",
    kinds.EarlyStop: "stop",
    kinds.PublishedUnready: "errors",
    kinds.StaleEndpoint: "errors",
}
_ERROR_WORDS: Final = re.compile(r"(?i)error|fatal|panic|exception|fail|refused|timed? ?out|unable")
_LOG_LINES_MAX: Final = 3


class Priority(IntEnum):
    """The order of the weaknesses in the verdict, by what the user can do about them."""

    ORDINARY_OUTAGE = 0
    OTHER_OUTAGE = 1
    NO_OUTAGE = 2
    SINGLE_REPLICA = 3


class Weakness(NamedTuple):
    """One way in which a run hurt ``subject``: a Service, a probe or a workload.

    Attributes:
        cause: The cause or, if the run showed no cause, only the evidence.
        signals: Identifies the reports and dependencies that ``cause`` names, if one fault led to
            them.
        gist: If ``cause`` counts requests, the same text without those counts.
        is_single_replica: True if the only cause is that the subject, or a Service that it needs,
            has a single replica.
        log_lines: The decisive lines of the pods' logs, as (container, line).
        faults: The names of the faults under which requests failed or waited.
    """

    subject: str
    kind: Kind
    under: str
    cause: str
    remedy: Remedy = Remedy()
    outage_s: float = 0.0
    failed: int = 0
    signals: tuple[str, ...] = ()
    gist: str = ""
    is_single_replica: bool = False
    log_lines: tuple[tuple[str, str], ...] = ()
    faults: frozenset[str] = frozenset()

    @property
    def is_ordinary(self) -> bool:
        """True if it took no failure, but at most an ordinary operation such as a rollout."""
        return self.faults.issubset(ORDINARY_OPERATIONS) and not self.is_single_replica

    @property
    def priority(self) -> Priority:
        """The part of the verdict to which the weakness belongs."""
        if self.is_single_replica:
            return Priority.SINGLE_REPLICA
        if not self.outage_s:
            return Priority.NO_OUTAGE
        return Priority.ORDINARY_OUTAGE if self.is_ordinary else Priority.OTHER_OUTAGE


def weaknesses_of(result: Result) -> Iterator[Weakness]:
    """Yield each way in which a run hurt a Service or workload, with its cause and a fix.

    A fix is left out if the manifests already contain it.
    """
    diagnosed = {
        d.subject for d in result.verdict.diagnoses if isinstance(d.harm, kinds.FailedRequests)
    }
    for name, traffic in result.traffic.items():
        if (traffic.failed or traffic.outage_s) and name not in diagnosed:
            text = f"{traffic.failed:,} of {traffic.sent:,} requests failed"
            yield Weakness(
                name,
                "errors",
                label(result, traffic.workloads, result.record.hits),
                text if traffic.failed else f"requests {WAITED}",
                outage_s=traffic.outage_s,
                failed=traffic.failed,
                faults=frozenset(hit.fault.name for hit in result.record.hits),
            )
        for change, count in traffic.changes.most_common(1):
            text = f"{count:,} requests {change}, unlike before the faults"
            text += "; this lasted until the end" if traffic.stays_changed else ""
            keys = ("stays changed",) if traffic.stays_changed else ()
            yield Weakness(
                name, "changed", label(result, (), result.record.hits), text, signals=keys
            )
    for diagnosis in result.verdict.diagnoses:
        if isinstance(diagnosis.harm, kinds.FailedRequests):
            found = _of_requests(result, diagnosis, diagnosis.harm)
        else:
            found = _of_workload(result, diagnosis)
        advice = (quote(each, result.application).advice for each in diagnosis.obstacles)
        remedy = found.remedy if found.remedy.text else Remedy(next(filter(None, advice), ""))
        yield found._replace(
            remedy=unless_followed(remedy, result.application),
            log_lines=_log_lines(result, diagnosis),
        )


def _of_requests(result: Result, diagnosis: Diagnosis, harm: kinds.FailedRequests) -> Weakness:
    app, subject, cause = result.application, diagnosis.subject, diagnosis.cause
    traffic, is_sole = result.traffic[subject], len(result.record.hits) == 1 or bool(result.group)
    waits = (word_wait(wait, app.workloads[diagnosis.workloads[0]]) for wait in diagnosis.waits)
    details = list(dict.fromkeys(waits))  # Each back-off of a crash loop is another wait.
    details += (quote(each, app).text for each in diagnosis.obstacles)
    for name, hook in app.webhooks.items() if is_sole and harm.is_outage else ():
        if hook.service == subject and hook.failure_policy == "Fail":
            details.append(f"meanwhile its webhook {name} rejects requests (failurePolicy: Fail)")
    counted = plain = "no pod was ready and reachable"
    if subject.startswith("service/"):
        counted, plain = _count_requests(result, subject, harm), harm.reason
    text, remedy = word_cause(diagnosis, result.record, counted)
    gist, _ = word_cause(diagnosis, result.record, plain)
    keys = [each.key for each in diagnosis.obstacles]
    keys += cause.needs if isinstance(cause, kinds.Dependency) else ()
    return Weakness(
        subject,
        _KINDS_OF_CAUSES.get(type(cause), "outage"),
        label(result, diagnosis.workloads, diagnosis.faults),
        "; ".join(filter(None, (text, *details))),
        remedy,
        traffic.outage_s,
        traffic.failed,
        tuple(keys) if is_sole else (),
        "; ".join(filter(None, (gist, *details))),
        _is_due_to_single_replica(result, diagnosis),
        faults=frozenset(hit.fault.name for hit in diagnosis.faults),
    )


def _is_due_to_single_replica(result: Result, diagnosis: Diagnosis) -> bool:
    if not all(each.is_intended for each in diagnosis.obstacles):
        return False
    match diagnosis.cause:
        case kinds.Dependency(needs, lingered_s) if lingered_s < LINGER_MIN_S:
            needed = (
                each for each in result.verdict.diagnoses if each.subject.partition(":")[0] in needs
            )
            return all(_is_due_to_single_replica(result, each) for each in needed)
        case kinds.EveryNode():
            return sum(result.application.workloads[n].replicas for n in diagnosis.workloads) == 1
    return isinstance(diagnosis.cause, kinds.SingleReplica)


def _count_requests(result: Result, subject: str, harm: kinds.FailedRequests) -> str:
    """Describe the most frequent error of a Service's failed requests.

    The text has the count of that error, and the count of all failed requests.
    """
    traffic = result.traffic[subject]
    count = traffic.reasons[harm.reason] or traffic.outage_reasons[harm.reason]
    text = f"{count:,} of {traffic.sent:,} requests {harm.reason}"
    if count < traffic.failed:
        text += f" ({traffic.failed:,} failed in all)"
    if harm.reason == NODE_DOWN and not harm.is_outage:
        text += f", over {seconds(len(traffic.failures))}"
    return text


def _of_workload(result: Result, diagnosis: Diagnosis) -> Weakness:
    harm, name = diagnosis.harm, diagnosis.subject
    cause, remedy = word_cause(diagnosis, result.record, "")
    quoted = [quote(each, result.application).text for each in diagnosis.obstacles]
    keys = [each.key for each in diagnosis.obstacles]
    under = label(result, (name,), diagnosis.faults)
    match harm:
        case kinds.LostMargin():
            text = "; ".join([cause, *_lost_margins(result, name, harm)])
        case kinds.HeldReplacement(waited_s):
            wait = "" if waited_s is None else f"a replacement was held up for {seconds(waited_s)}"
            text = f"{wait or 'the workload did not recover'}: {quoted[0]}"
        case kinds.StrandedPod():
            text, keys = f"a pod was not replaced while its node was away: {cause}", ["tolerations"]
        case kinds.LoneStart(pod, has_failed):
            end = (
                "and that pod never became ready"
                if has_failed
                else (
                    "so a restart of all pods deadlocks if that pod needs another pod to become "
                    "ready"
                )
            )
            text = f"{cause} starts no other pod until {pod.name.split('/')[-1]} is ready, {end}"
            keys = ["OrderedReady"]
        case Holdup(under, duration_s, refusal):
            text = f"the drain waited for {seconds(duration_s)}"
            if isinstance(diagnosis.cause, kinds.StrictBudgets):
                text = cause
            else:
                text = f"{text} {cause}" if cause else "; ".join([f"{text}: {refusal}", *quoted])
            keys = []
        case kinds.UnfinishedRollout(pod):
            state = [f"a pod is {describe_state(pod)}"] if pod else []
            parts = "; ".join(filter(None, [*(quoted or state), cause]))
            text = ": ".join(filter(None, ("the rollout did not finish", parts)))
            under = "rollout-restart"
        case kinds.FailedRequests():
            raise TypeError("FailedRequests applies only to a Service")
        case _:
            assert_never(harm)
    kind = _KINDS_OF_HARMS[type(harm)]
    return Weakness(_subject(result, name), kind, under, text, remedy, signals=tuple(keys))


def _lost_margins(result: Result, name: str, harm: kinds.LostMargin) -> Iterator[str]:
    if harm.without_majority_s:
        workload = result.application.workloads[name]
        count = f"{majority(workload)} of {workload.replicas} pods"
        duration = seconds(harm.without_majority_s)
        yield f"no majority ({count}) was ready for {duration}, so a quorum was impossible"
    for budget, short_s in harm.budgets:
        yield (
            f"its PodDisruptionBudget ({budget_terms(budget)}) was exceeded for {seconds(short_s)}"
        )


def _subject(result: Result, workload: str) -> str:
    served = (name for name, traffic in result.traffic.items() if workload in traffic.workloads)
    behind = (name for name, each in result.application.services.items() if workload in each)
    return next(served, None) or next(behind, workload)


def _log_lines(result: Result, diagnosis: Diagnosis) -> tuple[tuple[str, str], ...]:
    """Return the log lines to quote as evidence for a diagnosis.

    These are the end of the last crashed container's log, or else the first new errors of pods that
    kept running.
    """
    if diagnosis.crashes:
        return tuple((diagnosis.crashes[-1].name, line) for line in diagnosis.crashes[-1].lines)
    harm = diagnosis.harm
    is_open = diagnosis.cause is None or isinstance(diagnosis.cause, kinds.Dependency)
    if not (isinstance(harm, kinds.FailedRequests) and is_open):
        return ()
    states = (
        pod for name in diagnosis.workloads for _, pods in result.record.pods[name] for pod in pods
    )
    names = {pod.name.rpartition("/")[2] for pod in states}
    seen, found = set[str](), []
    for time_s, container, line in result.pod_logs:
        if container.partition("/")[0] in names and _ERROR_WORDS.search(line):
            shape = re.sub(r"\d+", "", line)
            if shape not in seen and harm.begin_s - 1 <= time_s <= harm.end_s:
                found.append((container, line.strip()))
            seen.add(shape)
    return tuple(found[:_LOG_LINES_MAX])


def label(result: Result, workloads: tuple[str, ...], hits: Sequence[Hit]) -> str:
    """Return a short label for the faults ``hits``, such as ``pod-kill ×2 + drain node/1``.

    A fault's target is omitted if it is a pod of ``workloads``.
    """
    if hits and result.restart_title:
        return result.restart_title
    zones = result.application.zones

    def name_fault(hit: Hit) -> str:
        name, targets = hit.fault.name, set(hit.targets)
        if zones.keys().isdisjoint(targets) and victims(result.record.pods, workloads, hit):
            return name
        zone = zones.get(hit.targets[0]) if len(targets) > 1 else ""
        if zone and targets == {node for node in zones if zones[node] == zone}:
            return f"{name} zone {zone}"
        # Each selector of a partition is a side, and a comma would join two sides.
        separator = " " if isinstance(hit.fault, Partition) else ","
        text = f"{name} {separator.join(getattr(hit.fault, 'targets', ()))}".strip()
        peers = getattr(hit.fault, "peers", ())
        return f"{text} peers={','.join(peers)}" if peers else text

    labels = [name_fault(hit) for hit in result.record.hits if hit in hits]
    counts = {text: labels.count(text) for text in labels}
    return " + ".join(f"{text} ×{n}" if n > 1 else text for text, n in counts.items()) or "no fault"
