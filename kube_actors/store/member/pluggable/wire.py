"""The messages between members on a protocol, and the encoding of what their nodes send and write.

A batch of commands is the string value of a write, which any protocol can copy, hash or turn into
JSON. It travels by reference beside the msgpack, so records that repeat a log share its memory.
"""

from collections.abc import Sequence
from typing import Any, Final

from kube_actors.actor import Blob, message
from kube_actors.serialization.values import ValueCodec
from kube_actors.store.messages import Batch, encode_batch, flat_parts

_ID_BYTES: Final = 8


@message("store.protocol_message")
class ProtocolMessage:
    """A message of the protocol, as ``NodeCodec`` packs it."""

    source: int
    header: Blob
    batches: tuple[Blob, ...]


@message("store.presence")
class Presence:
    """A periodic sign of life, with the sender's term, whether it leads, and its log's length."""

    source: int
    leads: bool
    term: int
    length: int


@message("store.submit")
class Submit:
    """Asks a member to give a request to its node: a write of ``batch``, or without one a read."""

    request: int
    batch: Blob


@message("store.submitted")
class Submitted:
    """A node's answer to another member's request: the log's length, or -1 for a rejection."""

    request: int
    length: int


class BatchText(str):
    """An encoded batch as the value of a write: one character for each byte of ``data``."""

    data: bytes

    def __repr__(self) -> str:
        return f"<batch of {len(self)} bytes>"


def pack_batch(submission: int, batch: Batch | None) -> bytes:
    """Encode a batch, or a no-op, with the ID by which its member recognizes it in the log."""
    parts = flat_parts(encode_batch(batch)) if batch else ()
    return b"".join((submission.to_bytes(_ID_BYTES), *parts))


def unpack_batch(text: str) -> tuple[int, bytes]:
    """Split the value of a write into its submission's ID and the data of a log entry."""
    data = text.encode("latin-1")
    return int.from_bytes(data[:_ID_BYTES]), data[_ID_BYTES:]


class NodeCodec(ValueCodec):
    """Packs a node's messages and records into a msgpack header and the batches inside them."""

    def __init__(self, node: type) -> None:
        super().__init__(node, undeclared=True)
        self._texts: dict[bytes, BatchText] = {}
        self._batches: list[bytes] = []

    def text(self, data: bytes) -> BatchText:
        """Return the one string for the result of ``pack_batch``."""
        text = self._texts.get(data)
        if text is None:
            text = self._texts[data] = BatchText(data.decode("latin-1"))
            text.data = data
        return text

    def pack(self, value: object) -> tuple[Any, tuple[Any, ...]]:
        """Return the header and the batches of a value. Raises TypeError."""
        self._batches = []
        return self.encode(value), tuple(self._batches)

    def unpack(self, header: bytes, batches: Sequence[bytes]) -> Any:
        """Rebuild a value from the result of ``pack``. Raises BadValue."""
        self._batches = list(batches)
        return self.decode(header)

    def reference_to(self, value: object) -> int | None:
        """Set a batch aside, and return its position."""
        if type(value) is not BatchText:
            return None
        self._batches.append(value.data)
        return len(self._batches) - 1

    def dereference(self, reference: int) -> object:
        """Return the batch at a position."""
        return self.text(self._batches[reference])
