"""Kubernetes' protobuf serialization: converts bodies to and from JSON trees.

Go clients use ``application/vnd.kubernetes.protobuf`` for built-in kinds; custom kinds have no
protobuf. Field names come from a data file generated from the published Go types, and Google's
``protobuf`` package handles the wire format. Both are loaded on first use.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.apiserver.protobuf.types import MEDIA_TYPE, MalformedProtobuf, type_name

if TYPE_CHECKING:
    from kube_actors.apiserver.protobuf.decoder import decode, load
    from kube_actors.apiserver.protobuf.encoder import (
        encode,
        encode_openapi,
        envelope,
        envelope_head,
        message,
        watch_frame,
    )
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.apiserver.protobuf.decoder": ["decode", "load"],
            "kube_actors.apiserver.protobuf.encoder": [
                "encode",
                "encode_openapi",
                "envelope",
                "envelope_head",
                "message",
                "watch_frame",
            ],
        },
    )

__all__ = [
    "MEDIA_TYPE",
    "MalformedProtobuf",
    "decode",
    "encode",
    "encode_openapi",
    "envelope",
    "envelope_head",
    "load",
    "message",
    "type_name",
    "watch_frame",
]
