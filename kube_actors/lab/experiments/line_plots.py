"""Draws estimates as lines with confidence intervals, over a numeric axis or another metric."""

import math
import re
from collections.abc import Mapping, Sequence
from importlib import import_module
from itertools import pairwise
from typing import Any, Final

from kube_actors.lab.experiments.estimates import Estimate
from kube_actors.serialization import Malformed, in_unit

VERSUS: Final = " vs "
"""Separates the metrics on the y and the x axis in the name of a panel."""
_MARKERS: Final = "osD^vP<"
_LOG_RATIO_MIN: Final = 50
_UNITS: Final = {
    "_per_s": "1/s",
    "_ms": "ms",
    "_s": "s",
    "_%": "%",
    "_ticks": "ticks",
}
_AXIS_LABELS: Final = {
    "rate_per_s": "offered load (requests/s)",
    "throughput_per_s": "throughput (replies/s)",
    "messages_per_op": "messages per reply",
    "bytes_per_op": "bytes per reply",
    "elections": "elections per run",
    "reads": "reads (share of requests)",
    "cas": "compare-and-set (share of requests)",
}

Noted = tuple[Estimate, str]
"""An estimate of a metric, and a note on any data that is missing from it."""


def axis_label(name: str) -> str:
    """Return a metric or a setting in words, with its unit: ``latency p50 (ms)``."""
    if name in _AXIS_LABELS:
        return _AXIS_LABELS[name]
    for suffix, unit in _UNITS.items():
        if name.endswith(suffix):
            return f"{name.removesuffix(suffix).replace('_', ' ')} ({unit})"
    return name.replace("_", " ")


def _number(axis: str, label: str) -> float:
    """Parse a setting's value, such as ``5`` or ``1s``, in its plot axis's unit; else NaN."""
    unit = "share" if axis in ("reads", "cas") else axis.rpartition("_")[2]
    try:
        return float(label)
    except ValueError:
        try:
            return float(in_unit(label, unit)) if unit in ("ms", "s", "share") else math.nan
        except Malformed:
            return math.nan


def numeric_axis(axes: Sequence[str], labels: Sequence[Sequence[str]]) -> int | None:
    """Choose the x axis: return the index of the varied numeric setting with the most values.

    Returns None if no numeric setting has at least two values.
    """
    sizes = {}
    for index, axis in enumerate(axes):
        numbers = {_number(axis, label[index]) for label in labels}
        if len(numbers) > 1 and all(map(math.isfinite, numbers)):
            sizes[index] = len(numbers)
    return max(sizes, key=sizes.__getitem__, default=None)


def draw_lines(
    panel: Any,
    name: str,
    axes: Sequence[str],
    labels: Sequence[Sequence[str]],
    metrics: Mapping[str, Sequence[Noted]],
) -> dict[str, Any]:
    """Plot a metric against the numeric setting that an experiment varies; return the legend.

    Each combination of the other settings gets its own line. If ``name`` has the form ``Y vs X``,
    the x axis shows the metric X instead of the setting.
    """
    y_name, _, x_name = name.partition(VERSUS)
    along = numeric_axis(axes, labels)
    numbers = [0 if along is None else _number(axes[along], label[along]) for label in labels]
    xs = metrics[x_name] if x_name else [(Estimate(number), "") for number in numbers]
    series = [", ".join(text for at, text in enumerate(label) if at != along) for label in labels]
    legend: dict[str, Any] = {}
    marks: dict[str, Any] = {}
    for index, text in enumerate(dict.fromkeys(series)):
        rows = [row for row, other in enumerate(series) if other == text]
        points = [(xs[row], metrics[y_name][row]) for row in sorted(rows, key=numbers.__getitem__)]
        legend[text] = _line(panel, points, index, marks)
    if x_name:
        panel.set_xlim(left=0)
    else:
        assert along is not None
        x_name = axes[along]
        _scale_x(panel, numbers)
    _scale_y(panel, y_name, [y.value for y, _ in metrics[y_name] if y.value is not None])
    panel.set_xlabel(axis_label(x_name))
    panel.set_ylabel(axis_label(y_name))
    panel.grid()
    return {text: line for text, line in legend.items() if text} | marks


def _line(
    panel: Any, points: Sequence[tuple[Noted, Noted]], index: int, marks: dict[str, Any]
) -> Any:
    """Draw one line of a plot; add legend entries to ``marks`` for points with incomplete data.

    A point with a note on missing data is hollow, and a point whose interval lacks a bound has a
    question mark. A point without a value breaks the line and gets a cross near the top edge, to
    show the failure.
    """
    style = {"color": f"C{index}", "marker": _MARKERS[index % len(_MARKERS)], "markersize": 4}
    height = 1 - 0.04 * (index % 5)  # Keeps the crosses of different series apart.
    pairs = [(x.value, y.value) for (x, _), (y, _) in points]
    columns = (
        [math.nan if at is None else at for at in column] for column in zip(*pairs, strict=True)
    )
    (line,) = panel.plot(*columns, linewidth=1.2, **style)
    proxy = import_module("matplotlib.lines").Line2D
    bar = {"color": style["color"], "linewidth": 0.8, "markersize": 4}
    for (x, x_note), (y, y_note) in points:
        note = y_note or x_note
        if x.value is None or y.value is None:
            edge = {"transform": panel.get_xaxis_transform(), "clip_on": False}
            panel.plot([x.value or 0], [height], marker="x", color=style["color"], **edge)
            marks[f"no value: {_cause(note)}"] = proxy([], [], color="black", marker="x", ls="")
            continue
        if y.low != y.high:
            panel.plot([x.value] * 2, _interval(y, y.value), marker="_", **bar)
        if x.low != x.high:
            panel.plot(_interval(x, x.value), [y.value] * 2, marker="|", **bar)
        if y.low is None or y.high is None:
            panel.annotate("?", (x.value, y.value), (-8, 2), textcoords="offset points", size=8)
            marks["?: too few runs for an interval"] = proxy([], [], ls="")
        if note:
            panel.plot([x.value], [y.value], markerfacecolor="white", **style | {"markersize": 5})
            hollow = proxy([], [], color="black", marker="o", markerfacecolor="white", ls="")
            marks[f"partial: {_cause(note)}"] = hollow
    return line


def _interval(estimate: Estimate, value: float) -> list[float]:
    return [value if end is None else end for end in (estimate.low, estimate.high)]


def _cause(note: str) -> str:
    """Strip the numbers from a data point's note, so that many points share a legend entry."""
    if "%" in note:
        return "requests failed"
    return re.sub(r"^(up to )?\d+ of \d+ | in \d+ of \d+ runs", "", note) or "no data"


def _scale_x(panel: Any, numbers: Sequence[float]) -> None:
    values = sorted(set(numbers))
    if values[0] > 0 and values[-1] >= _LOG_RATIO_MIN * values[0]:
        panel.set_xscale("log")
        panel.xaxis.set_major_formatter("{x:g}")
    elif len(values) <= 6 and len({later - x for x, later in pairwise(values)}) == 1:
        panel.set_xticks(values, [f"{value:g}" for value in values])
    else:
        panel.locator_params("x", nbins=5, integer=all(value % 1 == 0 for value in values))


def _scale_y(panel: Any, name: str, values: Sequence[float]) -> None:
    is_time = name.endswith("_ms") and min(values, default=0) > 0
    if not values:
        panel.set_yticks([])
    elif is_time and max(values) >= _LOG_RATIO_MIN * min(values):
        panel.set_yscale("log")
        panel.yaxis.set_major_formatter("{x:g}")
    else:
        panel.set_ylim(0, 105 if name.endswith("_%") else 1.08 * panel.get_ylim()[1])
