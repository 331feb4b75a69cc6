"""Scenes: what an administrator has made, and what somebody then asks. Each is drawn from a seed.

A subject is a file of choices (see ``tests.support.drawing``): ``fixed`` objects for all its
scenes, those ``given`` in each, and what is ``asked``. ``$n`` is the scene's name and that of its
namespace, ``$i`` the number of the question.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from random import Random
from typing import Any

import anyio
import httpx
import orjson

from kube_actors.api import BUILTIN, Object
from tests.apiserver.recorded.requests import JSON, MERGE, STRATEGIC
from tests.support.drawing import Drawing, choices_in

FOLDER = Path(__file__).parent
SUBJECTS = sorted(path.stem for path in FOLDER.glob("*.yaml"))
PANIC = "it panics"
_CACHES_S = 3
"""kube-apiserver admits and authorizes by caches, and does not say when they have caught up."""
_MASKS = {
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "$uid",
    r"20(?!2[01])\d\d-\d\d-\d\dT[\d:.]+Z": "$time",
    r"kube-api-access-\w{5}": "kube-api-access",
    r"selfType[\w.@]+": "selfType",
    r"(?<=in record \()\d+": "$version",
    r"(10|127)\.96\.\d+\.\d+": "$address",
}
_OF_CHANCE = {"resourceVersion", "managedFields", "nodePort", "healthCheckNodePort", "token"}
_VERBS = {"MERGE": ("PATCH", MERGE), "PATCH": ("PATCH", STRATEGIC)}


def outcomes_of(subject: str) -> Path:
    """Return where it is kept what came of a subject's scenes at kube-apiserver."""
    return FOLDER / "outcomes" / f"{subject}.json.xz"


def scenes(subject: str, seeds: range | None = None) -> tuple[list[Object], dict[str, Object]]:
    """Return the subject's fixed objects, and its scenes by name."""
    choices = choices_in(FOLDER / f"{subject}.yaml")
    found = {}
    for seed in seeds or range(choices["scenes"]):
        draw, name = Drawing(Random(seed), choices.get("words", {})), f"{subject}-{seed}"
        scene = {part: draw(choices[part]) for part in ("given", "asked")}
        scene["asked"] = [_filled(each, "$i", index) for index, each in enumerate(scene["asked"])]
        found[name] = _filled(scene, "$n", name)
    return choices.get("fixed", []), found


def _filled(tree: Any, mark: str, value: object) -> Any:
    return orjson.loads(orjson.dumps(tree).decode().replace(mark, str(value)))


async def play(
    client: httpx.AsyncClient, subject: str, seeds: range | None = None
) -> dict[str, list[list[str]]]:
    """Return for each scene some lines about each object that is given, and about each answer."""
    fixed, drawn = scenes(subject, seeds)
    for obj in fixed:
        await _give(client, obj, "default")
    found = {
        name: [await _give(client, obj, name) for obj in scene["given"]]
        for name, scene in drawn.items()
    }
    await anyio.sleep(_CACHES_S)
    for name, scene in drawn.items():
        found[name] += [await _ask(client, asked, name) for asked in scene["asked"]]
    return found


def _path(what: str, namespace: str) -> str:
    """Spell out ``pods/a/status?query``; ``@other`` after the kind is another namespace."""
    if what.startswith("/"):
        return what
    word, other, rest = re.split(r"^([\w.]+)(?:@([\w-]*))?", what)[1:]
    kind, namespace = BUILTIN.find(word), namespace if other is None else other
    root = f"/apis/{kind.api_version}" if kind.group else f"/api/{kind.api_version}"
    within = f"/namespaces/{namespace}" if kind.namespaced and namespace else ""
    return f"{root}{within}/{kind.plural}{rest}"


async def _give(client: httpx.AsyncClient, given: Object, namespace: str) -> list[str]:
    """Create ``{kind/name: members}``, with its status."""
    ((what, members),) = given.items()
    word, name = what.split("/", 1)
    body = {**members, "metadata": {**members.get("metadata", {}), "name": name}}
    got = await client.post(_path(word, namespace), json=body)
    if word == "resourcequotas":
        # Its controller would say so, and until then it counts for nothing.
        hard = body["spec"]["hard"]
        body["status"] = {"hard": hard, "used": dict.fromkeys(hard, "0")}
    if got.is_success and "status" in body:
        path, status = _path(f"{what}/status", namespace), {"status": body["status"]}
        got = await client.patch(path, json=status, headers={"content-type": MERGE})
    return _lines(got, whole=False)


async def _ask(client: httpx.AsyncClient, asked: Object, namespace: str) -> list[str]:
    verb, what = asked["do"].split(" ", 1)
    method, media = _VERBS.get(verb, (verb, JSON))
    user, *groups = asked.get("as", "").split() or [""]
    headers = [("content-type", media), *(("impersonate-group", each) for each in groups)]
    headers += [("impersonate-user", user)] * bool(user)
    path, body = _path(what, namespace), asked.get("body")
    try:
        got = await client.request(method, path, json=body, headers=headers)
    except httpx.RemoteProtocolError:
        return [PANIC]
    return _lines(got, whole=asked.get("whole", False))


def _lines(got: httpx.Response, whole: bool) -> list[str]:
    lines = [str(got.status_code), *got.headers.get_list("warning")]
    body = got.json() if JSON in got.headers.get("content-type", "") else {}
    causes = (body.get("details") or {}).get("causes") or () if got.is_error else ()
    if any("field" in each for each in causes):
        lines += (f"{each.get('field')}: {each['message']}".partition("\n")[0] for each in causes)
    elif got.is_error and body:
        lines += f"{body.get('reason')}: {body.get('message')}".split("\n")
    elif whole and got.is_success:
        lines += sorted(_members(body, ""))
    return list(map(_masked, lines))


@lru_cache(maxsize=10_000)
def _masked(line: str) -> str:
    for pattern, mask in _MASKS.items():
        line = re.sub(pattern, mask, line)
    return line


def _members(value: Any, path: str) -> Iterator[str]:
    if isinstance(value, dict) and value:
        for key in value.keys() - _OF_CHANCE:
            yield from _members(value[key], f"{path}.{key}")
    elif isinstance(value, list) and value:
        for index, item in enumerate(value):
            yield from _members(item, f"{path}[{index}]")
    elif value not in (None, []):
        yield f"{path}={value}"
