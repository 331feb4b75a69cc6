"""``Outcome``: all runs of a chaos test, and how far its search came."""

from enum import Enum

from attrs import Factory, define

from kube_actors.campaign import Ending
from kube_actors.chaos.plan import PointQueue
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row, worst_rows


class Stage(Enum):
    """A part of the search. The value is the plural noun for its runs."""

    SWEEP = "runs of the sweep"
    POINTS = "points on the disk"
    SEEDS = "seeds"


@define
class Outcome:
    """What a search has found so far. The search fills it in, and the reports only read it.

    Attributes:
        rows: The table of weaknesses, once all runs are made.
        planned: The number of runs that each stage was to make; 0 if that is unknown.
        cut_stage: The stage that the time limit cut short, if any.
        points: The points among the operations on the disk, if the search came that far.
        warnings: Warnings about the options, which concern no single run.
        untested: What the search as a whole was asked to test, and did not.
        ending: Until the search reaches its end, it counts as interrupted.
        error: The error that ended the search, if any.
    """

    results: list[Result] = Factory(list)
    rows: list[Row] | None = None
    planned: dict[Stage, int] = Factory(dict)
    cut_stage: Stage | None = None
    points: PointQueue | None = None
    warnings: list[str] = Factory(list)
    untested: list[str] = Factory(list)
    ending: Ending = Ending.INTERRUPTED
    error: str = ""

    def table(self) -> list[Row]:
        """Return the ``rows`` or, if the search ended early, the rows of the runs so far."""
        return worst_rows(self.results) if self.rows is None else self.rows
