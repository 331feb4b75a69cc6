"""Run one seed for a command, and print its violations and coverage events."""

from pathlib import Path

from kube_actors import selftest
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.output import echo
from kube_actors.faults import Schedule


def run_seed(
    scenario: "selftest.Scenario",
    seed: int,
    schedule: Schedule | None,
    path: Path | None,
    recording: "selftest.Recording | None",
) -> "selftest.Run":
    """Run one simulation of ``scenario`` with ``seed``, and return its result.

    If ``schedule`` is None, the scenario generates the faults. An exception during the run is
    reported as a finding named ``crash``. Raises UsageError if the scenario cannot execute the
    schedule; the message names ``path``, the schedule's file.
    """
    with as_usage_error(selftest.ScheduleError, prefix=f"{path}, "):
        return selftest.failures_as_findings(
            scenario.name,
            seed,
            schedule or Schedule(),
            lambda: scenario.run(seed, schedule=schedule, recording=recording),
        )


def print_findings(run: "selftest.Run") -> None:
    """Print each finding of a run on a line of its own."""
    for finding in run.findings:
        echo(
            f"{finding.scenario} seed {finding.seed}: {finding.property}: {finding.text} "
            f"(step {finding.step}, {finding.time_s:.3f} s)"
        )
        if finding.faults:
            echo(f"  active faults: {'; '.join(finding.faults)}")
        if finding.ids:
            echo(f"  id: {', '.join(finding.ids)}")


def print_coverage(campaign: "selftest.Campaign") -> None:
    """Print the coverage counts, rarest first, and the events that never occurred."""
    for name, count in sorted(campaign.events.items(), key=lambda event: event[1]):
        if count:
            echo(f"{count:>9} {name}")
    if campaign.never:
        echo(f"    never {', '.join(campaign.never)}")
