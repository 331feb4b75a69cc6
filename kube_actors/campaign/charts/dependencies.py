"""Builds a Helm chart's local dependencies in a copy of the chart, to leave the original as is."""

import json
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from kube_actors.campaign.charts.renderers import renderer_output
from kube_actors.serialization import parse_document, read_document

_LOCAL = "file://"
_ANY_VERSION = ">=0.0.0-0"


@contextmanager
def with_dependencies(chart: Path) -> Iterator[Path]:
    """Yield the chart's path or, if ``charts/`` lacks dependencies, a copy that has them.

    Nothing is downloaded: a missing remote dependency is an error only if the values enable it.
    Raises ValueError for a local dependency that does not exist, or that Helm cannot pack.
    """
    if not chart.is_dir() or not _missing(chart):
        yield chart
        return
    with TemporaryDirectory(prefix="kube-actors-chart-") as scratch:
        _assemble(chart, Path(scratch, "chart"), ())
        yield Path(scratch, "chart")


def _missing(chart: Path) -> list[dict[str, Any]]:
    """Return the dependencies that a Helm chart declares, but its ``charts/`` directory lacks."""
    file = "requirements.yaml" if (chart / "requirements.yaml").is_file() else "Chart.yaml"
    declaration = read_document(chart / file, allow_duplicates=True).as_typed()
    listed = declaration.get("dependencies") if isinstance(declaration, dict) else None
    present = {
        _name(read_document(path, allow_duplicates=True).value)
        for path in chart.glob("charts/*/Chart.yaml")
    }
    return [
        dependency
        for dependency in (listed if isinstance(listed, list) else ())
        if (name := _name(dependency))
        and name not in present
        and not any(_is_archive_of(name, path) for path in chart.glob("charts/*.tgz"))
    ]


def _is_archive_of(name: str, archive: Path) -> bool:
    """Check whether ``archive`` is the packed chart ``name``, with or without a version.

    ``NAME.tgz`` and ``NAME-VERSION.tgz`` match, but ``NAME-viewer-1.0.0.tgz`` does not.
    """
    return bool(re.fullmatch(rf"{re.escape(name)}(-v?\d+(\.\d+)*([-+].*)?)?", archive.stem))


def _name(metadata: Any) -> str:
    return Path(str(metadata.get("name", ""))).name if isinstance(metadata, dict) else ""


def _assemble(chart: Path, target: Path, parents: tuple[Path, ...]) -> None:
    """Copy a chart to ``target``, and add the dependencies that it lacks."""
    if chart.resolve() in parents:
        raise ValueError(f"{chart} depends on itself")
    ignore = shutil.ignore_patterns(".git", ".venv")
    shutil.copytree(chart, target, ignore=ignore, ignore_dangling_symlinks=True)
    for folder in (target, target / "charts"):
        folder.mkdir(exist_ok=True)
        folder.chmod(0o700)  # The original may be read-only.
    optional = []
    for dependency in _missing(chart):
        if str(dependency.get("repository", "")).startswith(_LOCAL):
            _pack(chart, dependency, target / "charts", (*parents, chart.resolve()))
            _stop_ignoring_archives(target)
        elif "condition" in dependency or "tags" in dependency:
            optional.append(_name(dependency))
    _add_placeholders(chart, target, optional)
    if optional:
        _allow_any_version(chart, target, optional)


def _pack(chart: Path, dependency: dict[str, Any], charts: Path, parents: tuple[Path, ...]) -> None:
    """Let Helm pack a local dependency of ``chart`` into the directory ``charts``.

    Helm is given a chart that declares only this dependency. Given the whole chart, it would also
    download the remote dependencies. Raises ValueError, as for a dependency that does not have
    the declared version.
    """
    name = _name(dependency)
    source = chart / str(dependency["repository"]).removeprefix(_LOCAL)
    if not (source / "Chart.yaml").is_file():
        raise ValueError(f"{chart}: its dependency {name} is not at {source}")
    with TemporaryDirectory(prefix="kube-actors-chart-") as scratch:
        if _missing(source):
            _assemble(source, Path(scratch, "source"), parents)
            source = Path(scratch, "source")
        parent = Path(scratch, "parent")
        parent.mkdir()
        version = dependency.get("version") or _ANY_VERSION
        only = {"name": name, "version": version, "repository": f"{_LOCAL}{source.resolve()}"}
        _write_json(parent / "Chart.yaml", _metadata("parent") | {"dependencies": [only]})
        renderer_output(chart, "helm", ["dependency", "update", "--skip-refresh", str(parent)])
        for archive in parent.glob("charts/*.tgz"):
            shutil.copyfile(archive, charts / archive.name)


def _stop_ignoring_archives(chart: Path) -> None:
    """Remove the rule ``*.tgz`` from a chart copy's .helmignore, which would hide a dependency."""
    path = chart / ".helmignore"
    if path.is_file():
        rules = [rule for rule in path.read_bytes().splitlines() if rule.strip() != b"*.tgz"]
        path.unlink()
        path.write_bytes(b"\n".join(rules))


def _add_placeholders(chart: Path, target: Path, names: list[str]) -> None:
    """Replace each remote dependency by a stub chart, which fails to render if it is enabled."""
    for name in names:
        templates = target / "charts" / name / "templates"
        templates.mkdir(parents=True, exist_ok=True)
        _write_json(templates.parent / "Chart.yaml", _metadata(name))
        problem = f"the dependency {name} is missing: run `helm dependency build {chart}`"
        (templates / "missing.yaml").write_bytes(b"{{ fail %s }}" % json.dumps(problem).encode())


def _allow_any_version(chart: Path, target: Path, names: list[str]) -> None:
    """Drop version constraints: Helm applies ``condition`` and ``alias`` only if they are met."""
    output = renderer_output(chart, "helm", ["show", "chart", str(target)])
    metadata = parse_document(output, chart).value
    for dependency in metadata["dependencies"]:
        if _name(dependency) in names:
            dependency["version"] = _ANY_VERSION
    if (requirements := target / "requirements.yaml").is_file():
        _write_json(requirements, {"dependencies": metadata["dependencies"]})
    else:
        _write_json(target / "Chart.yaml", metadata)


def _metadata(name: str) -> dict[str, Any]:
    return {"apiVersion": "v2", "name": name, "version": "0.0.0"}


def _write_json(path: Path, value: object) -> None:
    path.unlink(missing_ok=True)  # A copied file may be read-only.
    path.write_bytes(json.dumps(value, ensure_ascii=False).encode())
