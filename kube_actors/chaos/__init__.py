"""Chaos tests (``kube-actors chaos run``): a user's manifests under load and faults.

``run_once`` runs a ``Plan`` with one seed, on virtual time or with real pods, and ``run_seed`` also
minimizes the faults of a failure. ``run_sweep`` tries each single fault. ``worst_rows`` returns
each Service's worst outages and errors, and ``try_remedies`` tests whether the proposed patches
help. With ``read_requests``, a run also checks that each acknowledged write was applied exactly
once. A test has four stages, ``plan``, ``run``, ``judge`` and ``report``, which ``search``
connects.
"""

from kube_actors.chaos.plan import (
    HOOK,
    Chart,
    Limits,
    Plan,
    Probe,
    read_client,
    read_faults,
    read_requests,
)
from kube_actors.chaos.report import (
    HEAD,
    Result,
    Row,
    RunLog,
    closing_notes,
    exemptions_of,
    finding_of,
    headline,
    outages,
    remarks,
    run_notes,
    run_title,
    table,
    total_evidence,
    verdict_screen,
    worst_failed_run,
    worst_rows,
    write_report,
)
from kube_actors.chaos.run.clients.copies import BrokenClient
from kube_actors.chaos.search import (
    Interrupted,
    check_disks,
    confirm,
    run_once,
    run_seed,
    run_seeds,
    run_sweep,
    try_remedies,
    with_chart_values,
)

__all__ = [
    "HOOK",
    "Chart",
    "BrokenClient",
    "read_client",
    "check_disks",
    "confirm",
    "HEAD",
    "Interrupted",
    "Limits",
    "Plan",
    "Probe",
    "Result",
    "Row",
    "RunLog",
    "closing_notes",
    "exemptions_of",
    "finding_of",
    "headline",
    "outages",
    "read_faults",
    "read_requests",
    "remarks",
    "run_notes",
    "run_once",
    "run_seed",
    "run_seeds",
    "run_sweep",
    "run_title",
    "table",
    "total_evidence",
    "try_remedies",
    "verdict_screen",
    "with_chart_values",
    "worst_failed_run",
    "worst_rows",
    "write_report",
]
