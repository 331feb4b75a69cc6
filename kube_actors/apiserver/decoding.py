"""Decode request bodies into objects, checking media type, size, syntax and structure.

The request's ``fieldValidation`` handles unknown and duplicate fields: Strict rejects them, Warn
reports them, Ignore drops them silently. Wrong types are always rejected. Nothing here waits.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from kube_actors.api import BUILTIN, Cause, Kind, Object, errors
from kube_actors.api.manifest import Decoded, decode_json_body, decode_yaml, field_errors
from kube_actors.api.schema import (
    Structure,
    decoding_error,
    strict_error,
    validate_definition,
    validate_structure,
)
from kube_actors.apiserver import protobuf
from kube_actors.apiserver.request import JSON, YAML, Request
from kube_actors.apiserver.worker_thread import HEAVY_BYTES, is_heavy, is_heavy_protobuf

ACCEPTED = (JSON, YAML, protobuf.MEDIA_TYPE)
_YAML_TYPES = frozenset((YAML, "text/yaml", "application/x-yaml"))
_LIGHT_YAML_BYTES = 100
_VALIDATIONS = ("Ignore", "Strict", "Warn")


def media_type(content_type: str) -> str:
    """Return a Content-Type's media type in lower case, without parameters."""
    return content_type.partition(";")[0].strip().lower()


def check_size(request: Request, limit: int) -> None:
    """Raise ``StatusError`` 413 when the body is larger than ``limit`` bytes."""
    if len(request.body) > limit:
        raise errors.too_large(f"limit is {limit}")


def check_small(request: Request, name: str) -> None:
    """Raise ``StatusError`` 413 if a body that should be small, such as DeleteOptions, is large.

    ``name`` is the body's type, for the message.
    """
    if len(request.body) > HEAVY_BYTES:
        raise errors.too_large(f"limit is {HEAVY_BYTES} for a {name}")


def is_heavy_body(request: Request) -> bool:
    """Check whether the body is expensive enough to decode off the event loop."""
    kind = media_type(request.content_type)
    if kind in _YAML_TYPES:  # Short YAML can expand to many values.
        return len(request.body) > _LIGHT_YAML_BYTES
    return (is_heavy_protobuf if kind == protobuf.MEDIA_TYPE else is_heavy)(request.body)


def options_of(request: Request) -> errors.Resource:
    """Return the request's options kind, such as ``UpdateOptions``, for error messages."""
    kinds = {"PUT": "UpdateOptions", "PATCH": "PatchOptions", "DELETE": "DeleteOptions"}
    return errors.Resource("meta.k8s.io", "", kinds.get(request.method, "CreateOptions"))


def field_validation(request: Request) -> str:
    """Return Ignore, Warn or Strict; raises ``StatusError`` 422 for another value."""
    given = request.query.get("fieldValidation")
    if not given:
        return "Warn"
    if given not in _VALIDATIONS:
        cause = Cause.not_supported("fieldValidation", given, ("", *_VALIDATIONS))
        raise errors.invalid(options_of(request), "", [cause])
    return given


def finds_duplicates(request: Request) -> bool:
    """Check whether the request asks for a search for duplicate fields, which is a second parse."""
    return request.query.get("fieldValidation") in ("Warn", "Strict")


def decode_body(request: Request) -> Decoded:
    """Decode the request body by its media type; raises ``StatusError`` 400 or 415."""
    kind = media_type(request.content_type) or JSON
    if kind == JSON:
        return decode_json_body(request.body, find_duplicates=finds_duplicates(request))
    if kind in _YAML_TYPES:
        return decode_yaml(request.body)
    if kind == protobuf.MEDIA_TYPE:
        return _decode_protobuf(request.body)
    raise errors.unsupported_media_type(ACCEPTED)


def _decode_protobuf(body: bytes) -> Decoded:
    try:
        return Decoded(protobuf.decode(body))
    except protobuf.MalformedProtobuf as error:
        raise errors.bad_request(f"the body cannot be decoded: {error}") from None


def decode_object(request: Request, kind: Kind, warnings: list[str]) -> Object:
    """Decode the body as a pruned and defaulted object of ``kind``; append to ``warnings``.

    Raises ``StatusError`` 400 or 415.
    """
    decoded = decode_body(request)
    obj = typed(decoded.value, kind)
    validation = field_validation(request)
    found = _well_typed(obj, kind, validation)
    _validate_fields(request, decoded, kind, found.unknown, warnings)
    return _completed(found.obj, warnings)


def _validate_fields(
    request: Request, decoded: Decoded, kind: Kind, unknown: list[str], warnings: list[str]
) -> None:
    """Report a body's unknown and duplicate fields in the order of kube-apiserver's decoders."""
    if not (unknown or decoded.duplicates or decoded.yaml_errors):
        return
    validation = field_validation(request)
    if kind.custom is None and media_type(request.content_type) not in _YAML_TYPES:
        texts = field_errors(request.body, unknown, decoded.duplicates)
    else:
        texts = field_errors(request.body, (), decoded.duplicates) + _unknown_fields(kind, unknown)
    if decoded.yaml_errors:
        is_strict = validation == "Strict"
        texts[:0] = [yaml_error(decoded)] if is_strict else decoded.yaml_errors
    _report(kind, validation, texts, warnings)


def yaml_error(decoded: Decoded) -> str:
    """Return the one error into which Go's YAML parser joins those about duplicate keys."""
    return "\n  ".join(("yaml: unmarshal errors:", *decoded.yaml_errors))


def _unknown_fields(kind: Kind, paths: list[str]) -> list[str]:
    """Describe unknown fields that Kubernetes finds in a map, where they have lost their order.

    It sorts them, and checks a custom resource's metadata before the rest.
    """
    first = "metadata." if kind.custom else ""
    paths = sorted(paths, key=lambda path: (not path.startswith(first), path))
    return [f'unknown field "{path}"' for path in paths]


def _report(kind: Kind, validation: str, texts: list[str], warnings: list[str]) -> None:
    if texts and validation == "Strict":
        raise strict_error(kind, texts)
    if validation == "Warn":
        warnings.extend(texts)


def decode_part(request: Request, kind: Kind, warnings: list[str]) -> Object:
    """Decode the body of a subresource that has a kind of its own, such as Scale.

    Unknown fields are handled according to ``fieldValidation``. Raises ``StatusError`` like
    ``decode_definition``: 400, 413 or 415.
    """
    decoded, found = _small(request, kind.schema, field_validation(request))
    _validate_fields(request, decoded, kind, found.unknown, warnings)
    return {**found.obj, "metadata": found.obj.get("metadata") or {}}


def decode_definition(request: Request, definition: str) -> Object:
    """Decode and prune a body whose schema is not a resource, such as ``DeleteOptions``.

    An empty body gives an empty object, and a large one is rejected. Raises ``StatusError`` 400,
    413 or 415.
    """
    _, found = _small(request, definition, "Ignore")
    return found.obj


def _small(request: Request, definition: str, validation: str) -> tuple[Decoded, Structure]:
    name = definition.rpartition(".")[2]
    check_small(request, name)
    decoded = decode_body(request) if request.body.strip() else Decoded(None)
    value = {} if decoded.value is None else decoded.value
    kind = value.get("kind") if isinstance(value, dict) else None
    found = validate_definition(definition, value, strict=validation)
    if found.errors or not isinstance(found.obj, dict):
        why = found.errors[0] if found.errors else f"json: {_go_type(value)} is not an object"
        raise errors.bad_request(f'{name} in version "v1" cannot be handled as a {name}: {why}')
    if kind not in (None, "", name):
        raise errors.bad_request(
            f'{kind} in version "v1" cannot be handled as a {name}: '
            f"the object provided is a {kind}, not a {name}"
        )
    return decoded, found


def structured(
    obj: Object,
    kind: Kind,
    validation: str,
    warnings: list[str],
    patch_errors: Sequence[str] = (),
) -> Object:
    """Return the object checked against its schema, with unknown fields pruned and defaults set.

    ``validation`` is the request's ``fieldValidation``, which also applies to ``patch_errors``:
    the duplicate fields of the patch that made the object. Raises ``StatusError`` 400.
    """
    found = _well_typed(obj, kind, validation)
    _report(kind, validation, [*patch_errors, *_unknown_fields(kind, found.unknown)], warnings)
    return _completed(found.obj, warnings)


def _well_typed(obj: Object, kind: Kind, validation: str) -> Structure:
    found = validate_structure(kind, obj, strict=validation)
    if (error := decoding_error(kind, found)) is not None:
        raise error
    return found


def _completed(obj: Object, warnings: list[str]) -> Object:
    if not isinstance(obj.get("metadata"), dict):
        obj["metadata"] = {}
    if len(owners := obj["metadata"].get("ownerReferences") or ()) > 1:
        warnings.extend(_owned_twice(owners))
    return obj


def _owned_twice(owners: Iterable[Object]) -> list[str]:
    counts = Counter(tuple(sorted(each.items())) for each in owners)
    uids = ", ".join(str(dict(each).get("uid", "")) for each, n in counts.items() if n > 1)
    text = (
        ".metadata.ownerReferences contains duplicate entries; API server dedups owner references "
        "in 1.20+, and may reject such requests as early as 1.24; please fix your requests; "
        f"duplicate UID(s) observed: {uids[:400]}"
    )
    return [text] if uids else []


def typed(obj: Any, kind: Kind) -> Object:
    """Check an object's apiVersion and kind; for built-in kinds, fill them in if missing.

    Raises ``StatusError`` 400.
    """
    if not isinstance(obj, dict):
        raise errors.bad_request(
            "couldn't get version/kind; json parse error: json: cannot unmarshal "
            f"{_go_type(obj)} into Go value of type struct "
            '{ APIVersion string "json:\\"apiVersion,omitempty\\""; '
            'Kind string "json:\\"kind,omitempty\\"" }'
        )
    if kind.definition is not None and not (obj.get("apiVersion") and obj.get("kind")):
        missing = "apiVersion" if obj.get("kind") else "Kind"
        text = f"(must be of type {kind.kind}): Object '{missing}' is missing"
        raise errors.bad_request(f"the object provided is unrecognized {text}")
    version, name = obj.get("apiVersion") or kind.api_version, obj.get("kind") or kind.kind
    if name != kind.kind:
        short = str(version).rpartition("/")[2]
        known = BUILTIN.by_kind(str(version), str(name)) is not None
        why = (
            f"converting ({short}.{name}) to (core.{kind.kind}): unknown conversion"
            if known
            else f'no kind "{name}" is registered for version "{version}" in scheme "kube_actors"'
        )
        raise errors.bad_request(
            f'{name} in version "{short}" cannot be handled as a {kind.kind}: {why}'
        )
    if version != kind.api_version:
        raise errors.bad_request(
            f"the API version in the data ({version}) does not match "
            f"the expected API version ({kind.api_version})"
        )
    type_meta = {"apiVersion": version, "kind": name}
    return {**type_meta, **obj, **type_meta}


def _go_type(value: Any) -> str:
    names = {str: "string", bool: "bool", list: "array", int: "number", float: "number"}
    return names.get(type(value), "null")
