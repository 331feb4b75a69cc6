"""Formats the results of chaos runs for the terminal, the HTML report, JUnit and JSON.

All outputs are made from one ``Result`` for each run. Nothing here decides whether a run passes.
"""

from kube_actors.chaos.report.history_page import save_history
from kube_actors.chaos.report.names import run_title
from kube_actors.chaos.report.page import finding_of, total_evidence, write_report
from kube_actors.chaos.report.remedies import Remedy, as_written
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row, compared, patches_of, worst_rows
from kube_actors.chaos.report.summary import (
    HEAD,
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
from kube_actors.chaos.report.unused_input import (
    describe_empty_sweep,
    require_checked,
    unused_faults,
)
from kube_actors.chaos.report.wording import describe_no_disks, result_of

__all__ = [
    "HEAD",
    "Remedy",
    "Result",
    "Row",
    "RunLog",
    "as_written",
    "closing_notes",
    "compared",
    "describe_empty_sweep",
    "describe_no_disks",
    "exemptions_of",
    "finding_of",
    "headline",
    "save_history",
    "outages",
    "patches_of",
    "remarks",
    "require_checked",
    "result_of",
    "run_notes",
    "run_title",
    "table",
    "total_evidence",
    "unused_faults",
    "verdict_screen",
    "worst_failed_run",
    "worst_rows",
    "write_report",
]
