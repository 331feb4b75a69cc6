"""``kube-actors chaos run``: the user's manifests under load and faults, and a verdict."""

import shlex
import shutil
import sys
import textwrap
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.chaos_plan import (
    NeedsRealPods,
    choose_pods,
    plan_options,
    plan_words,
    read_plan,
    require_simulated,
)
from kube_actors.cli.output import echo, echo_report, is_terminal
from kube_actors.cli.parameters import is_given
from kube_actors.cli.progress import ProgressBar
from kube_actors.cli.sections import SectionedCommand

if TYPE_CHECKING:
    from kube_actors.chaos import Plan, Result, Row
    from kube_actors.faults import Schedule

_LOG_COLUMNS = 180
_COLUMN_MIN = 12
_WHOLE_LOGS_MAX = 200
"""After this many runs, one that passed keeps only the last lines of its logs."""
_LOG_LINES = 100
_LIMIT_FLAGS = ("--always", "--max-outage", "--max-errors", "--max-drain")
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
    help="First try each single fault [default: unless --schedule, real time that is not "
    "skipped, or --seeds with --duration and no limit].",
)
@click.option("--sweep-only", is_flag=True, help="Run no combinations after the sweep.")
@click.option(
    "--remedies/--no-remedies",
    default=None,
    help="Apply the remedies and run again [default: unless --real-time].",
)
@click.option("--shrink/--no-shrink", default=True, help="Minimize the faults of a failure.")
@click.option(
    "--repeats",
    type=click.IntRange(0, 100),
    metavar="N",
    help="Repeat each failing run, and count its recurrences [default: on skipped time, the first "
    "of each kind, once].",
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

    test = _Test(campaign, options)
    try:
        plan = evolve(read_plan(options, campaign.faults), repeats=options["repeats"])
        with campaign.until_interrupt():
            test.run(plan)
    except BrokenPipeError:
        raise  # The reader left, as `head` does; click exits quietly.
    except (ChildProcessError, BrokenClient, SetUpError) as error:
        test.error = str(error)
        first, *more = test.error.splitlines()
        echo(*more, err=True)  # An error's message is printed as one line.
        raise SetUpError(first.removesuffix(":") + " (see above)" * bool(more)) from None
    except (ValueError, OSError, StatusError, UnknownKind) as error:
        test.error = str(error)
        raise click.UsageError(test.error) from None
    finally:
        test.write_report()
    sys.exit(0 if test.conclude() else 1)


class _Test:
    """Makes the runs of one command, and prints them."""

    def __init__(self, campaign: CampaignOptions, options: dict[str, Any]) -> None:
        self._campaign, self._options = campaign, options
        self.results: list[Result] = []
        self.replays: dict[str, str] = {}
        self.rows: list[Row] | None = None
        self.error = ""
        self._is_complete = self._is_out_of_time = False

    def run(self, plan: "Plan") -> None:
        try:
            self._run(plan)
        except NeedsRealPods as need:
            echo("starting again with real pods", err=True)
            self.results, self.replays = [], {}
            self._run(choose_pods(plan, self._options, str(need)))

    def _run(self, plan: "Plan") -> None:
        from attrs import evolve

        from kube_actors import chaos
        from kube_actors.campaign import Budget

        # On skipped time, repeats take long, so they follow when every finding has been printed.
        searching = evolve(plan, repeats=0) if plan.skip_idle else plan
        campaign, jobs = self._campaign, self._campaign.jobs or 1
        only = self._options["sweep_only"]
        if only and (
            plan.schedule
            or not self._is_on("sweep", True)
            or len(campaign.seeds) * campaign.seeds_given > 1
        ):
            raise ValueError(
                "--sweep-only cannot be used with --schedule, --no-sweep or several seeds"
            )
        budget = Budget(expired=lambda: campaign.expired() and bool(self.results[-1].injected))
        if only or self._wants_sweep(plan):
            bar = ProgressBar(0, "runs of the sweep")
            planned = partial(setattr, bar, "total")
            seed = campaign.seeds[0]
            runs = chaos.run_sweep(searching, seed, jobs=jobs, budget=budget, planned=planned)
            self._collect(runs, bar)
        if is_cut := budget.reached:
            echo("warning: --time ended the sweep")
        is_broken = any(result.violation for result in self.results[:1])
        is_swept = len(self.results) > 1
        if only and not (is_swept or is_broken):
            raise ValueError(
                "the sweep is empty: there is no pod, or --fault names none of its faults"
            )
        if not (only or is_broken or (is_swept and campaign.expired())):
            shrink = self._options["shrink"]
            seeds = campaign.seeds
            runs = chaos.run_seeds(searching, seeds, jobs=jobs, shrink=shrink, budget=budget)
            total = len(seeds) * (campaign.seeds_given or not campaign.time_s)
            self._collect(runs, ProgressBar(total, "seeds"))
        if plan.skip_idle:
            self._confirm(plan)
        if not any(result.violation for result in self.results):
            chaos.require_checked(plan.limits, self.results)
            has_injected = any(result.injected for result in self.results)
            if plan.schedule is None and not (has_injected or campaign.interrupted):
                raise ValueError("no fault was injected: raise --duration, or widen --fault")
        if not is_broken:
            self.results[0].warnings += chaos.unused_faults(plan.faults, self.results)
        self.rows = chaos.worst_rows(self.results)
        self._is_complete = not (is_cut or campaign.interrupted)
        self._is_out_of_time = bool(is_cut) and not campaign.interrupted
        count = sum(row.weakness.remedy.patch is not None for row in self.rows)
        if count and not campaign.interrupted and self._is_on("remedies", not plan.real_time):
            echo(f"trying {count} remed{'y' if count == 1 else 'ies'}")
            self.rows = chaos.try_remedies(plan, self.rows, jobs=jobs)

    def _confirm(self, plan: "Plan") -> None:
        """Repeat the failures on a new application. Without --repeats, --time ends that too."""
        from kube_actors import chaos

        wanted = (run for run in self.results if plan.repeats or not self._campaign.expired())
        for result in chaos.confirm(plan, wanted):
            echo(f"{result.name}: {result.recurrence}, alone on a new application")
            if result.series and not result.recurrences:
                replay = self.replays[result.name] = self._replay(result, result.series)
                echo(f"replay with the faults before it: {replay}")

    def _wants_sweep(self, plan: "Plan") -> bool:
        """Decide whether the sweep runs, and say how to add it if the seeds take its place."""
        from kube_actors.chaos import Limits

        is_slow = plan.real_time and not plan.skip_idle
        if self._options["sweep"] is not None or is_slow or plan.schedule:
            return bool(self._options["sweep"])
        # A limit is a claim about each single fault, which only the sweep is sure to try.
        if is_given("seeds") and is_given("duration") and plan.limits == Limits():
            echo("note: only the faults of these seeds run; add --sweep to try each single fault")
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
        require_simulated(result, self._options)
        if result.set_up_error:
            first, newline, rest = result.set_up_error.partition("\n")
            raise SetUpError(
                f"{first} (a set-up error, in the run of {result.name}){newline}{rest}"
            )
        if len(self.results) >= _WHOLE_LOGS_MAX and not result.violation:
            del result.pod_logs[:-_LOG_LINES]
        self.results.append(result)
        self._print(result)

    def _print(self, result: "Result") -> None:
        from kube_actors.chaos import finding_of, outages, run_notes

        found, count = result.violation, len(result.injected)
        extent = f" after {count} fault{'s' * (count != 1)} in {result.end_s:.0f} s"
        verdict = "FAILED" if found else "recovered" if result.group and count else "passed"
        echo(f"{result.name}: {verdict}{'' if result.group else extent}")
        echo(*(f"  {text}" for text in run_notes(result)))
        if found:
            replay = self.replays[result.name] = self._replay(result, result.schedule)
            echo_report(found)
            echo(*finding_of(result, replay).details, f"replay: {replay}")
        if down := outages(result):
            echo(f"  down: {', '.join(down)}")

    def _replay(self, result: "Result", schedule: "Schedule") -> str:
        """Return the command that repeats a failure, with its schedule in a file or in a pipe."""
        from kube_actors.serialization import output_kinds, write_attachment

        # They did not apply to such a run, and would fail its replay for another reason.
        is_of_data = result.violation is not None and not result.violation.invariant.startswith(
            "max-"
        )
        unused = (
            _LIMIT_FLAGS
            if result.is_preparation or (schedule is result.series and is_of_data)
            else ()
        )
        words = ["kube-actors", "chaos", "run", *plan_words(self._options, unused)]
        words += ["--seed", str(result.seed), "--no-shrink", "--no-remedies"]
        text = schedule.to_text()
        if self._campaign.report is None:
            line = text.replace("\n", "")
            return f"echo {shlex.quote(line)} | {shlex.join(words)} --schedule -"
        number = next(index for index, each in enumerate(self.results) if each is result)
        stem = f"sweep-{number}" if result.group else f"seed-{result.seed}"
        stem += "-series" * (schedule is result.series)
        path = write_attachment(self._campaign.report / f"{stem}.json", text, output_kinds.SCHEDULE)
        return shlex.join([*words, "--schedule", str(path)])

    def write_report(self) -> None:
        """Write the report of the runs so far, if one is wanted."""
        from kube_actors import chaos

        if (directory := self._campaign.report) is None:
            return
        # An earlier command's pass must not stand as the result of this one.
        is_outdated = self.error and (directory / "junit.xml").is_file()
        if not (self.results or self._campaign.interrupted or is_outdated):
            return
        with suppress(*() if self.results else (OSError,)):
            name = ", ".join(dict.fromkeys(map(_name_of, self._options["filename"])))
            page = chaos.write_report(
                self.results,
                self.replays,
                directory,
                self.rows,
                name=name,
                is_complete=self._is_complete,
                is_out_of_time=self._is_out_of_time,
                error=self.error,
            )
            echo(f"report: {page}")

    def conclude(self) -> bool:
        """Print the verdict, and return whether every run passed."""
        from kube_actors import chaos
        from kube_actors.campaign import describe_exemptions, exemptions_to_data

        results, rows = self.results, self.rows or chaos.worst_rows(self.results)
        headline, _ = chaos.headline(results, rows, is_complete=self._is_complete)
        echo("", f"verdict: {headline}")
        if rows:
            width = shutil.get_terminal_size().columns if is_terminal() else _LOG_COLUMNS
            echo("", *_aligned([chaos.HEAD, *chaos.table(rows)], width), "")
        echo(*(remarks := chaos.remarks(results, rows)))
        exempted = chaos.exemptions_of(results)
        echo(*filter(None, [describe_exemptions(exempted)]))
        for noun, is_sweep in (("runs of the sweep", True), ("seeds", False)):
            if runs := [result for result in results if bool(result.group) == is_sweep]:
                passed = [run for run in runs if not run.violation]
                down = sum(bool(chaos.outages(run)) for run in passed)
                more = f", {down} of them with an outage" * bool(down)
                echo(f"{len(passed)} of {len(runs)} {noun} passed{more}")
        found = [chaos.finding_of(run, self.replays[run.name]) for run in results if run.violation]
        self._campaign.finish(
            chaos.total_evidence(results),
            found,
            passed=not found,
            runs=len(results),
            verdict=[row.to_data() for row in rows],
            remarks=remarks,
            exemptions=exemptions_to_data(exempted),
            headline=headline,
            unmeasured={k: text for run in results for k, text in run.unmeasured.items()},
        )
        return not found


def _name_of(path: Path) -> str:
    """Name an application after its file or directory, or their parent if that says more."""
    names = [Path(part).stem for part in path.absolute().parts if part != ".."]
    return next((name for name in reversed(names) if name not in _PLAIN_NAMES), "")


def _aligned(rows: Sequence[Sequence[str]], width: int) -> Iterator[str]:
    """Lay out a table, and wrap the cells of its widest columns until it fits."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    while sum(widths) + 2 * len(widths) > width and max(widths) > _COLUMN_MIN:
        widths[widths.index(max(widths))] -= 1
    for row in rows:
        cells = (textwrap.wrap(cell, size) for cell, size in zip(row, widths, strict=True))
        for parts in zip_longest(*cells, fillvalue=""):
            yield "  ".join(map(str.ljust, parts, widths)).rstrip()
