"""Gzip compression of large responses, as in kube-apiserver. Pure.

Watches are not compressed, so that each event is sent at once. Nor are long YAML lists, which are
encoded while they are sent. Threshold and level are those of apiserver's ``responsewriters``.
"""

import zlib
from collections.abc import Iterable, Iterator
from itertools import chain

import attrs

from kube_actors.apiserver.request import AnyAnswer, ApiServerResponse, ChunkedResponse

BYTES_MIN = 128 * 1024
"""Responses up to this size are sent uncompressed."""
_PIECE_BYTES = 64 * 1024
_QUICKEST = 1
_GZIP_WINDOW = 31
_HEADERS = (("content-encoding", "gzip"), ("vary", "Accept-Encoding"))


def takes_gzip(accept_encoding: bytes) -> bool:
    """Check whether an Accept-Encoding header lists gzip without a quality value."""
    return b"gzip" in map(bytes.strip, accept_encoding.split(b","))


def compressed(answer: AnyAnswer) -> AnyAnswer:
    """Wrap a response so that it is gzipped while sent; a short one stays uncompressed."""
    if (
        isinstance(answer, ApiServerResponse)
        and answer.status == 200
        and len(answer.body) > BYTES_MIN
    ):
        body = memoryview(answer.body)
        pieces = (body[at : at + _PIECE_BYTES] for at in range(0, len(body), _PIECE_BYTES))
        kind, warnings, headers = answer.content_type, answer.warnings, answer.headers
        return ChunkedResponse(_gzip(pieces), len(body), kind, warnings, (*headers, *_HEADERS))
    if isinstance(answer, ChunkedResponse) and answer.rewrite is None:
        begun: list[bytes] = []
        size = 0
        for piece in answer.pieces:
            begun.append(piece)
            size += len(piece)
            if size > BYTES_MIN:
                whole = _gzip(chain(begun, answer.pieces))
                return attrs.evolve(answer, pieces=whole, headers=(*answer.headers, *_HEADERS))
        return attrs.evolve(answer, pieces=iter(begun))
    return answer


def _gzip(pieces: Iterable[bytes | memoryview]) -> Iterator[bytes]:
    packer = zlib.compressobj(_QUICKEST, wbits=_GZIP_WINDOW)
    for piece in pieces:
        # Yield even empty output, so that other tasks can run between chunks.
        yield packer.compress(piece)
    yield packer.flush()
