"""Builds a Helm chart's local dependencies in a copy, so that the user's checkout is unchanged."""

import json
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from kube_actors.serialization import read_document

_LOCAL = "file://"


@contextmanager
def with_dependencies(chart: Path) -> Iterator[Path]:
    """Yield the chart, or a copy with the dependencies that its charts/ lacks.

    Nothing is downloaded: a missing remote dependency is an error only if the values enable it.
    Raises ValueError for a local one that does not exist.
    """
    if not chart.is_dir() or not _missing(chart):
        yield chart
        return
    with TemporaryDirectory(prefix="kube-actors-chart-") as scratch:
        _assemble(chart, Path(scratch, "chart"), ())
        yield Path(scratch, "chart")


def _missing(chart: Path) -> list[dict[str, Any]]:
    """Return the declared dependencies that are not in a chart's charts/."""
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
        and not any(chart.glob(f"charts/{name}-[v0-9]*.tgz"))
        and not (chart / "charts" / f"{name}.tgz").exists()
    ]


def _name(metadata: Any) -> str:
    return Path(str(metadata.get("name", ""))).name if isinstance(metadata, dict) else ""


def _assemble(chart: Path, target: Path, parents: tuple[Path, ...]) -> None:
    if chart.resolve() in parents:
        raise ValueError(f"{chart} depends on itself")
    ignore = shutil.ignore_patterns(".git", ".venv")
    shutil.copytree(chart, target, ignore=ignore, ignore_dangling_symlinks=True, dirs_exist_ok=True)
    for dependency in _missing(chart):
        name, repository = _name(dependency), str(dependency.get("repository", ""))
        subchart = target / "charts" / name
        if repository.startswith(_LOCAL):
            source = chart / repository.removeprefix(_LOCAL)
            if not (source / "Chart.yaml").is_file():
                raise ValueError(f"{chart}: its dependency {name} is not at {source}")
            _assemble(source, subchart, (*parents, chart.resolve()))
        elif "condition" in dependency or "tags" in dependency:
            problem = f"the dependency {name} is missing: run `helm dependency build {chart}`"
            _write_placeholder(subchart, str(dependency.get("version", "")), problem)


def _write_placeholder(subchart: Path, constraint: str, problem: str) -> None:
    """Write a chart that fails if it is enabled, with the lowest version of a constraint."""
    lowest = constraint.lstrip("^~>= ").partition(" ")[0].rstrip(",")
    version = ".".join("0" if part in "xX*" else part for part in lowest.split("."))
    metadata = {"apiVersion": "v2", "name": subchart.name, "version": version}
    (subchart / "templates").mkdir(parents=True, exist_ok=True)
    (subchart / "Chart.yaml").write_bytes(json.dumps(metadata).encode())
    (subchart / "templates/missing.yaml").write_bytes(
        b"{{ fail %s }}" % json.dumps(problem).encode()
    )
