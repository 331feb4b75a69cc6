"""How an answer is told: which media type a client likes best of those that can say it, in which
form objects are, and which warnings go along. Pure.

Everything is JSON until it leaves; ``encode`` writes it in another syntax.
"""

from kube_actors.apiserver.output.accepting import PROTOBUF, plain_type
from kube_actors.apiserver.output.forms import (
    Output,
    binary_form,
    encode,
    form,
    negotiate,
    partial,
    table,
    table_of_one,
)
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
