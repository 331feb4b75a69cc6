"""Reads the versions of the application that ``chaos run`` is given: ``-f``, ``--upgrade-from``."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click
from attrs import evolve

from kube_actors.api import Object, Release
from kube_actors.api.manifest import MANIFEST_SUFFIXES
from kube_actors.campaign.charts import (
    chart_field,
    find_chart,
    is_rendered,
    release_name,
    render_each,
    render_upgrade,
    with_dependencies,
)
from kube_actors.chaos.plan import (
    UPGRADE,
    Chart,
    Plan,
    Version,
    asks_for_upgrade,
    defined_names,
    has_upgrade,
    is_wanted,
)
from kube_actors.cli.output import echo
from kube_actors.client import objects_of, read_manifest
from kube_actors.faults import WORKLOAD_KINDS
from kube_actors.serialization import has_suffix


def read_versions(options: dict[str, Any], kubernetes: Release) -> tuple[Version, Version | None]:
    """Return the version to test, and the version before it if there is one. Raises ValueError.

    The charts' files last until the command ends.
    """
    paths, old_paths = options["filename"], options["upgrade_from"]
    if (options["values"] or options["set"]) and not any(map(find_chart, paths)):
        raise ValueError("--values and --set configure a Helm chart, but no -f argument is a chart")
    _name_skipped_directories(paths)
    complete: dict[Path, Path] = {}
    new = _read_version(paths, options, kubernetes, complete)
    if not old_paths:
        return new, None
    if all(map(find_chart, old_paths)):
        old_paths = _with_old_charts(paths, old_paths)
    return new, _read_version(old_paths, options, kubernetes, complete)


def _name_skipped_directories(paths: Sequence[Path]) -> None:
    """Say which subdirectories have manifests that ``-f`` leaves out, as kubectl does."""
    given = {path.resolve() for path in paths}
    for path in paths:
        if not path.is_dir() or is_rendered(path):
            continue
        for inner in sorted(path.glob("[!.]*/")):
            files = (file for file in inner.glob("*") if has_suffix(file, MANIFEST_SUFFIXES))
            if inner.resolve() not in given and any(file.resolve() not in given for file in files):
                echo(f"note: {inner} is not tested; to test it, add -f {inner}", err=True)


def _with_old_charts(paths: Sequence[Path], old_charts: Sequence[Path]) -> list[Path]:
    """Return the ``-f`` arguments, with each old chart in place of the chart with its name."""
    releases = [(chart := find_chart(path)) and release_name(chart) for path in paths]
    replaced = list(paths)
    for path in old_charts:
        if (release := release_name(find_chart(path) or path)) not in releases:
            raise ValueError(
                f"--upgrade-from {path}: no -f argument is a chart named {release!r}; give the "
                "new version of that chart with -f"
            )
        replaced[releases.index(release)] = path
    return replaced


def _read_version(
    paths: Sequence[Path], options: dict[str, Any], kubernetes: Release, complete: dict[Path, Path]
) -> Version:
    """Render some sources. ``complete`` has each chart's copy with its dependencies."""
    if not any(map(is_rendered, paths)):
        return Version(read_manifest(paths))  # These remember their lines, for error messages.
    objects: list[Object] = []
    charts: list[Chart] = []
    helm_options = options["namespace"], options["values"], options["set"]
    for part in render_each(paths, *helm_options, kubernetes=kubernetes):
        span = range(len(objects), len(objects) + len(part.objects))
        objects += part.objects
        if not part.chart:
            continue
        if part.chart not in complete:
            copy = click.get_current_context().with_resource(with_dependencies(part.chart))
            complete[part.chart] = copy.absolute()
        chart = Chart(complete[part.chart], part.release, part.options, span, part.hooks)
        earlier = [each for each in charts if each.release == chart.release]
        if earlier and _are_versions(earlier[-1], chart, objects, options["namespace"]):
            chart = evolve(chart, upgrades_earlier=True)
            echo(
                f"warning: {part.chart} upgrades an earlier -f before the test begins; to test "
                "the upgrade under load, give the earlier chart as --upgrade-from",
                err=True,
            )
        charts.append(chart)
    return Version(objects, charts)


def _are_versions(first: Chart, second: Chart, objects: Sequence[Object], namespace: str) -> bool:
    """Check whether two charts of one name are versions of one chart, and not two charts."""
    old, new = (defined_names((objects[n] for n in c.span), namespace) for c in (first, second))
    shares_workload = any(name.partition("/")[0] in WORKLOAD_KINDS for name in old & new)
    is_renumbered = chart_field(first.path, "version") != chart_field(second.path, "version")
    return shares_workload and (is_renumbered or old <= new)


def with_upgrade(plan: Plan, *, by_default: bool) -> Plan:
    """Add what the charts' upgrade needs to a plan. ``by_default``, it is due without a request."""
    is_due = has_upgrade(plan.schedule) if plan.schedule else is_wanted(UPGRADE, plan.faults)
    is_due &= by_default or asks_for_upgrade(plan)
    if not (is_due or asks_for_upgrade(plan) or any(c.upgrades_earlier for c in plan.charts)):
        return plan
    charts = (*plan.charts, *(plan.upgrade_from.charts if plan.upgrade_from else ()))
    installed = objects_of(plan.manifests)
    objects = [
        obj
        for chart in charts
        for obj in render_upgrade(
            chart.path, chart.options, plan.namespace, installed, plan.kubernetes
        )
    ]
    objects += (hook for chart in charts[len(plan.charts) :] for hook in chart.hooks)
    is_to_itself = is_due and bool(plan.charts) and not plan.upgrade_from
    return evolve(plan, upgrade_objects=objects, upgrades_to_itself=is_to_itself)
