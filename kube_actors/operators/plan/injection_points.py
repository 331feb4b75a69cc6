"""The faults of operator tests, and the points of a fault-free run at which they are injected.

A point is identified by counting, as in "the second patch of widgets in step 1", and not by a time.
So the point is found again in real time, and when object names are generated.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from random import Random
from typing import Any, NamedTuple

from attrs import frozen

from kube_actors.campaign import suggestion
from kube_actors.faults import (
    EVENTS,
    ApiFault,
    ApiRule,
    Conflict,
    CrashAfter,
    CrashBefore,
    Fault,
    FaultRule,
    Kill,
    TimeTravel,
    Traced,
)
from kube_actors.operators.record.events import Change, Injected
from kube_actors.operators.record.record import NOISE, STAND_IN, OperatorRecord, is_write


class OperatorFault(NamedTuple):
    """A fault of ``kube_actors.faults`` that operator tests inject, and its wording in reports.

    ``effect`` is a phrase such as "the operator crashes just before a request". In a report, the
    request, event or step that the fault hit replaces the last two words.
    """

    fault: Fault
    effect: str


def _api(effect: str, kind: ApiFault, **parameters: Any) -> OperatorFault:
    return OperatorFault(ApiRule(FaultRule(kind, **parameters)), effect)


FAULTS: Mapping[str, OperatorFault] = {
    "crash-before": OperatorFault(CrashBefore(), "the operator crashes just before a request"),
    "crash-after": OperatorFault(CrashAfter(), "the operator crashes just after a request"),
    "api-lose-answer": _api(
        "the response is lost after the server executed a request", "lose-answer"
    ),
    "api-status:500": _api("the server responds with 500 to a request", "status", code=500),
    "api-status:429": _api(
        "the server responds with 429 to a request", "status", code=429, retry_after_s=1
    ),
    "conflict": OperatorFault(Conflict(), "another client changes the object just before a write"),
    "api-delay": _api(
        "other requests and the user's next step overtake a request", "delay", delay_s=0
    ),
    "api-hold-event": _api("the watch lags behind, starting at an event", "hold-event", delay_s=0),
    "api-expire-watch": _api(
        "the watch stalls and then ends with 410 Gone, instead of sending an event", "expire-watch"
    ),
    "api-cut-watch": _api("the watch breaks in the middle of an event", "cut-watch"),
    "kill:operator": OperatorFault(Kill("operator"), "the operator is down during a step"),
    "time-travel": OperatorFault(
        TimeTravel(), "the operator restarts against a stale API server after a step"
    ),
    "kill:master": OperatorFault(Kill("leader"), "the leading master restarts just after a step"),
}
"""The supported faults. A key is a name of the catalogue, and a variant after a colon."""
_ORDER = (
    "kill:operator api-expire-watch api-status:429 conflict crash-after crash-before api-cut-watch "
    "api-status:500 api-hold-event api-lose-answer kill:master api-delay time-travel"
)
_RANK = {name: rank for rank, name in enumerate(_ORDER.split())}
"""Each fault's rank when injection points are numbered. Saved replay commands depend on it."""
_FAULTS_PER_RUN_MAX = 4
_AFTER_LAST_CHANGE_S = 2.0
_FIELDS = {"step": int, "verb": str, "resource": str, "nth": int, "span": int, "name": str}
_STAND_IN_FAULTS = (
    "crash-before",
    "crash-after",
    "api-lose-answer",
    "api-status:500",
    "api-status:429",
)
_STEP_FAULTS = ("kill:operator", "kill:master", "time-travel")


@frozen(order=True)
class InjectionPoint:
    """A fault of ``FAULTS``, and the point of a run at which it is injected.

    Attributes:
        step: The scenario's step at which the fault is armed; 0 is the operator's start.
        nth: The fault hits the nth request or watch event of ``verb`` and ``resource`` from then
            on. With 0, the fault applies to the step itself.
        span: The number of further steps that the fault lasts; for ``time-travel``, the steps that
            the server lags.
        name: If given, only requests and events about an object of this name are counted.
    """

    fault: str
    step: int
    verb: str = ""
    resource: str = ""
    nth: int = 0
    span: int = 0
    name: str = ""

    def __str__(self) -> str:
        """Return the injection point as text that ``parse_point`` can read."""
        values = ((name, getattr(self, name)) for name in _FIELDS)
        settings = [f"{name}={value}" for name, value in values if value or name == "step"]
        return ",".join([self.fault, *settings])

    def describe(self, hit: str) -> str:
        """Describe the fault in one line; ``hit`` is the request, event or step that it hit."""
        return self.injected(hit).text

    def injected(self, hit: str) -> Injected:
        """Return the run event saying that this fault was injected at ``hit``."""
        steps = f"step {self.step}"
        if self.span:
            back = self.fault == "time-travel"
            steps += f" back to {self.step - self.span}" if back else f" to {self.step + self.span}"
        effect = FAULTS[self.fault].effect.rsplit(maxsplit=2)[0]
        return Injected(self.fault, f"({steps}): {effect} `{hit}`")


def parse_point(text: str) -> InjectionPoint:
    """Read a point such as ``crash-after,step=1,verb=create,resource=pods,nth=2``.

    Raises ValueError.
    """
    fault, *settings = (part.strip() for part in text.split(","))
    if fault not in FAULTS:
        hint = suggestion(fault, FAULTS)
        raise ValueError(f"unknown fault {fault!r}; the faults are {', '.join(FAULTS)}{hint}")
    values: dict[str, Any] = {} if fault in _STEP_FAULTS else {"nth": 1}
    for name, _, value in (setting.partition("=") for setting in settings):
        if name not in _FIELDS or not value or (_FIELDS[name] is int and not value.isdecimal()):
            expected = "step=N, verb=VERB, resource=RESOURCE, nth=N, span=N or name=NAME"
            raise ValueError(f"expected {expected}, not {name}={value} in {text!r}")
        values[name] = _FIELDS[name](value)
    needed = ("step",) if fault in _STEP_FAULTS else ("step", "verb", "resource")
    if missing := [name for name in needed if name not in values]:
        raise ValueError(f"{text!r} needs {missing[0]}=…")
    if values.get("resource") == STAND_IN and fault not in _STAND_IN_FAULTS:
        raise ValueError(
            "a call to a stand-in server supports only the faults "
            f"{', '.join(_STAND_IN_FAULTS)}, not {fault}"
        )
    if values.get("nth") == 0 and fault not in _STEP_FAULTS:
        raise ValueError(f"nth counts from 1 in {text!r}")
    if fault == "time-travel" and not 0 < values.get("span", 0) <= values["step"]:
        raise ValueError(f"{text!r} needs span=N, with N from 1 up to the value of step=")
    return InjectionPoint(fault, **values)


def find_points(
    fault_free: OperatorRecord, steps: int, kinds: Collection[str]
) -> tuple[list[InjectionPoint], int]:
    """Return the injection points worth a run, and the number of points pruned as redundant.

    Only the faults named in ``kinds`` are considered, and the list alternates between them.
    """
    candidates = [
        *_request_and_event_points(fault_free, steps),
        *((point, True) for point in _step_points(steps)),
    ]
    candidates = [(point, is_useful) for point, is_useful in candidates if point.fault in kinds]
    counts: Counter[str] = Counter()

    def index_within_fault(point: InjectionPoint) -> int:
        counts[point.fault] += 1
        return counts[point.fault]

    # Little goes wrong before the user has done anything: that comes last. The order of concurrent
    # requests must not matter, or a number would mean another point next time.
    useful = sorted(
        (point for point, is_useful in candidates if is_useful),
        key=lambda point: (not point.step, _RANK[point.fault], point),
    )
    return sorted(useful, key=index_within_fault), len(candidates) - len(useful)


def random_points(seed: int, possible: Sequence[InjectionPoint]) -> tuple[InjectionPoint, ...]:
    """Pick up to four random faults for a run; each kind of fault is equally likely."""
    # The string is part of the seed: a saved --seed keeps its faults.
    rng = Random(f"{seed}/mishaps")
    counts = Counter(point.fault for point in possible)
    weights = [1 / counts[point.fault] for point in possible]
    points = (
        rng.choices(possible, weights, k=rng.randint(1, _FAULTS_PER_RUN_MAX)) if possible else ()
    )
    return tuple(sorted(dict.fromkeys(points), key=lambda point: point.step))


def _step_points(steps: int) -> Iterator[InjectionPoint]:
    """Yield the faults that apply to whole steps, rather than to one request or watch event."""
    for step in range(1, steps + 1):
        yield InjectionPoint("kill:master", step)
        yield from (
            InjectionPoint("kill:operator", step, span=span)
            for span in (0, 1)
            if step + span <= steps
        )
        yield from (
            InjectionPoint("time-travel", step, span=span) for span in (1, 2) if span <= step
        )


def _request_and_event_points(
    record: OperatorRecord, steps: int
) -> Iterator[tuple[InjectionPoint, bool]]:
    """Yield the points at requests and watch events, each with whether it can reach a new state.

    A crashed operator keeps only what is stored, so two crashes are equivalent if nothing was
    stored between them. Delaying a write past a step is useless if the step changes nothing that
    the operator could have read.
    """
    changed = {
        (step, event.key.resource) for _, step, event in record.moments if isinstance(event, Change)
    }
    unclaimed = {change.revision for change in record.changes}
    counts: Counter[tuple[int, str, str]] = Counter()
    seen_resources: set[str] = set()
    last_write: tuple[int, int] | None = None  # Its step and revision.
    # A timer's requests long after the last change come when other runs have ended.
    last_s = max(
        moment.at_s
        for moment in record.moments
        if moment.step <= steps and not isinstance(moment.what, Traced)
    )
    for at_s, step, line in record.moments:
        if at_s > last_s + _AFTER_LAST_CHANGE_S:
            continue
        if not isinstance(line, Traced) or line.resource in ("", *NOISE) or step > steps:
            continue
        counter_key = (step, "event" if line.event else line.verb, line.resource)
        if not line.event or line.event in EVENTS:
            counts[counter_key] += 1
        seen_resources.add(line.resource.partition("/")[0])
        point = partial(
            InjectionPoint,
            step=step,
            verb=line.verb,
            resource=line.resource,
            nth=counts[counter_key],
        )
        is_first = counts[counter_key] == 1
        if line.resource == STAND_IN:
            has_effect = line.verb not in ("GET", "HEAD")
            for fault in ("crash-before", "crash-after", "api-lose-answer"):
                yield point(fault), has_effect
            yield point("api-status:500"), True
            yield point("api-status:429"), is_first and line.verb != "EXEC"
            if has_effect:
                last_write = None
        elif line.event in EVENTS:
            spans = (0, 1) if step < steps else (0,)
            for span in spans:
                yield point("api-hold-event", span=span), True
                yield point("api-expire-watch", span=span), is_first
            yield point("api-cut-watch"), is_first
        elif is_write(line):
            stored = line.code < 300 and (line.version in unclaimed or "delete" in line.verb)
            unclaimed.discard(line.version)
            yield point("crash-before"), stored and last_write != (step, line.version - 1)
            yield point("crash-after"), stored
            yield point("api-lose-answer"), stored
            yield point("api-status:500"), True
            yield point("api-status:429"), is_first
            if line.verb in ("update", "patch"):
                yield point("conflict"), True
            races_next_step = any((step + 1, resource) in changed for resource in seen_resources)
            yield point("api-delay", span=1 if step < steps else 0), races_next_step
            if stored:
                last_write = (step, line.version)
        elif not line.event:
            yield point("api-status:500"), True
