"""Sends the same sequences to two API servers, and finds where their answers differ."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import httpx
import orjson

from kube_actors.api import Object
from tests.apiserver.differential.sequences import Step, draw_sequence, with_change
from tests.apiserver.recorded.requests import MERGE
from tests.apiserver.rules.table import collection

# What each server draws, counts or reads from its clock.
_OWN_VALUES = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
    r"|20\d\d-\d\d-\d\dT[\d:.]+Z"
    r'|(?<="resourceVersion":")\d+'
    r'|(?<="clusterIP":")[\d.]+|(?<="clusterIPs":\[")[\d.]+'
    r'|(?<=odePort":)\d+'
)
_GENERATED = re.compile(r"(?<=s\d{9}-)[a-z0-9]{5}\b")
_ABSENT = "(absent)"
_KNOWN_LINES = Path(__file__).with_name("known.txt").read_text().splitlines()
_KNOWN = re.compile("|".join(line for line in _KNOWN_LINES if line and line[0] != "#"))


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
    body = response.json()
    if response.is_error:
        causes = (body.get("details") or {}).get("causes") or ()
        fields = sorted({f"{each.get('field')} {each.get('reason')}" for each in causes})
        return outcome | {"reason": body.get("reason"), "causes": " | ".join(fields)}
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


def _first_unknown(subject: str, real: Object, ours: Object) -> str:
    if real.get("code") != ours.get("code"):  # All else differs too.
        real, ours = {"code": real["code"]}, {"code": ours["code"]}
    lines = (f"{subject} -> {each}" for each in differences(real, ours))
    return next((line for line in lines if not _KNOWN.search(line)), "")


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


def _events_about(name: str, events: Sequence[Object]) -> Object:
    own = [e for e in events if e["type"] == "ERROR" or e["object"]["metadata"]["name"] == name]
    types = " ".join(each["type"] for each in own)
    return {"types": types, "objects": [_comparable_object(each["object"]) for each in own]}


async def _remove_all(client: httpx.AsyncClient, base: str) -> None:
    """Delete what the sequences left, so that no quota, policy or port affects the next ones."""
    release = orjson.dumps({"metadata": {"finalizers": None}})
    for obj in (await client.get(base)).json()["items"]:
        if re.match(r"s\d{9}", name := obj["metadata"]["name"]):
            await client.patch(f"{base}/{name}", content=release, headers={"content-type": MERGE})
            await client.delete(f"{base}/{name}", params={"gracePeriodSeconds": "0"})


async def compare(
    real: httpx.AsyncClient, ours: httpx.AsyncClient, valid: Object, seeds: range
) -> list[str]:
    """Return the first unknown difference of each seed's sequence about an object like ``valid``.

    A sequence ends there, or at a known difference in the status code, after which the two servers
    may have different states.
    """
    base, clients = collection(valid), (real, ours)
    versions = [(await each.get(base)).json()["metadata"]["resourceVersion"] for each in clients]
    found, alike = [], {}
    for seed in seeds:
        name = f"s{seed % 10**9:09}"
        for number, step in enumerate(draw_sequence(valid, name, seed)):
            outcomes = [await _send(each, base, name, step) for each in clients]
            unknown = _first_unknown(f"{valid['kind']}: {step}", *outcomes)
            if unknown:
                found.append(f"{unknown} (seed {seed}, step {number})")
            if unknown or outcomes[0]["code"] != outcomes[1]["code"]:
                break
        else:
            alike[name] = seed
        for each in clients:
            await _remove_all(each, base)
    events = [await _events(each, base, at) for each, at in zip(clients, versions, strict=True)]
    for name, seed in alike.items():
        both = [_events_about(name, each) for each in events]
        if unknown := _first_unknown(f"{valid['kind']}: watch", *both):
            found.append(f"{unknown} (seed {seed})")
    return found
