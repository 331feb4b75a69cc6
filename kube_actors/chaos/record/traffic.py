"""Statistics of the requests to one Service: failures by reason, and outages. Pure."""

from collections import Counter
from collections.abc import Mapping
from itertools import groupby
from typing import Final, NamedTuple

from attrs import Factory, frozen

NO_ENDPOINT: Final = "found no ready pod"
NO_LOCAL_POD: Final = "went to a node without a pod, under externalTrafficPolicy: Local"
NODE_DOWN: Final = "went to a dead node"
STOPPED: Final = "went to a stopped pod"
NOT_LISTENING: Final = "were refused by a running pod"
REFUSED: Final = "were refused"
TIMED_OUT: Final = "timed out"
RESET: Final = "were reset"
WAITED: Final = "waited until a pod answered again"
"""The reason for a request that waited out an outage. It extends the outage, but did not fail."""
UNANSWERED: Final = (NO_ENDPOINT, NO_LOCAL_POD, NODE_DOWN, STOPPED, REFUSED, TIMED_OUT, RESET)
"""The failure reasons after which it is unknown whether the pod was running."""


class Failure(NamedTuple):
    """A request of the load generator that failed.

    Attributes:
        endpoints: The number of endpoints that had to be tried to show that all are down.
        is_foreseen: True if the pod was known to be down. If False, the pod was running and
            reachable, so the other pods may be working.
    """

    reason: str
    endpoints: int
    is_foreseen: bool = True


@frozen
class Traffic:
    """The requests of one run to a Service, a probe or a workload.

    Attributes:
        workloads: The names of the workloads that serve the requests.
        reasons: The number of failed requests by reason.
        outages: The begin and end of each period in which requests to every endpoint failed.
        failures: The number of failed requests in each second that has any.
        outage_reasons: The part of ``reasons`` that falls in the longest outage.
        endpoints: The number of pods that served the requests before the faults.
        doubt_s: The longest time in which all requests failed, but were too few to try each pod.
        is_cut_short: True if requests were still failing when the run ended.
        declined: The number of requests in which only the page of a pod's probe failed, and no
            visitor suffered from that. They are not among the failures.
        changes: The number of requests that did not fail but got a different response than before
            the faults, by the kind of difference.
        stays_changed: True if the last response for some page still differed from that before the
            faults.
        lost_pages: The number of ``changes`` in which a page that had worked gave a client error,
            a new redirect or no body.
        lag_s: In an upgrade, how long after the begin of the longest outage the run had seen every
            change of the API's objects that preceded the first failure.
    """

    workloads: tuple[str, ...]
    sent: int
    reasons: Counter[str]
    outages: tuple[tuple[float, float], ...]
    failures: Mapping[int, int]
    outage_reasons: Counter[str]
    endpoints: int = 0
    doubt_s: float = 0.0
    is_cut_short: bool = False
    declined: int = 0
    changes: Counter[str] = Factory(Counter)
    stays_changed: bool = False
    lost_pages: int = 0
    lag_s: float = 0.0

    @classmethod
    def of(
        cls, workloads: tuple[str, ...], sent: int, rate: float, failed: Mapping[int, Failure]
    ) -> "Traffic":
        """Compute the statistics of requests that were sent to the endpoints round-robin.

        ``failed`` has the failed requests, keyed by request number.
        """
        streaks, numbers, doubt_s = [], sorted(failed), 0.0
        for _, pairs in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]):
            streak = [number for _, number in pairs]
            if len(streak) >= min(failed[number].endpoints for number in streak):
                streaks.append(streak)
            elif len(streak) > 1 and not all(failed[number].is_foreseen for number in streak):
                doubt_s = max(doubt_s, len(streak) / rate)
        outages = [(streak[0] / rate, (streak[-1] + 1) / rate) for streak in streaks]
        longest = Counter(failed[number].reason for number in max(streaks, key=len, default=[]))
        numbers = [number for number in numbers if failed[number].reason != WAITED]
        reasons = Counter(failed[number].reason for number in numbers)
        seconds = Counter(int(number / rate) for number in numbers)
        return cls(workloads, sent, reasons, tuple(outages), seconds, longest, doubt_s=doubt_s)

    @property
    def failed(self) -> int:
        """The number of failed requests."""
        return self.reasons.total()

    @property
    def worst(self) -> tuple[float, float]:
        """The begin and end of the longest outage; (0, 0) if there was none."""
        return max(self.outages, key=lambda outage: outage[1] - outage[0], default=(0.0, 0.0))

    @property
    def outage_s(self) -> float:
        """The length of the longest outage."""
        return round(self.worst[1] - self.worst[0], 3)
