"""Collects each workload's Events and pod conditions ("signals"), with their durations. Pure."""

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Final, NamedTuple

from kube_actors.api import Object
from kube_actors.chaos.judge.own_events import without_own_events
from kube_actors.chaos.plan import (
    READY,
    STARTING,
    TERMINATING,
    UNSCHEDULABLE,
    count_ready,
    name_of,
)
from kube_actors.chaos.record import PodTimeline, Record

SCHEDULING: Final = "FailedScheduling"
_SHOWN_BY_STATE: Final = (SCHEDULING, "NodeNotReady", "BackOff", "Failed")
"""The reasons of Warning Events to skip, since the pod's status shows them with exact times."""
_REMOVALS: Final = ("Preempted", "Preempting", "Evicted")
_PREAMBLE: Final = re.compile(
    r"^\(combined from similar events\): |Error creating: |Internal error occurred: "
    r'|create Pod \S+ in StatefulSet \S+ failed error: |pods "[^"]*" is forbidden: '
)


class Signal(NamedTuple):
    """An Event or pod condition of ``object``, from its first report until it was resolved.

    ``end_s`` is infinite if it was never resolved. ``by`` is the pod that the message refers to.
    """

    workload: str
    object: str
    reason: str
    message: str
    begin_s: float
    end_s: float
    by: str = ""


def signals_of(record: Record, timelines: Mapping[str, PodTimeline] | None = None) -> list[Signal]:
    """Return the Events and pod conditions that report trouble for a run's workloads, by time.

    ``timelines`` has the pod states of the workloads to cover, and defaults to ``record.pods``.
    """
    objects, epoch_s = without_own_events(record), record.epoch_s
    pods = record.pods if timelines is None else timelines
    found = [signal for name, timeline in pods.items() for signal in _of_states(name, timeline)]
    owners = {name: name for name in pods}
    for replica_set in objects.get("replicasets", ()):
        for owner in replica_set["metadata"].get("ownerReferences") or ():
            owners[name_of(replica_set)] = _name({**replica_set["metadata"], **owner})
    owners |= {pod.name: name for name in pods for _, states in pods[name] for pod in states}
    events = [event for event in objects.get("events", ()) if "involvedObject" in event]
    names = {e["involvedObject"].get("uid"): _name(e["involvedObject"]) for e in events}
    for event in filter(_is_trouble, events):
        about, created = _name(event["involvedObject"]), event["metadata"]["creationTimestamp"]
        first_s, last_s = (
            datetime.fromisoformat(event.get(key) or created).timestamp() - epoch_s
            for key in ("firstTimestamp", "lastTimestamp")
        )
        reason = event.get("reason", "")
        workload = owners.get(about) or owner_by_name(about, pods if reason in _REMOVALS else ())
        if workload in pods and last_s > -1:  # A timestamp has whole seconds.
            message = _PREAMBLE.sub("", event.get("message", "")).strip()
            by = next((names[word] for word in message.split() if word in names), "")
            span = max(first_s, 0), _moved_on_s(pods[workload], about, reason, last_s)
            found.append(Signal(workload, about, reason, message, *span, by))
    return sorted(found, key=lambda signal: signal.begin_s)


def _name(reference: Object) -> str:
    return "/".join(
        (
            reference.get("kind", "").lower(),
            *(reference.get(key, "") for key in ("namespace", "name")),
        )
    )


def _is_trouble(event: Object) -> bool:
    reason = event.get("reason")
    if event.get("type") == "Warning":
        return reason not in _SHOWN_BY_STATE
    return reason == "Preempted" or (reason == "Killing" and " failed " in event.get("message", ""))


def owner_by_name(pod: str, workloads: Iterable[str]) -> str:
    """Return the workload of a pod that may be gone, judging by its name; "" if there is none."""
    fitting = (name for name in workloads if pod.startswith(f"pod/{name.partition('/')[2]}-"))
    return max(fitting, key=len, default="")


def _moved_on_s(timeline: PodTimeline, about: str, reason: str, last_s: float) -> float:
    """Return when the problem that an Event reports was resolved; infinity if it never was.

    ``last_s`` is the time of the Event's last occurrence.
    """
    if reason != "FailedCreate" and not about.startswith("pod/"):
        return last_s
    ends_s = [*(time_s for time_s, _ in timeline[1:]), math.inf]
    before = timeline[0][1]
    for (time_s, pods), end_s in zip(timeline, ends_s, strict=True):
        if reason == "FailedCreate":
            is_over = time_s >= last_s and bool({p.name for p in pods} - {p.name for p in before})
        elif reason in _REMOVALS:
            is_over = time_s >= last_s and count_ready(pods) > count_ready(before)
        else:
            states = {pod.state for pod in pods if pod.name == about}
            is_over = end_s > last_s + 1 and states <= {READY, TERMINATING}
        if is_over:
            return max(time_s, last_s + 1)
        before = pods
    return math.inf


def _of_states(workload: str, timeline: PodTimeline) -> Iterator[Signal]:
    """Yield each period in which a pod was unschedulable, or its container could not start."""
    waiting: dict[tuple[str, str], Signal] = {}
    for time_s, pods in (*timeline, (math.inf, ())):
        now = {
            (pod.name, SCHEDULING if pod.state == UNSCHEDULABLE else pod.state): pod.message
            for pod in pods
            if pod.state not in (READY, STARTING, TERMINATING)
        }
        for key in [key for key in waiting if key not in now]:
            yield waiting.pop(key)._replace(end_s=time_s)
        for key, message in now.items():
            begin_s = waiting[key].begin_s if key in waiting else time_s
            waiting[key] = Signal(workload, *key, message, begin_s, math.inf)
