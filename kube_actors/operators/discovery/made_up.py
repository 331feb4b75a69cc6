"""Makes up the objects and values of which a repository has no sample. Pure."""

import re
from base64 import b64encode
from collections.abc import Iterable, Iterator
from typing import Any

from kube_actors.api import Object
from kube_actors.operators.scenarios import required_of

NAME = "sample"
"""Too short for the check that no value of a Secret is logged, which would find it everywhere."""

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


def _short(text: str) -> bytes:
    return (text if text.isdigit() else NAME).encode()


def value_for(name: str) -> str:
    """Return a plausible value for a field or an environment variable."""
    for pattern, value in (
        ("namespaces?$", "default"),
        ("port$", "8080"),
        ("replicas$|count$|^size$", "1"),
        ("seconds$|_interval$|_timeout$", "30"),
    ):
        if re.search(pattern, name.lower()):
            return value
    guess = required_of({"required": [name], "properties": {name: {"type": "string"}}})[name]
    return NAME if guess == "alpha" else str(guess)


def from_schema(api_version: str, kind: str, crd: Object) -> Iterator[Object]:
    """Yield custom resources: with the required fields, with all plain ones, and with all."""
    versions = {version["name"]: version for version in crd["spec"]["versions"]}
    version = versions[api_version.rpartition("/")[2]]
    schema = (version.get("schema") or {}).get("openAPIV3Schema") or {}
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
        yield head | body | head  # The head's keys come first, and its values win.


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
