"""Finds the chart, kustomization or manifests that install the operator, and its CRDs."""

import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from kube_actors.api import Object, StatusError
from kube_actors.operators.deployment import (
    Deployment,
    defined_kinds,
    find_chart,
    is_rendered,
    render,
)
from kube_actors.operators.discovery.repository import (
    Choice,
    NotDiscovered,
    Repository,
    is_auxiliary,
)
from kube_actors.serialization import InputError, parse_document

CRD = "CustomResourceDefinition"
_TRIES_MAX, _WORKLOADS_MAX = 8, 30
_OPERATOR = re.compile("operator|controller|manager")
_PART = re.compile("crds?|rbac|samples|scorecard|prometheus|certmanager|webhook|manager")
"""Kustomizations that are only a part of an installation. Rendering large CRDs takes long."""
_SUPPORTING = rf"{CRD}|Namespace|ServiceAccount|(Cluster)?Role(Binding)?|ConfigMap|Secret|Service"
_CRD_SWITCH = re.compile(r"(install|create)crds?|crds?\.(install|create|enabled)", re.IGNORECASE)
Reader = Callable[[Sequence[Choice]], Deployment]


def find_installation(repository: Repository, read: Reader) -> list[Choice]:
    """Return the options that install the operator; none if the repository ships no workload.

    Raises NotDiscovered if there are candidates, but none of them can be rendered.
    """
    errors: list[str] = []
    unbound: list[Choice] = []
    for sources in islice(_candidates(repository), _TRIES_MAX):
        choices = [Choice("from", path.as_posix(), "it belongs with that") for path in sources]
        choices += _crd_switches(repository, sources[0])
        try:
            deployment = read(choices)
        except (ValueError, OSError, StatusError) as error:
            if not is_auxiliary(sources[0]):
                errors.append(str(error))
            continue
        if deployment.pod is None:
            continue
        name = deployment.pod["metadata"]["name"].removesuffix("-test")
        (container,) = deployment.pod["spec"]["containers"]
        reason = f"it has {name}, with the container {container.get('name')}"
        if errors:
            reason += f"; passed over {' '.join(errors[0].split())[:200]}"
        choices[0] = choices[0]._replace(reason=reason)
        if namespaces := _bound_namespaces(deployment):
            if deployment.namespace not in namespaces:
                moved = [*choices, Choice("namespace", namespaces[0], "its roles are bound there")]
                with suppress(ValueError):  # The workload may name its own.
                    read(moved)
                    return moved
            return choices
        if not unbound and _OPERATOR.search(name) and not is_auxiliary(sources[0]):
            unbound = choices
    if errors:
        raise NotDiscovered(
            f"{errors[0]}; --set and --values pass values, and --from names other manifests"
        )
    return unbound


def _candidates(repository: Repository) -> Iterator[list[Path]]:
    """Yield the sets of files that may install the operator, the likeliest first."""
    charts = [
        chart for chart in repository.charts if not set(repository.charts) & set(chart.parents)
    ]
    overlays = [path.parent for path in repository.named(r"kustomization\.ya?ml")]
    overlays = [path for path in overlays if not _PART.fullmatch(path.name)]
    if defaults := [path for path in overlays if path.name == "default"]:
        overlays = [path for path in overlays if not path.is_relative_to(defaults[0].parent)]
    charts.sort(key=lambda chart: not _OPERATOR.search(chart.name))
    bundles = repository.named(r"(bundle|install)\.ya?ml")
    bundles = [path for path in bundles if f"kind: {CRD}" in repository.text(path)]
    for in_scope in (lambda path: not is_auxiliary(path), is_auxiliary):
        yield from ([path] for path in (*defaults, *charts, *bundles, *overlays) if in_scope(path))
        workloads = islice(repository.manifests("Deployment|StatefulSet", in_scope), _WORKLOADS_MAX)
        for path in sorted(workloads, key=lambda path: not _OPERATOR.search(repository.text(path))):
            yield _with_neighbours(repository, path)


def _with_neighbours(repository: Repository, workload: Path) -> list[Path]:
    """Add the files near a workload that hold only its roles and the like, without repetition."""

    def names(path: Path) -> set[tuple[str, str]]:
        return {(obj["kind"], obj["metadata"]["name"]) for obj in repository.objects(path)}

    def is_near(path: Path) -> bool:
        if is_auxiliary(path) and not is_auxiliary(workload):
            return False
        return path.is_relative_to(workload.parent)

    chosen = [workload]
    known = names(workload)
    if {CRD, "ServiceAccount"} <= {kind for kind, _ in known}:
        return chosen
    for path in repository.manifests(_SUPPORTING, is_near):
        supports = all(re.fullmatch(_SUPPORTING, kind) for kind, _ in names(path))
        if supports and known.isdisjoint(names(path)):
            chosen.append(path)
            known |= names(path)
    return chosen


def _bound_namespaces(deployment: Deployment) -> list[str]:
    """List the namespaces in which the role bindings expect the operator's service account."""
    account = "ServiceAccount", deployment.account.partition("/")[2]
    return [
        subject.get("namespace") or deployment.namespace
        for obj in deployment.objects
        if obj["kind"] in ("RoleBinding", "ClusterRoleBinding")
        for subject in obj.get("subjects") or ()
        if (subject.get("kind"), subject.get("name")) == account
    ]


def _crd_switches(repository: Repository, source: Path) -> Iterator[Choice]:
    """Yield the ``--set`` options that make a chart install its CRDs."""
    values = None
    with suppress(InputError):
        text = repository.text(source / "values.yaml") if find_chart(source) else ""
        values = parse_document(text, allow_duplicates=True).value
    if not isinstance(values, dict):
        return
    for key, value in values.items():
        settings = [(key, value)]
        if isinstance(value, dict):
            settings += [(f"{key}.{name}", flag) for name, flag in value.items()]
        for path, flag in settings:
            if flag is False and _CRD_SWITCH.fullmatch(path):
                yield Choice("set", f"{path}=true", "the chart leaves out its CRDs by default")


def find_definitions(repository: Repository) -> Iterator[tuple[Path, list[Object]]]:
    """Yield the files and charts that hold only CRDs, with their objects; each CRD comes once."""
    known: set[str] = set()
    charts = [chart for chart in repository.charts if "crd" in chart.name]
    for path in (*repository.manifests(CRD), *charts):
        objects = repository.objects(path)
        with suppress(ValueError):
            objects = render(path) if is_rendered(path) else objects
        names = {obj["metadata"]["name"] for obj in objects}
        if objects and known.isdisjoint(names) and all(map(defined_kinds, objects)):
            known |= names
            yield path, objects
