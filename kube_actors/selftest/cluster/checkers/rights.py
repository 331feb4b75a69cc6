"""Checks that components make only the requests that RBAC allows them.

A denied request is retried and a denied event is dropped, so neither would show otherwise. Every
denial that an apiserver sends to a component is therefore observed on the network.
"""

from typing import Final

import orjson

from kube_actors._base.invariants import Violations
from kube_actors.actor import Frame
from kube_actors.actor.messaging import Envelope

COMPONENTS: Final = ("controller/", "controllers/", "scheduler/", "kubelet/", "proxy/")
_FORBIDDEN = b'"code":403'
# Denials that any client gets in a namespace that is terminating, new or full.
_NON_RBAC_DENIALS: Final = (
    "because it is being terminated",
    "error looking up service account",
    "exceeded quota: ",
    "status unknown for quota: ",
)


class WithinRights:
    """Checks ``components-within-rights``: RBAC denies no request of a cluster component.

    Pass every network message to ``on_envelope``.
    """

    def __init__(self, violations: Violations) -> None:
        self._violations = violations

    def on_envelope(self, envelope: Envelope) -> None:
        """Check one response of an apiserver."""
        if not envelope.source.startswith("apiserver/"):
            return
        if envelope.target.startswith(COMPONENTS):
            denial = refused(envelope.frame)
            if denial:
                text = f"{envelope.target} was refused: {denial}"
                self._violations.report("components-within-rights", text, object=envelope.target)


def refused(frame: Frame) -> str:
    """Return the message of an authorization failure, or "" for any other response."""
    for blob in frame.blobs:
        if len(blob) < 4096 and _FORBIDDEN in blob:
            status = orjson.loads(blob)
            message = str(status.get("message", ""))
            if status.get("kind") == "Status" and not any(
                phrase in message for phrase in _NON_RBAC_DENIALS
            ):
                return message
    return ""
