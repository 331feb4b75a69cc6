"""Counts the outcomes of each client's requests, and describes the failures."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from attrs import define, frozen

_FAILED_PERCENT_MIN: Final = {False: 5, True: 1}
"""The share of failures that is reported, for a closed and an open loop. In a closed loop, the
lower share would report every failover."""
_AVAILABILITY_GAP_MIN: Final = 10


@define
class Attempt:
    """A client's request. Its outcome is ``ok``, ``rejected``, ``timeout``, or "" while pending."""

    client: int
    sent_s: float
    outcome: str = ""
    ended_s: float = math.inf


@frozen
class Span:
    """The measured period of a run, divided into time windows for computing availability."""

    begin_s: float
    end_s: float
    window_s: float

    @property
    def windows(self) -> int:
        """The number of time windows into which the measured period is divided."""
        return max(round((self.end_s - self.begin_s) / self.window_s), 1)

    def window(self, time_s: float) -> int:
        """Return the index of the time window that contains a time, or is nearest to it."""
        return min(max(int((time_s - self.begin_s) / self.window_s), 0), self.windows - 1)

    def within(self, from_s: float, until_s: float) -> range:
        """Return the indexes of the time windows that lie completely between two times."""
        first = math.ceil((from_s - self.begin_s) / self.window_s)
        return range(first, self.windows if until_s >= self.end_s else self.window(until_s))


@frozen
class ClientCounts:
    """The outcomes of one client's requests after the warm-up, summed over runs.

    Attributes:
        answered: The requests that got a reply.
        rejected: The requests that a node rejected.
        unanswered: The requests that timed out, or were overdue when the run ended.
        in_flight: The other requests that were open when the run ended.
        unserved_runs: The runs in which none of the client's requests succeeded.
        availability: The percentage of time windows in which the client had no outage.
    """

    answered: int
    rejected: int
    unanswered: int
    in_flight: int
    unserved_runs: int
    availability: float

    @property
    def failed(self) -> int:
        """The number of rejected and unanswered requests."""
        return self.rejected + self.unanswered

    @property
    def ended(self) -> int:
        """The number of answered and failed requests."""
        return self.answered + self.failed


def count_requests(
    attempts: Sequence[Attempt], span: Span, served: set[int], is_open_loop: bool
) -> ClientCounts:
    """Count the outcomes of one client's requests in one run, and compute its availability.

    ``served`` has the indexes of the time windows in which the group as a whole had no outage. An
    outage of the client lasts from the sending of a failed request to its next reply.
    """
    replies = [each for each in attempts if each.outcome == "ok" and each.ended_s <= span.end_s]
    fastest_s = min((reply.ended_s - reply.sent_s for reply in replies), default=0)
    patience_s = fastest_s + min(span.window_s, (span.end_s - span.begin_s) / 2)
    counts = Counter[str]()
    changes: list[tuple[float, bool]] = [(reply.ended_s, False) for reply in replies]
    for attempt in attempts:
        outcome = attempt.outcome
        if attempt.ended_s > span.end_s:
            outcome = "timeout" if span.end_s - attempt.sent_s > patience_s else "open"
        counts[outcome] += attempt.sent_s >= span.begin_s or attempt.ended_s > span.end_s
        if outcome in ("rejected", "timeout"):
            changes.append((attempt.sent_s, True))
    outage = _outage_windows(sorted(changes), span)
    own = {span.window(reply.ended_s) for reply in replies if reply.ended_s >= span.begin_s}
    # A client that only pauses, or has no arrivals, has not asked for service.
    has_asked = bool(outage or counts["rejected"] or counts["timeout"]) or (
        not is_open_loop and (counts["open"] > 0 or not replies)
    )
    is_unserved = has_asked and not counts["ok"]
    return ClientCounts(
        answered=counts["ok"],
        rejected=counts["rejected"],
        unanswered=counts["timeout"],
        in_flight=counts["open"],
        unserved_runs=int(is_unserved),
        availability=0 if is_unserved else 100 * len(served - (outage - own)) / span.windows,
    )


def _outage_windows(changes: Sequence[tuple[float, bool]], span: Span) -> set[int]:
    """Return the indexes of the time windows that overlap an outage of a client.

    Each change is a pair of a time and a flag, which is True where an outage begins.
    """
    windows: set[int] = set()
    since_s = None
    for time_s, fails in (*changes, (span.end_s, False)):
        if fails and since_s is None:
            since_s = time_s
        elif not fails and since_s is not None:
            if time_s > span.begin_s:
                windows.update(range(span.window(since_s), span.window(time_s) + 1))
            since_s = None
    return windows


def add_runs(runs: Iterable[Sequence[ClientCounts]]) -> tuple[ClientCounts, ...]:
    """Sum each client's counts over the runs, and average its availability."""
    return tuple(
        ClientCounts(
            sum(run.answered for run in client),
            sum(run.rejected for run in client),
            sum(run.unanswered for run in client),
            sum(run.in_flight for run in client),
            sum(run.unserved_runs for run in client),
            math.fsum(run.availability for run in client) / len(client),
        )
        for client in zip(*runs, strict=True)
    )


def describe_unserved(runs: Sequence[Sequence[ClientCounts]]) -> str:
    """Say how many clients never got a reply, and in how many runs; "" if there were none."""
    unserved = [count for run in runs if (count := sum(client.unserved_runs for client in run))]
    if not unserved:
        return ""
    bound = "up to " if len(set(unserved)) > 1 else ""
    when = f" in {len(unserved)} of {len(runs)} runs" if len(unserved) < len(runs) else ""
    return f"{bound}{max(unserved)} of {len(runs[0])} clients never served{when}"


def describe_failures(
    runs: Sequence[Sequence[ClientCounts]], is_open_loop: bool, *, is_brief: bool = False
) -> str:
    """Summarize the client requests that failed in ``runs``; "" if they are negligible.

    With ``is_brief``, describe only the most serious kind of failure.
    """
    clients = add_runs(runs)
    if not clients:
        return ""
    availabilities = [client.availability for client in clients]
    gravest = describe_unserved(runs)
    if not gravest and max(availabilities) - min(availabilities) >= _AVAILABILITY_GAP_MIN:
        gravest = f"a client has {min(availabilities):.0f} % availability"
    percent_min = _FAILED_PERCENT_MIN[is_open_loop]
    if not gravest and all(100 * each.failed <= percent_min * each.ended for each in clients):
        return ""
    ended = sum(client.ended for client in clients)
    failed = {
        "rejected": sum(client.rejected for client in clients),
        "unanswered": sum(client.unanswered for client in clients),
    }
    if is_brief:
        return gravest or f"{100 * sum(failed.values()) / ended:.3g} % failed"
    shares = [f"{100 * count / ended:.3g} % {kind}" for kind, count in failed.items() if count]
    return "; ".join(filter(None, (gravest, ", ".join(shares))))
