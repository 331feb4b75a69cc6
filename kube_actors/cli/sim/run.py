"""``kube-actors sim run``: run many seeds and report invariant violations."""

import shlex
import sys
import time
from collections.abc import Iterator, Sequence
from functools import partial

import click

from kube_actors import selftest
from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import Duration
from kube_actors.cli.sim.options import (
    find_variants,
    import_modules,
    import_option,
    protocol_option,
)
from kube_actors.cli.sim.progress import Progress
from kube_actors.cli.sim.reports import verdict_of, write_pages


@click.command()
@campaign_options(
    runs=100,
    without=(),
    fault="Inject only these faults or groups of faults; see `chaos list`.",
    mutant=(
        "Inject this known bug (see `sim mutants`); "
        "the default scenario is then the one that finds this bug."
    ),
)
@click.option(
    "--scenario",
    "scenarios",
    multiple=True,
    help="Scenario to run; may be repeated. [default: all of raft-…]",
)
@click.option(
    "--limit",
    "limit_s",
    default=120.0,
    show_default=True,
    type=Duration(),
    help="Seconds after which a run is given up, and counts as not tested.",
)
@click.option(
    "--findings-max",
    default=20,
    show_default=True,
    type=click.IntRange(1),
    help="Stop after this many findings.",
)
@click.option(
    "--shrink-time",
    "shrink_s",
    default=30.0,
    show_default=True,
    type=Duration(zero_okay=True),
    help="Seconds to spend shrinking failing schedules.",
)
@click.option(
    "--seek-rare",
    is_flag=True,
    help="Favour the scenarios that reach rarely covered events; the number of runs stays the "
    "same.",
)
@protocol_option
@import_option
def run(
    campaign: CampaignOptions,
    scenarios: tuple[str, ...],
    limit_s: float,
    findings_max: int,
    shrink_s: float,
    seek_rare: bool,
    modules: tuple[str, ...],
    protocol: str,
) -> None:
    """Run many seeds, and report invariant violations and coverage counts.

    A run depends only on its scenario and seed, even when --seek-rare chose it.
    Exit with 1 at a violation, and with 2 if a named fault, scenario or seed was not tested.
    """
    from kube_actors.campaign.report import closing
    from kube_actors.host import HelperDied

    import_modules(modules)
    faults, mutant = campaign.faults, campaign.mutant or ""
    variants = {
        variant.name: variant for variant in find_variants(scenarios, faults, mutant, protocol)
    }
    replay = partial(
        selftest.replay_command, modules=modules, mutant=mutant, faults=faults, protocol=protocol
    )
    progress = Progress(len(campaign.seeds) * len(variants), replay, findings_max)
    death = None
    try:
        done = selftest.run_campaign(
            list(variants),
            campaign.seeds,
            clock=time.monotonic,
            jobs=campaign.jobs or 1,
            limit_s=limit_s,
            findings_max=findings_max,
            shrink_s=shrink_s,
            seek_rare=seek_rare,
            modules=modules,
            on_run=progress.ran,
            on_shrunk=progress.shrunk,
            faults=faults,
            mutant=mutant,
            expired=campaign.expired,
            protocol=protocol,
            accepted=campaign.accepted,
        )
    except HelperDied as error:
        if progress.latest is None:
            raise
        done, death = progress.latest, error
    campaign.interrupted = campaign.interrupted or done.interrupted
    done.interrupted = campaign.interrupted or death is not None
    progress.end(done)
    has_ended_early = done.found or done.interrupted
    untested = [
        f"{each.scenario} seed {each.seed} did not end within {limit_s:g} s; raise --limit, or "
        f"see whether it hangs: {replay(each)}"
        for each in sorted(done.timed_out, key=lambda each: (each.scenario, each.seed))
    ]
    if len(untested) >= findings_max and done.seeds < progress.total:
        untested.append("these runs ended the search; raise --findings-max to continue")
    elif not has_ended_early:
        untested += _untested(done, campaign, scenarios, progress.total)
    verdict = verdict_of(done, replay, str(death or ""), untested)
    for line in (*(f"not tested: {text}" for text in untested), *closing.accepted_lines(verdict)):
        echo(line)
    if campaign.report is not None:
        command = "kube-actors " + shlex.join(sys.argv[1:])
        write_pages(campaign.report, done, verdict, command, variants, replay)
    echo(*done.evidence.lines())
    campaign.finish(verdict, runs=done.seeds, coverage=done.events)
    if death:
        raise death
    if not verdict.passed:
        sys.exit(verdict.exit_code)


def _untested(
    done: "selftest.Campaign", options: CampaignOptions, scenarios: Sequence[str], total: int
) -> Iterator[str]:
    """Yield a sentence for each thing that the user asked for, and that no run has tested."""
    if options.seeds_given and done.seeds < total:
        yield f"--time ended the search after {done.seeds} of {total} seeds"
    elif idle := [name for name in scenarios if not done.runs[name]]:
        yield f"no seed of {', '.join(idle)} was run"
    for word in options.faults:
        if not done.has_injected(word):
            yield f"the fault {word} was never injected; run more seeds"
    for scenario, count in sorted(done.cut_short.items()):
        if 2 * count > done.runs[scenario]:
            yield (
                f"an accepted finding ended {count:,} of {done.runs[scenario]:,} runs of "
                f"{scenario} before their checks; fix it first"
            )
    for scenario, seed in sorted(done.undecided):
        yield f"the history of {scenario} seed {seed} was too hard to check"
