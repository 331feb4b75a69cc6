"""The options and the closing output that ``sim``, ``chaos run``, ``test`` and ``lab`` share."""

import math
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import DIRECTORY
from kube_actors.cli.interrupts import sigterm_as_interrupt
from kube_actors.cli.output import all_to_stderr, echo, echo_json, redacted_output
from kube_actors.cli.output_paths import make_report_directory
from kube_actors.cli.parameters import JOBS, SEED, Duration
from kube_actors.cli.progress import UNBOUNDED

if TYPE_CHECKING:
    from kube_actors.campaign import CampaignVerdict, Ending

Command = Callable[..., None]

RUNS_MAX: Final = UNBOUNDED
_JOBS_MAX: Final = 256
_OPTIONS: Final[dict[str, tuple[str, dict[str, Any]]]] = {
    "seed": (
        "Run with this random seed; with --runs, this is the first seed.",
        {"type": SEED, "multiple": True},
    ),
    "runs": (
        "The number of runs, each with its own random seed.",
        {"type": click.IntRange(0, RUNS_MAX), "metavar": "N"},
    ),
    "seeds": ("Run this range of seeds, both ends included.", {"metavar": "A..B"}),
    "time": ("Start no further run after this long, such as 5m.", {"type": Duration()}),
    "jobs": ("The number of parallel runs.", {"type": JOBS, "metavar": "N"}),
    "fault": ("Inject only these faults.", {"multiple": True, "metavar": "NAME"}),
    "mutant": (
        "Deliberately inject this known bug (a mutant) into the code under test.",
        {"metavar": "NAME"},
    ),
    "accepted": (
        "A file with the ids of known findings, which do not fail the test.",
        {"type": click.Path(dir_okay=False)},
    ),
    "update_accepted": ("Add the ids of new findings to the --accepted file.", {"is_flag": True}),
    "report": (
        "Write report.html and junit.xml to this directory.",
        {"type": DIRECTORY},
    ),
    "json": ("Print the result as JSON; all other output goes to stderr.", {"is_flag": True}),
}


class CampaignOptions:
    """The values of the shared options.

    Attributes:
        seeds: The seeds to run. With ``--time`` alone they go on for as long as it allows.
        seeds_given: Whether ``--seed``, ``--runs`` or ``--seeds`` was given.
        jobs: None if the command's default applies.
        accepted: The ids in the file ``accepted_path``.
        result: With ``--json``, what ``finish`` left to be printed when the command ends.
        interrupted: True after Ctrl-C or SIGTERM. The command then ends with the code 130.
    """

    def __init__(self, given: dict[str, Any], runs: int, allows_no_runs: bool) -> None:
        self.time_s: float | None = given.get("time")
        self.jobs: int | None = given.get("jobs")
        if self.jobs and self.jobs > _JOBS_MAX:
            raise click.UsageError(f"--jobs takes at most {_JOBS_MAX}, not {self.jobs}")
        self.faults = tuple(" ".join(given.get("fault", ())).replace(",", " ").split())
        self.mutant: str | None = given.get("mutant")
        self.report: Path | None = given.get("report")
        self.json: bool = given.get("json", False)
        self.accepted_path: str | None = given.get("accepted")
        self._updates_accepted: bool = given.get("update_accepted", False)
        self.accepted = _read_accepted(self.accepted_path, creates=self._updates_accepted)
        chosen = _choose_seeds(given["seed"], given["runs"], given["seeds"], allows_no_runs)
        self.seeds_given = chosen is not None
        self.seeds = range(RUNS_MAX if self.time_s else runs) if chosen is None else chosen
        self._began_s = time.monotonic()
        self.deadline_s = self._began_s + (self.time_s or math.inf)
        self.result: dict[str, Any] | None = None
        self.interrupted = self._is_finished = False

    def expired(self) -> bool:
        """Return whether ``--time`` has passed, or the campaign was interrupted."""
        is_late = self.time_s is not None and time.monotonic() - self._began_s >= self.time_s
        return is_late or self.interrupted

    def interrupt(self) -> None:
        """Note that the user has asked for the campaign to stop."""
        self.interrupted = True

    @contextmanager
    def until_interrupt(self) -> Iterator[None]:
        """End the block at Ctrl-C or SIGTERM, so that the command can go on to its findings."""
        try:
            yield
        except* KeyboardInterrupt:
            self.interrupt()

    def finish_without_totals(self) -> None:
        """Note that the command has printed its own result, which has no totals of faults."""
        self._is_finished = True

    @property
    def ending(self) -> "Ending":
        """How the search ended, for a command that does not count ``--time`` as an early end."""
        from kube_actors.campaign import Ending

        return Ending.INTERRUPTED if self.interrupted else Ending.COMPLETE

    def end_interrupted(self) -> None:
        """Raise Abort if it was interrupted. If no run had ended, the report and JSON say that."""
        if not self.interrupted:
            return
        if not self._is_finished:
            from kube_actors.campaign import CampaignVerdict
            from kube_actors.campaign.report import Report

            verdict = CampaignVerdict("the command has no result", ending=self.ending)
            if self.report:
                Report(click.get_current_context().command_path, verdict).write(self.report)
            self.finish(verdict, runs=0)
        elif self.result is not None:  # The interrupt may have come after the verdict.
            self.result |= {"passed": False, "interrupted": True}
        raise click.Abort

    def finish(self, verdict: "CampaignVerdict", /, *, runs: int, **more: Any) -> None:
        """Keep the verdict for ``--json``, and update the file of accepted findings.

        ``more`` adds or replaces fields of the JSON.
        """
        from kube_actors.campaign import append_accepted
        from kube_actors.campaign.report import closing

        self._is_finished = True
        if self.accepted_path and self._updates_accepted and not self.interrupted:
            comments = {id: finding.text for finding in verdict.findings for id in finding.ids}
            with as_usage_error(ValueError, OSError, prefix="--accepted: "):
                added = append_accepted(self.accepted_path, comments)
            echo(f"finding ids added to {self.accepted_path}: {added}")
        if self.json:
            self.result = closing.to_data(verdict) | {"runs": runs} | more


def campaign_options(
    *, runs: int, allows_no_runs: bool = False, without: Sequence[str] = ("mutant",), **helps: str
) -> Callable[[Command], Command]:
    """Add the shared options to a command, which gets them as ``campaign: CampaignOptions``.

    Args:
        runs: The default number of seeds; 0 if the command chooses its own runs.
        allows_no_runs: Accept ``--runs 0``.
        without: The options that the command does not have.
        **helps: Replaces the help text of the option with this name.
    """
    if "accepted" in without:
        without = (*without, "update_accepted")
    names = [name for name in _OPTIONS if name not in without]
    if runs:
        helps["runs"] = f"The number of runs, each with its own random seed [default: {runs}]."

    def decorate(command: Command) -> Command:
        @wraps(command)
        @redacted_output()
        def invoke(**given: Any) -> None:
            shared = {name: given.pop(name) for name in names}
            campaign = CampaignOptions(shared, runs, allows_no_runs)
            if campaign.report:
                make_report_directory(campaign.report)
            try:
                with (
                    all_to_stderr() if campaign.json else nullcontext(),
                    sigterm_as_interrupt(campaign.interrupt),
                    _replacing_old_report(campaign.report),
                ):
                    try:
                        with campaign.until_interrupt():
                            command(campaign=campaign, **given)
                    finally:  # An interrupt can also end a child, and so surface as another error.
                        campaign.end_interrupted()
            finally:  # A command ends by raising its exit code.
                if campaign.result is not None:
                    echo_json(campaign.result)

        for name in reversed(names):
            text, settings = _OPTIONS[name]
            click.option(f"--{name.replace('_', '-')}", help=helps.get(name, text), **settings)(
                invoke
            )
        return invoke

    return decorate


@contextmanager
def _replacing_old_report(directory: Path | None) -> Iterator[None]:
    """If the block fails before it writes a report, put its error in place of an earlier one."""

    def written_ns() -> int | None:
        with suppress(OSError):
            return (directory / "junit.xml").stat().st_mtime_ns if directory else None
        return None

    before_ns = written_ns()
    try:
        yield
    except click.Abort, click.exceptions.Exit, BrokenPipeError:
        raise
    except Exception as error:
        if directory and before_ns is not None and written_ns() == before_ns:
            write_error_report(directory, click.get_current_context().command_path, str(error))
        raise


def write_error_report(directory: Path, title: str, error: str) -> Path | None:
    """Replace the report in ``directory``, if there is one, by ``error``, and return its page."""
    from kube_actors.campaign import CampaignVerdict
    from kube_actors.campaign.report import Report

    with suppress(OSError):  # The first error matters more.
        if (directory / "junit.xml").is_file():
            return Report(title, CampaignVerdict("", error=error or "unknown")).write(directory)
    return None


def _read_accepted(path: str | None, *, creates: bool) -> frozenset[str]:
    if path is None:
        if creates:
            raise click.UsageError("--update-accepted needs --accepted FILE")
        return frozenset()
    from kube_actors.campaign import append_accepted, read_accepted

    with as_usage_error(ValueError, OSError, prefix="--accepted: "):
        if creates:
            append_accepted(path, {})
        return read_accepted(path)


def _choose_seeds(
    seed: tuple[int, ...], runs: int | None, seeds: str | None, allows_no_runs: bool
) -> Sequence[int] | None:
    if seeds is not None:
        if runs is not None or seed:
            raise click.UsageError(
                "--seeds lists all the seeds to run, so it cannot be combined with --seed or --runs"
            )
        return _parse_range(seeds)
    if runs is None:
        return tuple(dict.fromkeys(seed)) or None
    if len(seed) > 1:
        raise click.UsageError(
            "--runs cannot be combined with several seeds: give one --seed as the first seed"
        )
    if not runs and not allows_no_runs:
        raise click.UsageError("--runs 0 would check nothing: give at least 1")
    first = seed[0] if seed else 0
    return range(first, first + runs)


def _parse_range(text: str) -> range:
    from kube_actors.campaign import parse_seeds

    with as_usage_error(ValueError, prefix="--seeds: "):
        seeds = parse_seeds(text)
    if ".." not in text:
        raise click.UsageError(
            f"--seeds takes a range, such as 0..19: write --runs {seeds[0]} for that many seeds, "
            f"or --seed {seeds[0]} for that seed alone"
        )
    return seeds
