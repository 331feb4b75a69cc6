"""Tells the Events that our own cluster or our own fault caused from those of the application."""

from datetime import datetime
from typing import Final

from kube_actors.api import Object
from kube_actors.chaos.plan import Objects
from kube_actors.chaos.record import Hit, Record

CLUSTER_NOTICES: Final = ("NotEnforced", "ServicesUnreachable")
"""The reasons of Events that tell of a limit of this cluster, which no real cluster reports."""
_PROBE_LAG_S: Final = 10.0
"""A probe that began during a pause may end this much later."""


def without_own_events(record: Record) -> Objects:
    """Return a run's objects with only those Events that say something about the application."""
    events = [
        event
        for event in record.objects.get("events", ())
        if event.get("reason") not in CLUSTER_NOTICES
        if not any(is_probe_under_pause(event, hit, record.epoch_s) for hit in record.hits)
    ]
    return {**record.objects, "events": events}


def is_probe_under_pause(event: Object, hit: Hit, epoch_s: float) -> bool:
    """Check whether an Event tells only of probes that failed while this fault froze their pod."""
    reason, message = event.get("reason"), event.get("message", "")
    is_of_probe = reason in ("Unhealthy", "Killing") and "probe" in message
    if hit.fault.name != "pause" or not is_of_probe or pod_of(event) not in hit.targets:
        return False
    created = event["metadata"]["creationTimestamp"]
    stamps = (event.get(key) or created for key in ("firstTimestamp", "lastTimestamp"))
    times_s = (datetime.fromisoformat(stamp).timestamp() - epoch_s for stamp in stamps)
    # A timestamp has whole seconds.
    return all(hit.begin_s - 1 <= time_s <= hit.end_s + _PROBE_LAG_S for time_s in times_s)


def pod_of(event: Object) -> str:
    """Return the pod that an Event is about, as ``pod/NAMESPACE/NAME``."""
    about = event.get("involvedObject", {})
    return f"pod/{about.get('namespace')}/{about.get('name')}"
