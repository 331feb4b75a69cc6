"""``kube-actors chaos run``: the user's manifests under load and faults, and a verdict."""

import sys
from collections.abc import Generator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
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
from kube_actors.cli.next_commands import Commands
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import is_given
from kube_actors.cli.progress import ProgressBar
from kube_actors.cli.sections import SectionedCommand
from kube_actors.cli.verdict_output import print_verdict

if TYPE_CHECKING:
    from kube_actors.chaos import Plan, Result, Row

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
        "Usual options": "--filename --runtime --max-outage --requests --client --fault --report",
        "The application": "--namespace --values --set --images",
        "Load and limits": "--probe --exclude --rate --max-* --always --expect --model",
        "The search": "--sweep* --seed --runs --seeds --time --jobs --schedule --duration "
        "--recover --remedies --shrink --repeats",
        "The cluster and its clock": "--config --masters --nodes --protocol* --pod-network "
        "--real-time --skip-idle --no-jumps",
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
      kube-actors chaos run -f redis.yaml --runtime oci --client client.py

    Exit codes: 0 passed, 1 failed, 2 invalid input or set-up error, 130 interrupted.
    """
    from attrs import evolve

    from kube_actors.api import StatusError, UnknownKind
    from kube_actors.chaos import BrokenClient
    from kube_actors.host import HelperDied

    commands = click.get_current_context().with_resource(closing(Commands(campaign, options)))
    test = _Test(campaign, options, commands)
    try:
        commands.copy_piped_input()
        plan = evolve(read_plan(options, campaign.faults), repeats=options["repeats"])
        with campaign.until_interrupt():
            test.run(plan)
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
        page = test.write_report()
        if page and test.error:
            echo(f"report: {page}")
    print_verdict(campaign, commands, test.results, test.rows, page, is_complete=test.is_complete)
    sys.exit(1 if any(result.violation for result in test.results) else 0)


class _Test:
    """Makes the runs of one command."""

    def __init__(
        self, campaign: CampaignOptions, options: dict[str, Any], commands: Commands
    ) -> None:
        from kube_actors.chaos import RunLog

        self._campaign, self._options, self._commands = campaign, options, commands
        self._name = ", ".join(dict.fromkeys(map(_name_of, options["filename"])))
        self._log = RunLog()
        self.results: list[Result] = []
        self.rows: list[Row] | None = None
        self.error = ""
        self.is_complete = self._is_out_of_time = False

    def run(self, plan: "Plan") -> None:
        from kube_actors.chaos import RunLog

        try:
            self._run(plan)
        except NeedsRealPods as need:
            echo("restarting the test with real pods instead of simulated pods", err=True)
            self.results, self._log = [], RunLog()
            self._commands.replays.clear()
            self._run(choose_pods(plan, self._options, str(need)))

    def _run(self, plan: "Plan") -> None:
        from attrs import evolve

        from kube_actors import chaos
        from kube_actors.campaign import Budget
        from kube_actors.chaos.report import describe_empty_sweep

        # On skipped time, repeats take long, so they follow when every finding has been printed.
        searching = evolve(plan, repeats=0) if plan.skip_idle else plan
        campaign, jobs = self._campaign, self._campaign.jobs or 1
        only = self._options["sweep_only"]
        if only and (
            plan.schedule
            or not self._is_on("sweep", True)
            or (campaign.seeds_given and len(campaign.seeds) > 1)
        ):
            raise ValueError(
                "--sweep-only cannot be used with --schedule, --no-sweep or several seeds"
            )
        if warning := chaos.check_disks(plan):
            echo(f"warning: {warning}", err=True)
        budget = Budget(expired=lambda: campaign.expired() and bool(self.results[-1].injected))
        if only or self._wants_sweep(plan):
            bar = ProgressBar(0, "runs of the sweep")
            planned = partial(setattr, bar, "total")
            seed = campaign.seeds[0]
            runs = chaos.run_sweep(searching, seed, jobs=jobs, budget=budget, planned=planned)
            self._collect(runs, bar)
        is_broken = any(result.violation for result in self.results[:1])
        is_swept = len(self.results) > 1
        if only and not (is_swept or is_broken):
            raise ValueError(describe_empty_sweep(plan, self.results[0]))
        wants_seeds = not (only or is_broken)
        if is_cut := bool(budget.reached) or (wants_seeds and is_swept and campaign.expired()):
            missed = "each fault had been tried on its own"
            if not budget.reached:
                missed = "any random combination of faults had been tried"
            echo(f"warning: the --time limit was reached before {missed}")
        elif wants_seeds:
            shrink = self._options["shrink"]
            seeds = campaign.seeds
            runs = chaos.run_seeds(searching, seeds, jobs=jobs, shrink=shrink, budget=budget)
            total = len(seeds) if campaign.seeds_given or not campaign.time_s else 0
            self._collect(runs, ProgressBar(total, "seeds"))
        if plan.skip_idle:
            self._confirm(plan)
        if not any(result.violation for result in self.results):
            chaos.require_checked(plan.limits, self.results)
            has_injected = any(result.injected for result in self.results)
            if plan.schedule is None and not (has_injected or campaign.interrupted):
                raise ValueError(
                    "no fault was injected: raise --duration, or allow more faults with --fault"
                )
        if not is_broken:
            self.results[0].warnings += chaos.unused_faults(plan.faults, self.results)
        self.rows = chaos.worst_rows(self.results)
        self.is_complete = not (is_cut or campaign.interrupted)
        self._is_out_of_time = is_cut and not campaign.interrupted
        if not campaign.interrupted:
            self.rows = chaos.with_chart_values(plan, self.rows)
        count = sum(row.weakness.remedy.patch is not None for row in self.rows)
        if count and not campaign.interrupted and self._is_on("remedies", not plan.real_time):
            echo(f"trying {count} remed{'y' if count == 1 else 'ies'}")
            self.rows = chaos.try_remedies(plan, self.rows, jobs=jobs)

    def _confirm(self, plan: "Plan") -> None:
        """Repeat the failures on a new application. Without --repeats, --time ends that too."""
        from kube_actors import chaos

        wanted = (run for run in self.results if plan.repeats or not self._campaign.expired())
        for result in chaos.confirm(plan, wanted):
            echo(
                f"{chaos.run_title(result)}: {result.recurrence}, "
                "when repeated alone on a newly deployed application"
            )
            if result.series and not result.recurrences:
                number = next(index for index, each in enumerate(self.results) if each is result)
                replay = self._commands.replay(result, number, result.series)
                echo(f"replay together with the earlier faults: {replay}")

    def _wants_sweep(self, plan: "Plan") -> bool:
        """Decide whether the sweep runs, and say how to add it if the seeds take its place."""
        from kube_actors.chaos import Limits

        is_slow = plan.real_time and not plan.skip_idle
        if self._options["sweep"] is not None or is_slow or plan.schedule:
            return bool(self._options["sweep"])
        # A limit is a claim about each single fault, which only the sweep is sure to try.
        if is_given("seeds") and is_given("duration") and plan.limits == Limits():
            echo(
                "note: only the seeds' random faults are injected; add --sweep "
                "to try each single fault"
            )
            return False
        return True

    def _is_on(self, name: str, default: bool) -> bool:
        return default if self._options[name] is None else bool(self._options[name])

    def _collect(self, runs: "Generator[Result, None, None]", bar: ProgressBar) -> None:
        from kube_actors.chaos import Interrupted

        try:
            with closing(runs), bar:
                for done, result in enumerate(runs, 1):
                    bar.clear()
                    self._add(result)
                    if done < bar.total:
                        bar.update(done)
        except Interrupted as interrupt:
            self.results.append(interrupt.result)
            self._print(interrupt.result)
            raise

    def _add(self, result: "Result") -> None:
        from kube_actors.chaos import run_title

        require_simulated(result, self._options)
        if result.set_up_error:
            first, newline, rest = result.set_up_error.partition("\n")
            raise SetUpError(
                f"{first} (a set-up error, in the run of {run_title(result)}){newline}{rest}"
            )
        if len(self.results) >= _WHOLE_LOGS_MAX and not result.violation:
            del result.pod_logs[:-_LOG_LINES]
            result.record = None
        if self._campaign.report is None:
            result.record = None
        self.results.append(result)
        self._print(result)

    def _print(self, result: "Result") -> None:
        """Print the run that was added last."""
        replay, number = "", len(self.results) - 1
        if result.violation:
            replay = self._commands.replay(result, number, result.schedule)
        echo(*self._log.lines(result, replay, self._commands.check_history(result, number)))

    def write_report(self) -> Path | None:
        """Write the report of the runs so far, if one is wanted, and return its page."""
        from kube_actors import chaos

        if (directory := self._campaign.report) is None:
            return None
        # An earlier command's pass must not stand as the result of this one.
        is_outdated = self.error and (directory / "junit.xml").is_file()
        if not (self.results or self._campaign.interrupted or is_outdated):
            return None
        with suppress(*() if self.results else (OSError,)):
            return chaos.write_report(
                self.results,
                self._commands.replays,
                directory,
                self.rows,
                name=self._name,
                is_complete=self.is_complete,
                is_out_of_time=self._is_out_of_time,
                error=self.error,
            )
        return None


def _name_of(path: Path) -> str:
    """Name an application after its file or directory, or their parent if that says more."""
    names = [Path(part).stem for part in path.absolute().parts if part != ".."]
    return next((name for name in reversed(names) if name not in _PLAIN_NAMES), "")
