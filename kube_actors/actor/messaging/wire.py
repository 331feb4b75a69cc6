"""Message serialization to and from frames: msgpack headers, blobs by reference.

Every defect (unknown tag, missing, extra or ill-typed field, trailing bytes, excessive nesting)
raises ``MalformedMessage``, at the sender when encoding or at the receiver when decoding.
"""

from typing import Any

import msgpack

from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.messaging.codec import Codec, blob_reader
from kube_actors.actor.messaging.frame import Frame

_codec = Codec()
_encoders = _codec.encoders
_decoders = _codec.decoders
_unpack = msgpack.unpackb
_pack = msgpack.Packer(use_bin_type=True, autoreset=True).pack


def encode(message: Any) -> Frame:
    """Serialize a message; raises MalformedMessage if it does not match its annotations."""
    cls = type(message)
    encoder = _encoders.get(cls)
    if encoder is None:
        encoder = _codec.encoder(cls)
    blobs: list[bytes] = []
    try:
        return Frame(_pack(encoder(message, blobs)), tuple(blobs) if blobs else ())
    except (ValueError, OverflowError, RecursionError) as error:
        if isinstance(error, MalformedMessage):
            raise
        raise MalformedMessage(f"{cls.__name__}: {error}") from error


def decode(frame: Frame) -> Any:
    """Deserialize a frame; raises MalformedMessage unless it is exactly one valid message."""
    header, blobs = frame
    try:
        value = _unpack(header, use_list=False)
        tag = value[0]
        decoder = _decoders.get(tag)
        if decoder is None:
            decoder = _codec.decoder(tag)
        if not blobs:
            return decoder(value, _no_blob)
        next_blob, unused_blobs = blob_reader(blobs)
        message = decoder(value, next_blob)
        for _ in unused_blobs:
            raise MalformedMessage(f"{tag}: more blobs than the header names")
        return message
    except MalformedMessage:
        raise
    except (ValueError, LookupError, TypeError, StopIteration, RecursionError) as error:
        raise MalformedMessage(f"not a message: {error}") from error


def _no_blob() -> bytes:
    raise MalformedMessage("the header refers to a missing blob")
