"""``kube-actors sim mutants``: list the injectable bugs and check that simulation finds them."""

import sys
from collections.abc import Sequence
from typing import Any

import click

from kube_actors import selftest
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.output import echo, echo_json
from kube_actors.cli.sim.options import FOUND_EXIT


@click.command()
@click.argument("names", nargs=-1, metavar="[NAME]…")
@click.option(
    "--target",
    type=click.Choice(["raft", "store", "cluster"]),
    help="Only this simulation's mutants. [default: all]",
)
@click.option(
    "--seeds",
    "--runs",
    type=click.IntRange(1),
    metavar="N",
    help="Inject each mutant (a known bug) and run up to N seeds of its scenario, "
    "until an invariant fails.",
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print one JSON document instead of lines of text."
)
def mutants(names: tuple[str, ...], target: str | None, seeds: int | None, as_json: bool) -> None:
    """List the injectable bugs (mutants); with --seeds, search for each and print the score.

    A mutant is injected only in this process, and removed afterwards. A mutant that is marked as
    harmless must not violate any invariant.

    Exits with 1 if a bug was not found, or if a harmless mutant was reported as a bug.
    """
    with as_usage_error(selftest.UnknownMutant):
        chosen = selftest.find_mutants(names, target)
    if seeds is None:
        _list(chosen, as_json=as_json)
        return
    caught = []
    for mutant in chosen:
        one = mutant.search(seeds)
        caught.append(one)
        if not as_json:
            echo(_line(one))
            if one.finding is not None:
                echo(f"    {_replay(one)}")
    bugs = [one for one in caught if not one.mutant.harmless]
    found = sum(one.finding is not None for one in bugs)
    wrong = [one.mutant.name for one in caught if not one.as_expected]
    if as_json:
        report = {"found": found, "of": len(bugs), "wrong": wrong}
        echo_json({"score": report, "mutants": list(map(_outcome, caught))}, indent=1)
    else:
        echo(f"{found} of {len(bugs)} mutants found within {seeds} seeds each")
    if wrong:
        sys.exit(FOUND_EXIT)


def _list(chosen: "Sequence[selftest.Mutant]", *, as_json: bool) -> None:
    if as_json:
        echo_json({"mutants": list(map(_described, chosen))}, indent=1)
        return
    for mutant in chosen:
        echo(f"{mutant.name}: {mutant.text}")
        echo(f"    where: {', '.join(mutant.where)}")
        echo(f"    source: {mutant.source}")
        echo(f"    found in: {mutant.scenario.name}, within {mutant.seeds_max} seeds")
        if mutant.harmless:
            echo(f"    harmless: {mutant.harmless}")


def _line(one: "selftest.Caught") -> str:
    if one.finding is None:
        what = "is not found, as expected" if one.mutant.harmless else "SURVIVES"
        return f"{one.mutant.name:<44} {what}: {one.seeds} seeds of {one.mutant.scenario.name}"
    return (
        f"{one.mutant.name:<44} found by {one.mutant.scenario.name} seed {one.finding.seed}: "
        f"{one.finding.property}"
    )


def _described(mutant: "selftest.Mutant") -> dict[str, Any]:
    return {
        "name": mutant.name,
        "what": mutant.text,
        "where": list(mutant.where),
        "source": mutant.source,
        "scenario": mutant.scenario.name,
        "seeds_max": mutant.seeds_max,
        "invariants": list(mutant.invariants),
        "promises": list(mutant.invariants),
        "harmless": mutant.harmless,
    }


def _outcome(one: "selftest.Caught") -> dict[str, Any]:
    finding = one.finding
    found = finding and {"seed": finding.seed, "property": finding.property, "text": finding.text}
    return {**_described(one.mutant), "seeds": one.seeds, "finding": found, "replay": _replay(one)}


def _replay(one: "selftest.Caught") -> str | None:
    if one.finding is None:
        return None
    return selftest.replay_command(one.finding, mutant=one.mutant.name)
