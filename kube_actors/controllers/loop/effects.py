"""Effects: the API actions that a controller's ``reconcile`` returns as data instead of making.

``execution.py`` runs them in order, and a failure skips the later ones. Effects grouped in a
``Together`` run concurrently; the branches of an ``Independent`` run even if another branch fails.
UID or resource version preconditions make the API server reject a stale or deposed controller.

A ``Question`` is an effect that reads from the API server, bypassing the cache. Its result goes
into ``Round.answers``, and ``reconcile`` is called again.
"""

from collections.abc import Hashable, Iterable
from typing import Any, Literal

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, Propagation


@frozen
class Reference:
    """An object reference: an owner, or the subject of an event."""

    api_version: str
    kind: str
    namespace: str
    name: str
    uid: str

    def to_object(self) -> dict[str, str]:
        """Return the reference as a core/v1 ObjectReference."""
        return {
            "apiVersion": self.api_version,
            "kind": self.kind,
            "namespace": self.namespace,
            "name": self.name,
            "uid": self.uid,
        }

    def as_controller(self) -> Object:
        """Return the owner reference by which this object controls another."""
        named = self.to_object()
        del named["namespace"]
        return {**named, "controller": True, "blockOwnerDeletion": True}


@frozen
class Announce:
    """The Kubernetes Events to record when a controller's API write succeeds or fails.

    ``regarding`` is the object that the Events are about. In ``done_message``, ``{name}`` is
    replaced by the written object's name. In ``failed_message``, ``{error}`` is replaced by the
    server's message. Other braces are literal. An empty reason emits no event.
    """

    regarding: Reference
    done_reason: str = ""
    done_message: str = ""
    failed_reason: str = ""
    failed_message: str = ""


@frozen
class Create:
    """An effect that creates ``object`` on the API server.

    If the name is taken by an object with the same controlling owner, the create counts as a
    success. With ``exists_ok``, it does so whoever owns the existing object.
    """

    object: Object
    announce: Announce | None = None
    exists_ok: bool = False


@frozen
class Update:
    """An effect that replaces a whole object. After a conflict (409), the reconcile is retried."""

    object: Object
    subresource: str = ""


@frozen
class Put:
    """PUT an object to an API path; used for subresources with their own kind, such as Scale."""

    path: str
    object: Object
    announce: Announce | None = None


@frozen
class Patch:
    """Patch an object; a ``uid`` or ``resourceVersion`` in the body acts as a precondition.

    With ``gone_ok``, a missing object counts as success.
    """

    kind: str
    namespace: str
    name: str
    body: Any
    type: Literal["merge", "json", "strategic", "apply"] = "merge"
    subresource: str = ""
    gone_ok: bool = False
    announce: Announce | None = None
    manager: str = ""
    """The field manager of a server-side apply, which takes over conflicting fields."""
    from_user: bool = False
    """A user's function made the body: unknown fields fail, and errors are shown without values."""


@frozen
class Delete:
    """Delete an object, with ``uid`` as a precondition; a missing object counts as success.

    ``propagation`` is Background, Foreground, Orphan or "" (the kind's default). If
    ``grace_period_s`` is None, the object's own grace period applies.
    """

    kind: str
    namespace: str
    name: str
    uid: str = ""
    propagation: Propagation | Literal[""] = ""
    grace_period_s: int | None = None
    resource_version: str = ""
    announce: Announce | None = None


@frozen
class DeleteAll:
    """Delete every object of a kind in a namespace."""

    kind: str
    namespace: str


@frozen
class Together:
    """Execute effects concurrently, with up to ``at_most`` in flight.

    ``slow_start`` sends batches of 1, 2, 4 … and stops after a batch with a failure.
    """

    effects: "tuple[Create | Patch | Delete, ...]"
    slow_start: bool = False
    at_most: int = 64


@frozen
class Independent:
    """An effect that runs several sequences of effects, even if a write in one is rejected.

    Each sequence in ``branches`` runs in order. Effects after this one run only if every branch
    succeeded. A conflict or a lost response stops all branches, because the reconcile may have
    decided on a stale cache.
    """

    branches: "tuple[tuple[Effect, ...], ...]"


@frozen
class Emit:
    """An effect that records a Kubernetes Event."""

    regarding: Reference
    reason: str
    message: str
    type: Literal["Normal", "Warning"] = "Normal"


@frozen
class Fail:
    """An effect that fails the reconcile, so that its key is retried with backoff."""

    reason: str
    message: str


@frozen
class RequeueAfter:
    """An effect that reconciles the current key again after ``delay_s``, even without events."""

    delay_s: float = field()

    @delay_s.validator
    def _not_negative(self, _attribute: Any, value: float) -> None:
        assert value >= 0, f"delay_s is {value}"


@frozen
class Remember:
    """An effect that saves ``value`` in memory for the next reconcile of the same work queue key.

    That reconcile gets it as ``Round.memory``. It is lost when the leader changes, or when the key
    has nothing left to reconcile, for example because its object was deleted.
    """

    value: Hashable


@frozen
class Look:
    """A request to get one object from the API server, bypassing the cache.

    The result is the object, or None if it does not exist.
    """

    kind: str
    namespace: str
    name: str


@frozen
class Survey:
    """List a kind in a namespace, bypassing the cache; the result is a tuple of objects.

    With ``errors_ok``, a rejected list returns its ``StatusError`` as the result and does not fail.
    """

    kind: str
    namespace: str
    errors_ok: bool = False


@frozen
class Count:
    """A request to count the objects of a kind in a namespace, bypassing the cache.

    With ``errors_ok``, a rejected request returns its ``StatusError`` as the result and does not
    fail the reconcile.
    """

    kind: str
    namespace: str
    errors_ok: bool = False


@frozen
class Fetch:
    """GET an API path; the result is the decoded body or a ``StatusError``."""

    path: str
    query: tuple[tuple[str, str], ...] = ()
    kind: Literal["path"] = "path"


@frozen
class Discover:
    """Run API discovery; the result is the served ``Kinds``, including custom ones."""

    kind: Literal["APIGroupDiscoveryList"] = "APIGroupDiscoveryList"


@frozen
class Review:
    """Run a SubjectAccessReview with ``spec`` (JSON); the result is True or False."""

    spec: bytes
    kind: Literal["SubjectAccessReview"] = "SubjectAccessReview"


Question = Look | Survey | Count | Fetch | Discover | Review
Write = Create | Update | Put | Patch | Delete | DeleteAll
Effect = Write | Together | Independent | Emit | Fail | RequeueAfter | Remember | Question


def independent(*branches: Iterable[Effect]) -> tuple[Effect, ...]:
    """Combine sequences of effects so that a write rejected in one does not stop the others.

    Empty sequences are dropped. If only one remains, its effects are returned without a wrapper.
    """
    found = tuple(branch for branch in map(tuple, branches) if branch)
    return (Independent(found),) if len(found) > 1 else next(iter(found), ())


def reference_to(obj: Object) -> Reference:
    """Build a ``Reference`` to a full API object."""
    meta = obj["metadata"]
    where = (meta.get("namespace", ""), meta["name"], meta["uid"])
    return Reference(obj["apiVersion"], obj["kind"], *where)
