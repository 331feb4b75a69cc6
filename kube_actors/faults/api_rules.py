"""Rules for injecting faults into API requests: which requests, when, and with what effect.

The same classes serve the Python API, the command line and saved rules. Each kind of fault also
states whether Kubernetes' guarantees allow it, and so whether a correct client must survive it.
"""

from collections.abc import Mapping
from functools import partial
from types import MappingProxyType
from typing import Final, Literal

from attrs import fields

from kube_actors._base.frozen import frozen
from kube_actors.serialization import Malformed, checked_as

ApiFault = Literal[
    "status",
    "delay",
    "lose-request",
    "lose-answer",
    "cut-head",
    "cut-answer",
    "slow-answer",
    "stale-read",
    "expire-page",
    "skew-clock",
    "hold-event",
    "end-watch",
    "cut-watch",
    "expire-watch",
    "drop-bookmark",
    "coalesce-event",
    "drop-event",
    "repeat-event",
]


@frozen
class FaultKind:
    """The description of one kind of API fault, such as a delay or a dropped watch event.

    ``meaning`` says what happens. ``allowed`` says why a correct client must survive it, and is ""
    if the fault violates Kubernetes' guarantees. ``parameters`` names the rule fields that
    configure it. ``of_events`` is True if it affects the events of open watches instead of
    requests.
    """

    meaning: str
    allowed: str
    parameters: tuple[str, ...] = ()
    of_events: bool = False


_TIMES = ("delay_s", "jitter_s")
_NETWORK = "a connection can fail at any moment"
_LATENCY = "Kubernetes guarantees no latency"
_COMPACTION = "old revisions are compacted after some minutes"

KINDS: Final[Mapping[str, FaultKind]] = MappingProxyType(
    {
        "status": FaultKind(
            "respond with an error status, without executing the request",
            "any request may get 429, 500 or 503, a write 409, and a watch or a list at a "
            "resourceVersion 410; other cases need `beyond`",
            ("code", "retry_after_s"),
        ),
        "delay": FaultKind("delay the execution of the request", _LATENCY, _TIMES),
        "lose-request": FaultKind("close the connection without executing the request", _NETWORK),
        "lose-answer": FaultKind(
            "execute the request, then close the connection without a response", _NETWORK
        ),
        "cut-head": FaultKind(
            "execute the request, then close the connection within the response's headers", _NETWORK
        ),
        "cut-answer": FaultKind(
            "execute the request, then close the connection within the response's body", _NETWORK
        ),
        "slow-answer": FaultKind("delay the second half of the response", _LATENCY, _TIMES),
        "stale-read": FaultKind(
            "serve a get, a list or the start of a watch from an older, consistent state",
            "a read with resourceVersion=0 may return any state, and one with another version any "
            "state from that version on; a stale read without one needs `beyond`",
            ("changes", "revision", "age_s"),
        ),
        "expire-page": FaultKind(
            "reject a list's next page with 410 and a token that continues inconsistently",
            _COMPACTION,
        ),
        "skew-clock": FaultKind(
            "put the server's clock ahead: the client's token expires sooner, and its Lease times "
            "(in JSON) are older",
            "clocks are not synchronized",
            ("skew_s",),
        ),
        "hold-event": FaultKind("delay a watch event and all that follow", _LATENCY, _TIMES, True),
        "end-watch": FaultKind(
            "end a watch before an event", "a watch may end at any moment", of_events=True
        ),
        "cut-watch": FaultKind(
            "close the connection within a watch event", _NETWORK, of_events=True
        ),
        "expire-watch": FaultKind(
            "end a watch with 410 Expired in place of an event", _COMPACTION, of_events=True
        ),
        "drop-bookmark": FaultKind(
            "drop a watch's bookmarks", "bookmarks are not guaranteed", of_events=True
        ),
        "coalesce-event": FaultKind(
            "send only the last of an object's queued watch events", "", of_events=True
        ),
        "drop-event": FaultKind("drop a watch event", "", of_events=True),
        "repeat-event": FaultKind("send a watch event twice", "", of_events=True),
    }
)
"""Every supported kind of fault; a rule with any other is rejected."""

EVENTS: Final = ("ADDED", "MODIFIED", "DELETED")
CODES: Final = (403, 404, 409, 410, 429, 500, 503)
_NOT_NEGATIVE: Final = (
    *("after", "times", "begin_s", "end_s", "begin_revision", "end_revision"),
    *("retry_after_s", "delay_s", "jitter_s", "revision", "age_s"),
)
_PARAMETERS: Final = ("code", "retry_after_s", *_TIMES, "changes", "revision", "age_s", "skew_s")


@checked_as(partial(Malformed, ""))
@frozen
class FaultRule:
    """A rule that injects a fault into matching API requests. An omitted filter matches everything.

    **Who**: ``users``, ``user_agents``, ``addresses`` and ``certificates`` (``CN=ann,O=staff``).

    **What**: ``verbs`` (as in RBAC), ``groups`` ("" is core), ``resources`` (``pods``,
    ``pods/status``, ``pods/*``), ``namespaces``, ``names`` and a ``labels`` selector. In each list
    one entry must match, and ``*`` matches any text. Names and labels are those of the request's
    object or, for a fault of watch events, of the event's object. ``events`` selects the event
    types: ADDED, MODIFIED, DELETED.

    **When**: ``after`` is the number of matches to skip. Of the rest, one in ``every`` is chosen,
    and is affected with ``probability``, drawn from ``seed``. ``times`` limits the number of faults
    (0: no limit). ``begin_s`` and ``end_s`` (0: no end) bound the time since the rule was added.
    ``begin_revision`` and ``end_revision`` (exclusive) bound the store's revision.

    **How**: An error response has the status ``code``, and ``retry_after_s`` (0: omitted). A delay
    lasts ``delay_s`` (0: indefinitely) plus up to ``jitter_s``, and ends when the rule is removed.
    A stale read misses the latest writes to its resource; ``changes`` says how many. It can also be
    made to miss everything after ``revision`` (any resourceVersion, the same for all resources), or
    the last ``age_s`` seconds, to a tenth. A skewed clock is ``skew_s`` ahead, or behind if that is
    negative.

    By default only faults that Kubernetes' guarantees allow are injected, so a correct client
    survives them. Set ``beyond`` to permit the others. Raises Malformed.
    """

    fault: ApiFault
    name: str = ""
    users: tuple[str, ...] = ()
    user_agents: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()
    certificates: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    labels: str = ""
    events: tuple[str, ...] = ()
    after: int = 0
    every: int = 1
    probability: float = 1.0
    seed: int = 0
    times: int = 0
    begin_s: float = 0.0
    end_s: float = 0.0
    begin_revision: int = 0
    end_revision: int = 0
    code: int = 503
    retry_after_s: int = 0
    delay_s: float = 1.0
    jitter_s: float = 0.0
    changes: int = 1
    revision: int = 0
    age_s: float = 0.0
    skew_s: float = 60.0
    beyond: bool = False

    def __attrs_post_init__(self) -> None:
        kind = KINDS.get(self.fault)
        if kind is None and (short := str(self.fault).removeprefix("api-")) in KINDS:
            raise Malformed("fault", f"write {short!r}: a rule names its fault without 'api-'")
        if kind is None:
            raise Malformed("fault", f"unknown fault {self.fault!r}; use {', '.join(KINDS)}")
        self._check_types()
        self._check_times()
        for name in _PARAMETERS:
            if name not in kind.parameters and getattr(self, name) != _DEFAULTS[name]:
                raise Malformed(name, f"{self.fault} has no such parameter")
        if self.events and not (kind.of_events and set(self.events) <= set(EVENTS)):
            only = f"use {', '.join(EVENTS)}" if kind.of_events else "it is not a watch fault"
            raise Malformed("events", f"{self.fault} has no {', '.join(self.events)}: {only}")
        if self.code not in CODES:
            raise Malformed("code", f"{self.code} is not one of {', '.join(map(str, CODES))}")
        never = not kind.allowed or (self.fault == "status" and self.code in (403, 404))
        if never and not self.beyond:
            what = f"{self.fault} {self.code}" if self.fault == "status" else self.fault
            raise Malformed(
                "beyond", f"{what} violates Kubernetes' guarantees: set beyond to allow it"
            )

    def _check_types(self) -> None:
        for name in _LISTS:
            value = getattr(self, name)
            if isinstance(value, list):
                object.__setattr__(self, name, value := tuple(value))
            if not isinstance(value, tuple) or not all(isinstance(each, str) for each in value):
                raise Malformed(name, f"expected a tuple of strings, got {value!r}")

    def _check_times(self) -> None:
        for name in _NOT_NEGATIVE:
            if not getattr(self, name) >= 0:
                raise Malformed(name, f"{getattr(self, name)} is less than 0")
        for name in ("every", "changes"):
            if getattr(self, name) < 1:
                raise Malformed(name, f"{getattr(self, name)} is less than 1")
        if not abs(self.skew_s) < 1e9:
            raise Malformed("skew_s", f"{self.skew_s} is more than thirty years")
        if not 0 < self.probability <= 1:
            raise Malformed("probability", f"{self.probability} is not above 0 and at most 1")
        if 0 < self.end_revision <= self.begin_revision:
            raise Malformed("end_revision", f"it is not after {self.begin_revision}")
        if 0 < self.end_s <= self.begin_s:
            raise Malformed("end_s", f"{self.end_s} is not after {self.begin_s}, where it begins")


_DEFAULTS: Final = {
    field.name: field.default for field in fields(FaultRule) if field.name in _PARAMETERS
}
_LISTS: Final = tuple(field.name for field in fields(FaultRule) if field.default == ())


@frozen
class FaultHit:
    """The record of one fault that was injected into an API request or a watch event.

    ``at_s`` is the time since the first rule was added. ``name`` is the object's name, if known.
    """

    rule: str
    fault: str
    at_s: float
    user: str
    user_agent: str
    address: str
    verb: str
    group: str
    resource: str
    namespace: str
    name: str


@frozen
class StandingRule:
    """An active fault rule, with the numbers of requests that it matched and that it affected."""

    rule: FaultRule
    matched: int
    struck: int


@frozen
class ApiFaults:
    """The active API fault rules, and the most recently injected faults, oldest first."""

    rules: tuple[StandingRule, ...] = ()
    hits: tuple[FaultHit, ...] = ()


@frozen
class ApiChaos:
    """A request to add API fault rules, or to remove ("heal") named rules or all of them.

    The response lists the active rules and the recently injected faults.
    """

    add: tuple[FaultRule, ...] = ()
    heal: tuple[str, ...] = ()
    heal_all: bool = False
