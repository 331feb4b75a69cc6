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

    ``{name}`` in ``done_message`` is the name of the object written, ``{error}`` in
    ``failed_message`` the server's message; other braces are text. An empty reason says nothing.
    """

    regarding: Reference
    done_reason: str = ""
    done_message: str = ""
    failed_reason: str = ""
    failed_message: str = ""


@frozen
class Create:
    """Create ``object``; one that already exists with the same controlling owner counts as done.

    ``exists_ok``: whatever stands there already counts as done too.
    """

    object: Object
    announce: Announce | None = None
    exists_ok: bool = False


@frozen
class Update:
    """Replace the whole object; its ``resourceVersion``, if any, guards it (409: asked again)."""

    object: Object
    subresource: str = ""


@frozen
class Put:
    """Replace what is at a path of the API: a subresource with a kind of its own, such as Scale."""

    path: str
    object: Object
    announce: Announce | None = None


@frozen
class Patch:
    """Patch ``kind`` ``namespace/name``; put ``uid`` or ``resourceVersion`` into the body as guard.

    ``gone_ok``: an object that is no longer there counts as done.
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
    """Delete if ``uid`` still is the object's; one already gone counts as done.

    ``propagation`` is Background, Foreground, Orphan or "" (the kind's default);
    ``grace_period_s`` None leaves it to the object.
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
    """Execute all concurrently; ``slow_start`` sends 1, 2, 4 … and stops after a batch that failed.

    ``at_most`` bounds how many are under way at once.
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
    """List every object of a kind in a namespace, live; the answer is a tuple of objects.

    ``errors_ok``: a list that the server rejects is no failure, and its ``StatusError`` the answer.
    """

    kind: str
    namespace: str
    errors_ok: bool = False


@frozen
class Count:
    """Ask live how many objects of a kind are in a namespace; the answer is a number.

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
    """Ask which kinds are served now, custom ones included; the answer is a ``Kinds``."""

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
    """Name an object that is kept whole."""
    meta = obj["metadata"]
    where = (meta.get("namespace", ""), meta["name"], meta["uid"])
    return Reference(obj["apiVersion"], obj["kind"], *where)
