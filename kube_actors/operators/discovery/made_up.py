"""Generates the objects and values for which a repository has no sample. Pure."""

import re
from base64 import b64encode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import deepcopy
from typing import Any

from kube_actors.api import Object
from kube_actors.campaign.redaction import name_ends_with
from kube_actors.operators.scenarios.values import required_of

NAME = "sample"
"""The name used in generated objects.

It is too short for the check that no Secret value is logged, which would otherwise find it all over
the log.
"""

_DATE = {"required": ["day"], "properties": {"day": {"type": "string", "format": "date"}}}
_YEAR, _PAST_YEAR = required_of(_DATE)["day"][:4], "2020"
_LABELS = {"app": NAME}
_POD = {"containers": [{"name": "main", "image": "example/alpha:1"}]}
_WORKLOAD = {
    "selector": {"matchLabels": _LABELS},
    "template": {"metadata": {"labels": _LABELS}, "spec": _POD},
}
_JOB = {"template": {"spec": {**_POD, "restartPolicy": "Never"}}}
_PATH = {
    "path": "/",
    "pathType": "Prefix",
    "backend": {"service": {"name": NAME, "port": {"number": 80}}},
}
_SPECS: dict[str, Any] = {
    "Pod": _POD,
    **dict.fromkeys(("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"), _WORKLOAD),
    "Job": _JOB,
    "CronJob": {"schedule": "0 0 1 1 *", "jobTemplate": {"spec": _JOB}},
    "Service": {"selector": _LABELS, "ports": [{"name": "http", "port": 80}]},
    "Ingress": {"rules": [{"host": "sample.example", "http": {"paths": [_PATH]}}]},
    "PersistentVolumeClaim": {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    },
}
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "Pod")
KINDS = ("ConfigMap", "Secret", "Namespace", *_SPECS, "ServiceAccount", "Node")
"""The built-in kinds for which ``minimal`` gives a valid object."""


def minimal(api_version: str, kind: str, metadata: Object, keys: Iterable[str] = ()) -> Object:
    """Return a small object of a built-in kind. A ConfigMap or Secret has the given ``keys``."""
    obj = {"apiVersion": api_version, "kind": kind, "metadata": {"name": NAME, **metadata}}
    data = {key: value_for(key) for key in keys} or {"key": NAME}
    if kind == "Secret":
        return obj | {"data": {key: b64encode(_short(text)).decode() for key, text in data.items()}}
    if kind == "ConfigMap":
        return obj | {"data": data}
    return obj | {"spec": _SPECS[kind]} if kind in _SPECS else obj


def related(kinds: Mapping[str, str], metadata: Object) -> list[Object]:
    """Generate an object of each of the ``kinds``, but at most one workload.

    ``kinds`` maps each kind to its API version. The workload comes first, and its pods read the
    generated ConfigMap and Secret.
    """
    chosen = [kind for kind in WORKLOADS if kind in kinds][:1]
    chosen += [kind for kind in KINDS if kind in kinds and kind not in WORKLOADS]
    objects = [deepcopy(minimal(kinds[kind], kind, metadata)) for kind in chosen]
    references = {"ConfigMap": "configMapRef", "Secret": "secretRef"}
    sources = [{field: {"name": NAME}} for kind, field in references.items() if kind in kinds]
    if sources and (template := objects[0].get("spec", {}).get("template")):
        template["spec"]["containers"][0]["envFrom"] = sources
    return objects


def _short(text: str) -> bytes:
    return (text if text.isdigit() else NAME).encode()


def value_for(name: str) -> str:
    """Return a plausible value for a field or an environment variable."""
    for pattern, value in (
        ("namespaces?", "default"),
        ("^apiversion", "v1"),
        ("port", "8080"),
        ("replicas|count|^size", "1"),
        ("seconds|(?<=_)(interval|timeout)", "30"),
    ):
        if name_ends_with(name, pattern):
            return value
    guess = required_of({"required": [name], "properties": {name: {"type": "string"}}})[name]
    return NAME if guess == "alpha" else str(guess)


def from_schema(api_version: str, kind: str, crd: Object) -> Iterator[Object]:
    """Generate custom resources from a CRD: with required fields, all plain fields, or all fields.

    Resources with past dates come first, since a test run would end before a future date.
    """
    schema = schema_of(api_version, crd)
    spec = (schema.get("properties") or {}).get("spec") or {}
    fields = {
        name: field.get("type")
        for name, field in (spec.get("properties") or {}).items()
        if field.get("type") != "boolean"  # These pause or suspend as often as not.
    }
    plain = [name for name in fields if fields[name] not in ("object", "array")]
    head = {"apiVersion": api_version, "kind": kind, "metadata": {"name": NAME}}
    # Schemas often fail to require the image, without which no pod can be created.
    for more in (fields.keys() & {"image"}, plain, fields):
        body = required_of(schema)
        if spec:
            body["spec"] = required_of(spec | {"required": [*(spec.get("required") or ()), *more]})
        # The head's keys come first, and its values win.
        later, due = (head | _plausible(body, year) | head for year in (_YEAR, _PAST_YEAR))
        yield from [due] if due == later else [due, later]


def schema_of(api_version: str, crd: Object) -> Object:
    """Return the schema of one version of a CRD."""
    versions = {version["name"]: version for version in crd["spec"]["versions"]}
    return (versions[api_version.rpartition("/")[2]].get("schema") or {}).get(
        "openAPIV3Schema"
    ) or {}


def _plausible(value: Any, year: str) -> Any:
    """Make a generated object realistic: references name a Deployment, dates are in ``year``."""
    if isinstance(value, str):
        return re.sub(rf"^{_YEAR}(?=-\d\d-\d\d)", year, value)
    if isinstance(value, list):
        return [_plausible(item, year) for item in value]
    if not isinstance(value, dict):
        return value
    real = {"apiVersion": "apps/v1", "kind": "Deployment"} if value.get("kind") == "alpha" else {}
    return {name: real.get(name) or _plausible(child, year) for name, child in value.items()}


def mended(value: Any, schema: Object, path: Sequence[str]) -> Any:
    """Return ``value`` with the field at ``path`` made valid for ``schema``.

    The field gets a generated value, or is removed if the schema has no such field.
    """
    name, *rest = path
    if isinstance(value, list) and rest:
        return [mended(item, schema.get("items") or {}, rest) for item in value]
    if not isinstance(value, dict):
        return value
    if name in schema.get("properties", ()) and rest:
        return value | {name: mended(value.get(name) or {}, schema["properties"][name], rest)}
    others = {key: child for key, child in value.items() if key != name}
    if name not in schema.get("properties", ()):
        return others
    return others | required_of(schema | {"required": [name]})


def consumer(claim: Object) -> Object:
    """Return a pod that mounts a PersistentVolumeClaim, which may not bind until a pod uses it."""
    metadata = claim["metadata"]
    pod = minimal("v1", "Pod", {key: metadata[key] for key in metadata.keys() & {"namespace"}})
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": metadata["name"]}}
    return pod | {"spec": {**_POD, "volumes": [volume]}}


def open_definition(api_version: str, kind: str) -> Object:
    """Return a CRD that accepts any object, for a kind that other software would install."""
    group, _, version = api_version.partition("/")
    stem = re.sub(r"(s|x|ch|sh)$", r"\1e", re.sub(r"(?<![aeiou])y$", "ie", kind.lower()))
    plural = f"{stem}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    served = {"name": version, "served": True, "storage": True, "subresources": {"status": {}}}
    metadata: Object = {"name": f"{plural}.{group}"}
    if group.endswith((".k8s.io", ".kubernetes.io")):
        metadata["annotations"] = {"api-approved.kubernetes.io": "unapproved"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": metadata,
        "spec": {
            "group": group,
            "scope": "Cluster" if re.match("Cluster.|.+Class$", kind) else "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [served | {"schema": schema}],
        },
    }
