"""Chooses the time range that a run's timeline shows first: the lead-up to the violation."""

from bisect import bisect_left, bisect_right
from typing import Final, NamedTuple

from kube_actors.campaign.recording import Recording

_MESSAGES_MAX: Final = 200
"""The largest number of message arrows that is still readable on one screen."""
_MESSAGES_BEFORE: Final = 40
_FAULTS_MAX: Final = 3


class Opening(NamedTuple):
    """The time range that a run's timeline shows when the page opens, with a caption."""

    begin_s: float
    end_s: float
    caption: str


def choose_opening(recording: Recording) -> Opening | None:
    """Choose the time range that a run's timeline shows first; None if nothing was violated.

    The range runs from the fault that led to the first violation up to that violation. If it has
    too many messages to read, only its beginning is returned. Without an earlier fault, the range
    covers the last messages before the violation.
    """
    if not recording.violations:
        return None
    end_s = min(violation.time_s for violation in recording.violations)
    sent = sorted(message.sent_s for message in recording.messages if message.sent_s <= end_s)
    legible_s = sent[-_MESSAGES_MAX] if len(sent) > _MESSAGES_MAX else 0.0
    faults = {window.begin_s for window in recording.windows}
    faults |= {event.time_s for event in recording.events if event.kind == "crash"}
    last_faults = sorted(time_s for time_s in faults if time_s <= end_s)[-_FAULTS_MAX:]
    losses = [event for event in recording.events if event.kind == "lost" and event.time_s <= end_s]
    # Prefer losses of records after which the node sent messages: other nodes may rely on them.
    if losses := [loss for loss in losses if loss.data.get("outputs") != 0] or losses:
        fault_s = max(loss.time_s for loss in losses)
        last = [loss for loss in losses if loss.time_s == fault_s]
        begin_s = min(float(loss.data.get("since_s", fault_s)) for loss in last)
        cause = f"the loss of records on {', '.join(dict.fromkeys(loss.lane for loss in last))}"
    elif last_faults:
        begin_s = fault_s = next(
            (each for each in last_faults if each >= legible_s), max(last_faults)
        )
        cause = "the last fault" if fault_s == last_faults[-1] else "the last faults"
    else:
        begin_s = sent[-_MESSAGES_BEFORE] if len(sent) > _MESSAGES_BEFORE else 0.0
        return Opening(begin_s, end_s, "the time before the violation")
    limit = max(bisect_left(sent, begin_s) + _MESSAGES_MAX, bisect_right(sent, fault_s))
    if limit < len(sent):
        return Opening(begin_s, sent[limit], f"{cause}; the violation is at {end_s:.3f} s")
    return Opening(begin_s, end_s, f"from {cause} to the violation")
