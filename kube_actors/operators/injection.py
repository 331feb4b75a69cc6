"""Makes mishaps happen: as rules at the API's door, and by ending the operator or a master."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.debug import KINDS, FaultRule, Traced
from kube_actors.operators.ledger import Ledger
from kube_actors.operators.lives import Lives
from kube_actors.operators.mishaps import Mishap
from kube_actors.operators.record import key_of
from kube_actors.operators.runners import Stage

_HOLD = FaultRule("hold-event", delay_s=0)
_RULES: Mapping[str, tuple[FaultRule, ...]] = {
    "crash-before": (FaultRule("lose-request"),),
    "crash-after": (FaultRule("lose-answer"),),
    "lost-answer": (FaultRule("lose-answer"),),
    "error": (FaultRule("status", code=500),),
    "busy": (FaultRule("status", code=429, retry_after_s=1),),
    "conflict": (FaultRule("delay", delay_s=0),),
    "overtaken": (FaultRule("delay", delay_s=0),),
    "late": (_HOLD,),
    "blind": (_HOLD, FaultRule("expire-watch")),
    "cut": (FaultRule("cut-watch"),),
}


class Injection:
    """One run's; ``begin`` and ``end`` frame every step."""

    def __init__(
        self, mishaps: Sequence[Mishap], stage: Stage, lives: Lives, ledger: Ledger
    ) -> None:
        self._mishaps, self._cluster, self._lives, self._ledger = (
            mishaps,
            stage.cluster,
            lives,
            ledger,
        )
        self._tasks = stage.tasks
        self._by_rule: dict[str, Mishap] = {}
        self._lasting: list[tuple[int, Callable[[], None]]] = []
        self._revisions: dict[int, int] = {}
        self._step = ""
        self.happened: set[int] = set()

    def hear(self, line: Traced) -> None:
        """Note what a rule has struck; a crash comes before the operator can hear of it."""
        if mishap := self._by_rule.get(line.rule):
            self._struck(mishap, evolve(line, event="event of" * KINDS[line.fault].of_events).about)
            if mishap.kind.startswith("crash"):
                self._lives.kill()
            elif mishap.kind == "conflict":
                self._tasks.start_soon(self._touch, line)

    async def _touch(self, line: Traced) -> None:
        """Make a true conflict: an operator may count on the event that comes with one."""
        group, resource, namespace, name = key_of(line)
        with suppress(ActorError, StatusError):
            for value in ("touched", None):
                patch = {"metadata": {"annotations": {"kube-actors.dev/conflict": value}}}
                kind = f"{resource}.{group}".rstrip(".")
                await self._cluster.client.patch(kind, name, patch, namespace or None)
        book = self._cluster.app.faults
        book.heal(book.standing.keys() & {line.rule})

    def begin(self, step: str) -> None:
        """Arm what belongs to the step that the user is about to take."""
        self._step = step
        for mishap in self._now("away"):
            self._struck(mishap, step)
            self._lives.away += 1
            self._lives.kill()
            self._lasting.append((mishap.step + mishap.span, self._come_back))
        for mishap in self._now(*_RULES):
            aimed = partial(evolve, verbs=(mishap.verb,), resources=(mishap.resource,), times=1)
            rules = (aimed(rule, after=mishap.nth - 1) for rule in _RULES[mishap.kind])
            added = self._cluster.faults.add(*rules)
            self._by_rule[added.names[0]] = mishap
            if not _RULES[mishap.kind][0].delay_s:
                self._lasting.append((mishap.step + mishap.span, added.heal))

    def taken(self) -> None:
        """The user has had his answer, and the operator is about to act."""
        for mishap in self._now("master"):
            self._struck(mishap, self._step)
            master = f"master/{self._cluster.health.leader or 1}"
            self._cluster.faults.kill(master)
            self._cluster.faults.revive(master)

    def end(self) -> bool:
        """Let go what was held for this step; say whether that may have stirred anything."""
        step = self._ledger.step
        self._revisions[step] = self._ledger.revision
        stirred = self.release(step)
        for mishap in self._now("time-travel"):
            self._struck(mishap, self._step)
            stale = FaultRule("stale-read", revision=self._revisions[step - mishap.span])
            self._lasting.append((step, self._cluster.faults.add(stale).heal))
            self._lives.kill()
            stirred = True
        return stirred

    def release(self, step: float) -> bool:
        """End what lasts no longer than ``step``; say whether there was any."""
        over = [end for until, end in self._lasting if until <= step]
        self._lasting = [each for each in self._lasting if each[0] > step]
        for end in over:
            end()
        return bool(over)

    def _come_back(self) -> None:
        self._lives.away -= 1

    def _now(self, *kinds: str) -> list[Mishap]:
        return [m for m in self._mishaps if m.step == self._ledger.step and m.kind in kinds]

    def _struck(self, mishap: Mishap, hit: str) -> None:
        self.happened.add(self._mishaps.index(mishap))
        self._lives.excused += 3
        self._ledger.remark("fault", mishap.told(hit))
