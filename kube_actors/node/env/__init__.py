"""Container environment variables and ``$(NAME)`` expansion. Pure.

Values from Secrets and env files are passed on as raw bytes, both in environment variables and
where ``$(NAME)`` puts them into a command. A NUL byte fails the start with ``StartError``. A
ConfigMap's ``binaryData`` gives no variables. With runc and crun, also under containerd, each byte
that is not valid UTF-8 arrives as U+FFFD, because an OCI bundle is JSON.
"""

from kube_actors.node.env.encoding import to_bytes, valid_utf8
from kube_actors.node.env.env import (
    MissingReference,
    Reference,
    Sources,
    data_of,
    environment,
    references,
    resource_value,
)
from kube_actors.node.env.expansion import expand, expand_all
from kube_actors.node.env.fields import field_value

__all__ = [
    "MissingReference",
    "Reference",
    "Sources",
    "data_of",
    "environment",
    "expand",
    "expand_all",
    "field_value",
    "references",
    "resource_value",
    "to_bytes",
    "valid_utf8",
]
