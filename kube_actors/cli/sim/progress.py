"""Progress output and final summary of a simulation campaign."""

import time
from collections.abc import Callable

from kube_actors import selftest
from kube_actors.cli.output import echo
from kube_actors.cli.progress import UNBOUNDED, ProgressBar
from kube_actors.cli.sim.findings import print_coverage, print_findings


class Progress:
    """Prints a campaign's findings as they come, below a progress bar."""

    def __init__(self, total: int, replay: Callable[..., str], findings_max: int) -> None:
        self.total = total
        self.findings_max = findings_max
        self.replay = replay
        self.begun_s = time.monotonic()
        self.bar = ProgressBar(total, "seeds")
        self.latest: selftest.Campaign | None = None

    def ran(self, campaign: "selftest.Campaign", run: "selftest.Run") -> None:
        """Print a run's findings, and the progress if it is due."""
        self.latest = campaign
        if run.findings:
            self.bar.clear()
            print_findings(run)
        self.bar.update(campaign.seeds, f"{len(campaign.found)} with findings")

    def shrunk(self, run: "selftest.Run", smaller: "selftest.Shrunk") -> None:
        """Print the shortest schedule of a finding, and the command that runs its seed again."""
        self.bar.clear()
        title = f"{run.scenario} seed {run.seed}, {smaller.finding.property}"
        echo(f"{title}: shortest failing schedule found")
        echo(f"  {smaller.describe()}; {smaller.finding.text}")
        for entry in smaller.after.entries:
            echo(f"  {entry.to_json()}")
        echo(f"  {self.replay(run)}")

    def end(self, campaign: "selftest.Campaign") -> None:
        """Print the summary of a simulation campaign.

        It has the reason for an early stop, the coverage counts, a replay command for each failing
        run that was not shrunk, and a hash of all runs.
        """
        self.bar.clear()
        if campaign.interrupted:
            echo("stopped: these are the results so far", err=True)
        elif len(campaign.found) >= self.findings_max and campaign.seeds < self.total:
            text = f"stopped at {len(campaign.found)} findings: raise --findings-max to continue"
            echo(text, err=True)
        print_coverage(campaign)
        for run in campaign.found:
            if (run.scenario, run.seed) not in campaign.shrunk:
                echo(self.replay(run))
        echo(f"{self._line(campaign)}, digest {campaign.digest}")

    def _line(self, campaign: "selftest.Campaign") -> str:
        passed_s = max(time.monotonic() - self.begun_s, 1e-6)
        total = f" of {self.total}" if self.total < UNBOUNDED else ""
        return (
            f"{campaign.seeds}{total} seeds, {len(campaign.found)} with findings, "
            f"{campaign.seeds / passed_s:.1f} seeds/s, {campaign.simulated_s:.0f} simulated s"
        )
