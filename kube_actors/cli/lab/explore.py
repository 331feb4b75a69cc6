"""``kube-actors lab explore``: search every state of a protocol or a model."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.cli.flags import F
from kube_actors.cli.lab.step import offer_trace
from kube_actors.cli.lab.subject import subject_options
from kube_actors.cli.output import echo, echo_report, is_terminal, show_progress
from kube_actors.cli.parameters import Duration, UserPath, is_given, parse_assignments

if TYPE_CHECKING:
    from kube_actors.lab import Bounds, Exploration, Progress

_FAIR_CPU_SHARE: Final = 0.8
_COUNTS: Final = ("timeouts", "requests", "crashes", "losses", "duplicates", "terms", "clients")


def _bound(name: str, default: int | None, text: str) -> Callable[[F], F]:
    kind = click.IntRange(min=0)
    return click.option(f"--{name}", type=kind, default=default, show_default=True, help=text)


@click.command()
@click.argument("protocol")
@subject_options
@_bound("timeouts", 1, "How many timers may expire in each explored execution.")
@_bound("requests", 1, "How many requests clients may send in each explored execution.")
@_bound("crashes", 0, "How often a node may crash and restart in each explored execution.")
@_bound("losses", 0, "How many messages may be lost in each explored execution.")
@_bound("duplicates", 0, "How many messages may arrive twice in each explored execution.")
@_bound(
    "terms", None, "The highest term, view or round number that a node may reach in the search."
)
@_bound("clients", None, "How many client requests may be in flight at once.")
@click.option(
    "--deepen",
    is_flag=True,
    help=(
        "Search again and again, allowing more timeouts, requests and faults each time, "
        "until --time is used up."
    ),
)
@click.option(
    "--walks",
    type=click.IntRange(min=0),
    help="Take this many random walks through the state space instead of searching exhaustively.",
)
@click.option("--seed", default=0, show_default=True, help="The seed of the random walks.")
@click.option(
    "--ordered",
    is_flag=True,
    help="Deliver the messages between each pair of nodes in the order they were sent.",
)
@click.option(
    "--function",
    "functions",
    type=click.Choice(["read", "write", "cas"]),
    multiple=True,
    help="A kind of request to send; by default read and write, and in random walks also cas.",
)
@click.option(
    "--symmetry",
    is_flag=True,
    help="Treat states that differ only in node IDs as equal, which shortens the search.",
)
@click.option(
    "--exact",
    is_flag=True,
    help="Recognize visited states by comparing them in full, not by their hashes.",
)
@click.option(
    "--max-states",
    type=click.IntRange(min=1),
    help="Stop the search after visiting this many states.",
)
@click.option(
    "--max-depth", type=click.IntRange(min=1), help="Limit the search to this depth, in steps."
)
@click.option(
    "--max-seconds",
    "--time",
    type=Duration(zero_okay=True),
    help="Stop the search after this long.",
)
@click.option(
    "--max-memory-mb",
    type=click.IntRange(min=1),
    default=2048,
    show_default=True,
    help="Stop the search when it needs this many MiB of memory.",
)
@click.option(
    "--trace",
    type=UserPath(path_type=Path),
    help="Save a counterexample's trace to this file; by default to a new file.",
)
def explore(protocol: str, trace: Path | None, **given: Any) -> None:
    """Search every state of PROTOCOL, a name or file.py:Class, within bounds.

    If no bound is given, widen the bounds and take random walks, for a minute or --time.
    Otherwise the other bounds have the defaults below.

    Exit with 1 at a violation, and with 2 if a limit ends a search within given bounds, no request
    completes, or the protocol reads clocks that stayed at 0.
    """
    from kube_actors import lab

    names = (*_COUNTS, "ordered", "functions")
    is_bounded = any(map(is_given, names))
    deepen = given["deepen"] or not (is_bounded or given["walks"])
    began_s, cpu_before_s = time.monotonic(), time.process_time()
    try:
        result = lab.explore(
            protocol,
            given["nodes"],
            parse_assignments("--option", given["option"]),
            bounds=lab.Bounds(**{n: given[n] for n in names}) if is_bounded else None,
            limits=lab.Limits(
                given["max_states"],
                given["max_depth"],
                given["max_memory_mb"],
                given["max_seconds"],
            ),
            poll=_ProgressLine().poll,
            deepen=deepen,
            walks=given["walks"],
            seed=given["seed"],
            **{name: given[name] for name in ("symmetry", "exact", "mutant", "slow_disks")},
        )
    except lab.LabError as error:
        raise click.UsageError(str(error)) from error
    finally:
        show_progress("", err=True)
    if result.counterexample and result.violation:
        if result.bounds:
            echo(f"bounds: {_describe(result.bounds)}")
        notes = result.counterexample_notes
        where = (
            f"by walk {result.walks:,}"
            if result.found_by_walk
            else f"among {result.states:,} states"
        )
        echo(f"{result.violation.invariant} is violated in {len(notes)} steps, found {where}:")
        echo(*(f"{number:>4}. {note}" for number, note in enumerate(notes, 1)))
        echo_report(result.violation.text)
        echo(*(f"note: {caveat}" for caveat in result.caveats))
        offer_trace(result.counterexample, trace)
        raise SystemExit(result.verdict.exit_code)
    _print_coverage(result, deepen)
    _print_properties(result)
    elapsed_s, cpu_s = time.monotonic() - began_s, time.process_time() - cpu_before_s
    if deepen and cpu_s < _FAIR_CPU_SHARE * elapsed_s - 1:
        echo(
            f"note: the machine was busy, so the search had only {cpu_s:.0f} s of CPU time in "
            f"{elapsed_s:.0f} s; a longer --time makes up for that"
        )
    for text in result.verdict.untested:
        echo(f"not tested: {text}")
    raise SystemExit(result.verdict.exit_code)


def _describe(bounds: "Bounds") -> str:
    counts = [f"{name} {count}" for name in _COUNTS if (count := getattr(bounds, name)) is not None]
    if bounds.slow_disks:
        counts.append("slow disks")
    if 0 < len(bounds.functions) < 3:
        counts.append(f"only {' and '.join(bounds.functions)}")
    return ", ".join([*counts, "ordered links" if bounds.ordered else "any order of delivery"])


def _print_coverage(result: "Exploration", deepen: bool) -> None:
    if deepen:
        for bounds, states in result.completed.items():
            echo(f"completed bounds: {_describe(bounds)} ({states:,} states)")
    elif result.bounds:
        echo(f"bounds: {_describe(result.bounds)}")
    found = f"{result.states:,} states, depth {result.depth}, no violation"
    if deepen and result.bounds and not result.incomplete:
        echo(f"complete only within {_describe(result.bounds)}: {found}")
        if all(bounds.timeouts < 2 for bounds in result.completed):
            echo("note: no finished search allowed two timeouts, so leader changes may be untested")
    elif not result.incomplete:
        echo(f"complete: {found}")
    elif result.states or not result.passed:
        echo(f"incomplete: {found} so far")
    if result.walks:
        echo(f"{result.walks:,} random walks, {result.walk_steps:,} steps, no violation")
    if result.bounds and result.bounds.requests == 1 and not deepen:
        echo(
            "note: a stale read needs two requests to show, but only one was allowed; "
            "add --requests 2"
        )


def _print_properties(result: "Exploration") -> None:
    for name in result.eventually:
        echo(f"eventually {name}: {'no violation so far' if result.incomplete else 'holds'}")
    for name, example in result.examples.items():
        missing = "not reached so far" if result.incomplete else "never reached"
        echo(f"sometimes {name}: {f'in {len(example.steps)} steps' if example else missing}")
    if not result.exact:
        chance = result.states**2 / 2**65
        echo(
            "note: states were compared by 64-bit hashes; "
            f"the chance that a collision hid a state is {chance:.0e}"
        )
    echo(*(f"note: {caveat}" for caveat in result.caveats))


class _ProgressLine:
    """Shows the progress on standard error."""

    def __init__(self) -> None:
        self._began_s = time.monotonic()
        self._period_s = self._next_s = 0.25 if is_terminal(err=True) else 30.0

    def poll(self, progress: "Progress") -> None:
        elapsed_s = time.monotonic() - self._began_s
        if elapsed_s >= self._next_s:
            self._next_s = elapsed_s + self._period_s
            text = (
                f"{progress.states:,} states, {progress.queued:,} queued, depth {progress.depth}, "
                f"{progress.states / elapsed_s:,.0f}/s, {progress.memory_bytes >> 20:,} MiB"
            )
            if not progress.queued:
                text = f"random walks, {progress.memory_bytes >> 20:,} MiB"
            (show_progress if is_terminal(err=True) else echo)(text, err=True)
