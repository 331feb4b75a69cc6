"""Lays out a figure of lines, bars with confidence intervals, and cumulative distributions."""

import io
import math
from collections.abc import Iterator, Mapping, Sequence
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from kube_actors._base.dependencies import require_extra
from kube_actors.lab.experiments.estimates import Estimate
from kube_actors.lab.experiments.line_plots import VERSUS, draw_lines, numeric_axis
from kube_actors.lab.experiments.plot_files import METADATA, replaceable_plot
from kube_actors.serialization import is_stream, write_output

_POINTS_MAX: Final = 150
_WIDTH_IN: Final = 7.5
_STYLE: Final = {
    "font.size": 9,
    "pdf.fonttype": 42,  # Publishers refuse the default, Type 3.
    "svg.fonttype": "none",
    "svg.hashsalt": "lab",
    "text.parse_math": False,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.axisbelow": True,
    "grid.color": "#e4e4e4",
    "legend.frameon": False,
}


def draw(
    path: Path,
    title: str,
    axes: Sequence[str],
    labels: Sequence[Sequence[str]],
    panels: Sequence[str],
    data: Mapping[str, Sequence[Any]],
) -> None:
    """Write a figure of an experiment's results.

    Estimates are drawn as lines if a varied setting is numeric or a panel plots one metric against
    another, and otherwise as bars. Samples are drawn as cumulative distributions.

    For each of ``labels``, ``data`` has an ``Estimate`` or sorted samples, and a note on missing
    data.
    """
    require_extra("plots", "a plot", "matplotlib")
    along = numeric_axis(axes, labels)
    shown = {name: data[name.partition(VERSUS)[0]] for name in panels}
    estimates = {name for name, values in shown.items() if isinstance(values[0][0], Estimate)}
    lines = {name for name in estimates if along is not None or VERSUS in name}
    parts = list(_parts(axes, labels, shown))
    columns = 2 if len(parts) == 4 else min(len(parts), 3)
    rows = math.ceil(len(parts) / columns)
    bars = len(labels) if estimates - lines else 0
    with import_module("matplotlib").rc_context(_STYLE):
        height_in = max(2.8 if rows == 1 else 2.4 if lines else 1.8, 0.2 * bars + 1.2)
        size = (_WIDTH_IN, rows * height_in)
        figure = import_module("matplotlib.figure").Figure(size, layout="constrained")
        figure.suptitle(title)
        legend: dict[str, Any] = {}
        for index, (name, heading, panel_labels, values) in enumerate(parts):
            panel = figure.add_subplot(rows, columns, index + 1)
            if name in lines:
                legend |= draw_lines(panel, name, axes, labels, data)
                continue
            if name in estimates:
                _bars(panel, name, labels, values, is_first=index % columns == 0)
                panel.set_ylabel(axes[0] if index % columns == 0 else "")
            else:
                _distributions(panel, name, panel_labels, values)
                panel.set_title(heading, size=9)
            handles, texts = panel.get_legend_handles_labels()
            if len(axes) > 1 and not lines:
                legend = dict(zip(texts, handles, strict=True))
            elif handles:  # The colours of this panel are its own.
                entries = dict(zip(texts, handles, strict=True))
                heading = ", ".join(axes[1:] or axes)
                panel.legend(entries.values(), entries, title=heading, loc="center right")
        if legend:
            series = [axis for at, axis in enumerate(axes) if at != (along if lines else 0)]
            placement = {
                "loc": "outside lower center",
                "ncols": len(legend) if len(legend) <= 4 else 3,
            }
            figure.legend(legend.values(), legend, title=", ".join(series), **placement)
        suffix = path.suffix[1:].lower() or "png"
        content = io.BytesIO()
        figure.savefig(content, format=suffix, metadata=METADATA.get(suffix))
    named = path if path.suffix or is_stream(path) else path.with_suffix(".png")
    write_output(named, content.getvalue(), replaceable_plot(named))


def _parts(
    axes: Sequence[str], labels: Sequence[Sequence[str]], panels: Mapping[str, Sequence[Any]]
) -> Iterator[tuple[str, str, Sequence[Sequence[str]], Sequence[Any]]]:
    """Yield (metric, heading, labels, values) for each panel of the figure.

    If the experiment varies several settings, a distribution gets a panel for each value of the
    first setting.
    """
    for name, values in panels.items():
        if isinstance(values[0][0], Estimate) or len(axes) == 1:
            yield name, "", labels, values
            continue
        for group in dict.fromkeys(label[0] for label in labels):
            rows = [index for index, label in enumerate(labels) if label[0] == group]
            heading = f"{axes[0]}: {group}"
            yield name, heading, [labels[row][1:] for row in rows], [values[row] for row in rows]


def _bars(
    panel: Any,
    name: str,
    labels: Sequence[Sequence[str]],
    values: Sequence[tuple[Estimate, str]],
    is_first: bool,
) -> None:
    """Draw a group of bars per value of the first varied setting; colours show the others."""
    groups = list(dict.fromkeys(label[0] for label in labels))
    series = list(dict.fromkeys(", ".join(label[1:]) for label in labels))
    height = 0.8 / len(series)
    for label, (estimate, note) in zip(labels, values, strict=True):
        colour = series.index(", ".join(label[1:]))
        y = groups.index(label[0]) - 0.4 + height * (colour + 0.5)
        value = estimate.value or 0
        low, high = (value if end is None else end for end in (estimate.low, estimate.high))
        lacks_interval = estimate.low is None and estimate.high is None
        panel.barh(y, value, height * 0.9, color=f"C{colour}", label=series[colour] or None)
        if high > low:
            panel.plot([low, high], [y, y], color="black", linewidth=1)
        if estimate.value is None:
            _mark_missing(panel, y, height * 0.9, f"C{colour}", note)
            continue
        text = f"{value:.3g}" if value < 100 else f"{value:,.0f}"
        if note:
            text += f" ({note})"
        if value and lacks_interval:
            text += " (too few runs)"
        panel.annotate(text, (high, y), (3, 0), textcoords="offset points", va="center", size=8)
    panel.set_yticks(range(len(groups)), groups if is_first else [""] * len(groups))
    panel.set_ylim(len(groups) - 0.5, -0.5)
    panel.set_xlim(0, panel.get_xlim()[1] * 1.15)
    panel.set_xlabel(name)
    panel.locator_params("x", nbins=5)
    panel.grid(axis="x")


def _mark_missing(panel: Any, y: float, height: float, colour: str, note: str) -> None:
    """Draw a hatched full-width bar for a series without a value.

    Drawing no bar would make the failed series look like the best result.
    """
    if note != "no election":
        style = {"fill": False, "hatch": "////", "edgecolor": colour, "linewidth": 0}
        panel.axhspan(y - height / 2, y + height / 2, **style)
    box = {"facecolor": "white", "linewidth": 0, "pad": 0.5}
    placement = {"transform": panel.get_yaxis_transform(), "ha": "center", "va": "center"}
    panel.text(0.5, y, note or "no data", size=8, bbox=box, **placement)


def _distributions(
    panel: Any,
    name: str,
    labels: Sequence[Sequence[str]],
    values: Sequence[tuple[Sequence[float], str]],
) -> None:
    """Draw the cumulative distribution of each series of sorted samples.

    A series' note on missing data is printed in the panel.

    Infinite samples count towards the total but are not drawn, so their curve ends below 100%.
    """
    notes = []
    for label, (samples, note) in zip(labels, values, strict=True):
        finite = [value for value in samples if value < math.inf]
        step = max(len(finite) // _POINTS_MAX, 1)
        ranks = sorted({*range(0, len(finite), step), len(finite) - 1} - {-1})
        percents = [100 * (rank + 1) / len(samples) for rank in ranks]
        (line,) = panel.plot([finite[rank] for rank in ranks], percents, label=", ".join(label))
        if note:
            notes.append((f"{', '.join(label)}: {note}", line.get_color()))
        if not finite and note.startswith("never"):
            dashes = (3 * len(notes), (3, 6))
            panel.axhline(0, color=line.get_color(), linestyle=dashes, clip_on=False, zorder=3)
    for index, (text, colour) in enumerate(reversed(notes)):
        placement = {"xycoords": "axes fraction", "textcoords": "offset points", "ha": "right"}
        panel.annotate(text, (1, 0), (-3, 6 + 10 * index), color=colour, size=8, **placement)
    panel.set_xlabel("latency (ms)" if name == "latency_cdf" else "election time (ms)")
    panel.set_ylabel("cumulative %")
    panel.set_xlim(left=0)
    panel.set_ylim(0, 101)
    panel.grid()
