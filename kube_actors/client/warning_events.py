"""The Warning Events that may explain why an object has not met a condition."""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import Object, StatusError, UnknownKind
from kube_actors.client.targets import ObjectTarget
from kube_actors.client.verbs import Verbs

_SHOWN_MAX, _READS_MAX = 3, 50


def describe_warnings(
    target: ObjectTarget,
    obj: Object | None,
    events: Iterable[Object],
    known: Mapping[str, Object],
    said: str,
) -> str:
    """Quote the latest warnings of an object, and then of what it owns, each after a "; ".

    For an object that does not exist, these are the warnings that name it, such as that of an owner
    which could not create it. ``known`` has objects by UID, whose owner references are followed. A
    message that is part of ``said`` is left out.
    """
    own: dict[str, str] = {}
    others: dict[str, str] = {}
    for event in _latest_first(events):
        about, message = event["involvedObject"], event.get("message", "")
        if event.get("type") != "Warning" or (message and message in said):
            continue
        text = f"Warning {event.get('reason', '')} on {about.get('kind')} {about.get('name')}"
        if obj is None:
            is_near = target.scope in (None, about.get("namespace") or target.scope)
            if is_near and target.is_one and target.name in re.findall(r"[\w.-]*\w", message):
                others.setdefault(message, text)
        elif _is_about(about, obj):
            own.setdefault(message, text)
        elif obj["metadata"].get("uid") in _owners(about.get("uid", ""), known):
            others.setdefault(message, text)
    # The object's own warnings must not crowd out those of its children, which may be their cause.
    shown = [*own.items()][:_SHOWN_MAX] + [*others.items()][:_SHOWN_MAX]
    return "".join(f"; {text}: {message}" for message, text in shown)


def _latest_first(events: Iterable[Object]) -> list[Object]:
    # Timestamps have whole seconds. A repeated Event is written again, and gets a new version.
    def version(event: Object) -> tuple[int, str]:
        text = event["metadata"].get("resourceVersion", "")
        return len(text), text

    return sorted(events, key=version, reverse=True)


def _is_about(about: Object, obj: Object) -> bool:
    metadata = obj["metadata"]
    if about.get("uid", about.get("name")) != about.get("name"):  # A kubelet gives its node's name.
        return bool(about["uid"] == metadata.get("uid"))
    place = obj.get("kind"), metadata.get("namespace"), metadata["name"]
    return (about.get("kind"), about.get("namespace") or None, about.get("name")) == place


def _references(obj: Object | None) -> list[Object]:
    return list(obj["metadata"].get("ownerReferences") or ()) if obj else []


def _owners(uid: str, known: Mapping[str, Object]) -> list[str]:
    """Return an object's UID, and those of its direct and indirect owners."""
    found = [uid]
    for each in found:
        found += {owner["uid"] for owner in _references(known.get(each))} - set(found)
    return found


async def fetch_warnings(
    client: Verbs, target: ObjectTarget, obj: Object | None, said: str, timeout_s: float
) -> str:
    """Read what ``describe_warnings`` needs, as far as time and the client's rights allow."""
    events: list[Object] = []
    known: dict[str, Object] = {}
    place = obj["metadata"].get("namespace") if obj else target.scope
    with suppress(StatusError, ActorError), anyio.move_on_after(timeout_s):
        events = (await client.list_all("events", place, field_selector="type=Warning"))["items"]
        # A stack, so that the owners of the latest warning's object are read first.
        unread = [event["involvedObject"] for event in _latest_first(events)][::-1] if obj else []
        seen = {obj["metadata"].get("uid") if obj else None, None}
        while unread and len(seen) < _READS_MAX:
            if (about := unread.pop()).get("uid") not in seen:
                seen.add(about["uid"])
                with suppress(StatusError, UnknownKind, ValueError):
                    kind = await client.kind_of({"apiVersion": "v1", **about})
                    found = await client.get(kind, about.get("name", ""), about.get("namespace"))
                    known[found["metadata"]["uid"]] = found
                    inside = {"namespace": about.get("namespace")}
                    unread += [owner | inside for owner in _references(found)]
    return describe_warnings(target, obj, events, known, said)
