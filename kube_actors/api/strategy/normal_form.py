"""Normalizes stored objects with the current release's pruning and defaults.

kube-apiserver applies its defaults whenever it reads an object from etcd. Here stored bytes are
served unchanged, so code that compares an old object with a new one normalizes it first: an earlier
release may have filled in other defaults, or kept a zero that is dropped now.
"""

from kube_actors.api.defaults import apply_defaults
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.schema import validate_structure


def normalized(kind: Kind, obj: Object) -> Object:
    """Return ``obj`` pruned and defaulted, or unchanged if it fails to decode."""
    found = validate_structure(kind, obj, strict=False)
    return obj if found.errors else apply_defaults(kind, found.obj)
