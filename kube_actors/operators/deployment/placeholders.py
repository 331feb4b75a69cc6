"""Fills the manifests' placeholders, as an installation script or a build would. Pure."""

import re
from collections.abc import Iterator, Sequence
from typing import Any

from kube_actors.api import Object

_VARIABLE = re.compile(
    r"\$\{\w+(?::?[-=]([^}]*))?\}|\$\w+|\$\(\w+\)|\{\{.*\}\}|<[^<>]+>|[%@]+\w+[%@]+"
    r"|[A-Z_]*_[A-Z_]*|NAMESPACE|PLACEHOLDER|CHANGEME"
)
_VALUES = {"imagePullPolicy": "IfNotPresent", "replicas": "1", "caBundle": ""}
_FREE_FORM = ("data", "stringData", "annotations", "labels", "matchLabels", "selector", "versions")


def fill_placeholders(objects: Sequence[Object], namespace: str) -> list[str]:
    """Fill the placeholders in objects of built-in kinds, in place; return a note naming them."""
    filled = [
        f"{field} of {obj['kind']}"
        for obj in objects
        for field in (*_fill_object(obj, namespace), *_fill_fields(obj, namespace))
    ]
    return (
        [f"placeholders in the manifests were filled: {', '.join(dict.fromkeys(filled))}"]
        if filled
        else []
    )


def _replace(fields: Any, name: str, value: str) -> Iterator[str]:
    text = fields.get(name) if isinstance(fields, dict) else None
    if isinstance(text, str) and (match := _VARIABLE.fullmatch(text)):
        value = match[1] or value
        fields[name] = int(value) if name == "replicas" and value.isdigit() else value
        yield name


def _fill_object(obj: Object, namespace: str) -> Iterator[str]:
    if obj["kind"] == "Namespace":
        yield from _replace(obj.get("metadata"), "name", namespace)
    elif obj["kind"] == "Secret" and isinstance(obj.get("data"), dict):
        for key in obj["data"]:
            yield from _replace(obj["data"], key, "c2FtcGxl")


def _fill_fields(value: Any, namespace: str, parent: str = "") -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from _fill_fields(item, namespace, parent)
    if not isinstance(value, dict) or parent in _FREE_FORM:
        return
    for name, default in {"namespace": namespace, **_VALUES}.items():
        yield from _replace(value, name, default)
    if parent in ("containers", "initContainers") and not str(value.get("image") or "").strip():
        value["image"] = "placeholder"
        yield "image"
    # The kubelet itself expands $(NAME).
    if parent == "env" and "NAMESPACE" in str(value.get("name")) and "$(" not in str(value):
        yield from _replace(value, "value", namespace)
    for name, child in value.items():
        yield from _fill_fields(child, namespace, name)
