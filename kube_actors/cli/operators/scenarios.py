"""The options of ``kube-actors test`` that generate scenarios from an example."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.cli.flags import together
from kube_actors.cli.output import echo, show_progress
from kube_actors.cli.parameters import Manifest

if TYPE_CHECKING:
    from kube_actors.operators import OperatorTest, Verdict


scenario_options = together(
    click.option(
        "--example",
        type=Manifest(),
        help="A file with a sample custom resource. Test scenarios are generated from the sample "
        "and its CRD, and run with faults.",
    ),
    click.option(
        "--scenario",
        "scenarios",
        multiple=True,
        metavar="NAME",
        help="Run only these tests of --suite, or scenarios of --example; * is a wildcard.",
    ),
    click.option(
        "--list-scenarios",
        is_flag=True,
        help="List the tests of --suite, or the scenarios of --example.",
    ),
)
"""Adds ``--example``, from which test scenarios are generated, and its related options."""


def make_search(
    options: dict[str, Any], campaign: CampaignOptions
) -> "Callable[..., Verdict] | None":
    """Return a function that tests the operator on scenarios generated from ``--example``.

    Returns None without ``--example``. The options used are removed from ``options``. Raises
    UsageError.
    """
    from kube_actors.operators import search_scenarios

    names, listing = map(options.pop, ("scenarios", "list_scenarios"))
    if not options["example"]:
        if names or listing:
            raise click.UsageError("--scenario and --list-scenarios need --example")
        return None
    point, _ = map(options.pop, ("place", "explore"))
    if point or (campaign.seeds_given and campaign.seeds):
        raise click.UsageError(
            "--example chooses its own runs: to use --seeds, --seed or --point, pass the "
            "file with --step instead"
        )
    limit: dict[str, Any] = {"time_s": campaign.time_s} if campaign.time_s else {}
    search = partial(
        search_scenarios,
        scenarios=names,
        with_faults=not campaign.seeds_given,
        findings_max=options.pop("findings"),
        **{name: options.pop(name) for name in ("budget", "jobs", "inject")},
        **limit,
    )
    return _list if listing else search


def _list(test: "OperatorTest", **_: Any) -> "Verdict":
    from kube_actors.operators import list_scenarios

    scenarios = list_scenarios(test)
    show_progress("", err=True)
    echo(*(f"{each.name}  {'; '.join(step.text for step in each.steps)}" for each in scenarios))
    raise click.exceptions.Exit
