"""``kube-actors test --suite``: reads its options, runs the search, and prints the verdict."""

import re
import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.cli.errors import as_usage_error, server_errors
from kube_actors.cli.operators.error_report import OUTDATED_REPORT
from kube_actors.cli.operators.results import given_words
from kube_actors.cli.operators.runner import parse_variables, run_build
from kube_actors.cli.output import echo, show_progress
from kube_actors.cli.parameters import is_given
from kube_actors.cli.progress import UNBOUNDED, ProgressBar
from kube_actors.cli.user_ids import map_user_ids

if TYPE_CHECKING:
    from kube_actors.operators.suite import Clusters, Settings, Shard, Tally

_OPTIONS: Final = (
    *("suite", "scenarios", "list_scenarios", "inject", "fault", "without", "explore"),
    *("accepted", "update_accepted", "no_cache", "budget", "findings", "time", "jobs"),
    *("report", "json", "build", "env", "setup", "nodes", "runtime", "images", "skip_idle"),
    *("kubernetes_version", "flakes", "shard"),
)
_ORACLES: Final = ("quiescence", "finalizers", "permissions")
_TIME_S: Final = 300.0


def suite_options[F: Callable[..., Any]](command: F) -> F:
    """Add ``--suite``, and the options that apply only to it."""
    command = click.option(
        "--shard",
        metavar="N/TOTAL",
        help="With --suite: try only this machine's part of the faults, such as 2/4.",
    )(command)
    command = click.option(
        "--flakes",
        is_flag=True,
        help="With --suite: search for tests that fail if one watch event or write comes late.",
    )(command)
    return click.option(
        "--suite",
        metavar="COMMAND",
        help="Inject faults under the operator's own tests, such as 'go test ./...' or 'pytest'.",
    )(command)


def test_suite(options: dict[str, Any], campaign: CampaignOptions) -> int:
    """Inject faults under the tests of ``--suite``, and return the exit code."""
    from kube_actors.api import StatusError
    from kube_actors.campaign.suite import SuiteError
    from kube_actors.cluster import NoFreeBlock, NotReady
    from kube_actors.cluster.kind_replacement import require_hiding
    from kube_actors.operators.suite import Search, Tally, prepared

    settings = _settings(options, campaign)
    with as_usage_error(ValueError):
        require_hiding()
    echo(f"building and listing the tests of: {settings.command}", err=True)
    named = settings.faults if campaign.faults and not settings.point else ()
    tally = Tally([], campaign.accepted, set(named))
    try:
        with (
            server_errors(NoFreeBlock, NotReady, StatusError, hint=""),
            campaign.until_interrupt(),
            prepared(settings) as tests,
        ):
            tally.tests = [test.name for test in tests]
            if options["list_scenarios"]:
                echo(*tally.tests)
                return 0
            if tests[0].framework == "command":
                echo(
                    "the command counts as one test; go test, ginkgo or pytest is faster", err=True
                )
            Search(settings, tests, tally).run(_Progress(tally, settings.time_s).show)
    except SuiteError as error:
        echo(*f"error: {error}".splitlines(), err=True)
        return _finish(tally, campaign, str(error))
    except Exception as error:
        _finish(tally, campaign, str(error) or repr(error))
        raise
    return _finish(tally, campaign)


def _settings(options: dict[str, Any], campaign: CampaignOptions) -> "Settings":
    from kube_actors.operators import default_cache
    from kube_actors.operators.suite import DELAYS_S, FAULTS, Settings, check_fault, parse_point

    for option in click.get_current_context().command.params:
        if option.name and option.name not in _OPTIONS and is_given(option.name):
            name = option.opts[0] if isinstance(option, click.Option) else "the words after --"
            raise click.UsageError(
                f"omit {name}: with --suite, the tests start the operator and say what is right"
            )
    if not options["suite"].strip():
        raise click.UsageError("--suite needs a test command, such as 'go test ./...'")
    if len(options["inject"]) > 1:
        raise click.UsageError("with --suite, a run has one fault: give --inject once")
    without = " ".join(options["without"]).replace(",", " ").split()
    if unknown := set(without) - set(_ORACLES):
        raise click.UsageError(
            f"--without: the oracles of --suite are {', '.join(_ORACLES)}, not {min(unknown)!r}"
        )
    faults = []
    for name in campaign.faults:
        variants = [fault for fault in FAULTS if fault.partition(":")[0] == name]
        with as_usage_error(ValueError, prefix="--fault: "):
            check_fault(variants[0] if variants else name)
        faults += variants or [name]
    with as_usage_error(ValueError, prefix="--inject: "):
        point = parse_point(options["inject"][0]) if options["inject"] else None
    if options["flakes"] and (faults or (point and point.fault not in DELAYS_S)):
        raise click.UsageError("--flakes injects only delays: omit --fault and --inject")
    if options["shard"] and point:
        raise click.UsageError("--inject makes one run, which machines cannot share: omit --shard")
    shard = _shard(options["shard"] or "1/1")
    if options["build"]:
        run_build(options["build"], sandbox=False)
    return Settings(
        command=options["suite"],
        clusters=_clusters(options),
        variables=parse_variables(options["env"]),
        names=options["scenarios"],
        point=point,
        faults=DELAYS_S if options["flakes"] else faults or FAULTS,
        without=without,
        time_s=campaign.time_s or _TIME_S,
        runs_max=options["budget"] if is_given("budget") else UNBOUNDED,
        findings_max=options["findings"],
        jobs=campaign.jobs,
        shard=shard,
        cache=None if options["no_cache"] else default_cache(),
    )


def _shard(text: str) -> "Shard":
    from kube_actors.operators.suite import Shard

    found = re.fullmatch(r"([0-9]{1,4})/([0-9]{1,4})", text)
    if not (found and 1 <= int(found[1]) <= int(found[2])):
        raise click.UsageError(f"--shard takes N/TOTAL with N from 1, such as 2/4, not {text!r}")
    return Shard(int(found[1]), int(found[2]))


def _clusters(options: dict[str, Any]) -> "Clusters":
    from kube_actors.api import StatusError, release_of
    from kube_actors.campaign.charts import render
    from kube_actors.cli.image_catalogue import read_images
    from kube_actors.cluster import NodeSpec
    from kube_actors.cluster.kind_replacement import machine_runtime
    from kube_actors.host import has_posix_processes
    from kube_actors.host.features import NAMESPACES
    from kube_actors.operators.suite import Clusters

    if not has_posix_processes():
        raise click.UsageError("--suite needs Linux")
    map_user_ids([options["runtime"]])
    runtime = options["runtime"] or ("simulated" if NAMESPACES.obstacle() else machine_runtime())
    release = release_of(options["kubernetes_version"])
    with as_usage_error(ValueError, StatusError, prefix="--setup: "):
        setup = render(list(options["setup"]), kubernetes=release) if options["setup"] else []
    nodes = [NodeSpec(runtime=runtime)] * (1 if options["nodes"] is None else options["nodes"])
    images, skips_idle = read_images(options["images"]), options["skip_idle"] is not False
    return Clusters(
        nodes, images, setup, skips_idle, release if is_given("kubernetes_version") else None
    )


class _Progress:
    """Shows a progress bar, and each finding as soon as it is confirmed."""

    def __init__(self, tally: "Tally", time_s: float) -> None:
        self._tally, self._announced = tally, 0
        self._bar = ProgressBar(UNBOUNDED, "runs", deadline_s=time.monotonic() + time_s)

    def show(self) -> None:
        from kube_actors.operators import suite

        findings = self._tally.findings
        for group in findings[self._announced :]:
            self._bar.clear()
            echo(f"found {group[0].bug.symptom.invariant}: {suite.describe(group[0])}", err=True)
        self._announced = len(findings)
        shares = [f"{done} of {total} {unit}" for done, total, unit in self._tally.searched[:2]]
        self._bar.update(self._tally.runs, ", ".join([*shares, f"{len(findings)} found"]))


def _command_with(context: click.Context, *words: str) -> str:
    from kube_actors.campaign.redaction import current_redactor

    is_continued = "--scenario" not in words
    kept = ("accepted", "scenarios", "shard") if is_continued else ("accepted",)
    own = given_words(context, dict(context.params), words, kept)
    return current_redactor().command(["kube-actors", "test", *own, *words])


def _finish(tally: "Tally", campaign: CampaignOptions, error: str = "") -> int:
    """Print the findings and the verdict, write the reports, and return the exit code."""
    from kube_actors.campaign import Ending
    from kube_actors.campaign.report import closing
    from kube_actors.operators import suite

    context = click.get_current_context()
    commands = partial(_command_with, context)
    if campaign.interrupted:
        tally.ending = Ending.INTERRUPTED
    verdict = suite.verdict_of(tally, commands, error)
    show_progress("", err=True)
    files = []
    if tally.runs:
        echo(*suite.terminal_lines(tally, commands))
    try:
        if campaign.report:
            files.append(f"report: {suite.page(tally, verdict, commands).write(campaign.report)}")
            context.meta[OUTDATED_REPORT] = None
    except (OSError, ValueError) as write_error:
        echo(f"error: {write_error}", err=True)
        verdict = suite.verdict_of(tally, commands, str(write_error))
    campaign.finish(
        verdict, runs=tally.runs, runs_with_faults=tally.faulted_runs, left_out=list(tally.left_out)
    )
    if tally.runs:
        echo("", closing.verdict_line(verdict), *closing.last_lines(verdict, files))
    return verdict.exit_code
