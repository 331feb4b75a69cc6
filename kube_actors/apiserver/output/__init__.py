"""Response serialization: content negotiation, output formats and warnings. Pure.

Everything is JSON until it is sent; ``encode`` converts it to another media type.
"""

from kube_actors.apiserver.output.formats import (
    Output,
    binary_form,
    encode,
    form,
    negotiate,
    partial,
    table,
    table_of_one,
)
from kube_actors.apiserver.output.negotiation import PROTOBUF, plain_type
from kube_actors.apiserver.output.warnings import recorded

__all__ = [
    "Output",
    "PROTOBUF",
    "binary_form",
    "encode",
    "form",
    "negotiate",
    "partial",
    "plain_type",
    "recorded",
    "table",
    "table_of_one",
]
