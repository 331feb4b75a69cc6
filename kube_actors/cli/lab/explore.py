"""``kube-actors lab explore``: search every state of a protocol or a model."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.cli.lab.step import offer_trace
from kube_actors.cli.lab.subject import F, given_options, subject_options
from kube_actors.cli.output import echo, echo_report, is_terminal, show_progress
from kube_actors.cli.parameters import Duration, parse_assignments

if TYPE_CHECKING:
    from kube_actors.lab import Exploration, Progress

INCOMPLETE: Final = 3
_COUNTS: Final = ("timeouts", "requests", "crashes", "losses", "duplicates", "terms")


def _bound(name: str, default: int | None, text: str) -> Callable[[F], F]:
    kind = click.IntRange(min=0)
    return click.option(f"--{name}", type=kind, default=default, show_default=True, help=text)


@click.command()
@click.argument("protocol")
@subject_options
@_bound("timeouts", 1, "How many timers may expire.")
@_bound("requests", 1, "How many requests clients may send.")
@_bound("crashes", 0, "How often a node may crash and restart.")
@_bound("losses", 0, "How many messages may be lost; needed only with --ordered.")
@_bound("duplicates", 0, "How many messages may arrive once more.")
@_bound("terms", None, "The highest term, view or round.")
@click.option("--ordered", is_flag=True, help="Each link delivers in the order sent.")
@click.option(
    "--function",
    "functions",
    type=click.Choice(["read", "write", "cas"]),
    multiple=True,
    help="A kind of request to send; by default read and write.",
)
@click.option("--symmetry", is_flag=True, help="Count states that differ only in node IDs as one.")
@click.option("--exact", is_flag=True, help="Compare whole states instead of fingerprints.")
@click.option("--max-states", type=click.IntRange(min=1), help="Give up after this many states.")
@click.option("--max-depth", type=click.IntRange(min=1), help="Give up after this many steps.")
@click.option(
    "--max-seconds", "--time", type=Duration(zero_okay=True), help="Give up after this long."
)
@click.option(
    "--max-memory-mb",
    type=click.IntRange(min=1),
    default=2048,
    show_default=True,
    help="Give up when the search needs this many MiB.",
)
@click.option("--trace", type=Path, help="The file for a counterexample; by default a new one.")
def explore(protocol: str, trace: Path | None, **given: Any) -> None:
    """Search every state of PROTOCOL, a name or file.py:Class, within bounds.

    Exit with 0 if the search is complete, 1 at a violation, and 3 if a limit ends it.
    """
    from kube_actors import lab

    names = (*_COUNTS, "ordered", "functions")
    try:
        result = lab.explore(
            protocol,
            given["nodes"],
            parse_assignments("--option", given["option"]),
            bounds=lab.Bounds(**{n: given[n] for n in names}) if given_options(names) else None,
            limits=lab.Limits(given["max_states"], given["max_depth"], given["max_memory_mb"]),
            poll=_Clock(given["max_seconds"]).poll,
            **{name: given[name] for name in ("symmetry", "exact", "mutant", "slow_disks")},
        )
    except lab.LabError as error:
        raise click.UsageError(str(error)) from error
    finally:
        show_progress("", err=True)
    if result.bounds:
        counts = [
            f"{n} {count}" for n in _COUNTS if (count := getattr(result.bounds, n)) is not None
        ]
        links = "ordered links" if result.bounds.ordered else "any order of delivery"
        echo(f"bounds: {', '.join(counts)}, {links}")
    if result.counterexample and result.violation:
        notes = result.counterexample_notes
        found = f"in {len(notes)} steps, found among {result.states:,} states"
        echo(f"{result.violation.invariant} is violated {found}:")
        echo(*(f"{number:>4}. {note}" for number, note in enumerate(notes, 1)))
        echo_report(result.violation.text)
        offer_trace(result.counterexample, trace)
        raise SystemExit(1)
    raise SystemExit(_report(result))


def _report(result: "Exploration") -> int:
    found = f"{result.states:,} states, depth {result.depth}, no violation"
    if result.incomplete:
        echo(f"incomplete, because {result.incomplete}: {found} so far")
    else:
        echo(f"complete: {found}")
    for name, example in result.examples.items():
        missing = "not reached so far" if result.incomplete else "never reached"
        echo(f"sometimes {name}: {f'in {len(example.steps)} steps' if example else missing}")
    if not result.exact:
        chance = result.states**2 / 2**65
        echo(f"note: 64-bit fingerprints; the chance of a random collision is {chance:.0e}")
    echo(*(f"note: {caveat}" for caveat in result.caveats))
    return INCOMPLETE if result.incomplete else int(bool(result.unreachable))


class _Clock:
    """Shows the progress on standard error, and ends the search at its time limit."""

    def __init__(self, seconds_max: float | None) -> None:
        self._seconds_max, self._began_s = seconds_max, time.monotonic()
        self._period_s = self._next_s = 0.25 if is_terminal(err=True) else 30.0

    def poll(self, progress: "Progress") -> str | None:
        elapsed_s = time.monotonic() - self._began_s
        if elapsed_s >= self._next_s:
            self._next_s = elapsed_s + self._period_s
            text = (
                f"{progress.states:,} states, {progress.queued:,} queued, depth {progress.depth}, "
                f"{progress.states / elapsed_s:,.0f}/s, {progress.memory_bytes >> 20:,} MiB"
            )
            (show_progress if is_terminal(err=True) else echo)(text, err=True)
        if self._seconds_max is not None and elapsed_s >= self._seconds_max:
            return f"the limit of {self._seconds_max:g} seconds was reached"
        return None
