"""Plan the faults to inject into a watch's events, and carry the plan out."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob
from kube_actors.api import BUILTIN, errors
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.faults.injector import metadata_in, subject_of
from kube_actors.apiserver.faults.responses import INJECTED
from kube_actors.apiserver.faults.rule_set import ActiveRule, FaultRuleSet, Subject
from kube_actors.apiserver.request import Request
from kube_actors.apiserver.target import parse_target
from kube_actors.client import INITIAL_EVENTS_END, WatchEvent
from kube_actors.faults import EVENTS, FaultRule

_EXPIRED = errors.expired(f"too old resource version ({INJECTED})")


@frozen
class Step:
    """One step in sending a watch's events with faults injected: pause, send, perhaps close.

    ``held`` is the fault rule, if any, whose delay must pass before ``events`` are sent. If
    ``ends`` is true, the watch ends afterwards. If ``cut`` is true, the connection is aborted in
    the middle of the events.
    """

    events: tuple[WatchEvent, ...]
    held: ActiveRule | None = None
    ends: bool = False
    cut: bool = False


def watched(request: Request, user: str) -> Subject:
    """Return the attributes of a watch request that fault rules are matched against."""
    target = parse_target(BUILTIN, request.method, request.path, watching=True)
    return subject_of(request, user, target, name="", labels=None)


def plan(book: FaultRuleSet, watch: Subject, events: Sequence[WatchEvent]) -> list[Step]:
    """Return the steps in which to send a watch's events, with the matching faults injected.

    ``book`` holds the fault rules. If none applies, a single step sends all events.
    """
    if not any(each.of_events for each in book.standing.values()):
        return [Step(tuple(events))]
    steps: list[Step] = []
    ready: list[WatchEvent] = []
    held: ActiveRule | None = None
    subjects = [_about(watch, event) for event in events]
    last_of = {(each.namespace, each.name): each for each in subjects}
    for event, subject in zip(events, subjects, strict=True):
        copies = 1
        possible = partial(_possible, event, last_of[subject.namespace, subject.name] is subject)
        for standing in book.triggered(subject, possible, of_events=True):
            match standing.rule.fault:
                case "hold-event":
                    steps.append(Step(tuple(ready), held))
                    ready, held = [], standing
                case "drop-event" | "drop-bookmark" | "coalesce-event":
                    copies = 0
                    break
                case "repeat-event":
                    copies += 1
                case "end-watch":
                    return [*steps, Step(tuple(ready), held, ends=True)]
                case "cut-watch":
                    last = Step((event,), ends=True, cut=True)
                    return [*steps, Step(tuple(ready), held), last]
                case "expire-watch":
                    gone = WatchEvent("ERROR", Blob(orjson.dumps(_EXPIRED.status())), 0)
                    return [*steps, Step((*ready, gone), held, ends=True)]
        ready += [event] * copies
    return [*steps, Step(tuple(ready), held)]


async def send_events(
    book: FaultRuleSet,
    cache: WatchCache,
    watch: Subject,
    events: Sequence[WatchEvent],
    send: Callable[[Step], Awaitable[None]],
) -> bool:
    """Send a watch's events through ``send`` with faults injected; return whether it must end."""
    for step in plan(book, watch, events):
        if step.held is not None:
            await step.held.hold()
        await send(step)
        _trace(book, cache, watch, () if step.cut else step.events)
        if step.ends:
            return True
    return False


def _trace(
    book: FaultRuleSet, cache: WatchCache, watch: Subject, events: Sequence[WatchEvent]
) -> None:
    """Report the watch events being sent to the listeners that trace API traffic.

    If an event's object has already changed again, the trace record also has the newer revision.
    """
    for event in events if book.listeners else ():
        subject, newest = _about(watch, event), 0
        if event.type in ("ADDED", "MODIFIED"):
            now = cache.resource(watch.group, watch.resource).get(subject.namespace, subject.name)
            newest = cache.revision if now is None else now.revision
        version = event.resource_version
        newest = newest if newest > version else 0
        book.trace(subject, event=event.type, version=version, newest=newest)


def _possible(event: WatchEvent, last: bool, rule: FaultRule) -> bool:
    if rule.fault == "drop-bookmark":
        # The bookmark that ends the initial events is guaranteed by the API, so never drop it.
        return event.type == "BOOKMARK" and INITIAL_EVENTS_END.encode() not in bytes(event.object)
    if rule.fault == "coalesce-event" and (last or event.type != "MODIFIED"):
        return False
    return event.type in (rule.events or EVENTS)


def _about(watch: Subject, event: WatchEvent) -> Subject:
    metadata = metadata_in(bytes(event.object))
    return attrs.evolve(
        watch,
        namespace=metadata.get("namespace", ""),
        name=metadata.get("name", ""),
        labels=metadata.get("labels") or {},
        revision=event.resource_version,
    )
