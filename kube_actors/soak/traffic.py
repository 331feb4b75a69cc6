"""The figures of the requests to one Service: failures by reason, and outages. Pure."""

from collections import Counter
from collections.abc import Mapping
from itertools import groupby
from typing import Final, NamedTuple

from attrs import frozen

NO_ENDPOINT: Final = "found no ready pod"
NODE_DOWN: Final = "went to a dead node"
STOPPED: Final = "went to a stopped pod"
NOT_LISTENING: Final = "were refused by a running pod"
TIMED_OUT: Final = "timed out"
RESET: Final = "were reset"


class Failure(NamedTuple):
    """Why a request failed, and among how many endpoints it was balanced."""

    reason: str
    endpoints: int


@frozen
class Traffic:
    """The requests of one run to a Service, a probe or a workload.

    Attributes:
        workloads: The names of the workloads that serve them.
        reasons: The number of failed requests by reason.
        outages: The begin and end of each period in which requests to every endpoint failed.
        failures: The number of failed requests in each second that has any.
        outage_reasons: The part of ``reasons`` that falls in the longest outage.
        endpoints: The number of pods that served them before the faults.
    """

    workloads: tuple[str, ...]
    sent: int
    reasons: Counter[str]
    outages: tuple[tuple[float, float], ...]
    failures: Mapping[int, int]
    outage_reasons: Counter[str]
    endpoints: int = 0

    @classmethod
    def of(
        cls, workloads: tuple[str, ...], sent: int, rate: float, failed: Mapping[int, Failure]
    ) -> "Traffic":
        """Summarize requests that were sent round-robin; ``failed`` is keyed by their numbers."""
        streaks, numbers = [], sorted(failed)
        for _, pairs in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]):
            streak = [number for _, number in pairs]
            if len(streak) >= min(failed[number].endpoints for number in streak):
                streaks.append(streak)
        outages = [(streak[0] / rate, (streak[-1] + 1) / rate) for streak in streaks]
        longest = Counter(failed[number].reason for number in max(streaks, key=len, default=[]))
        reasons = Counter(failed[number].reason for number in numbers)
        seconds = Counter(int(number / rate) for number in numbers)
        return cls(workloads, sent, reasons, tuple(outages), seconds, longest)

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


def seconds(duration_s: float) -> str:
    """Format a duration, with a decimal only if it is short."""
    return f"{round(duration_s, 1 if duration_s < 10 else 0):g} s"
