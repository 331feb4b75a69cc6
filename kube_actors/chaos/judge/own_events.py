"""Filters out the Events that come from kube_actors or an injected fault, not the application."""

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from kube_actors.api import Object
from kube_actors.chaos.plan import Objects
from kube_actors.chaos.record import Hit, Record

CLUSTER_NOTICES: Final = ("NotEnforced", "ServicesUnreachable")
"""The reasons of Events about limitations of kube_actors, which Kubernetes never reports."""
_PROBE_LAG_S: Final = 10.0
"""A probe that began during a fault may end this much later."""
_AGAINST_PROBES: Final = ("process", "network", "http")
_PROBE_FAULTS: Final = ("unready", "pod-failure", "slow-start")


def without_own_events(record: Record) -> Objects:
    """Return a run's API objects, without the Events that say nothing about the application.

    Those are the notices of kube_actors itself, and the probe failures that a fault caused.
    """
    nodes = {p.name: p.node for each in record.pods.values() for _, pods in each for p in pods}

    def is_ours(event: Object) -> bool:
        if event.get("reason") in CLUSTER_NOTICES:
            return True
        pod = pod_of(event)
        hits = [hit for hit in record.hits if _fails_probes(hit, pod, nodes.get(pod, ""))]
        return _is_of_probe(event) and _is_within(event, hits, record.epoch_s)

    events = [event for event in record.objects.get("events", ()) if not is_ours(event)]
    return {**record.objects, "events": events}


def _fails_probes(hit: Hit, pod: str, node: str) -> bool:
    """Check whether a fault would make even a correct program in this pod fail its probes."""
    fault = hit.fault
    is_aimed = pod in hit.targets or node in hit.targets
    is_able = fault.name in _PROBE_FAULTS or (
        fault.spec.group in _AGAINST_PROBES and fault.spec.lasting
    )
    return is_aimed and is_able and not hit.has_two_sides


def _is_of_probe(event: Object) -> bool:
    return event.get("reason") in ("Unhealthy", "Killing") and "probe" in event.get("message", "")


def _is_within(event: Object, hits: Sequence[Hit], epoch_s: float) -> bool:
    """Check whether an Event first and last occurred while one of the faults ``hits`` was active.

    If the Event first occurred in an earlier run, only its last occurrence is checked.
    """
    created = event["metadata"]["creationTimestamp"]
    stamps = (event.get(key) or created for key in ("firstTimestamp", "lastTimestamp"))
    first_s, last_s = (datetime.fromisoformat(stamp).timestamp() - epoch_s for stamp in stamps)
    # A timestamp has whole seconds. An Event that repeats keeps the first time of an earlier run.
    times_s = [last_s] if first_s < -1 else [first_s, last_s]
    return all(
        any(hit.begin_s - 1 <= time_s <= hit.end_s + _PROBE_LAG_S for hit in hits)
        for time_s in times_s
    )


def is_probe_under_fault(event: Object, hit: Hit, node: str, epoch_s: float) -> bool:
    """Check whether an Event reports only probe failures that this fault caused."""
    is_able = _fails_probes(hit, pod_of(event), node)
    return is_able and _is_of_probe(event) and _is_within(event, [hit], epoch_s)


def pod_of(event: Object) -> str:
    """Return the pod that an Event is about, as ``pod/NAMESPACE/NAME``."""
    about = event.get("involvedObject", {})
    return f"pod/{about.get('namespace')}/{about.get('name')}"
