"""The report of a fault search: an HTML page made of blocks. Its only script filters the logs.

Every string is escaped by the templates, so callers pass plain text. A ``tone`` is a CSS class:
``good``, ``failed``, ``fault``, ``faint`` or ``quote``.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from attrs import Factory, field, frozen

from kube_actors.campaign.exemptions import exemptions_to_data
from kube_actors.campaign.finding import Finding
from kube_actors.campaign.redaction import current_redactor
from kube_actors.campaign.report import junit
from kube_actors.campaign.report.closing import accepted_lines, summary
from kube_actors.campaign.report.templates import render_template
from kube_actors.campaign.verdict import EXIT_FAILED, EXIT_PASSED, CampaignVerdict
from kube_actors.serialization import (
    check_output,
    output_kinds,
    write_output,
)

type Block = (
    str
    | Text
    | Links
    | Code
    | Log
    | Table
    | Grid
    | Timeline
    | Events
    | Columns
    | Section
    | Finding
    | Swimlanes
)
"""A part of a page. A string is a paragraph; an empty one is left out."""


def _check_relative(_: object, __: object, href: str) -> None:
    if ":" in href or href.lstrip().startswith(("/", "\\")):
        raise ValueError(f"{href!r} is not a relative path")


@frozen
class Text:
    """A paragraph or a table cell. Raises ValueError if the link ``href`` is not relative."""

    text: str
    tone: str = ""
    href: str = field(default="", validator=_check_relative)


@frozen
class Links:
    """Several links on one line."""

    links: Sequence[Text]


@frozen
class Code:
    """Preformatted text, such as a log. With ``copy``, one click selects all of it."""

    text: str
    title: str = ""
    copy: bool = False
    tone: str = ""


class LogLine(NamedTuple):
    """A line of a log in the HTML report.

    The page's log filter never hides a line whose ``tone`` (CSS class) is ``fault``.
    """

    at_s: float
    source: str
    text: str
    tone: str = ""


@frozen
class Log:
    """A filterable log excerpt, scrolled to ``anchor``. ``href`` links to all ``total`` lines."""

    title: str
    lines: Sequence[LogLine]
    anchor: int
    total: int
    href: str = field(validator=_check_relative)


@frozen
class Table:
    """A table, left out if it has no rows.

    A row with a single cell is a subheading, if the table has several columns.
    """

    head: Sequence[str]
    rows: Sequence[Sequence[str | int | Text]]


@frozen
class Grid:
    """A grid with one square for each run, which shows its text as a tooltip."""

    squares: Sequence[Text]


@frozen
class Series:
    """A step plot of (time, value) ``points``, with a red mark at each time in ``errors``."""

    title: str
    points: Sequence[tuple[float, float]]
    errors: Sequence[float] = ()


@frozen
class Lane:
    """A timeline row: ``spans`` as (begin, end, CSS class, text); ``marks`` as times by class."""

    title: str
    spans: Sequence[tuple[float, float, str, str]] = ()
    marks: Mapping[str, Sequence[float]] = Factory(dict)


@frozen
class Timeline:
    """A chart of faults, as (begin, end, description), above rows and plots on one time axis."""

    end_s: float
    faults: Sequence[tuple[float, float, str]]
    series: Sequence[Series] = ()
    lanes: Sequence[Lane] = ()
    begin_s: float = 0.0

    def share(self, at_s: float) -> float:
        """Return the position of a time on the chart's time axis, from 0 to 1."""
        return min(max((at_s - self.begin_s) / (max(self.end_s, 1) - self.begin_s), 0), 1)


@frozen
class Bar:
    """A labelled bar in a ``Swimlanes`` chart, such as one client operation.

    ``begin`` and ``end`` are indexes of the chart's ticks. ``end`` is None if the bar never ends.
    """

    begin: int
    end: int | None
    text: str
    note: str = ""
    tone: str = "operation"


@frozen
class Swimlanes:
    """A chart with named rows of bars, such as operations, over evenly spaced ``ticks``."""

    title: str
    ticks: Sequence[str]
    lanes: Mapping[str, Sequence[Bar]]


@frozen
class Event:
    """A row of the event log (``Events``) in the HTML report.

    Attributes:
        changes: The (path, old, new) of each changed field; None stands for an absent value.
        mark: A remark that points at this row.
        folded: Hide the row, with its folded neighbours, until the reader clicks.
    """

    at_s: float
    text: str
    tone: str = ""
    changes: Sequence[tuple[str, str | None, str | None]] = ()
    mark: str = ""
    folded: bool = False


@frozen
class Events:
    """An event log in two columns.

    Rows whose ``tone`` (CSS class) is ``store`` go in the right column. ``anchor`` is the HTML ID
    of the row that has a ``mark``.
    """

    head: tuple[str, str]
    rows: Sequence[Event]
    anchor: str = ""

    @property
    def groups(self) -> list[tuple[bool, list[Event]]]:
        """The rows of the event log, in groups of consecutive rows: all collapsed, or all shown."""
        return [(folded, list(rows)) for folded, rows in groupby(self.rows, lambda row: row.folded)]


@frozen
class Columns:
    """Two columns of blocks, which a narrow window shows one below the other."""

    left: Sequence[Block]
    right: Sequence[Block]


@frozen
class Section:
    """A titled section of the HTML report.

    ``anchor`` is its HTML ID, for links. A ``folded`` section is collapsed until it is clicked.
    """

    title: str
    blocks: Sequence[Block]
    anchor: str = ""
    folded: bool = False
    tone: str = ""


def _has_log(blocks: Sequence[Block]) -> bool:
    return any(
        isinstance(block, Log) or (isinstance(block, Section) and _has_log(block.blocks))
        for block in blocks
    )


@frozen
class Report:
    """An HTML report: the ``verdict``, then ``blocks``, then what was excused and covered."""

    title: str
    verdict: CampaignVerdict
    blocks: Sequence[Block] = ()
    command: str = ""
    facts: Mapping[str, str] = Factory(dict)

    def render(self) -> str:
        """Return the page as HTML."""
        verdict = self.verdict
        error = Code(verdict.error, "The error") if verdict.error else ""
        untested = Section("Not tested", verdict.untested, tone="warning")
        blocks = [
            error,
            untested if verdict.untested else "",
            *self.blocks,
            *_closing_sections(verdict),
        ]
        return render_template(
            "report.html",
            title=self.title,
            report=self,
            summary=summary(verdict),
            tone={EXIT_PASSED: "good", EXIT_FAILED: "bad"}.get(verdict.exit_code, "mild"),
            blocks=blocks,
            has_log=_has_log(blocks),
        )

    def write(self, directory: Path, suite: str = "") -> Path:
        """Write ``report.html`` and ``junit.xml``, and return the page's path. Raises OSError."""
        check_output(directory / "report.html", output_kinds.PAGE)
        report = current_redactor().data(self)
        cases = junit.render(suite or report.title, report.verdict)
        write_output(directory / "junit.xml", cases, output_kinds.JUNIT)
        return write_output(directory / "report.html", report.render(), output_kinds.PAGE)


def _closing_sections(verdict: CampaignVerdict) -> Iterator[Section]:
    if verdict.accepted:
        yield Section("Accepted findings", accepted_lines(verdict), folded=True)
    if verdict.not_measured:
        yield Section("Not measured", verdict.not_measured, tone="warning")
    if verdict.notes:
        yield Section("Notes on the runs and the machine", verdict.notes, folded=True)
    rows: list[Sequence[str | Text]] = [
        (row["name"], row["reason"], ", ".join(row["subjects"]))
        for row in exemptions_to_data(verdict.exemptions)
    ]
    if rows:
        table = Table(("exemption", "reason", "needed for"), rows)
        yield Section("Exemptions", [table], folded=True)
