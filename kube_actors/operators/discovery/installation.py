"""Finds the chart, kustomization or manifests that install the operator, and its CRDs."""

import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from kube_actors.api import Object, StatusError
from kube_actors.campaign.charts import defined_kinds, find_chart, is_rendered, render
from kube_actors.operators.deployment.deployment import AmbiguousWorkload, Deployment
from kube_actors.operators.discovery.made_up import minimal, open_definition, value_for
from kube_actors.operators.discovery.repository import Choice, Repository, is_auxiliary
from kube_actors.serialization import InputError, parse_document

CRD = "CustomResourceDefinition"
_TRIES_MAX, _WORKLOADS_MAX = 8, 30
_OPERATOR = re.compile("operator|controller|manager")
_PART = re.compile("crds?|rbac|samples|scorecard|prometheus|certmanager|webhook|manager")
"""Matches kustomization directories that hold only a part of an operator's manifests.

They are skipped, since rendering large CRDs takes long.
"""
_SUPPORTING = rf"{CRD}|Namespace|ServiceAccount|(Cluster)?Role(Binding)?|ConfigMap|Secret|Service"
_CRD_SWITCH = re.compile(r"(install|create)crds?|crds?\.(install|create|enabled)", re.IGNORECASE)
Reader = Callable[[Sequence[Choice]], Deployment]


def find_installations(
    repository: Repository, read: Reader, passed_over: Callable[[str], None]
) -> Iterator[list[Choice]]:
    """Yield the test options for each set of manifests that installs the operator.

    Of the sets that bind no role to the operator, at most one is yielded, and it comes last.
    ``passed_over`` gets the error of each set that cannot be rendered, unless it is an example.
    """
    unbound: list[Choice] = []
    has_found = False
    for sources in islice(_candidates(repository), _TRIES_MAX):
        is_part = sources[0].is_file() and is_rendered(sources[0].parent)
        is_example = is_auxiliary(sources[0])
        if has_found and (is_part or (is_example and not _has_own_image(repository, sources[0]))):
            continue
        options = [
            Choice("from", path.as_posix(), "more of the operator's manifests") for path in sources
        ]
        options += _crd_switches(repository, sources[0])
        try:
            variants = list(_renderable(repository, options, read))
        except (ValueError, OSError, StatusError) as error:
            if not is_example:
                passed_over(str(error))
            continue
        for choices in variants:
            if (deployment := read(choices)).pod is None:
                continue
            name = deployment.pod["metadata"]["name"].removesuffix("-test")
            (container,) = deployment.pod["spec"]["containers"]
            reason = f"these manifests install {name}, with the container {container.get('name')}"
            choices[0] = choices[0]._replace(reason=reason)
            is_own = re.match(_own_image(repository), container.get("image") or "")
            if _bound_namespaces(deployment):
                has_found = True
                yield _in_bound_namespace(choices, read)
            elif not unbound and (is_own or (_OPERATOR.search(name) and not is_example)):
                unbound = choices
    if unbound:
        yield unbound


def _own_image(repository: Repository) -> str:
    """Return a regular expression for the container images that are named after the project."""
    modules = re.findall(r"(?m)^module \S*?([\w.-]+)(?:/v\d+)?$", repository.text(Path("go.mod")))
    names = "|".join(map(re.escape, [Path.cwd().name, *modules]))
    return rf"(\S*/)?(?i:{names})\b"


def _has_own_image(repository: Repository, source: Path) -> bool:
    text = repository.text(source) or repository.text(source / "values.yaml")
    return bool(re.search(rf"""(image|repository)"?: ["']?{_own_image(repository)}""", text))


def has_roles(deployment: Deployment) -> bool:
    """Check whether the operator's manifests have an RBAC role or role binding."""
    return any(re.fullmatch("(Cluster)?Role(Binding)?", obj["kind"]) for obj in deployment.objects)


def missing_access(deployment: Deployment, *, is_example: bool) -> list[Object]:
    """Return the service account and the cluster-admin binding that the manifests may lack.

    Manifests with roles get neither, as a mistake in the roles must not be hidden. The
    exception is an example, which may expect its reader to bind the roles.
    """
    if has_roles(deployment) and not is_example:
        return []
    namespace, _, name = deployment.account.partition("/")
    subject = {"kind": "ServiceAccount", "name": name, "namespace": namespace}
    group = "rbac.authorization.k8s.io"
    present = {(obj["kind"], obj["metadata"].get("name")) for obj in deployment.objects}
    objects = []
    if ("ServiceAccount", name) not in present:
        objects.append(minimal("v1", "ServiceAccount", {"name": name, "namespace": namespace}))
    if not _bound_namespaces(deployment):
        binding = minimal(f"{group}/v1", "ClusterRoleBinding", {"name": "kube-actors:operator"})
        role = {"apiGroup": group, "kind": "ClusterRole", "name": "cluster-admin"}
        objects.append(binding | {"roleRef": role, "subjects": [subject]})
    return objects


def _renderable(
    repository: Repository, choices: list[Choice], read: Reader
) -> Iterator[list[Choice]]:
    """Yield the options ``choices``, completed so that the operator's manifests render.

    Values that a Helm chart requires are added. If several workloads may be the operator, one list
    is yielded for each.
    """
    try:
        read(choices)
    except AmbiguousWorkload as error:
        for name in sorted(error.names, key=lambda name: not _OPERATOR.search(name)):
            yield [
                *choices,
                Choice(
                    "deployment",
                    name,
                    "the manifests have several workloads; this workload may be the operator",
                ),
            ]
    except ValueError as error:
        value = _required_value(repository, Path(str(choices[0].value)), str(error))
        if value is None or value in choices:
            raise
        yield from _renderable(repository, [*choices, value], read)
    else:
        yield choices


def _required_value(repository: Repository, chart: Path, error: str) -> Choice | None:
    """Generate the required value that the template line in Helm's error asks for."""
    if place := re.search(r"\([^/()]+/(templates/[^:]+):(\d+)", error):
        line = "".join(repository.text(chart / place[1]).splitlines()[int(place[2]) - 1 :][:1])
        if "required" in line and (key := re.search(r"\.Values\.([\w.]*\w)", line)):
            reason = "the chart requires this setting; the test made up its value"
            return Choice("set", f"{key[1]}={value_for(key[1])}", reason)
    return None


def _in_bound_namespace(choices: list[Choice], read: Reader) -> list[Choice]:
    deployment = read(choices)
    if deployment.namespace not in (namespaces := _bound_namespaces(deployment)):
        moved = [
            *choices,
            Choice("namespace", namespaces[0], "the operator's roles are bound in this namespace"),
        ]
        with suppress(ValueError):  # The workload may name its own.
            read(moved)
            return moved
    return choices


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
        ranked = sorted(workloads, key=lambda path: not _OPERATOR.search(repository.text(path)))
        for path in sorted(ranked, key=lambda path: not _has_own_image(repository, path)):
            yield _with_neighbours(repository, path)


def _with_neighbours(repository: Repository, workload: Path) -> list[Path]:
    """Return a workload's manifest file, plus nearby files with only RBAC or similar objects."""

    def names(path: Path) -> set[tuple[str, str]]:
        return {(obj["kind"], obj["metadata"]["name"]) for obj in repository.objects(path)}

    def is_near(path: Path) -> bool:
        if is_auxiliary(path) and not is_auxiliary(workload):
            return False
        is_role = path.parent == workload.parent.parent / "rbac"
        return is_role or path.is_relative_to(workload.parent)

    chosen = [workload]
    known = names(workload)
    if {CRD, "ServiceAccount"} <= {kind for kind, _ in known}:
        return chosen
    for path in repository.manifests(_SUPPORTING, is_near):
        supports = all(re.fullmatch(_SUPPORTING, kind) for kind, _ in names(path))
        # ``find_definitions`` converts a CRD of a removed version.
        is_served = all(_in_served_version(obj) is obj for obj in repository.objects(path))
        if supports and is_served and known.isdisjoint(names(path)):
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
                yield Choice(
                    "set",
                    f"{path}=true",
                    "without this setting, the chart does not install its CRDs",
                )


def find_definitions(repository: Repository) -> Iterator[tuple[Path, list[Object], bool]]:
    """Yield each file or chart that has CRDs, with those CRDs and whether it holds only CRDs.

    Each CRD comes once. CRDs are extracted from mixed manifests only if no file holds just CRDs.
    """
    known: set[str] = set()
    charts = [chart for chart in repository.charts if "crd" in chart.name]
    for path in (*repository.manifests(CRD), *charts):
        objects = repository.objects(path)
        with suppress(ValueError):
            objects = render(path) if is_rendered(path) else objects
        names = {obj["metadata"]["name"] for obj in objects}
        if objects and known.isdisjoint(names) and all(map(defined_kinds, objects)):
            known |= names
            yield path, objects, True
    if known:
        return
    for path in repository.manifests(CRD, lambda path: not is_auxiliary(path)):
        new = (obj for obj in repository.objects(path) if obj["metadata"]["name"] not in known)
        if objects := list(filter(defined_kinds, map(_in_served_version, new))):
            known |= {obj["metadata"]["name"] for obj in objects}
            yield path, objects, False


def _in_served_version(obj: Object) -> Object:
    """Convert a CRD of the removed version v1beta1 to v1, keeping its names but not its schema."""
    with suppress(KeyError, TypeError, IndexError, AttributeError):
        if obj["apiVersion"] == "apiextensions.k8s.io/v1beta1":
            spec = obj["spec"]
            version = spec.get("version") or spec["versions"][0]["name"]
            crd = open_definition(f"{spec['group']}/{version}", spec["names"]["kind"])
            crd["metadata"]["name"] = obj["metadata"]["name"]
            crd["spec"] |= {"names": spec["names"], "scope": spec.get("scope", "Namespaced")}
            crd["spec"]["versions"][0]["subresources"] = spec.get("subresources") or {}
            return crd
    return obj
