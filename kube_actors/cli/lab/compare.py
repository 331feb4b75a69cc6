"""``kube-actors lab compare``: run an experiment and write its results."""

from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import FILE
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.output_paths import check_outputs

if TYPE_CHECKING:
    from kube_actors.lab import Results, Row

_PLOT_SUFFIXES = (".svg", ".png", ".pdf")
_CLIENTS_SHOWN: Final = 3
_SHARE_GAP_MIN: Final = 0.1
"""Counts are printed per client only if their shares of answered requests differ by this much."""


@click.command()
@click.argument("experiment")
@campaign_options(runs=0, without=("time", "fault", "mutant", "accepted", "report", "json"))
@click.option(
    "--protocol",
    "protocols",
    multiple=True,
    metavar="NAME",
    help="Measure this protocol in place of the experiment's; may be repeated. On a cluster, "
    "`default` is the default store.",
)
@click.option("--csv", type=FILE, help="Also write the results to this file as CSV.")
@click.option("--json", type=FILE, help="Also write the results to this file as JSON.")
@click.option("--plot", type=FILE, help="Draw the results into this SVG, PNG or PDF file.")
def compare(
    experiment: str, campaign: CampaignOptions, protocols: tuple[str, ...], **files: Path | None
) -> None:
    """Measure the protocols and options of EXPERIMENT, a YAML file or a built-in name.

    Exit with 1 if a run had a violation.
    """
    from kube_actors import lab
    from kube_actors.cli.progress import ProgressBar
    from kube_actors.serialization import output_kinds, write_output

    _check_files(files)
    with as_usage_error(ValueError), ProgressBar(0, "runs") as bar:

        def show(done: int, total: int) -> None:
            bar.total = total
            bar.update(done)

        chosen, jobs = campaign.seeds if campaign.seeds_given else None, campaign.jobs or 1
        definition = lab.Experiment.read(experiment, protocols)
        rows: list[Row] = []
        with campaign.until_interrupt():
            results = lab.compare(
                definition, seeds=chosen, jobs=jobs, on_run=show, on_row=rows.append
            )
    if campaign.interrupted:
        if rows:
            _print(lab.Results(definition.title, len(chosen or definition.seeds), rows))
        echo(f"stopped after {len(rows)} of {len(definition.points)} rows; no file was written")
        campaign.finish_without_totals()
        return
    is_violated = _print(results)
    with ExitStack() as writes:  # Each file is written, even if another cannot be.
        if path := files["plot"]:
            writes.callback(results.plot, path)
        if path := files["json"]:
            writes.callback(write_output, path, results.to_json(), output_kinds.RESULTS_JSON)
        if path := files["csv"]:
            writes.callback(write_output, path, results.to_csv(), output_kinds.RESULTS_CSV)
    raise SystemExit(int(is_violated))


def _check_files(files: dict[str, Path | None]) -> None:
    """Check the output files now, so that a mistake does not show only after all the runs."""
    from kube_actors._base.dependencies import require_extra
    from kube_actors.lab.experiments import replaceable_plot
    from kube_actors.serialization import output_kinds

    plot_kind = output_kinds.PLOT
    if files["plot"] is not None:
        if files["plot"].suffix.lower() not in _PLOT_SUFFIXES:
            raise click.UsageError(f"--plot: the name must end in {', '.join(_PLOT_SUFFIXES)}")
        require_extra("plots", "--plot", "matplotlib")
        plot_kind = replaceable_plot(files["plot"])
    check_outputs(
        csv=(files["csv"], output_kinds.RESULTS_CSV),
        json=(files["json"], output_kinds.RESULTS_JSON),
        plot=(files["plot"], plot_kind),
    )


def _print(results: "Results") -> bool:
    """Print the table, failing clients and violations; return True if there is a violation."""
    if results.title:
        echo(results.title, "")
    echo_report(results.to_table())
    echo("", f"{results.seeds:,} seeds per row; 95 % confidence intervals are in brackets")
    for row in results.rows:
        shares = [client.answered / (client.ended or 1) for client in row.clients]
        if row.failed_requests and max(shares) - min(shares) >= _SHARE_GAP_MIN:
            _print_failing_clients(row)
    violated = [row for row in results.rows if row.violations]
    for row in violated:
        seed, violation = next(iter(row.violations.items()))
        echo_report(
            f"{', '.join(row.labels.values())}: {len(row.violations)} seeds are left out for a "
            f"violation; seed {seed} violates {violation.invariant}: {violation.text}"
        )
    return bool(violated)


def _print_failing_clients(row: "Row") -> None:
    """Print one line with the counts of the clients that fared worst."""
    failing = [pair for pair in enumerate(row.clients) if pair[1].failed or pair[1].unserved_runs]
    failing.sort(key=lambda pair: pair[1].answered / (pair[1].ended or 1))
    texts = [
        f"client {number} has {client.answered:,} answered, {client.rejected:,} rejected, "
        f"{client.unanswered:,} unanswered"
        for number, client in failing[:_CLIENTS_SHOWN]
    ]
    if len(failing) > _CLIENTS_SHOWN:
        texts.append(f"{len(failing) - _CLIENTS_SHOWN:,} more clients are listed by --json")
    if texts:
        echo(f"{', '.join(row.labels.values())}: {'; '.join(texts)}")
