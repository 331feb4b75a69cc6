"""What a server is asked about an object: to take it with one thing changed, in every way there is.

The same code asks a real kube-apiserver, whose answers are kept, and ours.
"""

import lzma
import re
from collections.abc import Awaitable, Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import orjson
import yaml

from kube_actors.api import Object
from tests.apiserver.rules.table import collection
from tests.apiserver.world import Answered

FOLDER = Path(__file__).parent
ANSWERS = FOLDER / "answers.json.xz"

Ask = Callable[..., Awaitable[Answered]]
Question = tuple[str, list[str | int], Any]
"""``create``, ``update`` or ``status``; a place in the object; its new value, None for none."""

# What each server draws or counts for itself.
_OWN = {"uid", "resourceVersion", "creationTimestamp", "managedFields", "lastPhaseTransitionTime"}
_OWN |= {"clusterIP", "clusterIPs", "nodePort", "healthCheckNodePort", "lastTransitionTime"}


def objects() -> dict[str, Object]:
    """Return the valid objects by their names."""
    every = yaml.load_all((FOLDER / "objects.yaml").read_text(), yaml.CSafeLoader)
    return {each["metadata"]["name"]: each for each in every}


@cache
def recording(path: Path) -> Any:
    """Return the content of a compressed JSON file, which callers share."""
    return orjson.loads(lzma.decompress(path.read_bytes()))


def recorded(name: str) -> list[tuple[Question, list[str]]]:
    """Return what was asked about an object, each with what kube-apiserver said."""
    return recording(ANSWERS)[name]


def spelled(name: str, question: Question) -> str:
    """Write a question in one line; of a long value only its beginning."""
    way, place, value = question
    return f"{name} {way} {'.'.join(map(str, place))}={orjson.dumps(value).decode()[:24]}"


async def answers(ask: Ask, valid: Object, questions: list[Question]) -> list[list[str]]:
    """Store the object, and ask each question as a dry run; an answer is some lines."""
    fresh = {key: value for key, value in valid.items() if key != "status"}
    await ask(
        "POST", "/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": "default"}}
    )
    created = await ask("POST", collection(valid), _changed(fresh, ["metadata", "name"], "stored"))
    assert created.status == 201, created.body
    path, stored = f"{collection(valid)}/stored", created.body
    ways = {
        "create": ("POST", collection(valid), fresh),
        "update": ("PUT", path, stored),
        "status": ("PUT", f"{path}/status", {**stored, "status": valid.get("status")}),
    }
    found = []
    for way, place, value in questions:
        method, where, body = ways[way]
        body = _changed(body, place, value)
        found.append(_lines(body, await ask(method, where, body, query={"dryRun": "All"})))
    await ask("DELETE", path)
    return found


def _changed(body: Object, place: list[str | int], value: Any) -> Object:
    body = tree = orjson.loads(orjson.dumps(body))
    if not place:
        return body
    for step in place[:-1]:
        tree = tree[step] if isinstance(step, int) else tree.setdefault(step, {})
    if value is None:
        tree.pop(place[-1], None)
    else:
        tree[place[-1]] = value
    return body


def _lines(asked: Object, got: Answered) -> list[str]:
    """Say why it was refused; else what was made otherwise than asked, and what was warned of."""
    if got.status >= 300:
        causes = (got.body.get("details") or {}).get("causes") or ()
        told = {f"{each.get('field')}: {_plain(each['message'])}" for each in causes}
        return [str(got.status), *sorted(told or {got.body["message"]})]
    before, after = set(_leaves(asked, "")), set(_leaves(got.body, ""))
    lines = [*(f"+{each}" for each in after - before), *(f"-{each}" for each in before - after)]
    lines += (f"warning: {each}" for each in got.warnings)
    uid = got.body["metadata"]["uid"]
    return ["taken", *sorted(line.replace(uid, "<UID>") for line in lines)]


def _plain(message: str) -> str:
    """Leave out where Go prints its inner structs: as the wrong value, and as a difference."""
    return re.sub(r"value: (null|[\[{].*[\]}])(?=: |$)", "value: …", message.partition("\n")[0])


def _leaves(tree: Any, path: str) -> Iterator[str]:
    if isinstance(tree, dict) and tree:
        for key, value in tree.items():
            if key not in _OWN:
                yield from _leaves(value, f"{path}.{key}")
    elif isinstance(tree, list):
        for index, value in enumerate(tree):
            yield from _leaves(value, f"{path}[{index}]")
    elif tree is not None:
        yield f"{path}={orjson.dumps(tree).decode()}"
