"""The results of an experiment, as a table, CSV, JSON and a plot."""

import csv
import io
import json
import math
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from attrs import Factory, asdict, field, frozen

from kube_actors._base.invariants import Violation
from kube_actors.lab.experiments.client_counts import ClientCounts
from kube_actors.lab.experiments.estimates import Estimate
from kube_actors.lab.experiments.plots import draw
from kube_actors.serialization import printable


@frozen
class Row:
    """The results for one combination of an experiment's settings, over all seeds.

    Attributes:
        labels: This combination's value for each setting that the experiment varies.
        metrics: The estimate of each metric.
        samples: All values of ``election_cdf`` and ``latency_cdf``, sorted, in milliseconds.
        violations: The violation of each failing seed.
        notes: Why a metric or a distribution lacks data, such as ``never elected``.
        store: On a cluster, ``default store`` or ``lab protocol NAME``; otherwise empty.
        clients: The outcomes of each client's requests, over all runs without a violation.
        failed_requests: A summary of the clients' failures; empty if they are negligible.
        withheld_faults: Says in how many runs a scheduled fault found no target, if in any.
    """

    labels: Mapping[str, str]
    metrics: Mapping[str, Estimate]
    samples: Mapping[str, Sequence[float]] = field(factory=dict, repr=False)
    violations: Mapping[int, Violation] = Factory(dict)
    notes: Mapping[str, str] = Factory(dict)
    store: str = ""
    clients: Sequence[ClientCounts] = field(default=(), repr=False)
    failed_requests: str = ""
    withheld_faults: str = ""


@frozen
class Results:
    """An experiment's results: one ``Row`` per combination of settings, over ``seeds`` runs.

    ``plotted`` names the metrics that the plot shows, one in each panel.
    """

    title: str
    seeds: int
    rows: Sequence[Row]
    plotted: Sequence[str] = ()

    def _text_columns(self, row: Row) -> dict[str, str]:
        """Return the text columns that follow the metrics in a table, such as ``failed_requests``.

        A column that is empty in every row is left out.
        """
        columns = {
            "failed_requests": "failed_requests",
            "withheld_faults": "withheld_faults",
            "measured_on": "store",
        }
        return {
            column: getattr(row, name)
            for column, name in columns.items()
            if any(getattr(other, name) for other in self.rows)
        }

    def to_table(self) -> str:
        """Return an aligned Markdown table with each value and its confidence interval."""
        first = self.rows[0]
        lines = [[*map(printable, first.labels), *first.metrics, *self._text_columns(first)]]
        for row in self.rows:
            cells = [_marked_cell(row, name) for name in row.metrics]
            texts = [text or "-" for text in self._text_columns(row).values()]
            lines.append([*map(printable, row.labels.values()), *cells, *texts])
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        lines.insert(1, ["-" * width for width in widths])
        return "\n".join(
            f"| {' | '.join(map(str.ljust, line, widths, strict=False))} |" for line in lines
        )

    def to_csv(self) -> str:
        """Return CSV with the columns NAME, NAME_low and NAME_high for each metric.

        The columns ``failed_requests`` and ``withheld_faults`` follow, unless they are empty in
        every row. For runs on a Kubernetes cluster, the last column is ``measured_on``, which names
        the cluster's store.
        """
        text = io.StringIO()
        first = self.rows[0]
        writer = csv.writer(text, lineterminator="\n")
        columns = [name + suffix for name in first.metrics for suffix in ("", "_low", "_high")]
        columns += self._text_columns(first)
        writer.writerow(map(_escape_formula, [*first.labels, "seeds", "violations", *columns]))
        for row in self.rows:
            values = [
                value
                for metric in row.metrics.values()
                for value in (metric.value, metric.low, metric.high)
            ]
            labels = map(_escape_formula, row.labels.values())
            texts = self._text_columns(row).values()
            writer.writerow([*labels, self.seeds, len(row.violations), *values, *texts])
        return text.getvalue()

    def to_json(self) -> str:
        """Return JSON with each row's labels, metrics, violations and clients."""
        rows = [
            {
                "labels": dict(row.labels),
                "metrics": {name: asdict(metric) for name, metric in row.metrics.items()},
                "violations": [
                    {"seed": seed, **asdict(violation)}
                    for seed, violation in row.violations.items()
                ],
                "notes": {name: note for name, note in row.notes.items() if name in row.metrics},
                "failed_requests": row.failed_requests,
                "withheld_faults": row.withheld_faults,
                "clients": [asdict(client) for client in row.clients],
                **({"store": row.store} if row.store else {}),
            }
            for row in self.rows
        ]
        data = {"format": 1, "title": self.title, "seeds": self.seeds, "rows": rows}
        return json.dumps(data, indent=2, allow_nan=False) + "\n"

    def plot(self, path: str | Path) -> None:
        """Write the plot in the format that the file's suffix names, such as SVG, PNG or PDF.

        Raises:
            DependencyError: matplotlib, the extra ``plots``, is not installed.
            ValueError: matplotlib does not know the suffix.
        """
        labels = [list(row.labels.values()) for row in self.rows]
        first = self.rows[0]
        data = {
            name: [
                ({**row.samples, **row.metrics}[name], row.notes.get(name, "")) for row in self.rows
            ]
            for name in (*first.samples, *first.metrics)
        }
        panels = list(dict.fromkeys(self.plotted or first.metrics))
        draw(Path(path), self.title, list(first.labels), labels, panels, data)


def _marked_cell(row: Row, name: str) -> str:
    """Format a metric for the table, marked "(partial)" if failures may make it misleading.

    That is so if the value leaves out failed requests, or clients that never got a reply.
    """
    estimate = row.metrics[name]
    is_partial = name.startswith(("latency_", "downtime_")) and name in row.notes
    mark = " (partial)" if is_partial and estimate.value is not None else ""
    return _cell(estimate, row.notes.get(name, "-")) + mark


def _cell(estimate: Estimate, missing: str) -> str:
    """Format an estimate as ``value [low, high]``, with ``?`` for an unknown bound."""
    if estimate.value is None:
        return missing
    # Three significant digits, with at most four decimals.
    digits = min(max(2 - math.floor(math.log10(estimate.value)), 0), 4) if estimate.value else 0
    value, low, high = (
        "?" if number is None else f"{number:.{digits}f}"
        for number in (estimate.value, estimate.low, estimate.high)
    )
    if estimate.low is None and estimate.high is None:
        return f"{value} [?]"
    if low == high == value:
        return value
    return f"{value} [{low}, {high}]"


def _escape_formula(text: str) -> str:
    """Escape text so that a spreadsheet never reads it as a formula, with any delimiter."""
    if re.fullmatch(r"[+-]?[0-9.]+(e[+-]?[0-9]+)?", text):
        return text
    return re.sub(r"""(^|[;\t\r\n])(?=[\s"]*[=+@-])""", r"\1'", text)
