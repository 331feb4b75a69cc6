"""The storage format of API objects, and the steps before they are stored. Pure.

It covers keys and values, version conversion, generated names, defaulting and validation, update
preconditions, pod references and continue tokens.
"""

from kube_actors.apiserver.objects import references, rules
from kube_actors.apiserver.objects.continuation import decode_token, encode_token
from kube_actors.apiserver.objects.conversion import to_served, to_stored
from kube_actors.apiserver.objects.names import generate_name
from kube_actors.apiserver.objects.preparation import (
    check_uid,
    check_version,
    check_versions,
    may_create_on_update,
)
from kube_actors.apiserver.objects.rules import created, updated
from kube_actors.apiserver.objects.storage import (
    PREFIX,
    decode_value,
    encode_value,
    namespace_prefix,
    object_key,
    prefix_end,
    resource_prefix,
    splice,
    split_key,
)

__all__ = [
    "PREFIX",
    "check_uid",
    "check_version",
    "check_versions",
    "created",
    "decode_token",
    "decode_value",
    "encode_token",
    "encode_value",
    "generate_name",
    "may_create_on_update",
    "namespace_prefix",
    "object_key",
    "prefix_end",
    "references",
    "resource_prefix",
    "rules",
    "splice",
    "split_key",
    "to_served",
    "to_stored",
    "updated",
]
