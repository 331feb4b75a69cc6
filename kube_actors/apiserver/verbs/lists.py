"""Encode list responses from stored bytes, in chunks if they are long.

A long list is encoded while it is sent, so a stalled reader holds only one chunk and references to
bytes in the cache. Objects that are requested in their stored form are never decoded.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from typing import Any

import anyio
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api.manifest import dump_yaml
from kube_actors.apiserver import protobuf
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.objects import encode_token
from kube_actors.apiserver.output.formats import partial, table
from kube_actors.apiserver.output.negotiation import PROTOBUF
from kube_actors.apiserver.output.warnings import recorded
from kube_actors.apiserver.request import (
    JSON,
    YAML,
    ApiServerResponse,
    BufferedChunks,
    ChunkedResponse,
)
from kube_actors.apiserver.transaction import Stored

PIECE_BYTES = 64 * 1024
"""Target size of one chunk of a list response; a single object may exceed it."""
KEPT_BYTES_MAX = 32 * 1024 * 1024
"""Buffer limit for all of an apiserver's protobuf lists; first chunks are kept regardless."""
_REFERENCE_BYTES = 8


@frozen
class Page:
    """One page of a paginated list, read at ``revision``.

    ``after`` is the store key at which the next page starts, and is empty on the last page.
    """

    entries: Sequence[Entry]
    revision: int
    after: bytes = b""
    remaining: int | None = None


def answer_list(call: Call, page: Page) -> ApiServerResponse | ChunkedResponse:
    """Build the response for one page of a list, in the format that the client requested.

    A short list is sent as one body, and a long one in chunks.
    """
    pieces = _pieces(call, page)
    first = next(pieces)
    second = next(pieces, None)
    if second is None:
        return call.answer_body(first)
    held, warnings = _held_bytes(page), recorded(call.warnings)
    if call.output.media != YAML:
        return ChunkedResponse(chain((first, second), pieces), held, JSON, warnings)

    async def rewrite(piece: bytes) -> bytes:
        return await call.server.side_thread.run(lambda: _as_yaml(piece))

    return ChunkedResponse(_closed(call, page), held, YAML, warnings, rewrite=rewrite)


async def answer_stored(call: Call, page: Page) -> ApiServerResponse | ChunkedResponse:
    """Build the response for one page of a list, in any format including protobuf.

    Formats other than protobuf are delegated to ``answer_list``. A protobuf list starts with its
    length, so it is encoded in advance, yielding to other tasks. The chunks are kept in a bounded
    buffer that all lists share; those that do not fit are encoded again as they are sent.
    """
    if call.output.media != PROTOBUF:
        return answer_list(call, page)
    head, _, encode = _layout(call)

    def binary(batch: list[Entry]) -> bytes:
        return protobuf.message({**head, "items": orjson.loads(b"[%b]" % encode(batch))})

    first = protobuf.message({**head, "metadata": _metadata(page)})
    kept, others, size, count = BufferedChunks(), call.server.kept_lists, len(first), 0
    others.add(kept)
    for count, piece in enumerate(map(binary, _batches(page.entries)), 1):
        size += len(piece)
        has_room = count == 1 or sum(each.size for each in others) < KEPT_BYTES_MAX
        if has_room and count == len(kept.pieces) + 1:
            kept.pieces.append(piece)
            kept.size += len(piece)
        await anyio.lowlevel.checkpoint()
    first = protobuf.envelope_head(head["apiVersion"], head["kind"], size) + first
    if count <= 1:
        return ApiServerResponse(
            200, b"".join((first, *kept.pieces)), PROTOBUF, recorded(call.warnings)
        )
    again = map(binary, islice(_batches(page.entries), len(kept.pieces), None))
    pieces = chain((first,), _given_away(kept), again)
    return ChunkedResponse(pieces, _held_bytes(page) + kept.size, PROTOBUF, recorded(call.warnings))


def _given_away(kept: BufferedChunks) -> Iterator[bytes]:
    while kept.pieces:
        yield kept.pieces.popleft()


def _held_bytes(page: Page) -> int:
    return 2 * PIECE_BYTES + _REFERENCE_BYTES * len(page.entries)


def _closed(call: Call, page: Page) -> Iterator[bytes]:
    """Yield chunks that are each valid JSON: the list with its first items, then item arrays."""
    head, rows, encode = _layout(call)
    opening, closing = _opening(head, rows, page), b"]}"
    for batch in _batches(page.entries):
        yield opening + encode(batch) + closing
        opening, closing = b"[", b"]"


def _as_yaml(piece: bytes) -> bytes:
    """Convert a JSON chunk to YAML that can be concatenated with the next chunk.

    That works because sequences are not indented under their key, and the end marker is removed.
    """
    text = dump_yaml(orjson.loads(piece))
    return (text.removesuffix("...\n") if text.endswith("\n...\n") else text).encode()


def _opening(head: dict[str, Any], rows: bytes, page: Page) -> bytes:
    return orjson.dumps({**head, "metadata": _metadata(page)})[:-1] + b',"%b":[' % rows


def _metadata(page: Page) -> dict[str, object]:
    metadata: dict[str, object] = {"resourceVersion": str(page.revision)}
    if page.after:
        metadata["continue"] = encode_token(page.revision, page.after)
        if page.remaining:
            metadata["remainingItemCount"] = page.remaining
    return metadata


def _pieces(call: Call, page: Page) -> Iterator[bytes]:
    head, rows, encode = _layout(call)
    opening = _opening(head, rows, page)
    batches = _batches(page.entries)
    batch = next(batches, None)
    if batch is None:
        yield opening + b"]}"
        return
    for following in batches:
        yield opening + encode(batch)
        opening, batch = b",", following
    yield b"%b%b]}" % (opening, encode(batch))


def _batches(entries: Sequence[Entry]) -> Iterator[list[Entry]]:
    batch: list[Entry] = []
    size = 0
    for entry in entries:
        batch.append(entry)
        size += len(entry.value)
        if size >= PIECE_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


Encode = Callable[[list[Entry]], bytes]
"""A function that encodes entries as comma-separated JSON list items."""


def _layout(call: Call) -> tuple[dict[str, Any], bytes, Encode]:
    """Return a list's top-level fields, the key of its items, and the encoder for its items."""
    kind, style = call.kind, call.output.style
    if style == "object":
        one = call.form().encode

        def spliced(entries: list[Entry]) -> bytes:
            return b",".join([one(entry.value, entry.revision) for entry in entries])

        return {"kind": kind.list_kind, "apiVersion": kind.api_version}, b"items", spliced
    if style == "table":
        now_s = call.server.clock.now()

        def shown(entries: list[Entry]) -> bytes:
            trees = [_tree(call, entry) for entry in entries]
            return orjson.dumps(table(call.output, kind, trees, now_s)["rows"])[1:-1]

        head = table(call.output, kind, [], now_s)
        return {key: head[key] for key in head if key != "rows"}, b"rows", shown

    def parts(entries: list[Entry]) -> bytes:
        found = [partial(call.output, _tree(call, entry)) for entry in entries]
        return orjson.dumps(found)[1:-1]

    version = f"meta.k8s.io/{call.output.version}"
    head = {"kind": "PartialObjectMetadataList", "apiVersion": version}
    return head, b"items", parts


def _tree(call: Call, entry: Entry) -> dict[str, object]:
    return call.served(Stored(entry.value, entry.revision))
