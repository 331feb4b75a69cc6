"""The results of an experiment, as a table, CSV, JSON and a plot."""

import csv
import io
import json
import math
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from attrs import Factory, asdict, field, frozen

from kube_actors.invariants import Violation
from kube_actors.lab.experiments.estimates import Estimate
from kube_actors.lab.experiments.plots import draw


@frozen
class Row:
    """The results for one combination of an experiment's settings, over all seeds.

    Attributes:
        labels: The point's value on each axis of the sweep.
        metrics: The estimate of each metric.
        samples: All values of ``election_cdf`` and ``latency_cdf``, sorted, in milliseconds.
        violations: The violation of each seed that had one.
        notes: Why a metric or a distribution lacks data, such as ``never elected``.
        store: On a cluster, ``default store`` or ``lab protocol NAME``; otherwise empty.
    """

    labels: Mapping[str, str]
    metrics: Mapping[str, Estimate]
    samples: Mapping[str, Sequence[float]] = field(factory=dict, repr=False)
    violations: Mapping[int, Violation] = Factory(dict)
    notes: Mapping[str, str] = Factory(dict)
    store: str = ""


@frozen
class Results:
    """An experiment's results: one ``Row`` per combination of settings, over ``seeds`` runs.

    ``plotted`` names the panels of the plot.
    """

    title: str
    seeds: int
    rows: Sequence[Row]
    plotted: Sequence[str] = ()

    def _store_column(self, text: str) -> list[str]:
        """Return a cell of the last column, which only experiments on a cluster have."""
        return [text] if any(row.store for row in self.rows) else []

    def to_table(self) -> str:
        """Return an aligned Markdown table with each value and its confidence interval."""
        lines = [[*self.rows[0].labels, *self.rows[0].metrics, *self._store_column("measured_on")]]
        for row in self.rows:
            cells = [_cell(value, row.notes.get(name, "-")) for name, value in row.metrics.items()]
            lines.append([*row.labels.values(), *cells, *self._store_column(row.store or "-")])
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        lines.insert(1, ["-" * width for width in widths])
        return "\n".join(f"| {' | '.join(map(str.ljust, line, widths))} |" for line in lines)

    def to_csv(self) -> str:
        """Return CSV with the columns NAME, NAME_low and NAME_high for each metric.

        On a cluster, the last column is ``measured_on``, the row's ``store``.
        """
        text = io.StringIO()
        first = self.rows[0]
        writer = csv.writer(text, lineterminator="\n")
        columns = [name + suffix for name in first.metrics for suffix in ("", "_low", "_high")]
        columns += self._store_column("measured_on")
        writer.writerow(map(_escape_formula, [*first.labels, "seeds", "violations", *columns]))
        for row in self.rows:
            values = [
                value
                for metric in row.metrics.values()
                for value in (metric.value, metric.low, metric.high)
            ]
            labels = map(_escape_formula, row.labels.values())
            store = self._store_column(row.store)
            writer.writerow([*labels, self.seeds, len(row.violations), *values, *store])
        return text.getvalue()

    def to_json(self) -> str:
        """Return JSON with each row's labels, metrics and violations."""
        rows = [
            {
                "labels": dict(row.labels),
                "metrics": {name: asdict(metric) for name, metric in row.metrics.items()},
                "violations": [
                    {"seed": seed, **asdict(violation)}
                    for seed, violation in row.violations.items()
                ],
                "notes": {name: note for name, note in row.notes.items() if name in row.metrics},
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
        panels = {
            name: [
                ({**row.samples, **row.metrics}[name], row.notes.get(name, "")) for row in self.rows
            ]
            for name in self.plotted or self.rows[0].metrics
        }
        draw(Path(path), self.title, list(self.rows[0].labels), labels, panels)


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
    """Keep a spreadsheet from reading text as a formula, wherever it may split the line."""
    if re.fullmatch(r"[+-]?[0-9.]+(e[+-]?[0-9]+)?", text):
        return text
    return re.sub(r"""(^|[;\t\r\n])(?=[\s"]*[=+@-])""", r"\1'", text)
