"""Injects an operator test's faults: by API fault rules, or by killing the operator or a master."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.faults import KINDS, ApiRule, FaultRule, Traced
from kube_actors.operators.plan import FAULTS, InjectionPoint
from kube_actors.operators.record.record import STAND_IN, key_of
from kube_actors.operators.run.observer import Observer
from kube_actors.operators.run.supervisor import Supervisor
from kube_actors.operators.runners.protocol import Stage

_RULES: Mapping[str, tuple[FaultRule, ...]] = {
    **{name: (fault.rule,) for name, (fault, _) in FAULTS.items() if isinstance(fault, ApiRule)},
    "crash-before": (FaultRule("lose-request"),),
    "crash-after": (FaultRule("lose-answer"),),
    "conflict": (FaultRule("delay", delay_s=0),),
    "api-expire-watch": (FaultRule("hold-event", delay_s=0), FaultRule("expire-watch")),
}
"""The API rules that carry out each fault; the first one marks the injection point."""


class Injector:
    """Injects the faults of one run.

    For each step of the user, call ``begin`` before it, ``taken`` once the API has acknowledged it,
    and ``end`` after the operator has reacted.
    """

    def __init__(
        self,
        faults: Sequence[InjectionPoint],
        stage: Stage,
        supervisor: Supervisor,
        observer: Observer,
    ) -> None:
        self._faults = faults
        self._cluster = stage.cluster
        self._supervisor = supervisor
        self._observer = observer
        self._tasks = stage.tasks
        self._by_rule: dict[str, InjectionPoint] = {}
        self._pending_heals: list[tuple[int, Callable[[], None]]] = []
        self._revisions: dict[int, int] = {}
        self._step = ""
        self.happened: set[int] = set()
        self._calls_left: dict[InjectionPoint, int] = {}
        if stage.servers:
            stage.servers.stand_ins.fault_at = self._fault_at

    def _fault_at(self, call: Traced) -> str:
        """Count an HTTP or ``exec`` call to a mock server; return the fault that hits it, or ""."""
        armed = [point for point in self._calls_left if point.verb == call.verb]
        for point in armed:
            self._calls_left[point] -= 1
        for point in armed:
            if self._calls_left[point] <= 0:
                del self._calls_left[point]
                self._record_injection(point, call.about)
                if point.fault.startswith("crash"):
                    self._supervisor.kill()
                return point.fault
        return ""

    def on_request(self, line: Traced) -> None:
        """Record a fault that has hit a request or watch event, and carry out its side effects.

        A crash fault kills the operator here, before the operator can see the response.
        """
        if point := self._by_rule.get(line.rule):
            event = "event of" if KINDS[line.fault].of_events else ""
            self._record_injection(point, evolve(line, event=event).about)
            if point.fault.startswith("crash"):
                self._supervisor.kill()
            elif point.fault == "conflict":
                self._tasks.start_soon(self._touch, line)

    async def _touch(self, line: Traced) -> None:
        """Modify an object after an injected 409 Conflict, as a real competing writer would.

        The operator may wait for that write's watch event before it retries.
        """
        group, resource, namespace, name = key_of(line)
        with suppress(ActorError, StatusError):
            for value in ("touched", None):
                patch = {"metadata": {"annotations": {"kube-actors.dev/conflict": value}}}
                kind = f"{resource}.{group}".rstrip(".")
                await self._cluster.client.patch(kind, name, patch, namespace or None)
        rules = self._cluster.app.faults
        rules.heal(rules.standing.keys() & {line.rule})

    def begin(self, step: str) -> None:
        """Arm the faults of the step that the user is about to take; ``step`` describes it."""
        self._step = step
        for point in self._due_points("kill:operator"):
            self._record_injection(point, step)
            self._supervisor.downtime_faults += 1
            self._supervisor.kill()
            self._pending_heals.append((point.step + point.span, self._end_downtime))
        for point in self._due_points(*_RULES):
            if point.resource == STAND_IN:
                self._calls_left[point] = point.nth
                continue
            targeted = partial(evolve, verbs=(point.verb,), resources=(point.resource,), times=1)
            names = (point.name,) if point.name else ()
            rules = (
                targeted(rule, names=names, after=point.nth - 1) for rule in _RULES[point.fault]
            )
            added = self._cluster.app.faults.add(*rules)
            self._by_rule[added[0]] = point
            if not _RULES[point.fault][0].delay_s:
                self._pending_heals.append((point.step + point.span, partial(self._remove, added)))

    def _remove(self, rule_names: tuple[str, ...]) -> None:
        rules = self._cluster.app.faults
        rules.heal(name for name in rule_names if name in rules.standing)

    def taken(self) -> None:
        """Inject ``kill:master`` faults, just after the API has acknowledged the user's step."""
        for point in self._due_points("kill:master"):
            self._record_injection(point, self._step)
            master = f"master/{self._cluster.health.leader or 1}"
            self._cluster.faults.kill(master)
            self._cluster.faults.revive(master)

    def end(self) -> bool:
        """End the faults that expire with this step, and inject its ``time-travel`` faults.

        Returns True if a fault ended or was injected, since the operator may then have more work.
        """
        step = self._observer.step
        self._revisions[step] = self._observer.revision
        changed = self.release(step)
        for point in self._due_points("time-travel"):
            self._record_injection(point, self._step)
            stale = FaultRule("stale-read", revision=self._revisions[step - point.span])
            added = self._cluster.app.faults.add(stale)
            self._pending_heals.append((step, partial(self._remove, added)))
            self._supervisor.kill()
            changed = True
        return changed

    def release(self, step: float) -> bool:
        """Heal the faults that are due to end by test step ``step``; True if there were any."""
        due = [heal for until, heal in self._pending_heals if until <= step]
        self._pending_heals = [(until, heal) for until, heal in self._pending_heals if until > step]
        for heal in due:
            heal()
        return bool(due)

    def _end_downtime(self) -> None:
        self._supervisor.downtime_faults -= 1

    def _due_points(self, *kinds: str) -> list[InjectionPoint]:
        return [
            point
            for point in self._faults
            if point.step == self._observer.step and point.fault in kinds
        ]

    def _record_injection(self, point: InjectionPoint, hit: str) -> None:
        self.happened.add(self._faults.index(point))
        self._observer.remark(point.injected(hit))
