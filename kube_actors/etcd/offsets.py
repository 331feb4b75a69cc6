"""Translates between the revisions that the cluster sees and those of an external etcd.

They differ by an offset, which is 0 until etcd is restored from a backup (see ``history``). A
revision of 0 means "none" on both sides. Cluster revisions from 1 to the offset are called "lost",
because they belong to the history before the restore.
"""

from typing import Any

from kube_actors.etcd.schema import pb
from kube_actors.store.messages import Compacted

_REVISIONS = frozenset(("revision", "create_revision", "mod_revision", "compact_revision"))
_FILTERS = ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision")
_GREATER, _LESS = 1, 2
_LOST = {_GREATER: 0, _LESS: 1}
"""Substitute for a lost revision in a comparison: above absent keys and below all existing ones."""


def to_etcd(request: Any, offset: int) -> Any:
    """Return a request with its revisions converted to etcd's own, by subtracting the offset.

    The offset keeps the cluster's revisions growing after etcd was restored. Raises Compacted for a
    read from before a restore.
    """
    if not offset:
        return request
    copy = type(request)()
    copy.CopyFrom(request)
    _lower(copy, offset)
    return copy


def from_etcd(response: Any, offset: int) -> None:
    """Add the offset to every revision in a response from etcd, in place.

    The offset keeps the cluster's revisions growing after etcd was restored.
    """
    if not offset:
        return
    for field, value in response.ListFields():
        if field.name in _REVISIONS:
            setattr(response, field.name, value + offset)
        elif field.message_type is not None:
            for each in (value,) if hasattr(value, "ListFields") else value:
                from_etcd(each, offset)


def etcd_revision(revision: int, offset: int) -> int:
    """Convert a cluster revision to etcd's. Raises Compacted if it is from before a restore."""
    if 0 < revision <= offset:
        raise Compacted(offset + 1)
    return revision - offset if revision > 0 else revision


def _lower(request: Any, offset: int) -> None:
    if isinstance(request, pb.RangeRequest | pb.CompactionRequest):
        request.revision = etcd_revision(request.revision, offset)
    if isinstance(request, pb.RangeRequest):
        for name in _FILTERS:
            if (bound := getattr(request, name)) > 0:
                setattr(request, name, bound - offset if bound > offset else -1)
    elif isinstance(request, pb.TxnRequest):
        for guard in request.compare:
            for name in ("create_revision", "mod_revision"):
                if (number := getattr(guard, name)) > 0:
                    lost = _LOST.get(guard.result, -1)
                    setattr(guard, name, number - offset if number > offset else lost)
        for operation in (*request.success, *request.failure):
            for _, inner in operation.ListFields():
                _lower(inner, offset)
