"""Prometheus metrics: counters, gauges and histograms in the text exposition format.

An update costs a dict lookup and an addition; a scrape is linear in its output. Names, types and
labels follow the Kubernetes component or etcd where the meaning is the same. Each component is an
actor with its own metrics, which are scraped by calling it with ``ReadMetrics``.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping
from math import inf

from kube_actors.actor.message import Blob, message
from kube_actors.actor.process_metrics import HELP_TEXTS, read_process_metrics

SECONDS = (0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
Labels = tuple[tuple[str, str], ...]


@message("metrics.read")
class ReadMetrics:
    """Request for a component's metrics; the reply is ``MetricsText``."""


@message("metrics.text")
class MetricsText:
    """Metrics in the Prometheus text format 0.0.4."""

    text: Blob


class Histogram:
    """Counts of observations in fixed buckets; ``bounds`` are their upper ends."""

    __slots__ = ("bounds", "counts", "sum")

    def __init__(self, bounds: tuple[float, ...] = SECONDS) -> None:
        self.bounds = bounds
        self.counts = [0] * (len(bounds) + 1)
        self.sum = 0.0

    def observe(self, value: float) -> None:
        """Record one observation."""
        self.counts[bisect_left(self.bounds, value)] += 1
        self.sum += value

    def lines(self, name: str, labels: Labels) -> Iterable[str]:
        """Yield the histogram's bucket, sum and count lines."""
        total = 0
        for bound, count in zip((*self.bounds, inf), self.counts, strict=True):
            total += count
            upper_bound = "+Inf" if bound == inf else f"{bound:g}"
            yield f"{name}_bucket{_format_labels((*labels, ('le', upper_bound)))} {total}"
        yield f"{name}_sum{_format_labels(labels)} {self.sum!r}"
        yield f"{name}_count{_format_labels(labels)} {total}"


class Metrics:
    """Metrics registry of one component; ``meanings`` maps each metric name to its HELP text.

    Series are created on first use. Every scrape also includes the ``process_*`` metrics.
    """

    def __init__(self, meanings: Mapping[str, str]) -> None:
        self._help_texts = meanings
        self._counters: dict[str, dict[Labels, float]] = {}
        self._gauges: dict[str, dict[Labels, float]] = {}
        self._histograms: dict[str, dict[Labels, Histogram]] = {}
        self.before: dict[str, Callable[[], None]] = {}
        """Collectors called before each scrape to copy in external counts, keyed by owner."""

    def count(self, name: str, labels: Labels = (), amount: float = 1) -> None:
        """Increment a counter by ``amount``, creating the series if it does not exist."""
        series = self._counters.setdefault(name, {})
        series[labels] = series.get(labels, 0) + amount

    def counted(self, name: str, total: float, labels: Labels = ()) -> None:
        """Set a counter to a total that is maintained elsewhere."""
        self._counters.setdefault(name, {})[labels] = total

    def gauge(self, name: str, value: float, labels: Labels = ()) -> None:
        """Set a gauge."""
        self._gauges.setdefault(name, {})[labels] = value

    def forget(self, name: str) -> None:
        """Remove all gauge and counter series of a metric, to drop stale labels."""
        self._gauges.pop(name, None)
        self._counters.pop(name, None)

    def histogram(
        self, name: str, labels: Labels = (), bounds: tuple[float, ...] = SECONDS
    ) -> Histogram:
        """Return the histogram of one series; hot paths can keep the reference."""
        series = self._histograms.setdefault(name, {})
        histogram = series.get(labels)
        if histogram is None:
            histogram = series[labels] = Histogram(bounds)
        return histogram

    def put(self, name: str, histogram: Histogram, labels: Labels = ()) -> None:
        """Expose a histogram that is maintained elsewhere."""
        self._histograms.setdefault(name, {})[labels] = histogram

    def observe(self, name: str, value: float, labels: Labels = ()) -> None:
        """Add an observation in seconds to a histogram."""
        self.histogram(name, labels).observe(value)

    def exposition(self) -> str:
        """Return every series in Prometheus' text format 0.0.4."""
        for collect in list(self.before.values()):
            collect()
        for name, value in read_process_metrics():
            if name.endswith("_total"):
                self.counted(name, value)
            else:
                self.gauge(name, value)
        lines: list[str] = []
        for kind, families in (("counter", self._counters), ("gauge", self._gauges)):
            for name, series in sorted(families.items()):
                lines += self._header_lines(name, kind)
                lines.extend(
                    f"{name}{_format_labels(labels)} {value}"
                    for labels, value in sorted(series.items())
                )
        for name, histograms in sorted(self._histograms.items()):
            lines += self._header_lines(name, "histogram")
            for labels, histogram in sorted(histograms.items(), key=lambda item: item[0]):
                lines.extend(histogram.lines(name, labels))
        return "\n".join(lines) + "\n"

    def _header_lines(self, name: str, kind: str) -> tuple[str, str]:
        help_text = HELP_TEXTS.get(name) or self._help_texts[name]
        return f"# HELP {name} {help_text}", f"# TYPE {name} {kind}"

    def message(self) -> MetricsText:
        """Return the current metrics as an actor message, to answer a scrape request."""
        return MetricsText(Blob(self.exposition().encode()))


def read_help_texts(table: str) -> dict[str, str]:
    """Parse a table of metric HELP texts; each line has a name, a space and the text."""
    help_texts = {}
    for line in table.split("\n"):
        name, _, text = line.partition(" ")
        help_texts[name] = text.strip()
    return help_texts


def _format_labels(labels: Labels) -> str:
    if not labels:
        return ""
    return "{" + ",".join(f'{name}="{_escape(value)}"' for name, value in labels) + "}"


_ESCAPES: Mapping[int, str] = {ord("\\"): "\\\\", ord('"'): '\\"', ord("\n"): "\\n"}


def _escape(value: str) -> str:
    return value.translate(_ESCAPES)
