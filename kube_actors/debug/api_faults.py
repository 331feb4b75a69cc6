"""Rules for injecting faults into API requests: which requests, when, and with what effect.

The same classes serve the Python API, the command line and saved rules. Each kind of fault also
states whether Kubernetes' guarantees allow it, and so whether a correct client must survive it.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, Literal

from attrs import fields, frozen

from kube_actors.serialization import Malformed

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

KINDS: Final[Mapping[str, FaultKind]] = MappingProxyType(
    {
        "status": FaultKind(
            "an error instead of an answer, and nothing is done",
            "429, 500 and 503 may come at any time, 409 to a write, 410 to a watch or a list that "
            "names a revision; everything else goes beyond",
            ("code", "retry_after_s"),
        ),
        "delay": FaultKind("the request is done later", "no time is promised", _TIMES),
        "lose-request": FaultKind(
            "the connection closes, and nothing was done", "networks fail at any moment"
        ),
        "lose-answer": FaultKind(
            "the request is done, then the connection closes without an answer",
            "networks fail at any moment",
        ),
        "cut-head": FaultKind(
            "the request is done, and the connection closes in the middle of the answer's head",
            "networks fail at any moment",
        ),
        "cut-answer": FaultKind(
            "the request is done, and the connection closes in the middle of the answer",
            "networks fail at any moment",
        ),
        "slow-answer": FaultKind(
            "half of the answer comes at once, the rest later", "no time is promised", _TIMES
        ),
        "stale-read": FaultKind(
            "a get or list answers an older state, that of one moment; a watch begins with it",
            "a read with resourceVersion=0 may be of any time, one with another not of before "
            "that; a read without one goes beyond",
            ("changes", "revision", "age_s"),
        ),
        "expire-page": FaultKind(
            "a list cannot be continued: 410, with a token that goes on all the same",
            "a list's history is kept for some minutes",
        ),
        "skew-clock": FaultKind(
            "the server's clock is ahead of the client's: its token ends sooner, and the times in "
            "Leases that it writes as JSON are older",
            "no two clocks are alike",
            ("skew_s",),
        ),
        "hold-event": FaultKind(
            "an event of a watch and all behind it come later", "no time is promised", _TIMES, True
        ),
        "end-watch": FaultKind(
            "a watch ends before an event", "a watch may end at any moment", of_events=True
        ),
        "cut-watch": FaultKind(
            "the connection closes in the middle of an event",
            "networks fail at any moment",
            of_events=True,
        ),
        "expire-watch": FaultKind(
            "a watch is told 410 Expired in place of an event, and ends",
            "history is kept for some minutes",
            of_events=True,
        ),
        "drop-bookmark": FaultKind(
            "a watch is not told how far it has come", "no bookmark is promised", of_events=True
        ),
        "coalesce-event": FaultKind(
            "of changes of one object that wait together, as behind a held one, the last comes",
            "",
            of_events=True,
        ),
        "drop-event": FaultKind("a watch never hears of a change", "", of_events=True),
        "repeat-event": FaultKind("an event comes twice", "", of_events=True),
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
        if kind is None:
            raise Malformed("fault", f"{self.fault!r} is not built: there are {', '.join(KINDS)}")
        self._check_types()
        self._check_times()
        for name in _PARAMETERS:
            if name not in kind.parameters and getattr(self, name) != _DEFAULTS[name]:
                raise Malformed(name, f"{self.fault} has no such parameter")
        if self.events and not (kind.of_events and set(self.events) <= set(EVENTS)):
            only = f"it has some of {', '.join(EVENTS)}" if kind.of_events else "it strikes none"
            raise Malformed("events", f"{self.fault} has no {', '.join(self.events)}: {only}")
        if self.code not in CODES:
            raise Malformed("code", f"{self.code} is none of {', '.join(map(str, CODES))}")
        never = not kind.allowed or (self.fault == "status" and self.code in (403, 404))
        if never and not self.beyond:
            what = f"{self.fault} {self.code}" if self.fault == "status" else self.fault
            raise Malformed(
                "beyond", f"{what} breaks Kubernetes' promises: say so by setting beyond to true"
            )

    def _check_types(self) -> None:
        for name in _LISTS:
            value = getattr(self, name)
            if not isinstance(value, tuple) or not all(isinstance(each, str) for each in value):
                raise Malformed(name, f"expected a tuple of texts, got {value!r}")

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
