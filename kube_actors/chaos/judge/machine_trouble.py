"""Distinguishes problems of the host machine from failures of the application under test.

A problem of the machine can turn a pass or a finding into a set-up error, but never a finding into
a pass.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from kube_actors.api import Object, containers_of
from kube_actors.chaos.judge.findings import (
    CutShort,
    FewRequests,
    HistoryAudit,
    InventedValues,
    Limited,
    LongOutage,
    LostClaim,
    ManyErrors,
    RepeatedValues,
    RunFinding,
    StaleReads,
    Stall,
    Starvation,
    Trouble,
    Unstartable,
    UnusableClient,
    WrongHistory,
    WrongWrites,
)
from kube_actors.chaos.judge.missing_objects import find_unprovided
from kube_actors.chaos.plan import REQUEST_S, UNSCHEDULABLE, UPGRADE, Plan, name_of
from kube_actors.chaos.record import Exit, HookFails, NoFirstResponse, NotReady, Record, Stop
from kube_actors.host.features import NAMESPACES, NFTABLES, SUBORDINATE_IDS
from kube_actors.node.runtimes import Property

_NOT_STARTED: Final = ("StartError", "CreateContainerError", "RunContainerError")
_NOT_PULLED: Final = ("ErrImagePull", "ImagePullBackOff")
_EXHAUSTED: Final = re.compile(
    "No space left on device|Too many open files|Cannot allocate memory"
    "|Resource temporarily unavailable"
)
_SHARED_PORT: Final = re.compile("address already in use|EADDRINUSE", re.IGNORECASE)
_NOT_FOUND_CODE: Final = 127
"""The exit code of a shell that finds no such command, and of the loader without a library."""
_NO_START_CODE: Final = 128
_NO_MODULE: Final = re.compile(r"(?:ModuleNotFoundError|\S*python[\d.]*): No module named \S+")
"""Python's message for a missing module. Its exit code, 1, does not identify that error."""
_DIGEST: Final = re.compile(r"(?!process://)\S*sha256:[0-9a-f]+")
_BAD_IMAGE: Final = re.compile(
    r"executable file .*not found|exec:? .*: (?:no such file or directory|permission denied)"
    r"|open executable: |the image has no user|no command",
    re.IGNORECASE,
)
"""How runc, crun and our runtime say that an image lacks what its container needs to start."""
_OF_DATA: Final = (
    Property,
    HistoryAudit,
    WrongHistory,
    WrongWrites,
    RepeatedValues,
    InventedValues,
    StaleReads,
    LostClaim,
)
_NEEDS_OTHER_NODES: Final = re.compile(
    r"Insufficient |Too many pods|anti-affinity rules|free ports|topology spread|affinity/selector"
)
"""Causes of an unschedulable pod that lie in the test cluster's number, size or labels of nodes."""
_BLIND_S: Final = 5.0
"""A stall of the load generator must last this long to invalidate a passing run."""
_STARVED_S_MIN: Final = 1.0
_STARVED_SHARE_MIN: Final = 0.1
"""CPU waits below this share of an outage are normal noise."""
_STARVED_SHARE_FATAL: Final = 0.5
"""If CPU waits take this share of a failed start or recovery, the machine is blamed."""


def find_trouble(plan: Plan, record: Record, findings: Sequence[RunFinding]) -> Trouble | None:
    """Return a problem of the host machine, such as overload, that makes the verdict unreliable.

    A problem counts if it may have hidden a failure of the application, or if it explains all
    ``findings``.
    """
    limits = plan.limits
    if plan.client and record.stop and isinstance(record.stop.problem, NoFirstResponse):
        return UnusableClient(record.stop)
    if not findings:
        blind_s = max(_BLIND_S, limits.outage_s or 0)
        stalls = record.stalls if limits.on_requests and not record.is_preparation else ()
        return next((Stall(*stall) for stall in stalls if stall[1] - stall[0] > blind_s), None)
    if any(isinstance(found.detail, _OF_DATA) for found in findings):
        return None
    if unprovided := find_unprovided(plan, record):
        return unprovided
    if record.stop and findings[0].invariant in ("start", "recovery", UPGRADE):
        unstarted = unstartable(record) or _without_node(record.stop)
        return unstarted or _starved_until(record.stop, record) or _lacking(record)
    causes = [_stall_at(found, record) or _starved_past(found, record) for found in findings]
    return causes[0] if all(causes) else None


def find_starvation(record: Record) -> list[Starvation]:
    """Return the outages during which pods spent a significant time waiting for a CPU."""
    found = (_starvation(name, *traffic.worst, record) for name, traffic in record.traffic.items())
    return [each for each in found if _is_starved(each)]


def machine_delay_s(begin_s: float, end_s: float, record: Record) -> float:
    """Return for how much of a period the machine kept the pods or the load from running."""
    overlaps = (min(end_s, end) - max(begin_s, begin) for begin, end in record.stalls)
    stalled_s = sum(overlap_s + REQUEST_S for overlap_s in overlaps if overlap_s >= 0)
    return stalled_s + _starvation("", begin_s, end_s, record).waited_s


def _starvation(subject: str, begin_s: float, end_s: float, record: Record) -> Starvation:
    waited_s = 0.0
    for wait in record.cpu_waits:
        if (overlap_s := min(end_s, wait.end_s) - max(begin_s, wait.begin_s)) > 0:
            waited_s += wait.waited_s * overlap_s / (wait.end_s - wait.begin_s)
    return Starvation(subject, end_s - begin_s, waited_s)


def _is_starved(found: Starvation) -> bool:
    return found.waited_s >= max(_STARVED_S_MIN, _STARVED_SHARE_MIN * found.duration_s)


def _starved_past(finding: RunFinding, record: Record) -> Starvation | None:
    """Return the pods' wait for a CPU, if the outage would have met its limit without that wait."""
    if not isinstance(outage := finding.detail, LongOutage) or outage.limit_s is None:
        return None
    found = _starvation(finding.object, *record.traffic[finding.object].worst, record)
    is_cause = _is_starved(found) and outage.outage_s - found.waited_s <= outage.limit_s
    return found if is_cause else None


def _starved_until(stop: Stop, record: Record) -> Starvation | None:
    found = _starvation(stop.object, stop.time_s - (stop.waited_s or 0), stop.time_s, record)
    is_cause = _is_starved(found) and found.waited_s >= _STARVED_SHARE_FATAL * found.duration_s
    return found if is_cause else None


def _stall_at(finding: RunFinding, record: Record) -> Stall | None:
    """Return the load generator's stall that covers all of a finding's failed requests, if any."""
    if not isinstance(finding.detail, LongOutage | ManyErrors | CutShort | FewRequests):
        return None
    times = record.traffic[finding.object].failures
    for begin_s, end_s in record.stalls if times else ():
        if all(begin_s - REQUEST_S - 1 <= time_s <= end_s + REQUEST_S for time_s in times):
            return Stall(begin_s, end_s)
    return None


def unstartable(record: Record) -> Unstartable | None:
    """Find a container that this machine or the simulation cannot run.

    Once the application has started, a fault may be what stops a container. From then on, only
    exhausted resources are blamed on the machine. A file that a real image lacks is the
    application's failure, since it is missing on any machine.
    """
    exits = {ended.name: ended for ended in record.exits}
    problem = record.stop and record.stop.problem
    # An upgrade starts its hooks and its new pods for the first time.
    at_start = isinstance(problem, HookFails) or bool(record.stop and record.stop.phase == "start")
    of_hook = problem.pods if isinstance(problem, HookFails) else ()
    for pod in (*of_hook, *record.objects.get("pods", ())):
        for name, reason, message, is_real in _failures(pod, record):
            if reason == "Unsupported":
                return Unstartable(name, "unsupported", message)
            if is_real and _BAD_IMAGE.search(message):
                continue
            if reason in (*_NOT_STARTED, *_NOT_PULLED) and (at_start or _EXHAUSTED.search(message)):
                return Unstartable(name, "not created", message or reason)
            if at_start and not is_real and (ended := exits.get(name)) and ended.code:
                if ended.code == _NOT_FOUND_CODE:
                    return Unstartable(name, "not installed", " | ".join(ended.lines))
                if line := next(filter(_NO_MODULE.fullmatch, ended.lines), ""):
                    return Unstartable(name, "not installed", line)
    return None


def _without_node(stop: Stop) -> Unstartable | None:
    """Find a pod that did not start only because the test cluster has no suitable node."""
    pod = stop.problem.pod if isinstance(stop.problem, NotReady) else None
    is_pending = pod and stop.phase == "start" and pod.state == UNSCHEDULABLE
    if pod and is_pending and _NEEDS_OTHER_NODES.search(pod.message):
        return Unstartable(pod.name, "no node", pod.message)
    return None


def may_lack_program(ended: Exit) -> bool:
    """Check whether a container may have failed only because this machine lacks a program."""
    lacks_module = any(map(_NO_MODULE.fullmatch, ended.lines))
    return lacks_module or ended.code in (_NOT_FOUND_CODE, _NO_START_CODE)


def _lacking(record: Record) -> Limited | None:
    """Find a feature that the machine lacks and that may explain the application's failed start."""
    pods, events = record.objects.get("pods", ()), record.objects.get("events", ())
    volumes = (each["name"] for pod in pods for each in pod["spec"].get("volumes", ()))
    privileged = {
        (name_of(pod), container["name"])
        for pod in pods
        for container in containers_of(pod["spec"])
        if (container.get("securityContext") or {}).get("privileged")
    }
    failed = [
        ended for ended in record.exits if ended.code not in (0, _NOT_FOUND_CODE, _NO_START_CODE)
    ]
    is_needed = {
        NAMESPACES.name: any(not name.startswith("kube-api-access") for name in volumes),
        NFTABLES.name: any(event.get("reason") == "PortConflict" for event in events)
        or any(_SHARED_PORT.search(line) for ended in record.exits for line in ended.lines),
        "root": any(
            (ended.pod, ended.container) in privileged for ended in record.exits if ended.code
        ),
        SUBORDINATE_IDS.name: bool(failed),
    }
    for name, reason in record.lacks.items():
        if record.stop and is_needed[name]:
            return Limited(record.stop, f"{name}: {reason}")
    return None


def _failures(pod: Object, record: Record) -> Iterator[tuple[str, str, str, bool]]:
    """Yield (name, reason, message, is_real) for each unready container that runs a program.

    ``is_real`` is True if the container runs a real image instead of this machine's programs.
    """
    spec, status = pod["spec"], pod["status"]
    images = {c["name"]: c["image"] for c in (*spec.get("initContainers", ()), *spec["containers"])}
    for found in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        if found.get("ready") or record.is_scripted(pod, images[found["name"]]):
            continue
        name = f"{pod['metadata']['name']}/{found['name']}"
        is_real = bool(_DIGEST.fullmatch(found.get("imageID", "")))
        is_real &= spec.get("nodeName") in record.real_nodes
        for state in (*found["state"].values(), *found.get("lastState", {}).values()):
            if "reason" in state:
                yield name, state["reason"], state.get("message", ""), is_real
