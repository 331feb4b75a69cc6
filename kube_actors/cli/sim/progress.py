"""Progress output and final summary of a simulation campaign."""

import time

from kube_actors import simulation
from kube_actors.cli.output import echo, is_terminal, show_progress
from kube_actors.cli.sim.findings import tell, tell_events

PROGRESS_S = 0.5
QUIET_PROGRESS_S = 15.0


class Progress:
    """A progress line, overwritten on a terminal and printed periodically elsewhere."""

    def __init__(self, total: int, modules: tuple[str, ...], findings_max: int) -> None:
        self.total = total
        self.findings_max = findings_max
        self.modules = modules
        self.begun_s = time.monotonic()
        self.shown_s = self.begun_s
        self.terminal = is_terminal(err=True)

    def ran(self, campaign: "simulation.Campaign", run: "simulation.Run") -> None:
        """Print a run's findings, and the progress if it is due."""
        if run.findings:
            show_progress("", err=True)
            tell(run)
        now_s = time.monotonic()
        if now_s - self.shown_s >= (PROGRESS_S if self.terminal else QUIET_PROGRESS_S):
            self.shown_s = now_s
            if self.terminal:
                show_progress(self._line(campaign), err=True)
            else:
                echo(self._line(campaign), err=True)

    def shrunk(self, run: "simulation.Run", smaller: "simulation.Shrunk") -> None:
        """Print the shortest schedule of a finding, and the command that runs its seed again."""
        show_progress("", err=True)
        echo(f"{run.scenario} seed {run.seed}, {smaller.finding.property}: shortest found")
        echo(f"  {smaller.describe()}; {smaller.finding.text}")
        for line in smaller.after.to_json_lines().splitlines():
            echo(f"  {line}")
        echo(f"  {simulation.replay_command(run, '', self.modules)}")

    def end(self, campaign: "simulation.Campaign") -> None:
        """Print why it stopped early, replay commands for unshrunk findings, and the digest."""
        show_progress("", err=True)
        if campaign.interrupted:
            echo("stopped: what was found so far", err=True)
        elif len(campaign.found) >= self.findings_max and campaign.seeds < self.total:
            text = f"stopped at {len(campaign.found)} findings: raise --findings-max to continue"
            echo(text, err=True)
        tell_events(campaign)
        for run in campaign.found:
            if (run.scenario, run.seed) not in campaign.shrunk:
                echo(simulation.replay_command(run, "", self.modules))
        echo(f"{self._line(campaign)}, digest {campaign.digest}")

    def _line(self, campaign: "simulation.Campaign") -> str:
        passed_s = max(time.monotonic() - self.begun_s, 1e-6)
        return (
            f"{campaign.seeds} of {self.total} seeds, {len(campaign.found)} with findings, "
            f"{campaign.seeds / passed_s:.1f} seeds/s, {campaign.simulated_s:.0f} simulated s"
        )
