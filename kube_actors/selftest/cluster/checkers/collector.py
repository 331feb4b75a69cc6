"""Checks that the garbage collector deletes only objects without a living owner.

Its requests are observed on the network and checked against the history when the object is removed.
An owner in foreground deletion does not count as living.
"""

import orjson

from kube_actors._base.invariants import Violations
from kube_actors.actor import MalformedMessage
from kube_actors.actor.messaging import CALL, Envelope, decode
from kube_actors.client import ApiRequest
from kube_actors.selftest.cluster.history import Change, History

COLLECTOR = "controller/garbage-collector/"
FOREGROUND = "foregroundDeletion"


class OwnersKeep:
    """Checks ``dependents-stay``: the garbage collector deletes no object whose owner lives.

    Pass every network message to ``on_envelope``, and call the instance with each store change.
    """

    def __init__(self, history: History, violations: Violations) -> None:
        self._history = history
        self._violations = violations
        self._deleters_by_uid: dict[str, str] = {}

    def on_envelope(self, envelope: Envelope) -> None:
        """Record a garbage collector's delete request."""
        if envelope.kind != CALL or not envelope.source.startswith(COLLECTOR):
            return
        try:
            request = decode(envelope.frame)
        except MalformedMessage:
            return
        if isinstance(request, ApiRequest) and request.method == "DELETE" and request.body:
            options = orjson.loads(bytes(request.body))
            uid = (options.get("preconditions") or {}).get("uid")
            if uid:
                self._deleters_by_uid[uid] = envelope.source

    def __call__(self, change: Change) -> None:
        before, after = change.before, change.object
        if before is None or not change.resource:
            return
        meta = before["metadata"]
        if after is not None:
            is_same_object = after["metadata"]["uid"] == meta["uid"]
            if is_same_object and not after["metadata"].get("deletionTimestamp"):
                return
        actor = self._deleters_by_uid.pop(meta["uid"], "")
        if not actor:
            return
        owners = {owner["uid"]: owner for owner in meta.get("ownerReferences") or ()}
        for key, obj in self._history.objects.items():
            owner_meta = obj.get("metadata") or {}
            if owner_meta.get("uid") not in owners:
                continue
            if owner_meta.get("deletionTimestamp") and FOREGROUND in (
                owner_meta.get("finalizers") or ()
            ):
                continue
            text = (
                f"{actor} deleted {change.key} at revision {change.revision}, although its owner "
                f"{key} exists"
            )
            self._violations.report("dependents-stay", text, object=actor)
            return
