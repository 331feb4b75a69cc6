"""Words the judged runs of a chaos test for the terminal, the HTML report, JUnit and JSON.

A ``Result`` is a view of one run's record and verdict, and ``verdict_of`` sums all runs up in a
``CampaignVerdict``. Nothing here decides whether a run passes, or changes a record.
"""

from kube_actors.chaos.report.disk_points import point_warnings
from kube_actors.chaos.report.history_page import save_history
from kube_actors.chaos.report.names import run_title
from kube_actors.chaos.report.outcome import Outcome, Stage
from kube_actors.chaos.report.page import write_page, write_report
from kube_actors.chaos.report.phrases import counted, seconds
from kube_actors.chaos.report.remedies import Remedy, as_written
from kube_actors.chaos.report.reproducers import (
    UNREDACTED_VOLUMES,
    keep_needed_volumes,
    write_reproducers,
)
from kube_actors.chaos.report.result import Result, result_of
from kube_actors.chaos.report.rows import OUTAGES, Row, patches_of, worst_rows
from kube_actors.chaos.report.run_remarks import describe_no_disks
from kube_actors.chaos.report.summary import (
    HEAD,
    crash_key,
    exemptions_of,
    headline,
    outages,
    remarks,
    run_notes,
    table,
)
from kube_actors.chaos.report.terminal import (
    RunLog,
    closing_notes,
    verdict_screen,
    worst_failed_run,
)
from kube_actors.chaos.report.unused_input import describe_empty_sweep, describe_gap, unused_faults
from kube_actors.chaos.report.verdict import finding_of, total_evidence, verdict_of
from kube_actors.chaos.report.weaknesses import weaknesses_of

__all__ = [
    "UNREDACTED_VOLUMES",
    "point_warnings",
    "HEAD",
    "crash_key",
    "OUTAGES",
    "Outcome",
    "Remedy",
    "Result",
    "Row",
    "RunLog",
    "Stage",
    "as_written",
    "closing_notes",
    "counted",
    "describe_empty_sweep",
    "describe_gap",
    "describe_no_disks",
    "exemptions_of",
    "finding_of",
    "headline",
    "outages",
    "patches_of",
    "remarks",
    "result_of",
    "run_notes",
    "run_title",
    "save_history",
    "seconds",
    "table",
    "total_evidence",
    "unused_faults",
    "verdict_of",
    "verdict_screen",
    "weaknesses_of",
    "worst_failed_run",
    "worst_rows",
    "write_page",
    "write_report",
    "write_reproducers",
    "keep_needed_volumes",
]
