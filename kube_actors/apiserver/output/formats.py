"""Output formats: objects, Tables or metadata only, in JSON, YAML or protobuf. Pure.

Everything is JSON until it is sent. Custom resources and Tables have no protobuf: a client that
accepts nothing else gets a 406.
"""

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import TYPE_CHECKING

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, errors, quote
from kube_actors.api.manifest import dump_yaml
from kube_actors.api.tables import to_table
from kube_actors.apiserver import protobuf
from kube_actors.apiserver.cache import SERVED, STORED, Form
from kube_actors.apiserver.custom.conversion import Conversion
from kube_actors.apiserver.objects import decode_value, to_served
from kube_actors.apiserver.output.negotiation import OFFERED, PROTOBUF, choose
from kube_actors.apiserver.request import JSON, YAML
from kube_actors.client import messages

if TYPE_CHECKING:
    from kube_actors.api.tables import Printer

_STYLES = {
    "Table": "table",
    "PartialObjectMetadata": "partial",
    "PartialObjectMetadataList": "partials",
}
_STREAMS = (f"{JSON};stream=watch", f"{PROTOBUF};stream=watch")
_INCLUDED = ("", "Metadata", "None", "Object")
_META_VERSIONS = ("v1", "v1beta1")


@frozen
class Output:
    """The response format that was negotiated with a client.

    ``media`` is the media type. ``style`` is "object", "table", "partial" (PartialObjectMetadata),
    "partials" (a list of those), or "stored" (the bytes as stored, for watches). ``include`` is a
    Table's ``includeObject``, and ``version`` the version of ``meta.k8s.io``.
    """

    style: str = "object"
    media: str = JSON
    include: str = "Metadata"
    version: str = "v1"

    @property
    def stream_type(self) -> str:
        """The Content-Type of a watch response in this format."""
        return self.media if self.media == JSON else f"{self.media};stream=watch"


@lru_cache(maxsize=256)
def negotiate(
    accept: str,
    include: str = "",
    *,
    watching: bool = False,
    binary: bool,
    tabular: bool = True,
    many: bool = False,
) -> Output:
    """Choose the response format from an Accept header and ``includeObject`` (``include``).

    The flags say whether the kind supports protobuf (``binary``) and Tables (``tabular``), and
    whether the response is a list (``many``). Only a watch may ask for the bytes as stored. Raises
    ``StatusError`` 406, or 400 for an invalid ``includeObject``.
    """
    if watching and accept == messages.STORED:
        return Output("stored")

    def serves(media: str, parameters: Mapping[str, str]) -> bool:
        style = _style(parameters)
        if parameters.get("stream", "") not in ("", "watch") or (watching and media == YAML):
            return False
        if style == "table":
            return tabular and media != PROTOBUF
        return style is not None and (media != PROTOBUF or binary or style != "object")

    media, clause = choose(accept, serves)
    if not media:
        raise errors.not_acceptable(_STREAMS if watching else OFFERED)
    style = _style(clause.parameters) or "object"
    if style == "table" and include not in _INCLUDED:
        detail = "must be 'Metadata', 'Object', 'None', or empty"
        text = f"includeObject: Invalid value: {quote(include)}: {detail}"
        raise errors.bad_request(f"Unable to convert to Table as requested: {text}")
    if not watching and style == ("partial" if many else "partials"):
        prefix = f"you requested {clause.parameters['as']}"
        text = f"{prefix}, but the requested object is {'a' if many else 'not a'} list"
        raise errors.StatusError(406, "NotAcceptable", text)
    version = clause.parameters.get("v", "v1")
    return Output(style, media, include or "Metadata", version)


def _style(parameters: Mapping[str, str]) -> str | None:
    """Return the output style that an Accept clause's parameters select, or None if unknown."""
    if not parameters.keys() & {"as", "g", "v"}:
        return "object"
    known = parameters.get("g") == "meta.k8s.io" and parameters.get("v") in _META_VERSIONS
    return _STYLES.get(parameters.get("as", "")) if known else None


def form(
    output: Output,
    kind: Kind,
    storage: Kind,
    now: Callable[[], float],
    conversion: Conversion | None = None,
) -> Form:
    """Return the encoder that turns one stored object into the negotiated format.

    ``kind`` is the requested version and ``storage`` the stored one. A watch keeps its encoder for
    a long time, so the clock ``now`` is read for each event to compute the ages in a Table.
    """
    if conversion is not None:
        return _custom_form(output, kind, now, conversion)
    converts = kind.api_version != storage.api_version
    if output.style in ("object", "stored") and not converts:
        return STORED if output.style == "stored" else SERVED

    def tree(value: bytes, revision: int) -> Object:
        obj = decode_value(value, revision)
        return to_served(kind, storage, obj) if converts else obj

    if output.style in ("object", "stored"):
        return Form(kind.api_version, lambda value, rv: orjson.dumps(tree(value, rv)))
    return _derived_form(output, kind, now, tree, kind.api_version)


def binary_form(made: Form) -> Form:
    """Return the protobuf variant of the JSON output format ``made``.

    As with JSON, watchers that use the same format share the encoded bytes.
    """

    def binary(encode: Callable[[bytes, int], bytes]) -> Callable[[bytes, int], bytes]:
        return lambda value, revision: protobuf.encode(orjson.loads(encode(value, revision)))

    bookmark = binary(made.bookmark or made.encode)
    return Form(f"protobuf:{made.name}", binary(made.encode), bookmark, made.prepare)


def _custom_form(
    output: Output, kind: Kind, now: Callable[[], float], conversion: Conversion
) -> Form:
    def bookmark(value: bytes, revision: int) -> bytes:
        # The watch cache serves all versions, and knows only a custom resource's plural.
        watched = {"apiVersion": kind.api_version, "kind": kind.kind}
        return orjson.dumps(decode_value(value, revision) | watched)

    name = f"{kind.api_version}:{kind.schema}"
    if output.style in ("object", "stored"):
        made = Form(name, conversion.encode, bookmark)
    else:
        made = _derived_form(output, kind, now, conversion.tree, name)
    return attrs.evolve(made, prepare=conversion.prepare) if conversion.waits else made


def _derived_form(
    output: Output,
    kind: Kind,
    now: Callable[[], float],
    tree: Callable[[bytes, int], Object],
    name: str,
) -> Form:
    if output.style in ("partial", "partials"):
        return Form(
            f"partial:{output.version}",
            lambda value, rv: orjson.dumps(partial(output, tree(value, rv))),
            lambda value, rv: orjson.dumps(partial(output, decode_value(value, rv))),
        )

    def encode(value: bytes, revision: int) -> bytes:
        return orjson.dumps(table_of_one(output, kind, tree(value, revision), now()))

    def bookmark(value: bytes, revision: int) -> bytes:
        shown = table(output, kind, [], now())
        shown["metadata"] = {"resourceVersion": str(revision)}
        annotations = orjson.loads(value)["metadata"].get("annotations")
        if annotations:
            # A table carries the bookmark's annotations on its only row's object.
            row = {
                "cells": [],
                "object": partial(output, {"metadata": {"annotations": annotations}}),
            }
            shown["rows"] = [row]
        return orjson.dumps(shown)

    return Form(f"table:{name}:{output.include}:{output.version}", encode, bookmark)


def partial(output: Output, obj: Object) -> Object:
    """Return an object's PartialObjectMetadata."""
    return {
        "kind": "PartialObjectMetadata",
        "apiVersion": f"meta.k8s.io/{output.version}",
        "metadata": obj["metadata"],
    }


def table(
    output: Output,
    kind: Kind,
    objects: list[Object],
    now_s: float,
    printer: "Printer | None" = None,
) -> Object:
    """Return a ``meta.k8s.io`` Table; ``output.include`` selects the object data in each row."""
    made = to_table(kind, objects, now_s, include_object=output.include, printer=printer)
    if output.version != "v1":
        made["apiVersion"] = f"meta.k8s.io/{output.version}"
        for row in made["rows"] if output.include == "Metadata" else ():
            row["object"] = partial(output, row["object"])
    return made


def table_of_one(
    output: Output, kind: Kind, obj: Object, now_s: float, printer: "Printer | None" = None
) -> Object:
    """Return a one-row Table for an object, with the object's resourceVersion."""
    made = table(output, kind, [obj], now_s, printer)
    if version := obj["metadata"].get("resourceVersion"):
        made["metadata"] = {"resourceVersion": version}
    return made


def encode(media: str, body: bytes) -> tuple[bytes, str]:
    """Convert a JSON body to ``media`` and return (body, media type); falls back to JSON."""
    if media == YAML:
        return dump_yaml(orjson.loads(body)).encode(), YAML
    if media == PROTOBUF:
        tree = orjson.loads(body)
        if protobuf.type_name(tree.get("apiVersion", ""), tree.get("kind", "")):
            return protobuf.encode(tree), PROTOBUF
    return body, JSON
