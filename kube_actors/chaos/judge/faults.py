"""Judges faults that could not be injected, and finds container exits that no fault explains."""

from typing import Any, Final

from kube_actors.campaign import Exempted, Exemption
from kube_actors.chaos.judge.disks import absent_file
from kube_actors.chaos.judge.exemptions import MISSED_FAULT
from kube_actors.chaos.judge.findings import Lack, Observations, Untested
from kube_actors.chaos.judge.own_events import is_probe_under_fault, pod_of
from kube_actors.chaos.plan import CORRUPTION, Plan
from kube_actors.chaos.record import Exit, Hit, Record, Withheld
from kube_actors.faults import Fault, Upgrade, parse_selectors

_ENDING: Final = (
    "kill",
    "crash",
    "shutdown",
    "container-exit",
    "oom-kill",
    "pod-failure",
    "disk-corrupt",
)
"""The faults that end containers without deleting their pod."""
_ROUNDING_S: Final = 1e-6
"""Tolerance for rounding: on virtual time, a fault and the exit that it causes are simultaneous."""
_KILLED: Final = 137
_NOTICE_S: Final = 10.0
"""How long a restarted node may take, after the fault, to notice that its containers have ended."""


def judge_misses(plan: Plan, record: Record, *, may_miss: bool) -> tuple[Observations, str]:
    """Decide whether the faults that could not be injected are excusable, or an error in the test.

    Returns the exemptions, and an error message for the first fault that has no excuse, or
    "". ``may_miss`` means that the faults were generated, so a target may already be down. If the
    run injected no fault at all, no fault is excused.
    """
    refused = [each for each in record.injections if each.refusal]
    has_injected = len(refused) < len(record.injections)
    exempted: Observations = [
        Exempted(MISSED_FAULT, each.hit.fault.name)
        if may_miss or record.group
        else Untested(Lack.FAULT, f"{each.hit.fault}: {each.refusal}")
        for each in refused
    ]
    if refused and not (has_injected or may_miss or record.group):
        return [], f"{refused[0].hit.fault}: {refused[0].refusal}"
    if absent := absent_file(record):
        exempted.append(Exempted(MISSED_FAULT, absent))
    for withheld in record.withheld:
        if absent and withheld.entry.fault.name == CORRUPTION:
            continue
        exemption = MISSED_FAULT if may_miss else _excuse(withheld, record)
        if not (exemption and record.injections):
            return exempted, f"{withheld.entry}: {withheld.message}"
        exempted.append(Exempted(exemption, withheld.entry.fault.name))
    return exempted, ""


def _excuse(withheld: Withheld, record: Record) -> Exemption | None:
    """Return the excuse for not injecting a scheduled fault; without one, the test is in error."""
    fault = withheld.entry.fault
    # A recurring fault may find that its targets have not recovered from the last time.
    if _without_draws(fault) in (_without_draws(hit.fault) for hit in record.hits):
        return MISSED_FAULT
    return None


def _without_draws(fault: Fault) -> dict[str, Any]:
    data = fault.to_data()
    for side in data.keys() & {"targets", "peers"}:
        groups = map(parse_selectors, getattr(fault, side))
        data[side] = [[s.text.removesuffix(f" draw {s.draw}") for s in group] for group in groups]
    return data


def find_crashes(record: Record) -> list[Exit]:
    """Return the container exits that were neither intended nor caused by a fault.

    A fault explains one exit of each container that it hit. Further exits, such as failures to boot
    after a power cut, are crashes. A pause or a partition explains an exit only if a probe failed
    meanwhile, and the kubelet then ended the container.
    """
    explained: set[tuple[int, str, str]] = set()
    crashes = []
    for ended in record.exits:
        if ended.was_deleted or not (ended.code or ended.is_server):
            continue
        keys = {
            (number, ended.pod, ended.container)
            for number, hit in enumerate(record.hits)
            if _ends(hit, ended) or _has_kubelet_end(hit, ended, record)
        }
        if unused := keys - explained:
            explained.add(min(unused))
        else:
            crashes.append(ended)
    return crashes


def _has_kubelet_end(hit: Hit, ended: Exit, record: Record) -> bool:
    """Check whether the kubelet ended a container because a fault made its probe fail."""
    return hit.begin_s <= ended.seen_s and any(
        event.get("reason") == "Killing"
        and pod_of(event) == ended.pod
        and event.get("message", "").startswith(f"Container {ended.container} ")
        and is_probe_under_fault(event, hit, ended.node, record.epoch_s)
        for event in record.objects.get("events", ())
    )


def _ends(hit: Hit, ended: Exit) -> bool:
    if isinstance(hit.fault, Upgrade) and hit.fault.crash:
        return ended.name.startswith(hit.fault.crash) and ended.code == _KILLED
    is_aimed = hit.fault.name in _ENDING and not {ended.pod, ended.node}.isdisjoint(hit.targets)
    is_meant = getattr(hit.fault, "container", "") in ("", ended.container)
    has_existed = ended.created_s <= hit.end_s and hit.begin_s <= ended.seen_s + _ROUNDING_S
    is_recent = min(ended.ended_s, ended.seen_s) <= hit.end_s + _NOTICE_S
    # A restarted node may notice a lost container much later, and report that time as its exit.
    was_lost = ended.node in hit.targets and ended.reason == "ContainerStatusUnknown"
    return is_aimed and is_meant and has_existed and (is_recent or was_lost)
