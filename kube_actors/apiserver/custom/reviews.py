"""Build ConversionReview requests and verify the conversion webhook's responses. Pure.

A webhook may change only labels and annotations; all other metadata is preserved. Messages are
those of apiextensions-apiserver's webhook converter.
"""

from collections.abc import Sequence
from typing import Any

import orjson

from kube_actors.api import Object, aggregate, quote
from kube_actors.api.manifest import load_json
from kube_actors.api.validation import metadata_annotations, metadata_labels

GROUP = "apiextensions.k8s.io"
_KNOWN = ("v1", "v1beta1")


class BadReview(Exception):
    """A conversion webhook's response is invalid.

    The client sees the message after the prefix ``conversion webhook for …``.
    """


def request(versions: Sequence[str], objects: Sequence[Object], wanted: str, uid: str) -> bytes:
    """Encode a ConversionReview request to convert ``objects`` to the API version ``wanted``."""
    version = next(each for each in versions if each in _KNOWN)
    request = {"uid": uid, "desiredAPIVersion": wanted, "objects": objects}
    review = {"kind": "ConversionReview", "apiVersion": f"{GROUP}/{version}", "request": request}
    return orjson.dumps(review)


def converted(
    answer: bytes, versions: Sequence[str], objects: Sequence[Object], wanted: str, uid: str
) -> list[Object]:
    """Validate a webhook's response and return its objects in order; raises ``BadReview``."""
    try:
        review = load_json(answer)
    except orjson.JSONDecodeError as error:
        raise BadReview(f"failed: the response is not valid JSON: {error}") from None
    if not isinstance(review, dict):
        raise BadReview("failed: the response is not a ConversionReview")
    version = next(each for each in versions if each in _KNOWN)
    found = _successful(review, version, uid)
    if len(found) != len(objects):
        raise BadReview(f"returned {len(found)} objects, expected {len(objects)}")
    return [
        _checked(old, new, wanted, index, len(objects) > 1)
        for index, (old, new) in enumerate(zip(objects, found, strict=True))
    ]


def _successful(review: Object, version: str, uid: str) -> list[Any]:
    response = review.get("response")
    if version == "v1":
        kind = f"{GROUP}/v1, Kind=ConversionReview"
        if _group_version_kind(review) != kind:
            raise BadReview(
                f"failed: expected webhook response of {kind}, got {_group_version_kind(review)}"
            )
    if not isinstance(response, dict):
        raise BadReview("failed: no response provided")
    if version == "v1" and response.get("uid") != uid:
        given = quote(str(response.get("uid") or ""))
        raise BadReview(f"failed: expected response.uid={quote(uid)}, got {given}")
    result = response.get("result") or {}
    if not isinstance(result, dict):
        raise BadReview("failed: response.result is not an object")
    if result.get("status") != "Success":
        state = result.get("status") or ""
        text = result.get("message") or f"response.result.status was '{state}', not 'Success'"
        raise BadReview(f"failed: {text}")
    if not isinstance(objects := response.get("convertedObjects") or [], list):
        raise BadReview("failed: response.convertedObjects is not a list")
    return objects


def _group_version_kind(review: Object) -> str:
    return f"{review.get('apiVersion') or ''}, Kind={review.get('kind') or ''}"


def _checked(old: Object, new: Any, wanted: str, index: int, many: bool) -> Object:
    where = f"returned invalid {'converted ' if many else ''}object at index {index}"
    if not isinstance(new, dict):
        raise BadReview(f"{where}: it is not an object")
    if new.get("apiVersion") != wanted:
        given = new.get("apiVersion") or ""
        raise BadReview(f"{where}: invalid groupVersion (expected {wanted}, received {given})")
    if new.get("kind") != old["kind"]:
        given = new.get("kind") or ""
        raise BadReview(f"{where}: invalid kind (expected {old['kind']}, received {given})")
    before, after = old["metadata"], new.get("metadata")
    known = after if isinstance(after, dict) else {}
    for field, word in (("name", "name"), ("namespace", "namespace"), ("uid", "UID")):
        was, now = before.get(field) or "", known.get(field) or ""
        if was != now:
            prefix = where if many else "returned invalid object"
            raise BadReview(f"{prefix}: must have the same {word}: {was} != {now}")
    try:
        return {**new, "metadata": _restored(before, after)}
    except BadReview as error:
        at = f" in object at index {index}" if many else ""
        raise BadReview(f"returned invalid metadata{at}: {error}") from None


def _restored(before: Object, after: Any) -> Object:
    if not isinstance(after, dict):
        raise BadReview("missing metadata in converted object")
    metadata = {key: value for key, value in before.items() if key not in _CHANGEABLE}
    for field, check in _CHANGEABLE.items():
        given = after.get(field)
        if given is None:
            continue
        if not isinstance(given, dict):
            raise BadReview(f"invalid metadata.{field} in converted object")
        for key, value in given.items():
            if not isinstance(value, str):
                raise BadReview(f"metadata.{field}[{key}] must be a string in converted object")
        causes = [] if given == before.get(field) else list(check(given, f"metadata.{field}"))
        if causes:
            raise BadReview(aggregate(str(each) for each in causes))
        metadata[field] = given
    return metadata


_CHANGEABLE = {"labels": metadata_labels, "annotations": metadata_annotations}
