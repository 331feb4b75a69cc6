"""Faults at the API's door as data: which requests a rule means, when it strikes, what happens.

One class for Python, the command line and what is kept of them. Each kind of fault says what a
client must make of it: Kubernetes' API promises little about networks, and much about reads.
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
    """``parameters`` are the fields of a rule that only such kinds have.

    ``of_events``: it strikes events of watches that are open, not requests. ``allowed`` says on
    which ground a correct client must survive it; "" for what goes beyond Kubernetes' promises.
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
"""Every kind of fault; what is not here is refused."""

EVENTS: Final = ("ADDED", "MODIFIED", "DELETED")
CODES: Final = (403, 404, 409, 410, 429, 500, 503)
_NOT_NEGATIVE: Final = (
    *("after", "times", "begin_s", "end_s", "begin_revision", "end_revision"),
    *("retry_after_s", "delay_s", "jitter_s", "revision", "age_s"),
)
_PARAMETERS: Final = ("code", "retry_after_s", *_TIMES, "changes", "revision", "age_s", "skew_s")


@frozen
class FaultRule:
    """Which requests, when, and what happens to them; what is not said restricts nothing.

    **Who**: ``users``, ``user_agents``, ``addresses`` and ``certificates`` (``CN=ann,O=staff``).
    **What**: ``verbs`` as RBAC has them,
    ``groups`` ("" is core), ``resources`` (``pods``, ``pods/status``, ``pods/*``), ``namespaces``,
    ``names`` and a ``labels`` selector. Each is a list of which one must fit, with ``*`` for any
    text. Names and labels are those of a request's one object. A fault of events asks them of the
    object in the event, and ``events`` names those it means: ADDED, MODIFIED, DELETED.

    **When**: ``after`` so many matches, of these each ``every``-th, with ``probability`` by
    ``seed``, at most ``times`` (0: until healed), from ``begin_s`` to ``end_s`` (0: no end) seconds
    after the rule was added, while the store is from ``begin_revision`` to before ``end_revision``.

    **How**: ``code`` and ``retry_after_s`` (0: not said) of a status, ``delay_s`` and up to
    ``jitter_s`` more of a delay (0: until it is healed), which ends when the rule is healed. A
    stale read knows neither the last ``changes`` of its resource nor, if that is said, anything
    after the ``revision``: any resourceVersion, the same for all resources; or nothing of the last
    ``age_s`` seconds, to a tenth. A clock is ``skew_s`` ahead, or behind if that is negative.

    Without ``beyond`` only that happens which Kubernetes' promises allow, and a correct client
    survives it. Raises Malformed.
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
    """A request, or an event of a watch, that a rule struck; ``at_s`` is since the
    first rule of all was added.

    ``name`` is that of the object, as far as it is known.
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
    """A rule that is not healed, how many requests matched it and how many it struck."""

    rule: FaultRule
    matched: int
    struck: int


@frozen
class ApiFaults:
    """The rules that stand, and the last requests that were struck, the oldest first."""

    rules: tuple[StandingRule, ...] = ()
    hits: tuple[FaultHit, ...] = ()


@frozen
class ApiChaos:
    """Add rules, or heal them by name, or all; then the answer is an ``ApiFaults``."""

    add: tuple[FaultRule, ...] = ()
    heal: tuple[str, ...] = ()
    heal_all: bool = False
