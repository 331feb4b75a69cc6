"""Validation of ConfigMaps and Secrets: keys, total size, required keys and immutability."""

import base64

import orjson

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, unchanged

SIZE_MAX_BYTES = 1024 * 1024
_SEALED = "field is immutable when `immutable` is set"
_TOKEN = "kubernetes.io/service-account-token"
_ACCOUNT = "kubernetes.io/service-account.name"
# The data keys that each Secret type requires.
_KEYS = {
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
}
_REDACTED = "<secret contents redacted>"


def _decoded_size(text: str) -> int:
    return len(text) // 4 * 3 - text.count("=", -2)


def config_map(obj: Tree) -> Causes:
    """Validate a ConfigMap: keys are valid and unique, and the data totals at most 1 MiB.

    Source: Kubernetes' ``ValidateConfigMap``.
    """
    data, binary = obj.get("data") or {}, obj.get("binaryData") or {}
    total = 0
    for key, value in data.items():
        yield from named(key, f"data[{key}]", names.config_key)
        if key in binary:
            detail = "duplicate of key present in binaryData"
            yield Cause.invalid(f"data[{key}]", key, detail)
        total += len(value) if value.isascii() else len(value.encode())
    for key, value in binary.items():
        yield from named(key, f"binaryData[{key}]", names.config_key)
        total += _decoded_size(value)
    if total > SIZE_MAX_BYTES:
        # Kubernetes uses an empty field path here, which it prints as "[]".
        yield Cause.too_long("[]", SIZE_MAX_BYTES)


def config_map_update(new: Tree, old: Tree) -> Causes:
    """Validate a ConfigMap update: an immutable one cannot change its data or become mutable.

    Source: Kubernetes' ``ValidateConfigMapUpdate``.
    """
    return _sealed(new, old, "data", "binaryData")


def _sealed(new: Tree, old: Tree, *keys: str) -> Causes:
    if not old.get("immutable"):
        return
    if not new.get("immutable"):
        yield Cause.forbidden("immutable", _SEALED)
    for key in keys:
        if (new.get(key) or {}) != (old.get(key) or {}):
            yield Cause.forbidden(key, _SEALED)


def secret(obj: Tree) -> Causes:
    """Validate a Secret: at most 1 MiB of data, with the keys that its type requires.

    Source: Kubernetes' ``ValidateSecret``.
    """
    data, kind = obj.get("data") or {}, obj.get("type") or ""
    for key in data:
        yield from named(key, f"data[{key}]", names.config_key)
    if sum(map(_decoded_size, data.values())) > SIZE_MAX_BYTES:
        yield Cause.too_long("data", SIZE_MAX_BYTES)
    for key in _KEYS.get(kind, ()):
        if key not in data:
            yield Cause.required(f"data[{key}]")
        elif key.startswith(".docker") and not _is_json(data[key]):
            yield Cause.invalid(f"data[{key}]", _REDACTED, "must be valid json")
    if kind == "kubernetes.io/basic-auth" and not {"username", "password"} & data.keys():
        yield Cause.required("data[username]")
        yield Cause.required("data[password]")
    if kind == _TOKEN:
        found = (obj.get("metadata") or {}).get("annotations") or {}
        if not found.get(_ACCOUNT):
            yield Cause.required(f"metadata.annotations[{_ACCOUNT}]")


def _is_json(encoded: str) -> bool:
    try:
        orjson.loads(base64.b64decode(encoded))
    except ValueError:
        return False
    return True


def secret_update(new: Tree, old: Tree) -> Causes:
    """Validate a Secret update: the type cannot change, nor can an immutable Secret's data.

    Source: Kubernetes' ``ValidateSecretUpdate``.
    """
    yield from unchanged(new.get("type"), old.get("type"), "type")
    yield from _sealed(new, old, "data")
