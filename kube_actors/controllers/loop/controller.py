"""Controller definition: an immutable description that the reconcile loop runs.

A controller declares its watches, maps events to keys, gathers a key's state from its informer
caches, and reconciles in a pure function. It never waits, reads a clock or uses randomness: the
loop does, and passes in a ``Round``. To add one, define a ``Controller`` and list it in
``registry.py``.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, Protocol, TypeVar

from attrs import field, frozen

from kube_actors.api import Kind, Kinds, Object, readonly
from kube_actors.controllers.loop.effects import Effect, Question

S = TypeVar("S")
Key = str


class View(Protocol):
    """Read access to a controller's informer caches (listers), which may be stale.

    ``kinds`` are the served kinds; custom ones only if the controller watches them.
    """

    kinds: Kinds

    def get(self, kind: str, namespace: str, name: str) -> Any:
        """Return the projection, or None."""

    def shows(self, kind: str) -> bool:
        """Check whether a group resource is watched now; custom ones come and go."""

    def indexed(self, kind: str, index: str, value: str) -> Sequence[Any]:
        """Return the records indexed under ``value``, in a deterministic order."""

    def count(self, kind: str, index: str, value: str) -> int:
        """Count the projections under ``value``, in constant time."""

    def values(self, kind: str) -> Sequence[Any]:
        """Return every projection, in an order that depends on the events only."""

    def changed_at_s(self, kind: str, namespace: str, name: str) -> float | None:
        """Return when this controller saw the last heartbeat or the deletion (``timed``
        watches).
        """

    def was_deleted(self, uid: str) -> bool:
        """Check whether this controller saw the object with this uid go, since the last restore."""


@frozen
class Failure:
    """The error from a key's last reconcile.

    ``verb`` is get, create, update, patch or delete; ``reason`` a Status reason or an actor error's
    name; ``attempts`` counts failed attempts in a row, from 1. ``others`` are the later failures of
    the same attempt.
    """

    verb: str
    kind: str
    name: str
    reason: str
    message: str
    attempts: int = 1
    others: "tuple[Failure, ...]" = ()


class Unanswered(Exception):
    """Raised when a reconcile needs live reads: it returns ``questions`` and is run again."""

    def __init__(self, questions: tuple[Question, ...]) -> None:
        super().__init__(questions)
        self.questions = questions


@readonly
class Round:
    """Reconcile context: the time, the last failure and the results of live reads.

    ``gone`` counts the key's objects seen to be deleted or released, so that generated names are
    not reused at once. ``memory`` is the value of the last ``Remember``.
    """

    now_s: float
    timestamp: str
    failure: Failure | None = None
    answers: Mapping[Question, Any] = field(factory=dict)
    gone: int = 0
    memory: Any = None

    def failures(self, *verbs: str, kind: str = "") -> list[Failure]:
        """Return the last attempt's failures with one of ``verbs``, and of ``kind`` if given."""
        found = (self.failure, *self.failure.others) if self.failure else ()
        return [each for each in found if each.verb in verbs and kind in ("", each.kind)]

    def asked(self, question: Question) -> bool:
        """Check whether a live read has a result, which may be None."""
        return question in self.answers

    def need(self, *questions: Question) -> list[Any]:
        """Return the results of live reads; raises Unanswered if any is pending."""
        if unknown := tuple(each for each in dict.fromkeys(questions) if not self.asked(each)):
            raise Unanswered(unknown)
        return [self.answers[each] for each in questions]


@frozen
class Watch:
    """One watched kind: ``project`` keeps what the controller needs of an object.

    A projection has ``namespace``, ``name``, ``uid`` and ``resource_version`` (see ``records``).
    ``keys(view, old, new)`` maps an event to the keys it concerns (``old`` None: added, ``new``
    None: deleted). ``indexes`` name functions from a projection to the values it stands under.
    ``timed`` remembers when each object's ``heartbeat`` was last seen to change, or it went.
    ``updated``: the controller's role may update the kind and not patch it, so a ``Patch`` goes out
    as an update of what the view shows. A ``lazy`` watch begins when the controller first looks
    into it: only for a kind whose events mean nothing before that. Nothing is decided until it is
    complete, unless it is ``piecemeal``: what is decided on a part of it is right too.
    """

    kind: str
    project: Callable[[Object], Any]
    keys: Callable[[View, Any, Any], Iterable[Key]]
    indexes: Mapping[str, Callable[[Any], Iterable[str]]] = field(factory=dict)
    namespace: str | None = None
    field_selector: str = ""
    label_selector: str = ""
    timed: bool = False
    updated: bool = False
    lazy: bool = False
    piecemeal: bool = False


@frozen
class Controller(Generic[S]):
    """A controller definition. ``gather`` returns None if a key needs no reconcile.

    ``account`` is the ``kube-system`` service account it writes as, limited by the role
    ``system:controller:<account>``; "" is the controller manager itself, as for Kubernetes' tokens
    controller. ``interval_s`` is the minimum time between reconciles of a key, which batches a
    burst of events into one status write; the first event after a quiet period is handled at once.
    Without it the default per-key rate limit applies. ``idle_without`` names a watched kind: other
    watches start only once such an object exists. ``custom`` builds the watch for each custom kind.
    ``source`` is the event source, if not ``<name>-controller``.
    """

    name: str
    account: str
    watches: tuple[Watch, ...]
    gather: Callable[[View, Key], S | None]
    reconcile: Callable[[S, Round], tuple[Effect, ...]]
    workers: int = 2
    interval_s: float = 0.0
    idle_without: str = ""
    custom: Callable[[Kind], Watch] | None = None
    source: str = ""


def own_key(_view: View, old: Any, new: Any) -> tuple[Key, ...]:
    """Map an object to the key ``namespace/name`` of itself."""
    record = new if new is not None else old
    return (key_of(record.namespace, record.name),)


def key_of(namespace: str, name: str) -> Key:
    """Give ``namespace/name``, or the bare name of what has no namespace."""
    return f"{namespace}/{name}" if namespace else name


def split_key(key: Key) -> tuple[str, str]:
    """Give (namespace, name); a bare name has namespace ""."""
    namespace, _, name = key.rpartition("/")
    return namespace, name
