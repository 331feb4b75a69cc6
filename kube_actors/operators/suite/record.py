"""The faults of one run of a user's test (``SuiteRunPlan``), and what it observed (``Run``)."""

from collections.abc import Iterable
from typing import Final, NamedTuple

from attrs import field, frozen

from kube_actors.campaign import suggestion
from kube_actors.campaign.suite import Outcome
from kube_actors.operators.suite.kinds import EVENT, WRITES, Kind

ERROR: Final = "api-status:500"
CONFLICT: Final = "conflict"
LOST_RESPONSE: Final = "api-lose-answer"
THROTTLED: Final = "api-status:429"
CRASHES: Final = ("crash-after", "crash-before")
STALE_WATCH: Final = "api-hold-event"
WATCH_FAULTS: Final = (STALE_WATCH, "api-expire-watch", "api-cut-watch")
LEFTOVERS: Final = "leftover-dependents"
LOST_DEPENDENT: Final = "lost-dependent"
SLOW_TERMINATION: Final = "slow-termination"
SLOW_COLLECTOR: Final = "slow-collector"
LIFECYCLE_FAULTS: Final = (LEFTOVERS, LOST_DEPENDENT, SLOW_TERMINATION, SLOW_COLLECTOR)
REQUEST_FAULTS: Final = (ERROR, CONFLICT, LOST_RESPONSE, *CRASHES, THROTTLED)
FAULTS: Final = (*REQUEST_FAULTS, *WATCH_FAULTS, *LIFECYCLE_FAULTS)
"""The faults that an operator must survive, in the order of the search."""
DELAYS_S: Final = {"delay:300ms": 0.3, "delay:1100ms": 1.1}
"""The delays that a test must survive. They outlast the common poll intervals, 0.25 s and 1 s."""
ERROR_LASTS_S: Final = 0.5
"""How long a write goes on failing. Else any event's reconcile would hide a dropped error."""
PATIENCE_S: Final = 330.0
"""The time that an operator gets to retry: more than a back-off or a requeue of five minutes."""
WATCH_LAG_S: Final = 1.0
"""How long a stale watch lags. Few tests give the operator less time than that."""
BEGINS_WITHIN_S, LASTS_S, BLOCKED_S = 5.0, 3.0, 25.0
"""For a lifecycle fault: its latest start after the test's write, its length, the test's wait."""


class Point(NamedTuple):
    """A fault, injected at the ``nth`` request or watch event of one kind in a test's run."""

    fault: str
    kind: Kind
    nth: int

    def __str__(self) -> str:
        """Return the point as text that ``parse_point`` can read."""
        verb, resource, fields = self.kind
        named_fields = f",fields={'+'.join(fields)}" if fields else ""
        return f"{self.fault},verb={verb},resource={resource}{named_fields},nth={self.nth}"


def check_fault(fault: str) -> None:
    """Raise ValueError unless a suite can have this fault."""
    if fault not in FAULTS:
        hint = suggestion(fault, FAULTS)
        raise ValueError(f"the faults of --suite are {', '.join(FAULTS)}, not {fault!r}{hint}")


def parse_point(text: str) -> Point:
    """Read a point such as ``conflict,verb=update,resource=pods,fields=spec,nth=2``.

    Raises ValueError.
    """
    fault, *settings = (part.strip() for part in text.split(","))
    if fault not in DELAYS_S:
        check_fault(fault)
    values = {"fields": "", "nth": "1"}
    for name, _, value in (setting.partition("=") for setting in settings):
        if name not in ("verb", "resource", "fields", "nth") or not value:
            expected = "verb=VERB, resource=RESOURCE, fields=FIELD+FIELD or nth=N"
            raise ValueError(f"expected {expected}, not {name}={value} in {text!r}")
        values[name] = value
    if missing := [name for name in ("verb", "resource") if name not in values]:
        raise ValueError(f"{text!r} needs {missing[0]}=…")
    if not (values["nth"].isdecimal() and int(values["nth"])):
        raise ValueError(f"nth counts from 1 in {text!r}")
    is_event = values["verb"] == EVENT
    if fault not in DELAYS_S and (fault in WATCH_FAULTS) != is_event:
        raise ValueError(f"verb={EVENT} goes with the faults {', '.join(WATCH_FAULTS)}: {text!r}")
    if is_event and values["fields"] not in ("ADDED", "MODIFIED", "DELETED"):
        raise ValueError(f"{text!r} needs fields=ADDED, fields=MODIFIED or fields=DELETED")
    fields = tuple(sorted(filter(None, values["fields"].split("+"))))
    return Point(fault, Kind(values["verb"], values["resource"], fields), int(values["nth"]))


@frozen
class Hold:
    """Delays one request, which blocks whoever has sent the request.

    Attributes:
        nth: The request's number among those of its kind; 0 to use ``after_fault_s`` instead.
        after_fault_s: Holds the first request of the kind that comes this long after the fault.
        is_of_response: The request is executed at once, and only its response is delayed.
        real_max_s: The run is cut when the delay has taken this much real time. An operator with a
            short period leaves little time to skip.
        min_s: The run is not cut before the delay has lasted this long.
    """

    kind: Kind
    seconds: float
    nth: int = 0
    after_fault_s: float = 0.0
    is_of_response: bool = False
    real_max_s: float = 75.0
    min_s: float = 0.0


class Lag(NamedTuple):
    """Delays all watch events, or all writes, of one resource; of every resource if that is ""."""

    of_events: bool
    resource: str
    seconds: float

    @property
    def fault(self) -> str:
        """The name of the fault that delays one request or watch event by ``seconds``."""
        return next(name for name, seconds in DELAYS_S.items() if seconds == self.seconds)

    def delays(self, kind: Kind) -> bool:
        """Check whether the calls of a kind are delayed."""
        has_verb = kind.verb == EVENT if self.of_events else kind.verb in WRITES
        return has_verb and self.resource in ("", kind.resource)


@frozen
class Dependents:
    """The objects that one owner had when it was deleted, or when its test ended.

    Attributes:
        owner: The owner's ``NAMESPACE/NAME``.
        objects: Each one's key in the store, and its JSON.
        taken_at: The Unix time of this state.
    """

    owner: str
    objects: tuple[tuple[str, str], ...] = field(repr=False)
    taken_at: float = 0.0


@frozen
class SuiteRunPlan:
    """One run of a test: at most one fault, and at most one delayed request; or else a ``lag``.

    ``leftovers`` are what the fault ``LEFTOVERS`` plants.
    """

    point: Point | None = None
    hold: Hold | None = None
    lag: Lag | None = None
    leftovers: Dependents | None = None


@frozen
class Call:
    """An API request, or a watch event that was sent. Times count from the start of the run.

    Attributes:
        nth: The number among the run's calls of this kind, from 1.
        name: ``NAMESPACE/NAME`` of the object, without the parts that the call lacks.
        code: The status of the response; 0 if there was none.
        client: ``pod/NAMESPACE/NAME``, ``process/PID``, or "" if the sender is unknown.
        is_from_tool: kubectl or Helm has sent the request, from outside a pod.
        has_version: The write names the version that it replaces, and so can meet a conflict.
        generates_name: The server names the new object, so a repeated request makes a duplicate.
        values: The numbers, booleans and enums that the write sets, by their path.
        group: The API group of the resource.
        blocked_owners: The group and resource of each owner whose deletion the new object blocks.
        dependents: What the object that this call creates came to own, in a fault-free run.
        deletes_dependent: The call deletes an object that has an owner.
        deletes_owner: The call deletes an object whose dependents a garbage collector will take.
    """

    at_s: float
    kind: Kind
    nth: int
    name: str = ""
    code: int = 0
    client: str = ""
    is_from_tool: bool = False
    has_version: bool = False
    generates_name: bool = False
    values: tuple[tuple[str, str], ...] = ()
    group: str = ""
    blocked_owners: tuple[tuple[str, str], ...] = ()
    dependents: Dependents | None = None
    deletes_dependent: bool = False
    deletes_owner: bool = False

    @property
    def is_applied(self) -> bool:
        """True for a write that has changed the store."""
        return self.kind.is_change and 200 <= self.code < 300

    @property
    def is_from_pod(self) -> bool:
        """True if a pod has sent the request, which is then not the test's own."""
        return self.client.startswith("pod/")


def clients_of(call: Call, calls: Iterable[Call]) -> set[str]:
    """Return the sender of a request, or the clients that may have received a watch event."""
    if call.kind.verb != EVENT:
        return {call.client}
    return {each.client for each in calls if each.kind[:2] == ("watch", call.kind.resource)}


class Terminating(NamedTuple):
    """An object whose finalizers had kept it from its deletion for ``since_s`` when a run ended."""

    resource: str
    name: str
    finalizers: tuple[str, ...]
    since_s: float


@frozen
class Run:
    """The record of one run of a test.

    Attributes:
        hit: The call that got the fault; None if the run never reached the point.
        held: The call that was delayed; None if the run never reached that call.
        separate_clients: The clients that can be killed without ending the test.
        has_stored_error: Some write has quoted the injected error, as in a status or an Event.
        uses_kubeconfig: A request went to the cluster in ``$KUBECONFIG``.
        is_cut: The test was ended during its delay, in which too little time could be skipped.
        has_operator_stopped: All watches outlasted the fault, and then ended during the delay.
        cost_s: The real seconds that the run took.
        notes: What the stand-ins and the skipped clock have remarked.
    """

    plan: SuiteRunPlan
    outcome: Outcome
    calls: tuple[Call, ...] = ()
    hit: Call | None = None
    held: Call | None = None
    terminating: tuple[Terminating, ...] = ()
    separate_clients: frozenset[str] = frozenset()
    has_stored_error: bool = False
    uses_kubeconfig: bool = False
    is_cut: bool = False
    has_operator_stopped: bool = False
    cost_s: float = 0.0
    notes: tuple[str, ...] = ()

    @property
    def release_s(self) -> float:
        """The time at which the hold was due to end; 0 if nothing was held."""
        return self.held.at_s + self.plan.hold.seconds if self.held and self.plan.hold else 0.0
