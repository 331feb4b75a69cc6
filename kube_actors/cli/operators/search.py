"""``kube-actors test``: run an operator through one scenario repeatedly, with injected faults."""

import re
import sys
from functools import partial
from typing import Any

import click

from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.flags import kubernetes_version
from kube_actors.cli.operators.configuration import configuration_options
from kube_actors.cli.operators.deployment import deployment_options, make_deployment
from kube_actors.cli.operators.recording import RecordingCommand, record_option
from kube_actors.cli.operators.results import SearchOutput
from kube_actors.cli.operators.runner import make_runner
from kube_actors.cli.operators.scenarios import make_search, scenario_options
from kube_actors.cli.operators.stand_ins import (
    fetch_images_of,
    save_stand_ins,
    stand_in_options,
)
from kube_actors.cli.operators.suite import suite_options, test_suite
from kube_actors.cli.output import echo, show_progress
from kube_actors.cli.parameters import NODES, InputPath, Manifest, Number, is_given, reject_given

_INPUT = InputPath(dir_okay=True)
_COUNT = click.IntRange(1)
_SEEDS = 20
_OPTIONS = {"steps": "--step", "faults": "--fault", "stand_ins": "--stand-ins"} | {
    name: f"--{name}"
    for name in ("setup", "example", "expect", "always", "images", "without", "ignore", "account")
}
"""Maps an argument of ``OperatorTest`` to its command-line option, for error messages."""


@click.command(
    cls=RecordingCommand,
    sections={
        "Usual options": "--suite --python --operator --from --example --setup --time --report",
        "Finding and saving the options": "--discover --dry-run --save-config --config",
        "Running the operator": "--operator-image --build --env --copy --interpreter --workdir "
        "--sandbox --account",
        "Installation, with --from": "--values --set --namespace --deployment --certificate "
        "--no-args --host-network",
        "Scenarios": "--step --record --scenario --list-scenarios",
        "The operator's pods and servers": "--runtime --images --stand-ins --save-stand-ins",
        "Checks": "--expect --always --ignore --without --accepted --update-accepted",
        "The search": "--explore --fault --list --point --inject --schedules --budget --findings "
        "--seed --runs --seeds --jobs --shard --flakes --no-cache",
        "The cluster and its clock": "--masters --nodes --kubernetes-version --quiet --settle "
        "--pace --skip-idle",
    },
)
@suite_options
@configuration_options
@record_option
@click.option(
    "--operator",
    metavar="COMMAND",
    help="Run this command as the operator, with $KUBECONFIG set.",
)
@click.option(
    "--python",
    metavar="PROGRAM",
    help="Run this Python operator on virtual time: a file, -m MODULE, a console script, or a "
    "quoted command line.",
)
@click.option(
    "--operator-image",
    is_flag=True,
    help="Run the operator's own image, as --from deploys it [default: on with --runtime, if the "
    "operator's source is not found].",
)
@click.option(
    "--interpreter",
    metavar="PATH",
    help="With --python: the operator's interpreter or virtual environment [default: the Python "
    "that runs kube-actors].",
)
@click.option("--workdir", metavar="PATH", help="With --python: the operator's working directory.")
@click.option(
    "--copy",
    multiple=True,
    metavar="SOURCE:/PATH",
    help="Give the operator the file or directory SOURCE at /PATH, like COPY in a Dockerfile.",
)
@click.option("--build", metavar="COMMAND", help="Run this command once, to build the operator.")
@click.option(
    "--sandbox/--no-sandbox",
    default=None,
    help="Isolate the operator from your processes and network, and keep it from changing your "
    "files [default: on if the operator was discovered].",
)
@click.option(
    "--env",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set an environment variable for the operator.",
)
@click.argument("arguments", nargs=-1)
@deployment_options
@scenario_options
@stand_in_options
@click.option(
    "--setup",
    multiple=True,
    type=Manifest(dir_okay=True),
    help="Manifests, a chart or a kustomization to apply first. Custom resources among them "
    "become the first step of the test.",
)
@click.option(
    "--step",
    "steps",
    multiple=True,
    help="Add a step to the test: a manifest, a scenario file, 'delete KIND/NAME', 'wait 5m' or "
    "'wait KIND/NAME CONDITION'.",
)
@click.option(
    "--expect", multiple=True, type=_INPUT, help="State that must eventually hold: YAML or Python."
)
@click.option(
    "--always", multiple=True, type=_INPUT, help="Invariant that must hold after every change."
)
@click.option(
    "--explore", is_flag=True, help="Try every fault at every injection point, one at a time."
)
@click.option(
    "--point",
    "place",
    multiple=True,
    type=_COUNT,
    help=(
        "Inject only the fault at this injection point, "
        "which is a number that --explore prints for a failed run."
    ),
)
@click.option(
    "--inject",
    multiple=True,
    metavar="POINT",
    help="Make one run with these faults, e.g. 'conflict,step=1,verb=update,resource=pods'.",
)
@click.option(
    "--schedules",
    type=_COUNT,
    help="The number of fault-free runs with different timing that are compared to find "
    "races [default: 5].",
)
@click.option(
    "--no-cache",
    is_flag=True,
    envvar="KUBE_ACTORS_NO_CACHE",
    help="Do not read or write the cache of fault-free runs and search progress.",
)
@click.option(
    "--budget", default=1000, show_default=True, type=_COUNT, help="Maximum number of runs."
)
@click.option(
    "--findings", default=5, show_default=True, type=_COUNT, help="Stop after this many findings."
)
@campaign_options(
    runs=_SEEDS,
    allows_no_runs=True,
    time="Start no further run after this long [default with --suite or --example: 5m].",
    jobs="The number of parallel runs [default: one per core; with --operator, up to four per "
    "core].",
    fault="Inject only these faults; see --list.",
)
@click.option(
    "--without", multiple=True, metavar="ORACLE", help="Disable these oracles (checks); see --list."
)
@click.option(
    "--ignore",
    multiple=True,
    metavar="FIELD",
    help="Ignore this field when comparing final states, e.g. 'widgets.status.tries'.",
)
@click.option(
    "--account",
    metavar="NAMESPACE/NAME",
    help="The operator's service account, defined in --setup.",
)
@kubernetes_version
@click.option("--masters", type=int, help="Number of masters: 1, 3 or 5 [default: 1].")
@click.option("--nodes", type=click.IntRange(max=NODES.max), help="Worker nodes [default: 1].")
@click.option(
    "--quiet",
    "quiet_s",
    type=Number("s"),
    help="Go on to the next step once the operator has written nothing for this many seconds.",
)
@click.option(
    "--settle",
    "settle_s",
    type=Number("s"),
    help="Seconds that the operator gets to finish its work after the last step.",
)
@click.option(
    "--pace", default=1.0, help="With --operator: speed up the cluster's clock by this factor."
)
@click.option(
    "--skip-idle/--no-skip-idle",
    default=None,
    help="With --operator: skip the time in which all processes are idle [default: on].",
)
@click.option("--list", "listing", is_flag=True, help="List the faults and oracles.")
def test(
    operator: str | None,
    python: str | None,
    listing: bool,
    campaign: CampaignOptions,
    **options: Any,
) -> None:
    """Test an operator: with injected faults it must pass its tests, or end as it does without.

    \b
    Examples:
      kube-actors test --suite 'go test ./...'
      kube-actors test    # in an operator's repository
      kube-actors test --from chart/ --runtime oci --example sample.yaml
      kube-actors test --python main.py --setup setup.yaml --explore

    ARGUMENTS, after --, are passed to the operator. A repeatable option that takes a file also
    takes the files of a glob, as in --step steps/*.yaml, except trailing files of another type.

    Exit codes: 0 nothing to fix, 1 a finding, 2 something was not tested, 130 interrupted.
    """
    from kube_actors import operators

    if listing:
        _list_faults_and_oracles()
        return
    if options["suite"] is not None:
        if (operator, python) != (None, None):
            raise click.UsageError("--suite replaces --operator and --python: give only one")
        sys.exit(test_suite(options, campaign))
    reject_given("--suite", "--flakes", "--shard")
    del options["suite"], options["flakes"], options["shard"]
    pace = options.pop("pace")
    shown = SearchOutput(click.get_current_context(), campaign)
    options |= {"faults": campaign.faults, "jobs": campaign.jobs}
    _check_program(operator, python, options["operator_image"], pace)
    search = make_search(options, campaign) or partial(
        operators.search, **_search(options, campaign)
    )
    cache = None if options.pop("no_cache") else operators.default_cache()
    search = partial(search, accepted=campaign.accepted_path, cache=cache)
    try:
        runner = make_runner(operator, python, pace, options)
        options["deployment"] = make_deployment(options)
        draft = options.pop("save_stand_ins")
        if not is_given("kubernetes_version"):
            del options["kubernetes_version"]
        given = {name: value for name, value in options.items() if value not in (None, ())}
        test = operators.OperatorTest(runner, **given)
        fetch_images_of(test)
        if draft:
            save_stand_ins(test, draft)
            return
        with campaign.until_interrupt():
            shown.verdict = search(test, progress=shown.update_progress)
    except operators.StartFailure as error:
        show_progress("", err=True)
        echo(*f"error: {error}".splitlines(), err=True)
        sys.exit(shown.finish(campaign, str(error)))
    except (ValueError, OSError) as error:
        shown.finish(campaign, str(error))
        raise click.UsageError(_with_advice(str(error))) from None
    except BaseException as error:
        shown.finish(campaign, str(error) or repr(error))
        raise
    sys.exit(shown.finish(campaign))


def _list_faults_and_oracles() -> None:
    from kube_actors import operators

    faults = (f"fault  {name:<17} {each.effect}" for name, each in operators.FAULTS.items())
    invariants = (f"oracle {name:<17} {text}" for name, text in operators.INVARIANTS.items())
    echo(*faults, *invariants)


def _check_program(operator: str | None, python: str | None, is_image: bool, pace: float) -> None:
    """Raise UsageError unless the options choose exactly one way to run the operator."""
    if is_image and (operator, python) != (None, None):
        raise click.UsageError("--operator-image replaces --operator and --python: give only one")
    if not is_image and (operator is None) == (python is None):
        raise click.UsageError("give either --operator COMMAND or --python FILE")
    if python and pace != 1:
        raise click.UsageError("--pace works only with --operator, not with --python")


def _with_advice(error: str) -> str:
    """Name the option in an error about an argument of ``OperatorTest``, and add a remedy."""
    if argument := re.match(r"\w+(?=: | takes )", error):
        error = _OPTIONS.get(argument[0], argument[0]) + error[argument.end() :]
    lacks_crd = "the server doesn't have a resource type" in error
    return (
        f"{error}: if the manifests lack this resource's CRD, pass the CRD with --setup"
        if lacks_crd
        else error
    )


def _search(options: dict[str, Any], campaign: CampaignOptions) -> dict[str, Any]:
    place, explore = options.pop("place"), options.pop("explore")
    is_directed = place or explore or options["inject"]
    seeds = () if is_directed and not campaign.seeds_given else campaign.seeds
    if explore and campaign.seeds_given and not seeds:
        raise click.UsageError("--explore injects faults, and --runs 0 asks for none: give one")
    if options["inject"] and (place or explore or len(seeds) > 1):
        raise click.UsageError(
            "--inject makes one run, so it cannot be combined with --explore, --point or "
            "several seeds"
        )
    return {
        "seeds": seeds if campaign.seeds_given else iter(seeds),  # The default is open-ended.
        "expired": campaign.expired,
        "explore": place or explore,
        "findings_max": options.pop("findings"),
        **{name: options.pop(name) for name in ("budget", "jobs", "inject")},
    }
