"""Histories of one object that several managers write, each drawn from a seed.

They apply, with force and without, replace and patch it and its status. After each step
all of the object is noted, with who holds which field.
"""

from random import Random
from typing import Any

import httpx
import orjson
import yaml

from kube_actors.api import Object
from tests.apiserver.recorded.asking import define, schema_of
from tests.apiserver.recorded.questions import FOLDER
from tests.apiserver.recorded.requests import APPLY, JSON, MERGE, STRATEGIC

HISTORIES = FOLDER / "histories.json.xz"
CHOICES: dict[str, Object] = yaml.safe_load((FOLDER / "choices.yaml").read_text())
SEEDS, STEPS = 100, 10
_SPEC = yaml.safe_load("""
replicas: {type: integer}
preset: {type: string, default: x}
nullable: {type: string, nullable: true}
map: {type: object, additionalProperties: &text {type: string}}
atom: {type: object, additionalProperties: *text, x-kubernetes-map-type: atomic}
set: {type: array, items: *text, x-kubernetes-list-type: set}
list: {type: array, items: *text}
keyed:
  type: array
  x-kubernetes-list-type: map
  x-kubernetes-list-map-keys: [name, zone]
  items:
    type: object
    required: [name]
    properties: {name: *text, zone: {type: string, default: z}, value: *text}
free: {type: object, x-kubernetes-preserve-unknown-fields: true}
""")
SHAPE_SCHEMA = schema_of(_SPEC, {name: _SPEC[name] for name in ("replicas", "set")})
_MEDIA = {"merge": MERGE, "strategic": STRATEGIC, "replace": JSON}
_WAYS = ("apply",) * 4 + ("force",) * 4 + ("replace", "merge", "merge", "strategic", "strategic")


async def define_shapes(client: httpx.AsyncClient) -> None:
    """Have the custom kind served."""
    await define(client, "Shape", SHAPE_SCHEMA)


async def histories(client: httpx.AsyncClient, collection: str) -> list[list[Object]]:
    """Return that of each seed."""
    return [await _history(client, collection, seed) for seed in range(SEEDS)]


async def _history(client: httpx.AsyncClient, collection: str, seed: int) -> list[Object]:
    """Return each step: its way, the answer's code and causes, and the object afterwards."""
    random, choices, name = Random(seed), CHOICES[collection], f"history-{seed}"
    path, steps = f"{collection}/{name}", []
    found = await client.get(path)
    for _ in range(STEPS):
        way, manager = random.choice(_WAYS), random.choice("abc")
        body = _drawn(choices, random, way)
        body["metadata"]["name"] = name
        part = "/status" * (random.random() < 0.25 and "status" in choices and found.is_success)
        if part:
            # The recorded server credits a custom status' writer with metadata that it ignores.
            body["metadata"] = found.json()["metadata"] if way == "replace" else {"name": name}
        method, where, media = "PATCH", path + part, _MEDIA.get(way, APPLY)
        if way == "replace":
            method, where = ("PUT", where) if found.is_success else ("POST", collection)
            body["metadata"]["resourceVersion"] = found.json()["metadata"].get("resourceVersion")
        query = {"fieldManager": manager} | ({"force": "true"} if way == "force" else {})
        got = await client.request(
            method, where, content=orjson.dumps(body), params=query, headers={"content-type": media}
        )
        causes = (got.json().get("details") or {}).get("causes") or () if got.is_error else ()
        told = sorted({f"{each.get('field')} {each.get('reason')}" for each in causes})
        found = await client.get(path)
        steps.append(
            {
                "asked": f"{way}{part} by {manager}",
                "code": got.status_code,
                "causes": told,
                "after": _general(found.json()),
            }
        )
    return steps


def _drawn(choices: Any, random: Random, way: str) -> Any:
    if isinstance(choices, list):
        count = random.randint(0, len(choices)) or random.randint(0, len(choices))
        some = random.sample(choices, count)
        return [_directed(_drawn(each, random, way), random, way) for each in some]
    if not isinstance(choices, dict):
        return choices
    if "all" in choices:
        return choices["all"]
    if "one" in choices:
        return _drawn(random.choice(choices["one"]), random, way)
    drawn = {}
    for key, value in choices.items():
        chance = random.random()
        if key.endswith("!") or chance < 0.5:
            drawn[key.rstrip("!")] = _drawn(value, random, way)
        elif chance < (0.6 if way in ("merge", "strategic") else 0.52):
            drawn[key] = None
    return drawn


def _directed(item: Any, random: Random, way: str) -> Any:
    """Now and then a strategic patch deletes an element, which it names by its key."""
    if way == "strategic" and isinstance(item, dict) and random.random() < 0.15:
        key = next((k for k in ("uid", "containerPort", "port", "name", "type") if k in item), None)
        return {key: item[key], "$patch": "delete"} if key else item
    return item


def _general(obj: Object) -> Object | None:
    if obj["kind"] == "Status":
        return None
    metadata = obj["metadata"]
    for own in ("uid", "resourceVersion", "creationTimestamp"):
        del metadata[own]
    metadata["managedFields"] = {
        f"{each['manager']} {each['operation']} {each.get('subresource', '')}": each.get("fieldsV1")
        for each in metadata.get("managedFields", ())
    }
    return obj
