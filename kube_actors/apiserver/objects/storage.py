"""Storage encoding of objects: registry keys, and values without a resourceVersion.

A value is the object's JSON with ``apiVersion``, ``kind`` and ``metadata`` first. The store assigns
the resourceVersion, which is spliced in after the first ``"metadata":{`` on reads, so all readers
share the stored bytes. ``managedFields`` are stored in a shortened ("packed") form.
"""

import sys
from typing import Any

import orjson

from kube_actors.api import Object
from kube_actors.api.apply import packed, unpacked
from kube_actors.api.manifest import go_json, kept_json

PREFIX = b"/registry/"
_MARK = b'"metadata":{'
_MARK_LENGTH = len(_MARK)


def resource_prefix(group: str, plural: str) -> bytes:
    """Return the prefix of all keys of a resource."""
    return f"/registry/{group or 'core'}/{plural}/".encode()


def object_key(group: str, plural: str, namespace: str, name: str) -> bytes:
    """Return an object's store key: ``/registry/<group>/<plural>/<namespace>/<name>``.

    The core group is written as ``core``, and a missing namespace as ``-``.
    """
    return f"/registry/{group or 'core'}/{plural}/{namespace or '-'}/{name}".encode()


def namespace_prefix(group: str, plural: str, namespace: str) -> bytes:
    """Return the prefix of all keys of a resource in one namespace."""
    return f"/registry/{group or 'core'}/{plural}/{namespace or '-'}/".encode()


def split_key(key: bytes) -> tuple[str, str, str, str] | None:
    """Return (group, plural, namespace, name) of a registry key, None for any other key."""
    parts = key.decode("utf-8", "replace").split("/")
    if len(parts) != 6 or parts[1] != "registry":
        return None
    _, _, group, plural, namespace, name = parts
    # Intern the strings, so that all caches in one process share them.
    return (
        "" if group == "core" else group,
        plural,
        "" if namespace == "-" else sys.intern(namespace),
        sys.intern(name),
    )


def prefix_end(prefix: bytes) -> bytes:
    """Return the first key after all keys that start with ``prefix``, to end a range read.

    The prefix must not be empty.
    """
    return prefix[:-1] + bytes((prefix[-1] + 1,))


def encode_value(obj: Object) -> bytes:
    """Encode an object for storage, omitting its resourceVersion; ``obj`` is not modified."""
    metadata: dict[str, Any] = dict(obj["metadata"])
    metadata.pop("resourceVersion", None)
    managed = metadata.pop("managedFields", None)
    short = packed(managed) if managed else None
    if managed:
        metadata["managedFields"] = short or managed
    ordered = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": None, **obj}
    ordered["metadata"] = metadata
    if obj["kind"] == "ControllerRevision" and obj["apiVersion"] == "apps/v1" and "data" in obj:
        # ``kubectl rollout undo`` compares these bytes with the current template, so use Go's
        # encoding.
        ordered["data"] = orjson.Fragment(go_json(obj["data"]))
    option = orjson.OPT_APPEND_NEWLINE if short else 0
    return kept_json(ordered, option=option)


def splice(value: bytes, revision: int) -> bytes:
    """Insert ``revision`` as the resourceVersion into a stored object's JSON, without parsing.

    If the revision is 0, none is inserted.
    """
    value = unpacked(value)
    if not revision:
        return value
    at = value.index(_MARK) + _MARK_LENGTH
    return b'%b"resourceVersion":"%d",%b' % (value[:at], revision, value[at:])


def decode_value(value: bytes, revision: int) -> Object:
    """Decode a stored value, with ``revision`` as its resourceVersion unless it is 0."""
    obj: Object = orjson.loads(unpacked(value))
    if not revision:
        return obj
    obj["metadata"] = {"resourceVersion": str(revision), **obj["metadata"]}
    return obj
