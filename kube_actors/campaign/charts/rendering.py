"""Renders a Helm chart, a kustomization or plain manifests into the objects to install."""

import re
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from attrs import frozen

from kube_actors.api import DEFAULT_RELEASE, Kinds, Object, Release
from kube_actors.api.manifest import MalformedManifest, parse_manifest
from kube_actors.campaign.charts.dependencies import with_dependencies
from kube_actors.campaign.charts.hooks import (
    is_hook_workload,
    is_install_hook,
    is_installed,
    is_upgrade_object,
)
from kube_actors.campaign.charts.renderers import rendered_objects, renderer_output
from kube_actors.campaign.charts.values_files import values_option
from kube_actors.campaign.redaction import Redactor, current_redactor
from kube_actors.client import objects_of
from kube_actors.serialization import has_suffix, parse_document, read_document

_CHART = "Chart.yaml"
_KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_FIRST = (
    "Namespace",
    "CustomResourceDefinition",
    "PriorityClass",
    "ServiceAccount",
    "Secret",
    "ConfigMap",
    "ClusterRole",
    "Role",
    "ClusterRoleBinding",
    "RoleBinding",
    "Service",
)
_LAST = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
"""Webhooks are installed last: until their server runs, they would reject the other objects."""


@frozen
class Rendered:
    """The rendered objects of one chart, kustomization or manifest file.

    Attributes:
        chart: The chart, if the source is a chart; ``release`` is its release name.
        options: Helm's options for the namespace and the values.
        hooks: The chart's install hooks that are Jobs or Pods, or that Helm deletes once they have
            succeeded. They are not among ``objects``.
    """

    objects: Sequence[Object]
    chart: Path | None = None
    release: str = ""
    options: Sequence[str] = ()
    hooks: Sequence[Object] = ()


def render(
    source: Any,
    *,
    namespace: str = "",
    values: Sequence[Path] = (),
    settings: Sequence[str] = (),
    installed: Sequence[Object] = (),
    warn: Callable[[str], None] = lambda text: None,
    kubernetes: Release = DEFAULT_RELEASE,
) -> list[Object]:
    """Return the objects of a chart, a kustomization, a manifest, or a sequence of these.

    Rendered objects are sorted into the order of installation; plain manifests keep theirs.
    ``namespace``, ``values`` and ``settings`` are Helm's ``--namespace``, ``--values`` and
    ``--set``. A chart's templates can detect the version ``kubernetes``, its built-in kinds, and
    the kinds of three sets of CRDs: those in ``installed``, those of earlier sources, and its own.
    ``warn`` is called for each hook Job or Pod that is left out.

    Raises:
        ValueError: The renderer is not installed, or has failed.
        MalformedManifest: A manifest cannot be parsed.
    """
    objects: list[Object] = []
    for part in render_each(source, namespace, values, settings, installed, kubernetes):
        objects += part.objects
        current_redactor().update(Redactor.of([*objects, *part.hooks]))
        for hook in filter(is_hook_workload, part.hooks):
            warn(f"the hook {hook['kind'].lower()}/{hook['metadata'].get('name')} does not run")
    return objects


def render_each(
    source: Any,
    namespace: str,
    values: Sequence[Path],
    settings: Sequence[str],
    installed: Sequence[Object] = (),
    kubernetes: Release = DEFAULT_RELEASE,
) -> Iterator[Rendered]:
    """Like ``render``, but yield one result per source, with what Helm needs to install it."""
    if isinstance(source, list | tuple) and any(map(is_rendered, source)):
        known = [*installed]
        for each in source:
            for part in render_each(each, namespace, values, settings, tuple(known), kubernetes):
                known += part.objects
                yield part
    elif chart := find_chart(source):
        options = [f"--namespace={namespace or 'default'}"]
        options += (values_option(Path(file)) for file in values)
        options += (f"--set={setting}" for setting in settings)
        release = release_name(chart)
        with with_dependencies(chart) as complete:
            arguments = ["template", release, str(complete.absolute()), "--include-crds", *options]
            template = _Template(chart, arguments, namespace or "default", installed, kubernetes)
            objects = template.render(_chart_crds(chart, complete))
        current_redactor().update(Redactor.of(objects, installed, settings))
        hooks = [obj for obj in objects if is_install_hook(obj) and not is_installed(obj)]
        kept = in_install_order(list(filter(is_installed, objects)))
        yield Rendered(kept, chart, release, options, hooks)
    elif folder := _find_folder(source, _KUSTOMIZATIONS):
        is_standalone = not shutil.which("kubectl") and shutil.which("kustomize")
        program, verb = ("kustomize", "build") if is_standalone else ("kubectl", "kustomize")
        objects = rendered_objects(folder, program, [verb, str(folder.absolute())])
        yield Rendered(in_install_order(objects))
    else:
        yield Rendered(objects_of(source))


def render_upgrade(
    chart: Path,
    options: Sequence[str],
    namespace: str,
    installed: Sequence[Object],
    kubernetes: Release,
) -> list[Object]:
    """Return what an upgrade or a rollback of a chart creates, including the hooks.

    ``chart`` must have its dependencies. The result is empty if Helm cannot render the chart.
    """
    arguments = ["template", release_name(chart), str(chart), *options]
    for more in (["--is-upgrade"], []):  # An upgrade may need the results of `lookup`.
        with suppress(ValueError):
            template = _Template(chart, [*arguments, *more], namespace, installed, kubernetes)
            return list(filter(is_upgrade_object, template.render(())))
    return []


@frozen
class _Template:
    """A call of ``helm template`` for a cluster that has the ``installed`` objects."""

    chart: Path
    arguments: Sequence[str]
    namespace: str
    installed: Sequence[Object]
    kubernetes: Release

    def render(self, crds: Sequence[Object]) -> list[Object]:
        """Render the chart as if ``crds``, the CRDs that it ships, were already installed.

        The CRDs of disabled subcharts are not assumed to be installed.
        """
        assumed = list(crds)
        try:
            objects = self._after(assumed)
        except ValueError as error:
            if not crds:
                raise
            try:
                objects = self._after(assumed := [])
            except ValueError:
                raise error from None
        # Only Helm's output says which subcharts are enabled.
        specs = [obj["spec"] for obj in objects if defined_kinds(obj)]
        enabled = [crd for crd in crds if not defined_kinds(crd) or crd["spec"] in specs]
        return objects if enabled == assumed else self._after(enabled)

    def _after(self, crds: Sequence[Object]) -> list[Object]:
        known, builtin = [*self.installed, *crds], self.kubernetes.kinds
        arguments = [*self.arguments, f"--kube-version={self.kubernetes}"]
        arguments += (f"--api-versions={name}" for name in _api_versions(builtin, known))
        try:
            objects = rendered_objects(self.chart, "helm", arguments)
        except ValueError:
            with suppress(ValueError):  # The chart may need the results of `lookup`.
                return self._online([*arguments, "--dry-run=server"], known, self.installed)
            raise
        # Offline, Helm assumes that all API versions that it knows are served.
        if any(_is_unserved(builtin, obj) for obj in objects):
            # Keep the output: the API's later rejection of the object is the clearer error.
            with suppress(ValueError):
                return self._online([*arguments, "--validate"], [*known, *objects], None)
        return objects

    def _online(
        self, arguments: Sequence[str], known: Sequence[Object], stored: Sequence[Object] | None
    ) -> list[Object]:
        """Run Helm against a stub API server that has the ``known`` CRDs and ``stored`` objects."""
        from kube_actors.campaign.charts.empty_cluster import contents, discovery, serving

        resources = [
            (kind.api_version, kind.kind, kind.plural) for kind in self.kubernetes.kinds.all()
        ]
        resources += [(*p, f"{p[1].lower()}s") for obj in known for p in defined_kinds(obj)]
        documents = discovery(
            list(dict.fromkeys(resources)), str(self.kubernetes).removeprefix("v")
        )
        if stored is not None:
            documents |= contents(resources, stored, self.namespace)
        with serving(documents) as url:
            online = ["--disable-openapi-validation", f"--kube-apiserver={url}"]
            return rendered_objects(self.chart, "helm", [*arguments, *online])


def in_install_order(objects: Sequence[Object]) -> list[Object]:
    """Sort objects so that each comes after the objects that it may depend on."""
    ranks = {kind: rank for rank, kind in enumerate(_FIRST, -len(_FIRST))} | dict.fromkeys(_LAST, 1)
    return sorted(objects, key=lambda obj: ranks.get(obj["kind"], 0))


def find_chart(source: object) -> Path | None:
    """Return the directory or archive of the Helm chart that ``source`` names, if any."""
    path = _path(source)
    if path and has_suffix(path, (".tgz", ".gz")) and path.is_file():
        return path
    return _find_folder(source, (_CHART,))


def is_rendered(source: object) -> bool:
    """Check whether ``source`` names a Helm chart or a kustomization."""
    return bool(find_chart(source) or _find_folder(source, _KUSTOMIZATIONS))


def _path(source: object) -> Path | None:
    if isinstance(source, str) and source and not {":", "\n", "\0"} & set(source):
        return Path(source)
    return source if isinstance(source, Path) else None


def _find_folder(source: object, markers: Sequence[str]) -> Path | None:
    if (path := _path(source)) is None:
        return None
    if path.name in markers and path.is_file():
        return path.parent
    return path if any((path / marker).is_file() for marker in markers) else None


def defined_kinds(obj: Object) -> list[tuple[str, str]]:
    """Return the API versions and the kind that a CRD serves; nothing for any other object."""
    with suppress(KeyError, TypeError):
        if (obj["apiVersion"], obj["kind"]) == (
            "apiextensions.k8s.io/v1",
            "CustomResourceDefinition",
        ):
            spec = obj["spec"]
            versions = (version["name"] for version in spec["versions"] if version["served"])
            return [(f"{spec['group']}/{name}", spec["names"]["kind"]) for name in versions]
    return []


def _api_versions(builtin: Kinds, objects: Sequence[Object]) -> list[str]:
    """List the served API versions for Helm, as GROUP/VERSION and GROUP/VERSION/Kind."""
    kinds = [(kind.api_version, kind.kind) for kind in builtin.all()]
    kinds += [pair for obj in objects for pair in defined_kinds(obj)]
    return sorted({name for version, kind in kinds for name in (version, f"{version}/{kind}")})


def _is_unserved(builtin: Kinds, obj: Object) -> bool:
    """Check whether an object uses a version of a built-in API group that is not served."""
    served = {kind.api_version for kind in builtin.all()}
    groups = {"extensions", *(group.name for group in DEFAULT_RELEASE.kinds.groups())}
    version = str(obj.get("apiVersion"))
    return version.rpartition("/")[0] in groups and version not in served


def _chart_crds(chart: Path, complete: Path) -> list[Object]:
    """Return the CRDs in the ``crds/`` directories of a Helm chart and its subcharts."""
    output = renderer_output(chart, "helm", ["show", "crds", str(complete.absolute())])
    # Some versions of Helm put no separator between the files.
    with suppress(MalformedManifest):
        return parse_manifest(re.sub(rb"(?m)^(?=apiVersion:)", b"---\n", output))
    with suppress(MalformedManifest):
        return parse_manifest(output)
    return []


def default_values(source: object) -> list[Any]:
    """Return the default values of a chart and then of its subcharts, skipping unreadable files."""
    if (chart := find_chart(source)) is None:
        return []
    found = []
    with suppress(ValueError, OSError):  # The error is reported when the chart is rendered.
        if chart.is_dir():
            found.append(read_document(chart / "values.yaml", allow_duplicates=True).value)
        else:
            output = renderer_output(chart, "helm", ["show", "values", str(chart.absolute())])
            found.append(parse_document(output, chart, allow_duplicates=True).value)
    for subchart in sorted(chart.glob("charts/*")):
        with suppress(ValueError, OSError):
            found += [{release_name(subchart): values} for values in default_values(subchart)]
    return found


def release_name(chart: Path) -> str:
    """Return a Helm release name for a chart: the chart's own name, as most install guides use."""
    return str(chart_field(chart, "name") or "operator").lower().replace("_", "-")


def chart_field(chart: Path, name: str) -> object:
    """Return a field of a chart's ``Chart.yaml``, or None."""
    if chart.is_dir():
        metadata = read_document(chart / _CHART).value
    else:
        output = renderer_output(chart, "helm", ["show", "chart", str(chart.absolute())])
        metadata = parse_document(output, chart).value
    return metadata.get(name) if isinstance(metadata, dict) else None
