"""Finds the operator's workload in rendered manifests, and adapts them to run it outside a pod."""

import re
from collections.abc import Iterable, Iterator, Sequence
from copy import deepcopy
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from attrs import evolve, field, frozen

from kube_actors.api import BUILTIN, DEFAULT_RELEASE, Kind, Object, Release, release_of
from kube_actors.api.schema import validate_structure
from kube_actors.campaign.charts import find_chart, in_install_order, render
from kube_actors.operators.deployment.certificates import client_configs, make_certificates
from kube_actors.operators.deployment.placeholders import fill_placeholders
from kube_actors.operators.deployment.volumes import move_shared_tmp
from kube_actors.operators.deployment.webhooks import drop_foreign_webhooks
from kube_actors.operators.runners.protocol import given_arguments
from kube_actors.serialization import checked

_WORKLOADS = ("Deployment", "StatefulSet")
_SYSTEM_NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")
_COMPANION = re.compile("webhook|admission|injector|exporter|dashboard|console")
_OPERATOR_NAME = re.compile("operator|controller|manager")
_SIDECAR_NAME = re.compile(r"(proxy|sidecar|exporter|reloader|\blogs?|\bbash|\bshell|debug)$")
_TOOL_IMAGE = re.compile(
    r"bash|busybox|alpine|ubuntu|debian|kubectl|curl|nginx|envoy|redis|fluent.?(bit|d)|.*rbac-proxy"
)
_IDLE_COMMAND = re.compile(r"\bsleep (inf|\d{4})|\btail .*-[fF]|\bwhile (true|:)|^\S*\b(ba)?sh$")
_DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
_CERTIFICATE_DIRECTORY = "/tmp/k8s-webhook-server/serving-certs"
"""The directory in which controller-runtime looks for webhook certificates by default."""


@frozen
class Deployment:
    """The manifests that install an operator, ready to apply; ``read_deployment`` creates it.

    Attributes:
        objects: What is applied before the operator starts. Its own workload has no replicas.
        namespace: The operator's namespace, and the default for objects without a namespace.
        pod: The pod whose place the operator takes, with only the operator's container; None if the
            manifests have no workload.
        files: Contents, by absolute path, that the pod gets from outside its manifests.
        notes: The differences from a real installation.
        no_args: If True, the container's arguments are not passed to the operator.
        host_network: Whether a ``Command`` shares this machine's network.
        origin: The arguments of ``read_deployment`` that made this object.
        whole_pod: ``pod`` with all its containers, of which the operator's is the first.
        program_notes: The ``notes`` that do not apply to the operator's own image.
        workload: The operator's Deployment or StatefulSet as it ships.
    """

    objects: Sequence[Object] = field(repr=False)
    namespace: str
    pod: Object | None = field(default=None, repr=False)
    files: dict[str, bytes] = field(factory=dict, repr=False)
    notes: Sequence[str] = ()
    no_args: bool = False
    host_network: bool = False
    origin: dict[str, Any] = field(factory=dict, repr=False)
    whole_pod: Object | None = field(default=None, repr=False)
    program_notes: Sequence[str] = ()
    workload: Object | None = field(default=None, repr=False)

    def for_image(self) -> "Deployment":
        """Adapt these manifests to run the operator's image. Raises ValueError without a pod."""
        if not self.whole_pod or self.host_network:
            lack = "leave out --host-network" if self.pod else "the manifests have no Deployment"
            raise ValueError(lack)
        pod = deepcopy(self.whole_pod)
        if self.no_args:
            pod["spec"]["containers"][0].pop("args", None)
        notes = [note for note in self.notes if note not in self.program_notes]
        # An image finds its certificates where its manifests mount them, so none is guessed.
        files = {path: self.files[path] for path in self.origin.get("certificates", ())}
        return evolve(self, pod=pod, notes=notes, files=files)

    @property
    def kubernetes(self) -> Release:
        """The version of Kubernetes that the manifests were rendered for."""
        return release_of(self.origin.get("kubernetes_version", DEFAULT_RELEASE))

    @property
    def account(self) -> str:
        """The pod's service account as NAMESPACE/NAME, or "" without a pod."""
        return f"{self.namespace}/{self.pod['spec']['serviceAccountName']}" if self.pod else ""


class AmbiguousWorkload(ValueError):
    """Several workloads may be the operator. ``names`` lists all those of the manifests."""

    def __init__(self, names: Sequence[str]) -> None:
        super().__init__(names)
        self.names = names

    def __str__(self) -> str:
        return f"which of {', '.join(self.names)} is the operator? Name it with --deployment"


@checked
def read_deployment(
    source: str | Path | Object | Iterable[Any],
    *,
    name: str = "",
    namespace: str = "",
    values: Sequence[str | Path] = (),
    settings: Sequence[str] = (),
    no_args: bool = False,
    host_network: bool = False,
    certificates: Sequence[str] = (),
    kubernetes_version: str = DEFAULT_RELEASE.minor,
) -> Deployment:
    """Render the manifests that install an operator, and find the operator's workload in them.

    Args:
        source: A Helm chart, a kustomization, manifests, or a sequence of these.
        name: The operator's Deployment or StatefulSet as ``NAME[/CONTAINER]``, if there is doubt.
        namespace: The namespace of a Helm release, and of objects that name none.
        values: Helm's values files.
        settings: Helm's ``--set`` expressions.
        no_args: Do not pass the container's arguments to the operator.
        host_network: Whether a ``Command`` shares this machine's network.
        certificates: Further absolute paths of the webhooks' certificate, key or authority.
        kubernetes_version: The version that a chart is rendered for, and that its tests run on.

    Raises:
        ValueError: The source cannot be rendered, or it is not clear which workload is the
            operator.
        MalformedManifest: A manifest cannot be parsed.
    """
    origin = given_arguments(read_deployment, locals())
    sources = source if isinstance(source, list | tuple) else [source]
    if (values or settings) and not any(map(find_chart, sources)):
        raise ValueError("--values and --set need a Helm chart")
    if relative := [path for path in certificates if not path.startswith("/")]:
        raise ValueError(f"--certificate takes an absolute path, not {relative[0]!r}")
    files = [Path(path) for path in values]
    render_here = partial(render, namespace=namespace, kubernetes=release_of(kubernetes_version))
    rendered = deepcopy(render_here(source, values=files, settings=settings))
    filled = fill_placeholders(list(filter(_builtin_kind, rendered)), namespace or "default")
    unknown_fields = list(filter(None, map(_validate_and_prune, rendered)))
    workload_name, _, container_name = name.partition("/")
    workload = _find_workload(rendered, workload_name)
    workload_namespace = workload["metadata"].get("namespace") if workload else None
    if namespace and workload_namespace and workload_namespace != namespace:
        raise ValueError(
            f"the manifests put the operator in namespace {workload_namespace}, not {namespace}"
        )
    namespace = workload_namespace or namespace or "default"
    objects, notes = _installable(rendered, namespace)
    notes += [*filled, *unknown_fields]
    shipped = deepcopy(workload)
    if workload is None:
        notes.append("the manifests have no Deployment, so the operator has all permissions")
        pod, whole_pod, program_notes = None, None, list[str]()
        mounted = make_certificates([]).files(certificates) if certificates else {}
    else:
        whole_pod = _operator_pod(workload, container_name)
        pod, program_notes = _without_other_containers(whole_pod)
        notes += program_notes
        workload["spec"]["replicas"] = 0
        templates = [_template(obj) for obj in objects if obj["kind"] in (*_WORKLOADS, "DaemonSet")]
        if note := drop_foreign_webhooks(objects, pod, templates):
            notes.append(note)
        secrets, mounted = _provide_certificates(rendered, pod, certificates)
        objects += [*secrets, *_companions(pod, objects)]
    installed = with_namespaces(in_install_order(objects), [namespace])
    found = Deployment(installed, namespace, pod, mounted, notes, no_args, host_network, origin)
    return evolve(found, whole_pod=whole_pod, program_notes=program_notes, workload=shipped)


def with_namespaces(objects: Sequence[Object], more: Sequence[str | None] = ()) -> list[Object]:
    """Prepend any missing Namespace that the objects use, or that is named in ``more``."""
    metadata = [(obj["kind"], obj.get("metadata") or {}) for obj in objects]
    needed = dict.fromkeys([*more, *(meta.get("namespace") for _, meta in metadata)])
    existing = {
        None,
        "",
        *_SYSTEM_NAMESPACES,
        *(meta.get("name") for kind, meta in metadata if kind == "Namespace"),
    }
    missing = [name for name in needed if name not in existing]
    return [*(_object("Namespace", name=name) for name in missing), *objects]


def _object(kind: str, **metadata: Any) -> Object:
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata}


def _builtin_kind(obj: Object) -> Kind | None:
    version_kind = obj["apiVersion"], obj["kind"]
    return next(
        (kind for kind in BUILTIN.all() if (kind.api_version, kind.kind) == version_kind), None
    )


def _describe(obj: Object) -> str:
    return f"{obj['kind']} {obj['metadata'].get('name', '')}"


def _validate_and_prune(obj: Object) -> str:
    """Validate a manifest's field types, since we read the fields before the API validates them.

    Unknown fields are removed, as the API does without strict validation; the result names them.
    """
    obj["metadata"] = obj.get("metadata") or {}
    if (kind := _builtin_kind(obj)) is None:
        return ""
    pruned, unknown, errors = validate_structure(kind, obj)
    if errors:
        raise ValueError(f"{_describe(obj)}: {errors[0]}")
    if not unknown:
        return ""
    pruned = deepcopy(pruned)
    obj.clear()
    obj.update(pruned)
    return f"unknown fields of {_describe(obj)}, which kubectl would reject: {', '.join(unknown)}"


def _pod_spec(workload: Object) -> Object:
    return ((workload.get("spec") or {}).get("template") or {}).get("spec") or {}


def _template(workload: Object) -> Object:
    """Return the namespace and labels that a workload's pods would have."""
    metadata = ((workload.get("spec") or {}).get("template") or {}).get("metadata") or {}
    return {"metadata": metadata | {"namespace": workload["metadata"].get("namespace")}}


def _account(spec: Object) -> str:
    return str(spec.get("serviceAccountName") or spec.get("serviceAccount") or "default")


def _find_workload(objects: Sequence[Object], name: str) -> Object | None:
    """Return the operator's workload; None if the manifests have no workload.

    Raises ValueError if several workloads are equally likely, or if none has the given ``name``.
    """
    candidates = [
        obj for obj in objects if obj["kind"] in _WORKLOADS and obj["apiVersion"] == "apps/v1"
    ]
    names = [workload["metadata"].get("name", "") for workload in candidates]
    if name:
        candidates = [
            workload for workload in candidates if workload["metadata"].get("name") == name
        ]
        if not candidates:
            present = ", ".join(names) or "none"
            raise ValueError(f"there is no Deployment {name!r}; the manifests have: {present}")
    subjects = (
        subject
        for obj in objects
        if obj["kind"].endswith("Binding")
        for subject in obj.get("subjects") or ()
    )
    bound = {subject.get("name") for subject in subjects}

    def has_role_binding(workload: Object) -> bool:
        return _account(_pod_spec(workload)) in bound

    def has_operator_name(workload: Object) -> bool:
        return bool(_OPERATOR_NAME.search(workload["metadata"].get("name", "")))

    def is_not_companion(workload: Object) -> bool:
        return not _COMPANION.search(workload["metadata"].get("name", ""))

    for is_preferred in (has_role_binding, has_operator_name, is_not_companion):
        if preferred := list(filter(is_preferred, candidates)):
            candidates = preferred
    if len(candidates) > 1:
        raise AmbiguousWorkload(names)
    return candidates[0] if candidates else None


def _installable(objects: Sequence[Object], namespace: str) -> tuple[list[Object], list[str]]:
    """Give the objects a default namespace, and leave out those that need other software."""
    specs = [obj.get("spec") or {} for obj in objects if obj["kind"] == "CustomResourceDefinition"]
    scopes = {
        (spec.get("group"), (spec.get("names") or {}).get("kind")): spec.get("scope")
        for spec in specs
    }
    builtin_groups = {kind.group for kind in BUILTIN.all()}
    installable = []
    skipped = []
    for obj in objects:
        group = obj["apiVersion"].rpartition("/")[0]
        kind = _builtin_kind(obj)
        scope = scopes.get((group, obj["kind"]))
        is_namespaced = kind.namespaced if kind else scope != "Cluster"
        if is_namespaced:
            obj["metadata"]["namespace"] = obj["metadata"].get("namespace") or namespace
        if kind and kind.kind == "ClusterRoleBinding":
            for subject in obj.get("subjects") or ():
                if subject.get("kind") == "ServiceAccount" and not subject.get("namespace"):
                    subject["namespace"] = namespace
        # An unknown kind of a built-in group is a mistake, which the API reports.
        if obj["kind"] != "APIService" and (scope or group in builtin_groups):
            installable.append(obj)
        elif group != "cert-manager.io":
            skipped.append(_describe(obj))
    if not skipped:
        return installable, []
    return installable, [
        f"these objects are not installed, because no CRD defines their kind: {', '.join(skipped)}"
    ]


def _operator_pod(workload: Object, container_name: str) -> Object:
    """Build the workload's pod, with the operator's container first."""
    spec = deepcopy(_pod_spec(workload))
    containers = {
        container.get("name", ""): container for container in spec.get("containers") or ()
    }
    if not containers:
        raise ValueError(f"{_describe(workload)} has no container")
    metadata = deepcopy(workload["spec"]["template"].get("metadata") or {})
    default = (metadata.get("annotations") or {}).get(_DEFAULT_CONTAINER)
    chosen = container_name or (default if default in containers else "")
    chosen = chosen or max(containers, key=lambda name: _likelihood(containers[name], workload))
    if chosen not in containers:
        raise ValueError(
            f"{_describe(workload)} has no container {chosen!r}: {', '.join(containers)}"
        )
    ordered = [containers.pop(chosen), *containers.values()]
    spec |= {"containers": ordered, "serviceAccountName": _account(spec)}
    name = workload["metadata"].get("name", "")
    namespace = workload["metadata"]["namespace"]
    metadata |= {"name": f"{name}-test", "namespace": namespace}
    return _object("Pod", **metadata) | {"spec": spec}


def _without_other_containers(whole_pod: Object) -> tuple[Object, list[str]]:
    """Return the pod that a local program replaces, and notes on the parts that will not run."""
    spec = (pod := deepcopy(whole_pod))["spec"]
    own, *sidecars = spec["containers"]
    others = [each.get("name", "") for each in (*(spec.pop("initContainers", ()) or ()), *sidecars)]
    note = (
        f"only the operator's container {own.get('name', '')} runs; "
        f"the pod's other containers do not: {', '.join(others)}"
    )
    spec["containers"] = [own]
    return pod, [*([note] if others else []), *move_shared_tmp(own, sidecars)]


def _likelihood(container: Object, workload: Object) -> tuple[bool, ...]:
    """Return a sort key for how likely a container is to be the operator."""
    name = container.get("name", "")
    image = re.split("[:@]", (container.get("image") or "").rpartition("/")[2])[0]
    command = " ".join([*(container.get("command") or ()), *(container.get("args") or ())])
    return (
        bool(re.search(r"kopf run|leader-elect", command)),
        not (_TOOL_IMAGE.fullmatch(image) or _IDLE_COMMAND.search(command)),
        not _SIDECAR_NAME.search(name),
        bool(_OPERATOR_NAME.search(name)),
        bool(_OPERATOR_NAME.search(image)),
        name in workload["metadata"].get("name", ""),
    )


def _companions(pod: Object, objects: Sequence[Object]) -> Iterator[Object]:
    """Yield the operator's default service account and its Pod object, where they are needed.

    The account is needed if the pod uses it and the manifests lack it. The Pod is needed if the
    operator is given its pod's name or UID, since the operator may then look the pod up.
    """
    spec = pod["spec"]
    (container,) = pod["spec"]["containers"]
    account = _object("ServiceAccount", name="default", namespace=pod["metadata"]["namespace"])
    uses_default = spec["serviceAccountName"] == "default"
    if uses_default and _describe(account) not in map(_describe, objects):
        yield account
    sources = (variable.get("valueFrom") or {} for variable in container.get("env") or ())
    fields = {(source.get("fieldRef") or {}).get("fieldPath") for source in sources}
    if fields & {"metadata.name", "metadata.uid"}:
        copied_keys = ("name", "image", "ports", "securityContext", "serviceAccountName")
        bare_container = {key: value for key, value in container.items() if key in copied_keys}
        bare_spec = {key: value for key, value in spec.items() if key in copied_keys}
        bare_spec["containers"] = [bare_container]
        yield pod | {"spec": bare_spec}


def _provide_certificates(
    objects: Sequence[Object], pod: Object, paths: Sequence[str]
) -> tuple[list[Object], dict[str, bytes]]:
    """Make webhooks trust the test's CA; return the missing TLS Secrets and the pod's files."""
    configs = list(client_configs(objects))
    namespace = pod["metadata"]["namespace"]
    keys_by_secret: dict[tuple[str, str], list[str]] = {}
    hosts = [urlsplit(config["url"]).hostname or "" for config in configs if config.get("url")]
    services = filter(None, (config.get("service") for config in configs))
    hosts += (f"{service.get('name')}.{service.get('namespace')}.svc" for service in services)
    for obj in objects:
        if (obj["apiVersion"].partition("/")[0], obj["kind"]) == ("cert-manager.io", "Certificate"):
            name = (obj.get("spec") or {}).get("secretName") or obj["metadata"].get("name", "")
            keys_by_secret[obj["metadata"]["namespace"], name] = []
    for volume in pod["spec"].get("volumes") or ():
        secret = volume.get("secret") or {}
        name = secret.get("secretName", "")
        if name and re.search("cert|tls|ssl|webhook", f"{name} {volume.get('name')}"):
            keys_by_secret[namespace, name] = [
                item.get("key", "") for item in secret.get("items") or ()
            ]
    if not (configs or keys_by_secret or paths):
        return [], {}
    certificates = make_certificates([host for host in hosts if host and host.isascii()])
    for config in configs:
        certificates.inject(config)
    secrets = (obj["metadata"] for obj in objects if obj["kind"] == "Secret")
    existing = {(secret["namespace"], secret.get("name")) for secret in secrets}
    new_secrets = [
        certificates.secret(*key, keys)
        for key, keys in keys_by_secret.items()
        if key not in existing
    ]
    mounts = (
        mount.get("mountPath", "")
        for mount in pod["spec"]["containers"][0].get("volumeMounts") or ()
    )
    if not configs or any(mount.rstrip("/") == _CERTIFICATE_DIRECTORY for mount in mounts):
        return new_secrets, certificates.files(paths)
    defaults = [f"{_CERTIFICATE_DIRECTORY}/{name}" for name in ("tls.crt", "tls.key")]
    return new_secrets, certificates.files([*defaults, *paths])
