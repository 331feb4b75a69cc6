"""Effects: the API actions that a ``reconcile`` returns as data.

``execution.py`` runs them in order; those in one ``Together`` run concurrently. A failure skips
later effects, except in other branches of an ``Independent``. UID or resource version preconditions
make the API server reject a stale or deposed controller. A ``Question`` is a live read: its result
goes into ``Round.answers`` and ``reconcile`` runs again.
"""

from collections.abc import Hashable, Iterable
from typing import Any, Literal

from attrs import field, frozen

from kube_actors.api import Object


@frozen
class Reference:
    """An object reference: an owner, or the subject of an event."""

    api_version: str
    kind: str
    namespace: str
    name: str
    uid: str


@frozen
class Announce:
    """The events to emit about ``regarding`` when an effect succeeds or fails.

    In ``done_message``, ``{name}`` is replaced by the written object's name. In ``failed_message``,
    ``{error}`` is replaced by the server's message. Other braces are literal. An empty reason emits
    no event.
    """

    regarding: Reference
    done_reason: str = ""
    done_message: str = ""
    failed_reason: str = ""
    failed_message: str = ""


@frozen
class Create:
    """Create ``object``; one that already exists with the same controlling owner counts as done.

    With ``exists_ok``, any existing object of that name counts as success.
    """

    object: Object
    announce: Announce | None = None
    exists_ok: bool = False


@frozen
class Update:
    """Replace the whole object; a ``resourceVersion`` conflict (409) retries the key."""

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
    type: Literal["merge", "json", "strategic"] = "merge"
    subresource: str = ""
    gone_ok: bool = False
    announce: Announce | None = None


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
    propagation: str = ""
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
    """Execute each branch in order; a write that is rejected in one does not stop the others.

    What follows the ``Independent`` runs only if every branch succeeded. A conflict or a lost
    response stops all branches: the decision may rest on a stale view.
    """

    branches: "tuple[tuple[Effect, ...], ...]"


@frozen
class Emit:
    """Record an event."""

    regarding: Reference
    reason: str
    message: str
    type: Literal["Normal", "Warning"] = "Normal"


@frozen
class RequeueAfter:
    """Requeue this key after ``delay_s``, regardless of other events."""

    delay_s: float = field()

    @delay_s.validator
    def _not_negative(self, _attribute: Any, value: float) -> None:
        assert value >= 0, f"delay_s is {value}"


@frozen
class Remember:
    """Pass ``value`` as ``Round.memory`` to the key's next reconcile.

    It is lost when the key's object is deleted or the leader changes.
    """

    value: Hashable


@frozen
class Look:
    """Get one object from the API server, bypassing the cache; the result is it or None."""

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
    """Count the objects of a kind in a namespace, bypassing the cache.

    ``errors_ok`` is as in ``Survey``.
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
Effect = Write | Together | Independent | Emit | RequeueAfter | Remember | Question


def independent(*branches: Iterable[Effect]) -> tuple[Effect, ...]:
    """Return an ``Independent`` of the branches, or their plain effects if only one has any."""
    found = tuple(branch for branch in map(tuple, branches) if branch)
    return (Independent(found),) if len(found) > 1 else next(iter(found), ())


def reference_to(obj: Object) -> Reference:
    """Build a ``Reference`` to a full API object."""
    meta = obj["metadata"]
    where = (meta.get("namespace", ""), meta["name"], meta["uid"])
    return Reference(obj["apiVersion"], obj["kind"], *where)
