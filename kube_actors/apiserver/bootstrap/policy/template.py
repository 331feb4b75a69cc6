"""Pre-encoded default objects, with placeholders for the uid and the creation time.

All clusters of a process have the same ones, and simulations create thousands of clusters, so each
object is defaulted, validated and encoded once per process.
"""

from collections.abc import Callable
from functools import cache

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Kind, Object
from kube_actors.apiserver.bootstrap.policy.objects import policy_objects
from kube_actors.apiserver.objects import created, encode_value, object_key

_UID, _TIME = "(uid)", "(time)"


@frozen
class Template:
    """A default API object that is encoded once and reused for every new cluster.

    ``pieces`` are its stored bytes, split where the UID and the timestamps are inserted.
    """

    kind: Kind
    namespace: str
    name: str
    key: bytes
    pieces: tuple[bytes, ...] = attrs.field(repr=False)
    object: Object = attrs.field(eq=False, repr=False)

    def value(self, uid: str, timestamp: str) -> bytes:
        """Return the bytes to store, with ``uid`` and ``timestamp`` filled in."""
        head, *others = self.pieces
        return head + uid.encode() + timestamp.encode().join(others)

    def is_untouched(self, value: bytes) -> bool:
        """Check whether stored bytes match this template, apart from uid and timestamps."""
        return value.startswith(self.pieces[0]) and value.endswith(self.pieces[-1])


@cache
def policy_templates(*, aggregated: bool = True) -> tuple[Template, ...]:
    """Return the shared templates of all default roles and bindings; do not modify them.

    Unless ``aggregated`` is true, the ClusterRoles with an aggregation rule have no rules yet.
    """
    objects = policy_objects()
    for obj in objects:
        if "aggregationRule" in obj and not aggregated:
            del obj["rules"]
    return tuple(map(template_of, objects))


def template_of(obj: Object, status: Callable[[Object, str], Object] | None = None) -> Template:
    """Encode a default object once, with placeholders for its uid and timestamps.

    ``status`` is an optional function that adds the status which the object's controller would set.
    """
    kind = BUILTIN.by_kind(obj["apiVersion"], obj["kind"])
    assert kind is not None, obj["kind"]
    namespace, name = obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
    key = object_key(kind.group, kind.plural, namespace, name)
    stored = created(kind, obj, uid=_UID, timestamp=_TIME)
    if status is not None:
        stored = status(stored, _TIME)
    head, _, rest = encode_value(stored).partition(_UID.encode())
    return Template(kind, namespace, name, key, (head, *rest.split(_TIME.encode())), stored)
