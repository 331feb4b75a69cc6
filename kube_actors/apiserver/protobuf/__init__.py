"""Kubernetes' protobuf: bodies of Go clients into JSON trees, and answers back.

Go clients speak of built-in kinds as ``application/vnd.kubernetes.protobuf``; custom kinds have
none. What each field is called comes from a data file made of the published Go types; the bytes are
read and written by Google's library. Neither is loaded before the first body.
"""

from kube_actors.apiserver.protobuf.decoder import decode
from kube_actors.apiserver.protobuf.encoder import (
    encode,
    encode_openapi,
    envelope,
    envelope_head,
    message,
    watch_frame,
)
from kube_actors.apiserver.protobuf.types import MEDIA_TYPE, MalformedProtobuf, type_name

__all__ = [
    "MEDIA_TYPE",
    "MalformedProtobuf",
    "decode",
    "encode",
    "encode_openapi",
    "envelope",
    "envelope_head",
    "message",
    "type_name",
    "watch_frame",
]
