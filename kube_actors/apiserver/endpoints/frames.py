"""Wire framing of watch events, encoded once and shared by watchers with the same format."""

from collections.abc import Iterable, Iterator, Sequence

import orjson

from kube_actors.apiserver import protobuf
from kube_actors.client import WatchEvent

PIECE_BYTES = 64 * 1024
"""The approximate size of a chunk of events; a single event may be longer."""


def watch_pieces(events: Iterable[WatchEvent], media_type: str) -> Iterator[bytes]:
    """Yield chunks of whole events, as newline-delimited JSON or length-prefixed protobuf."""
    frame = _line if media_type == "application/json" else _frame
    return _joined(map(frame, events))


class WatchChunkCache:
    """Remembers the last batch of watch events in its wire encoding.

    Consecutive watchers often get the same events, which then are framed only once.
    """

    def __init__(self) -> None:
        self._cache_key: tuple[Sequence[WatchEvent], str] = ((), "")
        self._pieces: tuple[bytes, ...] = ()

    def of(self, events: Sequence[WatchEvent], media_type: str) -> Iterable[bytes]:
        """Return watch events framed for the wire, reusing the last result for the same events.

        Only small batches are cached.
        """
        if (events, media_type) != self._cache_key:
            if sum([len(event.object) for event in events]) > PIECE_BYTES:
                return watch_pieces(events, media_type)
            self._cache_key, self._pieces = (
                (events, media_type),
                (*watch_pieces(events, media_type),),
            )
        return self._pieces


def _joined(frames: Iterable[bytes]) -> Iterator[bytes]:
    piece: list[bytes] = []
    size = 0
    for frame in frames:
        piece.append(frame)
        size += len(frame)
        if size >= PIECE_BYTES:
            yield b"".join(piece)
            piece, size = [], 0
    if piece:
        yield b"".join(piece)


def _line(event: WatchEvent) -> bytes:
    return b'{"type":"%b","object":%b}\n' % (event.type.encode("ascii"), event.object)


def _frame(event: WatchEvent) -> bytes:
    body = bytes(event.object)
    # An error is a Status in JSON, whatever the watch's objects are.
    return protobuf.watch_frame(
        event.type, protobuf.encode(orjson.loads(body)) if event.type == "ERROR" else body
    )
