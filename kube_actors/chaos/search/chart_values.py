"""Finds the Helm values that have the same effect as a suggested patch, by rendering the chart.

Candidate values are found by their names. A candidate is offered only if Helm then renders the
patched object, and no other workload changes.
"""

import json
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from attrs import evolve

from kube_actors.api import Object, Release
from kube_actors.api.manifest import MalformedManifest, parse_manifest
from kube_actors.campaign import helm_environment
from kube_actors.chaos.plan import Chart, Plan, patched
from kube_actors.chaos.report import Row

_RENDERS_MAX: Final = 8
"""How many candidates are tried for each field of a patch."""
_TIMEOUT_S: Final = 60.0
_NAMES: Final = {
    "replicas": r"replicas?(count)?$",
    "minReplicas": r"min(imum)?(replicas?)?(count)?$|^replicas?(count)?$",
    "maxReplicas": r"max(imum)?(replicas?)?(count)?$",
    "strategy": r"strategy$",
    "lifecycle": r"lifecycle(hooks)?$",
    "topologySpreadConstraints": r"topologyspread(constraints)?$",
}
"""The names that charts commonly use for a field's value, besides the field's own name."""
_DETAILS: Final = ("maxReplicas", "terminationGracePeriodSeconds")
"""A remedy changes these fields only as a side effect, so they need no Helm value."""
_PROBE: Final = "kube-actors-values"
_Key = tuple[str, ...]


def with_chart_values(plan: Plan, rows: Sequence[Row]) -> list[Row]:
    """Return the rows, adding Helm ``--set`` values to each suggested fix that a chart supports."""
    renderers = [_Renderer(chart, plan.namespace, plan.kubernetes) for chart in plan.charts]
    found = []
    for row in rows:
        remedy = row.weakness.remedy
        if patch := remedy.patch:
            values = next(filter(None, (each.values_for(patch) for each in renderers)), ())
            row = evolve(row, weakness=row.weakness._replace(remedy=remedy._replace(values=values)))
        found.append(row)
    return found


class _Renderer:
    def __init__(self, chart: Chart, namespace: str, kubernetes: Release) -> None:
        self._chart, self._namespace, self._kubernetes = chart, namespace, kubernetes

    def values_for(self, patch: Object) -> tuple[str, ...]:
        """Return the Helm ``--set`` arguments with the same effect as a patch, or () if none."""
        target = patch["kind"], patch["metadata"]["name"]
        if target not in self._original:
            return ()
        chosen: list[str] = []
        for field, value, part in _fields(patch):
            if self._is_applied(self._original[target], part):
                continue
            candidates = (_settings(key, value) for key in self._keys(field, target[1]))
            tried = islice(candidates, _RENDERS_MAX)
            settings = next((s for s in tried if self._carries_out([*chosen, *s], part)), None)
            if settings is None and field not in _DETAILS:
                return ()
            chosen += settings or ()
        return tuple(chosen)

    def _carries_out(self, settings: Sequence[str], patch: Object) -> bool:
        target = patch["kind"], patch["metadata"]["name"]
        objects = self._render(self._chart.path, settings)
        others = (name for name in self._original if name != target)
        return (
            target in objects
            and self._is_applied(objects[target], patch)
            and all(_pods_of(objects.get(n, {})) == _pods_of(self._original[n]) for n in others)
        )

    def _is_applied(self, obj: Object, patch: Object) -> bool:
        namespace = obj["metadata"].get("namespace") or self._namespace
        patch = {**patch, "metadata": {**patch["metadata"], "namespace": namespace}}
        (after,) = patched([obj], [patch], self._namespace)
        return bool(_without_nulls(after) == _without_nulls(obj))

    def _keys(self, field: str, name: str) -> list[_Key]:
        """Return the keys of the Helm values that may set a manifest field, the likeliest first.

        These are the keys that are named like ``field``. A key is likelier if one of its parent
        keys is named like the object ``name``.
        """
        pattern = re.compile(_NAMES.get(field, f"{field.lower()}$"))
        keys = [key for key in _all_keys(self._values) if pattern.search(key[-1].lower())]
        return sorted(
            keys, key=lambda key: (sum(p.lower() not in name for p in key[:-1]), len(key))
        )

    @cached_property
    def _original(self) -> dict[tuple[str, str], Object]:
        return self._render(self._chart.path, ())

    @cached_property
    def _values(self) -> Mapping[str, Any]:
        """The chart's merged values, including those of its subcharts.

        They are obtained by rendering a copy of the chart with an extra template that prints them.
        """
        template = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": _PROBE}}
        text = json.dumps(template)[:-1] + ', "values": {{ toJson .Values }} }'
        with TemporaryDirectory(prefix="kube-actors-chart-") as directory:
            try:
                copy = _copy(self._chart.path, Path(directory))
                (copy / "templates").mkdir(exist_ok=True)
                (copy / "templates" / f"{_PROBE}.yaml").write_text(text, encoding="utf-8")
            except OSError, tarfile.TarError:
                return {}
            values: Mapping[str, Any] = (
                self._render(copy, ()).get(("ConfigMap", _PROBE), {}).get("values", {})
            )
        return values

    def _render(self, path: Path, settings: Sequence[str]) -> dict[tuple[str, str], Object]:
        """Render the chart with ``settings``, and return its objects by kind and name.

        Returns no objects if Helm rejects the settings.
        """
        command = ["helm", "template", self._chart.release, str(path), *self._chart.options]
        command += [f"--kube-version={self._kubernetes}", *(f"--set={each}" for each in settings)]
        try:
            with helm_environment() as env:
                done = subprocess.run(
                    command,
                    stdin=subprocess.DEVNULL,
                    capture_output=True,
                    env=env,
                    timeout=_TIMEOUT_S,
                    check=True,
                )
            objects = parse_manifest(done.stdout.decode(errors="replace"))
        except OSError, subprocess.SubprocessError, MalformedManifest:
            return {}
        return {(obj["kind"], obj.get("metadata", {}).get("name")): obj for obj in objects}


def _copy(chart: Path, directory: Path) -> Path:
    """Copy a chart's directory, or the regular files of its archive."""
    copy = directory / "chart"
    if chart.is_dir():
        return Path(shutil.copytree(chart, copy, copy_function=shutil.copyfile))
    with tarfile.open(chart) as archive:
        for member in archive:
            parts = Path(member.name).parts[1:]
            if member.isfile() and ".." not in parts and (file := archive.extractfile(member)):
                copy.joinpath(*parts).parent.mkdir(parents=True, exist_ok=True)
                copy.joinpath(*parts).write_bytes(file.read())
    return copy


def _fields(patch: Object) -> Iterator[tuple[str, Any, Object]]:
    """Yield each field that a patch sets, with its value and a patch of only that field."""

    def only(spec: Object) -> Object:
        return {**patch, "spec": spec}

    for field, value in patch["spec"].items():
        if field != "template":
            yield field, value, only({field: value})
    for field, value in patch["spec"].get("template", {}).get("spec", {}).items():
        if field != "containers":
            yield field, value, only({"template": {"spec": {field: value}}})
            continue
        for container in value:
            for key in sorted(container.keys() - {"name"}):
                part = {"name": container["name"], key: container[key]}
                yield key, part[key], only({"template": {"spec": {"containers": [part]}}})


def _all_keys(values: Mapping[str, Any]) -> Iterator[_Key]:
    for name, value in values.items():
        yield (name,)
        if isinstance(value, dict) and name != "global":
            yield from ((name, *key) for key in _all_keys(value))


def _settings(key: _Key, value: object) -> list[str]:
    return list(_flattened(".".join(map(_escaped, key)), value))


def _flattened(path: str, value: object) -> Iterator[str]:
    """Write a value as the arguments of ``--set``, which takes only scalars."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _flattened(f"{path}.{_escaped(name)}", item)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _flattened(f"{path}[{index}]", item)
    else:
        text = re.sub(r"[,\\]", r"\\\g<0>", value) if isinstance(value, str) else json.dumps(value)
        yield f"{path}={text}"


def _escaped(name: str) -> str:
    return re.sub(r"[.,=\[\\]", r"\\\g<0>", name)


def _without_nulls(value: object) -> object:
    if isinstance(value, dict):
        return {key: _without_nulls(item) for key, item in value.items() if item is not None}
    return list(map(_without_nulls, value)) if isinstance(value, list) else value


def _pods_of(obj: Object) -> object:
    """Return only those fields of a workload that control its pods, to compare two renderings.

    Other fields may differ between renderings, for example by random passwords.
    """
    spec = obj.get("spec") or {}
    pod = (spec.get("template") or {}).get("spec") or {}
    hooks = [
        (each.get("lifecycle"), each.get("readinessProbe")) for each in pod.get("containers") or ()
    ]
    pace = [spec.get(key) for key in ("replicas", "strategy", "updateStrategy", "minReplicas")]
    return pace, hooks, pod.get("topologySpreadConstraints")
