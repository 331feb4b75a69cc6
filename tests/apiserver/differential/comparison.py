"""Sends the same sequences to two API servers, and finds where their answers differ."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import httpx
import orjson

from kube_actors.api import Object
from tests.apiserver.differential.sequences import Step, draw_sequence, with_change
from tests.apiserver.differential.subjects import Subject
from tests.apiserver.recorded.asking import furnish
from tests.apiserver.recorded.histories import define_shapes
from tests.apiserver.recorded.requests import MERGE

# What each server draws, counts or reads from its clock.
_OWN_VALUES = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
    r"|20\d\d-\d\d-\d\dT[\d:.]+Z"
    r'|(?<="resourceVersion":")\d+'
    r'|(?<="clusterIP":")[\d.]+|(?<="clusterIPs":\[")[\d.]+'
    r'|(?<=odePort":)\d+'
    r"|(?<=kube-api-access-)\w{5}"
)
_GENERATED = re.compile(r"(?<=s\d{9}-)[a-z0-9]{5}\b")
_ABSENT = "(absent)"


def _patterns(name: str) -> re.Pattern[str]:
    lines = Path(__file__).with_name(name).read_text().splitlines()
    return re.compile("|".join(f"(?:{line})" for line in lines if line and line[0] != "#"))


_KNOWN_IN_RESPONSES = _patterns("known_in_responses.txt")
_KNOWN_IN_STATE = _patterns("known_in_state.txt")


def _comparable(value: Any) -> Any:
    text = _GENERATED.sub("0", _OWN_VALUES.sub("0", orjson.dumps(value).decode()))
    return orjson.loads(text)


def _comparable_object(obj: Object) -> Object:
    """Key the managed fields by their manager, since their order depends on the clock."""
    obj = _comparable(obj)
    if entries := obj.get("metadata", {}).get("managedFields"):
        obj["metadata"]["managedFields"] = {
            f"{each.pop('manager')}/{each.pop('operation')}/{each.pop('subresource', '')}": each
            for each in entries
        }
    if "items" in obj:
        items = map(_comparable_object, obj["items"] or ())
        obj["items"] = sorted(
            items, key=lambda item: orjson.dumps(item, option=orjson.OPT_SORT_KEYS)
        )
    return obj


def _outcome(response: httpx.Response) -> Object:
    """Return what is compared of a response. Of an error, that is not the wording."""
    outcome = {"code": response.status_code}
    warnings = sorted(_comparable(response.headers.get_list("warning")))
    is_json = "json" in response.headers["content-type"]
    body = response.json() if is_json else {"reason": response.reason_phrase.replace(" ", "")}
    if response.is_error:
        causes = (body.get("details") or {}).get("causes") or ()
        fields = sorted({f"{each.get('field')} {each.get('reason')}" for each in causes})
        return outcome | {"reason": body.get("reason"), "causes": fields}
    return outcome | {"warnings": " | ".join(warnings), "body": _comparable_object(body)}


def differences(real: Any, ours: Any, path: str = "") -> Iterator[str]:
    """Yield each place at which two JSON values differ, with both values."""
    if isinstance(real, dict) and isinstance(ours, dict):
        for key in real | ours:
            yield from differences(real.get(key, _ABSENT), ours.get(key, _ABSENT), f"{path}.{key}")
    elif isinstance(real, list) and isinstance(ours, list) and len(real) == len(ours):
        for index, pair in enumerate(zip(real, ours, strict=True)):
            yield from differences(*pair, f"{path}.{index}")
    elif real != ours:
        yield f"{path[1:]}: real {str(real)[:300]}, ours {str(ours)[:300]}"


def _outcome_differences(real: Object, ours: Object) -> list[str]:
    if real.get("code") != ours.get("code"):  # All else differs too.
        return [f"code: real {_summary(real)}, ours {_summary(ours)}"]
    if "causes" in real and "causes" in ours:
        fewer, more = sorted((set(real["causes"]), set(ours["causes"])), key=len)
        # Both name the same errors in a 422, and one adds some: a known difference.
        if fewer and fewer <= more and real["code"] == 422:
            return []
        real, ours = (each | {"causes": " | ".join(each["causes"])} for each in (real, ours))
    return list(differences(real, ours))


def _summary(outcome: Object) -> str:
    return " ".join((str(outcome["code"]), *outcome.get("causes", ())))


def _without_extra_events(events: list[Object]) -> list[Object]:
    """Remove the kinds of events that only Kubernetes sends, which docs/differences.md names."""
    kept: list[Object] = []
    for event in events:
        if kept and event["type"] == "MODIFIED" and event["object"] == kept[-1]["object"]:
            continue
        ends_grace_period = len(kept) > 1 and _grace_s(kept[-2]) and _grace_s(kept[-1]) == 0
        if event["type"] == "DELETED" and ends_grace_period and not _finalizers(kept[-1]):
            kept.pop()
        kept.append(event)
    return kept


def _grace_s(event: Object) -> int | None:
    return event["object"]["metadata"].get("deletionGracePeriodSeconds")


def _finalizers(event: Object) -> list[str]:
    return event["object"]["metadata"].get("finalizers", [])


def _watch_outcome(events: list[Object]) -> Object:
    types = " ".join(each["type"] for each in events)
    return {"types": types, "objects": [each["object"] for each in events]}


async def _send(client: httpx.AsyncClient, base: str, name: str, step: Step) -> Object:
    body = step.body
    if step.verb == "replace":
        stored = await client.get(f"{base}/{name}")
        if stored.is_error:
            return _outcome(stored)
        body = with_change(stored.json(), step.change)
    content = b"" if body is None else orjson.dumps(body)
    options = {"content": content, "params": step.query, "headers": {"content-type": step.media}}
    try:
        return _outcome(await client.request(step.method, base + step.path, **options))
    except httpx.RemoteProtocolError:
        return {"code": "panic"}


async def _events(client: httpx.AsyncClient, base: str, version: str) -> list[Object]:
    query = {"watch": "true", "resourceVersion": version, "timeoutSeconds": "1"}
    lines = (await client.get(base, params=query)).content.splitlines()
    return [orjson.loads(line) for line in lines]


def _events_about(name: str, events: Sequence[Object]) -> list[Object]:
    own = [e for e in events if e["type"] == "ERROR" or e["object"]["metadata"]["name"] == name]
    return [each | {"object": _comparable_object(each["object"])} for each in own]


async def _remove_all(client: httpx.AsyncClient, base: str) -> None:
    """Delete what a sequence left, so that no quota, policy or port affects the next ones."""
    release = orjson.dumps({"metadata": {"finalizers": None}})
    for obj in (await client.get(base, params={"labelSelector": "sequence"})).json()["items"]:
        path = f"{base}/{obj['metadata']['name']}"
        await client.patch(path, content=release, headers={"content-type": MERGE})
        await client.delete(path, params={"gracePeriodSeconds": "0"})


class Played(NamedTuple):
    """The outcome of each step of a sequence, and the watch events of its object."""

    outcomes: list[Object]
    events: list[Object]


async def prepare(client: httpx.AsyncClient) -> None:
    """Create the default ServiceAccount and the CRDs that the differential tests need."""
    await client.delete("/apis/storage.k8s.io/v1/storageclasses/standard")  # Only ours has one.
    await furnish(client)
    await define_shapes(client)


async def play(client: httpx.AsyncClient, subject: Subject, seeds: range) -> list[Played]:
    """Send each seed's sequence to one server."""
    base, outcomes = subject.collection, {}
    version = (await client.get(base)).json()["metadata"]["resourceVersion"]
    for seed in seeds:
        name, steps = subject.object_of(seed)["metadata"]["name"], draw_sequence(subject, seed)
        outcomes[name] = [await _send(client, base, name, step) for step in steps]
        await _remove_all(client, base)
    events = await _events(client, base, version)
    return [Played(each, _events_about(name, events)) for name, each in outcomes.items()]


def first_unknown_difference(subject: Subject, seed: int, real: Played, ours: Played) -> str | None:
    """Describe the first difference between the two servers that is not listed as known.

    The comparison ends early once a known difference leaves them in different states.
    """
    steps = [*draw_sequence(subject, seed), "watch"]
    real_outcomes = [*real.outcomes, _watch_outcome(_without_extra_events(real.events))]
    our_outcomes = [*ours.outcomes, _watch_outcome(ours.events)]
    for number, (step, *both) in enumerate(zip(steps, real_outcomes, our_outcomes, strict=True)):
        request = f"{subject.kind}: {step}"
        lines = [f"{request} -> {each}" for each in _outcome_differences(*both)]
        lines = [line for line in lines if not _KNOWN_IN_RESPONSES.search(line)]
        if any(map(_KNOWN_IN_STATE.search, lines)):
            return None
        if lines:
            return f"{lines[0]} (seed {seed}, step {number})"
        if _KNOWN_IN_STATE.search(f"{request} -> both {both[0].get('code')}"):
            return None
    return None
