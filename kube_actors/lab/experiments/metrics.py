"""The metrics of an experiment, as functions of what each seed's run measured."""

import math
import re
import statistics
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain, pairwise
from typing import Final

from attrs import Factory, evolve, frozen

from kube_actors.lab.experiments.client_counts import (
    Attempt,
    ClientCounts,
    Span,
    count_requests,
    describe_failures,
    describe_unserved,
)
from kube_actors.lab.experiments.elections import ElectionTimer
from kube_actors.lab.experiments.estimates import Estimate, mean, percentile, ratio
from kube_actors.lab.randomized import Setup


@frozen
class Sample:
    """The measurements of one run after its warm-up.

    Attributes:
        latency: The milliseconds of each request that was sent after the warm-up and got a reply.
        replies: The number of replies.
        election: The milliseconds of each election; infinite if it never ended.
        duration_s: The measured time.
        availability: The percentage of time windows without an outage, averaged over the clients.
        downtime_ms: The longest time in which no request got a reply.
        messages: The messages between nodes.
        bytes: The total size of those messages.
        clients: The outcomes of each client's requests.
        cluster: The metrics of a run on a Kubernetes cluster (``CLUSTER_METRICS``); infinite if a
            value could not be measured.
        withheld: The number of scheduled faults that found no target.
    """

    latency: Sequence[float]
    replies: int
    election: Sequence[float]
    duration_s: float
    availability: float
    downtime_ms: float
    messages: int
    bytes: int
    clients: Sequence[ClientCounts]
    cluster: Mapping[str, float] = Factory(dict)
    withheld: int = 0


def summarize(
    attempts: Iterable[Attempt],
    elections: ElectionTimer,
    setup: Setup,
    span: Span,
    messages: int,
    size: int,
) -> Sample:
    """Compute one run's latency, availability and other measurements over the period ``span``."""
    begin_s, end_s = span.begin_s, span.end_s
    by_client: list[list[Attempt]] = [[] for _ in range(setup.clients)]
    replies = []
    for attempt in attempts:
        if attempt.sent_s <= end_s:
            by_client[attempt.client].append(attempt)
        if attempt.outcome == "ok" and begin_s <= attempt.ended_s <= end_s:
            replies.append((attempt.ended_s, attempt.sent_s))
    replies.sort()
    latency = [1000 * (reply_s - sent_s) for reply_s, sent_s in replies if sent_s >= begin_s]
    # Replies that were on their way when the warm-up ended do not show that the group serves.
    times_s = [reply_s for reply_s, _ in replies] if latency else []
    served = set(map(span.window, times_s))
    gaps = list(pairwise([begin_s, *times_s, end_s]))
    if setup.rate_per_s:
        gaps = list(_waits(gaps, chain.from_iterable(by_client)))
        served = set(range(span.windows)).difference(*(span.within(*gap) for gap in gaps))
    clients = [count_requests(own, span, served, bool(setup.rate_per_s)) for own in by_client]
    return Sample(
        latency=latency,
        replies=len(times_s),
        election=elections.finish(max((sent_s for _, sent_s in replies), default=0)),
        duration_s=end_s - begin_s,
        availability=statistics.mean([client.availability for client in clients] or [0.0]),
        downtime_ms=1000 * max((later - earlier for earlier, later in gaps), default=0),
        messages=messages,
        bytes=size,
        clients=clients,
    )


def _waits(
    gaps: Iterable[tuple[float, float]], attempts: Iterable[Attempt]
) -> Iterator[tuple[float, float]]:
    """Shorten each gap between replies to the part in which a request was waiting.

    Under an open-loop load there may be no request to answer, and such idle time is not an outage.
    """
    pending = sorted(attempts, key=lambda attempt: attempt.sent_s, reverse=True)
    for earlier_s, later_s in gaps:
        while pending and pending[-1].ended_s <= earlier_s:
            pending.pop()
        if pending and pending[-1].sent_s < later_s:
            yield max(earlier_s, pending[-1].sent_s), later_s


def describe_withheld(samples: Sequence[Sample]) -> str:
    """Say in how many runs a scheduled fault found no target; "" if that never happened."""
    count = sum(sample.withheld > 0 for sample in samples)
    return f"fault withheld in {count} of {len(samples)} runs" if count else ""


Metric = Callable[[Sequence[Sample]], Estimate]

DEFAULT: Final = (
    "election_ms",
    "availability_%",
    "latency_p50_ms",
    "latency_p99_ms",
    "throughput_per_s",
    "messages_per_op",
    "bytes_per_op",
)
CLUSTER_METRICS: Final = (
    "rollout_s",
    "lost_objects",
    "split_leases",
    "pod_starts",
    "pods_min",
    "pods_max",
)
_PERCENTILE: Final = re.compile(r"(latency|election)_p([0-9]{1,2}(?:\.[0-9]{1,3})?|100)_ms")


def _quotient(total: Callable[[Sample], float], count: Callable[[Sample], float]) -> Metric:
    return lambda samples: ratio([*map(total, samples)], [*map(count, samples)])


def _at_most_100(metric: Metric) -> Metric:
    def capped(samples: Sequence[Sample]) -> Estimate:
        estimate = metric(samples)
        if estimate.high is None:
            return estimate
        return evolve(estimate, high=min(estimate.high, 100.0))

    return capped


def _of_cluster(name: str) -> Metric:
    return _quotient(lambda sample: sample.cluster[name], lambda _: 1)


def _share_of_requests(count: Callable[[ClientCounts], int]) -> Metric:
    return _at_most_100(
        _quotient(
            lambda sample: 100 * sum(map(count, sample.clients)),
            lambda sample: sum(client.ended for client in sample.clients),
        )
    )


def _completed(sample: Sample) -> int:
    return sample.replies


_METRICS: Final[Mapping[str, Metric]] = {
    "election_ms": _quotient(
        lambda sample: sum(sample.election), lambda sample: len(sample.election)
    ),
    "elections": lambda samples: mean([len(sample.election) for sample in samples]),
    "elected_%": _at_most_100(
        _quotient(
            lambda sample: 100 * sum(duration < float("inf") for duration in sample.election),
            lambda sample: len(sample.election),
        )
    ),
    "availability_%": _at_most_100(
        lambda samples: mean([sample.availability for sample in samples])
    ),
    "rejected_%": _share_of_requests(lambda client: client.rejected),
    "unanswered_%": _share_of_requests(lambda client: client.unanswered),
    "downtime_ms": lambda samples: mean([sample.downtime_ms for sample in samples]),
    "latency_ms": _quotient(lambda sample: sum(sample.latency), lambda sample: len(sample.latency)),
    "throughput_per_s": _quotient(_completed, lambda sample: sample.duration_s),
    "messages_per_op": _quotient(lambda sample: sample.messages, _completed),
    "bytes_per_op": _quotient(lambda sample: sample.bytes, _completed),
    **{name: _of_cluster(name) for name in CLUSTER_METRICS},
}


def explain_gap(name: str, samples: Sequence[Sample], is_open_loop: bool) -> str:
    """Explain why a metric has missing data, such as "never elected"; "" if it has none."""
    if not samples:
        return "every run violated"
    if name in CLUSTER_METRICS:
        unknown = sum(math.isinf(sample.cluster[name]) for sample in samples)
        why = "never finished" if name == "rollout_s" else "unreadable"
        return f"{unknown} of {len(samples)} {why}" if unknown else ""
    if name.startswith(("election_", "elected_")):
        durations = [duration for sample in samples for duration in sample.election]
        unfinished = durations.count(float("inf"))
        if unfinished == len(durations):
            return "never elected" if durations else "no election"
        return f"{unfinished} of {len(durations)} never elected" if unfinished else ""
    runs = [sample.clients for sample in samples]
    idle = sum(not sample.replies for sample in samples)
    if name == "downtime_ms":  # A run without any reply is all downtime, and hides nothing.
        hides_clients = describe_unserved([sample.clients for sample in samples if sample.replies])
        return hides_clients and describe_unserved(runs)
    if not (name.startswith("latency_") or name.endswith("_per_op")):
        return ""
    if idle == len(samples):
        return "never served"
    if idle:
        return f"{idle} of {len(samples)} never served"
    if name.endswith("_per_op"):
        return ""
    return describe_failures(runs, is_open_loop, is_brief=True)


def find_metric(name: object) -> Metric:
    """Return the metric with the given name. Raises ValueError."""
    if isinstance(name, str) and name in _METRICS:
        return _METRICS[name]
    if isinstance(name, str) and (match := _PERCENTILE.fullmatch(name)):
        field = match[1]
        percent = float(match[2])
        return lambda samples: percentile([getattr(sample, field) for sample in samples], percent)
    raise ValueError(
        f"unknown metric {name!r}; the metrics are {', '.join(_METRICS)}, and percentiles such as "
        "latency_p99_ms and election_p99.9_ms"
    )
