"""``kube-actors chaos run``: the user's manifests under load and faults, and a verdict."""

import sys
from contextlib import closing, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.chaos_plan import (
    NeedsRealPods,
    choose_pods,
    plan_options,
    read_plan,
    require_simulated,
)
from kube_actors.cli.clock_warnings import clock_warnings
from kube_actors.cli.next_commands import Commands
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import is_given
from kube_actors.cli.progress import ProgressBar
from kube_actors.cli.sections import SectionedCommand
from kube_actors.cli.verdict_output import print_verdict

if TYPE_CHECKING:
    from kube_actors.campaign import CampaignVerdict
    from kube_actors.chaos import Plan, Result
    from kube_actors.chaos.report import Stage

_WHOLE_LOGS_MAX = 200
"""After this many runs, a run that passed keeps only the last lines of its logs, and no record."""
_LOG_LINES = 100
_PLAIN_NAMES = {"-", "base", "chart", "deploy", "helm", "k8s", "kubernetes", "manifests"}


class SetUpError(click.ClickException):
    """Trouble with the machine, which says nothing about the application."""

    exit_code = 2


@click.command(
    "run",
    cls=SectionedCommand,
    sections={
        "Usual options": "--filename --upgrade-from --runtime --suite --max-outage --client "
        "--fault --report",
        "The application": "--namespace --values --set --images",
        "Load and limits": "--requests --probe --exclude --rate --max-* --always --expect --model "
        "--accepted --update-accepted",
        "The search": "--sweep* --seed --runs --seeds --time --jobs --schedule --duration "
        "--recover --remedies --shrink --repeats",
        "The cluster and its clock": "--config --masters --nodes --kubernetes-version "
        "--protocol* --pod-network --isolation --extra-mount --real-time --skip-idle --no-jumps",
    },
    context_settings={"show_default": True},
)
@plan_options
@click.option(
    "--sweep/--no-sweep",
    default=None,
    help="Sweep: first try each fault on its own [default: on, except with --schedule, in real "
    "time, or with --seeds and --duration but no --max-* limit].",
)
@click.option(
    "--sweep-only",
    is_flag=True,
    help="Make only the runs with a single fault each; skip the random combinations of faults.",
)
@click.option(
    "--remedies/--no-remedies",
    default=None,
    help="Apply the suggested fixes to the manifests and run again [default: on, except with "
    "--real-time].",
)
@click.option(
    "--shrink/--no-shrink",
    default=True,
    help="Reduce a failing run to the fewest faults that still fail.",
)
@click.option(
    "--repeats",
    type=click.IntRange(0, 100),
    metavar="N",
    help="Repeat each failing run N times, and count how often it fails again [default: on "
    "skipped time, repeat the first failure of each kind once].",
)
@campaign_options(runs=1, fault="Inject only these faults or groups of faults.")
def chaos_run(campaign: CampaignOptions, **options: Any) -> None:
    """Run manifests under load and faults, and say what each Service suffers, and why.

    \b
    Examples:
      kube-actors chaos run -f deploy/ --max-outage 60s
      kube-actors chaos run -f chart/ --upgrade-from old-chart/ --runtime oci --suite pytest
      kube-actors chaos run -f redis.yaml --runtime oci --client client.py

    Exit codes: 0 passed, 1 something needs a fix, 2 not tested or invalid input, 130 interrupted.
    """
    from attrs import evolve

    from kube_actors.api import StatusError, UnknownKind
    from kube_actors.campaign.redaction import Redactor, current_redactor
    from kube_actors.chaos import BrokenClient
    from kube_actors.chaos.plan import input_objects
    from kube_actors.host import HelperDied

    commands = click.get_current_context().with_resource(closing(Commands(campaign, options)))
    test = _Test(campaign, options, commands)
    try:
        commands.copy_piped_input()
        plan = read_plan(options, campaign.faults)
        plan = evolve(plan, repeats=options["repeats"], accepted=campaign.accepted)
        current_redactor().update(Redactor.of(input_objects(plan)))
        if campaign.report and plan.real_time:
            copies = TemporaryDirectory(prefix="kube-actors-volumes-", ignore_cleanup_errors=True)
            directory = click.get_current_context().with_resource(copies)
            plan = evolve(plan, volume_copies=Path(directory))
        with campaign.until_interrupt(), clock_warnings() as warn:
            test.run(evolve(plan, on_clock_held=warn))
    except BrokenPipeError:
        raise  # The reader left, as `head` does; click exits quietly.
    except (ChildProcessError, HelperDied, BrokenClient, SetUpError) as error:
        test.error = str(error)
        first, *more = test.error.splitlines()
        echo(*more, err=True)  # An error's message is printed as one line.
        summary = first.removesuffix(":")
        raise SetUpError(f"{summary} (see above)" if more else summary) from None
    except (ValueError, OSError, StatusError, UnknownKind) as error:
        test.error = commands.with_given_paths(str(error))
        raise click.UsageError(test.error) from None
    finally:
        verdict = test.verdict()
        page = test.write_report(verdict)
        if page and test.error:
            echo(f"report: {page}")
    print_verdict(
        campaign,
        commands,
        test.outcome,
        verdict,
        page,
        test.log.warnings,
        test.reproducers.values(),
    )
    sys.exit(verdict.exit_code)


class _Test:
    """Starts the search of one command, prints its progress, and writes its report."""

    def __init__(
        self, campaign: CampaignOptions, options: dict[str, Any], commands: Commands
    ) -> None:
        from kube_actors.chaos.report import Outcome, RunLog

        self._campaign, self._options, self._commands = campaign, options, commands
        self.log, self.outcome = RunLog(), Outcome()
        self._bar = ProgressBar(0, "")
        self._stage: Stage | None = None
        self._done = 0
        self._plan: Plan | None = None
        self.reproducers: dict[str, Path] = {}
        self.error = ""

    def run(self, plan: "Plan") -> None:
        from kube_actors.chaos.report import Outcome, RunLog

        try:
            self._search(plan)
        except NeedsRealPods as need:
            echo("restarting the test with real pods instead of simulated pods", err=True)
            self.log, self.outcome, self._stage = RunLog(), Outcome(), None
            self._commands.replays.clear()
            self._search(choose_pods(plan, self._options, str(need)))

    def _search(self, plan: "Plan") -> None:
        from kube_actors.chaos import check_disks, run_title
        from kube_actors.chaos.search import Search, SearchOptions, SpoiltRun

        self._plan, campaign, given = plan, self._campaign, self._options
        has_seeds = campaign.seeds_given and len(campaign.seeds) > 1
        if given["sweep_only"] and (plan.schedule or given["sweep"] is False or has_seeds):
            raise ValueError(
                "--sweep-only cannot be used with --schedule, --no-sweep or several seeds"
            )
        if warning := check_disks(plan):
            echo(f"warning: {warning}", err=True)
        options = SearchOptions(
            seeds=campaign.seeds,
            are_seeds_endless=bool(campaign.time_s) and not campaign.seeds_given,
            asks_for_seeds=is_given("seeds") and is_given("duration"),
            jobs=campaign.jobs or 1,
            expired=campaign.expired,
            interrupted=lambda: campaign.interrupted,
            **{name: given[name] for name in ("sweep", "sweep_only", "shrink", "remedies")},
        )
        try:
            Search(plan, options, self.outcome, self).run()
        except SpoiltRun as spoilt:
            require_simulated(spoilt.result, given)
            first, newline, rest = str(spoilt).partition("\n")
            where = f"a set-up error, in the run of {run_title(spoilt.result)}"
            raise SetUpError(f"{first} ({where}){newline}{rest}") from None
        finally:
            self._bar.clear()

    # The methods of the search's ``Progress``.

    def planned(self, stage: "Stage", runs: int, deadline_s: float) -> None:
        if stage is not self._stage:
            self._bar.clear()
            self._bar = ProgressBar(runs, stage.value, deadline_s=deadline_s)
            self._stage, self._done = stage, 0
        self._bar.total = runs

    def left_out_sweep(self) -> None:
        echo(
            "note: only the seeds' random faults are injected; add --sweep to try each single fault"
        )

    def ran(self, result: "Result") -> None:
        from kube_actors.chaos.report import keep_needed_volumes

        self._bar.clear()
        if result.record.saved_volumes:
            keep_needed_volumes(self.outcome.results)
        require_simulated(result, self._options)
        replay, number = "", len(self.outcome.results) - 1
        if result.violation:
            replay = self._commands.replay(result, number, result.schedule)
        echo(*self.log.lines(result, replay, self._commands.check_history(result, number)))
        if not result.violation and number >= _WHOLE_LOGS_MAX:
            result.drop_details(_LOG_LINES)
        elif self._campaign.report is None:
            result.drop_details()
        self._done += 1
        if self._done < self._bar.total:
            self._bar.update(self._done)

    def confirmed(self, result: "Result") -> None:
        from kube_actors.chaos import run_title

        self._bar.clear()
        outcome = f"{result.recurrence}, when repeated alone on a newly deployed application"
        if not result.repeats:
            outcome = "the time limit left no time to repeat it alone"
        echo(f"{run_title(result)}: {outcome}")
        if result.record.series and not result.recurrences:
            results = self.outcome.results
            number = next(index for index, each in enumerate(results) if each is result)
            replay = self._commands.replay(result, number, result.record.series)
            echo(f"replay together with the earlier faults: {replay}")

    def failed_later(self, result: "Result") -> None:
        number = next(index for index, each in enumerate(self.outcome.results) if each is result)
        echo(*self.log.lines(result, self._commands.replay(result, number, result.schedule)))

    def trying_remedies(self, count: int) -> None:
        self._bar.clear()
        echo(f"trying {count} remed{'y' if count == 1 else 'ies'}")

    def verdict(self) -> "CampaignVerdict":
        """Return the verdict on the runs so far."""
        from attrs import evolve

        from kube_actors.chaos.report import verdict_of

        outcome = self.outcome
        if self.error or self._campaign.interrupted:
            outcome = evolve(outcome, ending=self._campaign.ending, error=self.error)
        suggestion = None if self.error else self._commands.suggestion(outcome)
        return verdict_of(outcome, self._commands.replays, suggestion)

    def write_report(self, verdict: "CampaignVerdict") -> Path | None:
        """Write the report of the runs so far, if one is wanted, and return its page."""
        from kube_actors.chaos.report import write_page, write_reproducers

        if (directory := self._campaign.report) is None:
            return None
        # An earlier command's pass must not stand as the result of this one.
        is_outdated = self.error and (directory / "junit.xml").is_file()
        if not (verdict.runs or self._campaign.interrupted or is_outdated):
            return None
        name = ", ".join(dict.fromkeys(map(_name_of, self._options["filename"])))
        with suppress(*() if verdict.runs else (OSError,)):
            if self._plan:
                self.reproducers = write_reproducers(self._plan, self.outcome.results, directory)
            for path in sorted({*directory.glob("run-*.tar.gz")} - {*self.reproducers.values()}):
                echo(f"note: {path} is from an earlier test, and is not a part of this report")
            return write_page(self.outcome, verdict, directory, name, self.reproducers)
        return None


def _name_of(path: Path) -> str:
    """Name an application after its file or directory, or their parent if that says more."""
    names = [Path(part).stem for part in path.absolute().parts if part != ".."]
    return next((name for name in reversed(names) if name not in _PLAIN_NAMES), "")
