"""The active fault injection rules, and matching them against requests and watch events.

Matching is pure, given a clock; only ``hold`` waits.
"""

from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from random import Random
from typing import Any

import anyio
import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, StatusError
from kube_actors.api.selectors import LabelSelector, parse_label_selector
from kube_actors.apiserver.cache import ResourceCache
from kube_actors.apiserver.request import Request, User
from kube_actors.faults import KINDS, ApiFaults, FaultHit, FaultRule, StandingRule, Traced

HITS_MAX = 1000
"""The number of recent hits kept across all rules; each rule also counts its own."""


@frozen
class Subject:
    """The attributes of a request or a watch event that fault rules match.

    ``resource`` includes the subresource after a slash; ``labels`` is None if no object is known.
    ``revision`` is the store's at that moment.
    """

    user: str
    user_agent: str
    address: str
    verb: str
    group: str
    resource: str
    namespace: str
    name: str
    labels: Mapping[str, str] | None = None
    revision: int = 0
    certificate: str = ""


@frozen
class Intercepted:
    """A request for a resource, before its execution, and the stored ``objects`` of its kind."""

    subject: Subject
    request: Request
    user: User
    objects: ResourceCache
    delay_response: Callable[[float], None]


Possible = Callable[[FaultRule], bool]
"""Checks whether a rule's fault applies to the request or event; if not, it is not counted."""


class ActiveRule:
    """An active fault rule and its counters."""

    def __init__(self, rule: FaultRule, added_s: float, labels: LabelSelector) -> None:
        self.rule = rule
        self.of_events = KINDS[rule.fault].of_events
        self.random = Random(rule.seed)
        self.matched = 0
        self.struck = 0
        self.added_s = added_s
        self.healed = False
        self.on_hit: Callable[[], None] = lambda: None
        self._gate: anyio.Event | None = None
        self._labels = labels

    def triggers(self, subject: Subject, now_s: float, possible: Possible) -> bool:
        """Return whether to inject this rule's fault into a request or watch event, and count it.

        ``subject`` describes the request or event. ``possible`` checks whether the fault can apply
        to it at all.
        """
        rule, since_s = self.rule, now_s - self.added_s
        if since_s < rule.begin_s or (rule.end_s and since_s >= rule.end_s):
            return False
        if subject.revision < rule.begin_revision or 0 < rule.end_revision <= subject.revision:
            return False
        if rule.times and self.struck >= rule.times:
            return False
        if not self._means(subject) or not possible(rule):
            return False
        self.matched += 1
        place = self.matched - rule.after
        if place < 1 or place % rule.every:
            return False
        if rule.probability < 1 and self.random.random() >= rule.probability:
            return False
        self.struck += 1
        self.on_hit()
        return True

    def heal(self) -> None:
        """Deactivate the rule and release everything that it delays."""
        self.healed = True
        if self._gate is not None:
            self._gate.set()

    async def hold(self) -> None:
        """Wait until the rule's delay has passed, or until the rule is removed."""
        rule = self.rule
        wait_s = rule.delay_s + (self.random.random() * rule.jitter_s if rule.jitter_s else 0.0)
        if self._gate is None:
            self._gate = anyio.Event()
        if not self.healed:
            with anyio.move_on_after(wait_s or None):
                await self._gate.wait()

    def _means(self, subject: Subject) -> bool:
        rule = self.rule
        if not (
            _fits(rule.verbs, subject.verb)
            and _fits(rule.resources, subject.resource)
            and _fits(rule.groups, subject.group)
            and _fits(rule.namespaces, subject.namespace)
            and _fits(rule.names, subject.name)
            and _fits(rule.users, subject.user)
            and _fits(rule.user_agents, subject.user_agent)
            and _fits(rule.addresses, subject.address)
            and _fits(rule.certificates, subject.certificate)
        ):
            return False
        if self._labels.empty:
            return True
        return subject.labels is not None and self._labels.matches(subject.labels)


def _fits(patterns: tuple[str, ...], text: str) -> bool:
    return not patterns or any(fnmatchcase(text, pattern) for pattern in patterns)


class FaultRuleSet:
    """The fault rules of one cluster's API servers; ``standing`` holds the active ones.

    ``now`` is a monotonic clock in seconds. ``listeners`` receive a trace of all traffic.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self._clock = now
        self._began_s: float | None = None
        self._numbers = 0
        self._hits: deque[FaultHit] = deque(maxlen=HITS_MAX)
        self.standing: dict[str, ActiveRule] = {}
        self.listeners: list[Callable[[Traced], None]] = []
        self.request_listeners: list[Callable[[Traced, Request, int], None]] = []
        """Get each traced request with its body, and the store's revision when it came."""
        self.interceptor: Callable[[Intercepted], Awaitable[FaultRule | None]] | None = None
        """While there are listeners, may delay each request, and return a fault to inject."""
        self.on_change: Callable[[], None] = lambda: None
        self.definitions: Callable[[], Iterable[Object]] = tuple
        """Returns the cluster's CustomResourceDefinitions."""

    def add(self, *rules: FaultRule) -> tuple[str, ...]:
        """Activate fault rules, and return their names, by which ``heal`` removes them.

        Raises ValueError, and adds none, for a duplicate name, an invalid label selector or a
        filter that can match nothing.
        """
        from kube_actors.apiserver.faults.filters import check_filters

        added: dict[str, ActiveRule] = {}
        for rule in rules:
            if rule.name in self.standing or rule.name in added:
                text = f"the rule {rule.name!r} already exists: heal it first, or use another name"
                raise ValueError(text)
            try:
                labels = parse_label_selector(rule.labels)
            except StatusError as error:
                raise ValueError(f"labels: {error}") from None
            check_filters(rule, self.definitions() if rule.resources else ())
            name = rule.name or self._new_name(rule)
            added[name] = ActiveRule(attrs.evolve(rule, name=name), self.elapsed_s(), labels)
        self.standing.update(added)
        self.on_change()
        return tuple(added)

    def unknown_resources(self, rule: FaultRule) -> list[str]:
        """Return a warning for each of a rule's resources that the API does not serve now."""
        from kube_actors.apiserver.faults.filters import unknown_resources

        return unknown_resources(rule, self.definitions()) if rule.resources else []

    def elapsed_s(self) -> float:
        """Return the seconds since the first rule was added."""
        now_s = self._clock()
        if self._began_s is None:
            self._began_s = now_s
        return now_s - self._began_s

    def _new_name(self, rule: FaultRule) -> str:
        while True:
            self._numbers += 1
            name = f"{rule.fault}-{self._numbers}"
            if name not in self.standing:
                return name

    def heal(self, names: Iterable[str]) -> None:
        """Remove rules by name; raises ValueError, and removes none, if one does not exist."""
        wanted = tuple(dict.fromkeys(names))
        for name in wanted:
            if name not in self.standing:
                there = ", ".join(self.standing) or "none"
                raise ValueError(f"there is no rule {name!r}; the active rules are: {there}")
        for name in wanted:
            self.standing.pop(name).heal()
        if wanted:
            self.on_change()

    def heal_all(self) -> None:
        """Remove all rules; the record of the faults that they injected is kept."""
        self.heal(tuple(self.standing))

    def triggered(
        self, subject: Subject, possible: Possible, *, of_events: bool = False
    ) -> Iterator[ActiveRule]:
        """Yield the fault rules that trigger on a request or watch event, in the order added.

        Rules are evaluated lazily, so later ones never see a request that an earlier one ended.
        """
        for each in tuple(self.standing.values()):
            now_s = self.elapsed_s()
            if each.healed or each.of_events != of_events:
                continue
            if each.triggers(subject, now_s, possible):
                hit = (each.rule.name, each.rule.fault, round(now_s, 3))
                self._hits.append(FaultHit(*hit, **_who_and_what(subject)))
                self.trace(subject, fault=each.rule.fault, rule=each.rule.name)
                yield each

    def trace(self, subject: Subject, request: Request | None = None, **what: Any) -> None:
        """Report a request or watch event to the listeners that trace API traffic.

        The keywords in ``what`` set further fields of the ``Traced`` record.
        """
        if self.listeners:
            line = Traced(at_s=round(self.elapsed_s(), 3), **{**_who_and_what(subject), **what})
            for listener in tuple(self.listeners):
                listener(line)
            if request is not None:
                for request_listener in self.request_listeners:
                    request_listener(line, request, subject.revision)

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """The most recently injected faults, oldest first, including those of removed rules."""
        return tuple(self._hits)

    def describe(self) -> ApiFaults:
        """Return the active rules with their counters, and the recent hits."""
        rules = [StandingRule(s.rule, s.matched, s.struck) for s in self.standing.values()]
        return ApiFaults(tuple(rules), self.hits)


def _who_and_what(subject: Subject) -> dict[str, Any]:
    return attrs.asdict(subject, filter=attrs.filters.exclude("labels", "revision", "certificate"))
