"""Asks the real kube-apiserver, and keeps its answers for the tests.

python -m tests.apiserver.recorded.record objects|requests|histories|scenes
"""

import lzma
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import anyio
import httpx
import orjson

from kube_actors.api import Object
from kube_actors.api.data import definitions
from tests.apiserver.recorded.asking import OUTCOMES, furnish, outcomes, subjects
from tests.apiserver.recorded.histories import CHOICES, HISTORIES, define_shapes, histories
from tests.apiserver.recorded.questions import ANSWERS, Question, answers, objects
from tests.apiserver.recorded.reference import reference_client
from tests.apiserver.recorded.scenes.playing import SUBJECTS, outcomes_of, play
from tests.apiserver.rules.table import kind_of
from tests.apiserver.world import Answered

Place = list[str | int]

_BAD = "Not/../Valid!"
_VALUES = {"string": ["", "other", _BAD], "integer": [-1, 0, 1, 100_000], "boolean": [True]}
_SPECIAL = {
    "Quantity": ["-1", "0", "1500u", "2Gi"],
    "IntOrString": [-1, 0, 100_000, "150%", "other"],
    "Time": [],
    "MicroTime": [],
    "RawExtension": [],
}
# Drivers that have left Kubernetes, or need hardware: no node here has them.
_DRIVERS = {"awsElasticBlockStore", "azureDisk", "azureFile", "cephfs", "cinder", "fc", "flocker"}
_DRIVERS |= {"flexVolume", "gcePersistentDisk", "gitRepo", "glusterfs", "iscsi", "quobyte", "rbd"}
_DRIVERS |= {"photonPersistentDisk", "portworxVolume", "scaleIO", "storageos", "vsphereVolume"}


def _changes(schema: Object, tree: Any, place: Place) -> Iterator[tuple[Place, Any]]:
    """Take away, spoil and double what is there; add what is not, one level deep."""
    name = schema.get("$ref", "").rpartition("/")[2]
    schema = definitions()[name] if name else schema
    values = _SPECIAL.get(name.rpartition(".")[2], _VALUES.get(schema.get("type")))
    if tree is not None and isinstance(place[-1], str):
        yield place, None
    if schema.get("format") == "byte":
        return
    if values is not None:
        yield from ((place, value) for value in values if value != tree)
    elif "items" in schema and not tree:
        yield from ((place, [each]) for _, each in _changes(schema["items"], None, place))
    elif "items" in schema:
        yield place, [*tree, tree[0]]
        for index, item in enumerate(tree):
            yield from _changes(schema["items"], item, [*place, index])
    elif "additionalProperties" in schema:
        for key, item in (tree or {}).items():
            yield place, {**tree, _BAD: item}
            yield from _changes(schema["additionalProperties"], item, [*place, key])
    elif tree is None:
        yield place, {}
    else:
        # Pods and metadata are the same in every kind: what is not there is added in one of them.
        whole = not name.endswith(".ObjectMeta") and (
            "template" not in place or place[2:3] == ["volumes"]
        )
        for key, inner in schema.get("properties", {}).items():
            if key in tree or (whole and key not in _DRIVERS):
                yield from _changes(inner, tree.get(key), [*place, key])


def changes_of(valid: Object, schema: Object) -> Iterator[tuple[Place, Any]]:
    """Yield each change of one field that is tried on a valid object: its place and its value."""
    for key, inner in schema["properties"].items():
        if key not in ("apiVersion", "kind") and (key != "status" or key in valid):
            yield from _changes(inner, valid.get(key), [key])


def _questions(valid: Object) -> Iterator[Question]:
    yield "create", [], None
    for place, value in changes_of(valid, definitions()[kind_of(valid).schema]):
        yield "status" if place[0] == "status" else "create", place, value
        if place[0] not in ("status", "metadata") and value in (None, "other", 1, "2Gi"):
            yield "update", place, value


def _save(path: Path, recording: Any) -> None:
    path.write_bytes(lzma.compress(orjson.dumps(recording)))


async def _record_objects(client: httpx.AsyncClient) -> None:
    async def ask(method: str, path: str, body: Any = None, query: Any = None) -> Answered:
        try:
            got = await client.request(method, path, json=body, params=query)
        except httpx.RemoteProtocolError:
            return Answered(500, {"message": "it panics"}, ())
        warned = (each.removeprefix("299 - ") for each in got.headers.get_list("warning"))
        return Answered(got.status_code, got.json(), tuple(map(orjson.loads, warned)))

    kept = {}
    for name, valid in objects().items():
        questions = list(_questions(valid))
        pairs = zip(questions, await answers(ask, valid, questions), strict=True)
        kept[name] = [(question, lines) for question, lines in pairs if lines[0] != "500"]
    _save(ANSWERS, kept)


async def _record_requests(client: httpx.AsyncClient) -> None:
    await furnish(client)
    _save(OUTCOMES, {kind: await outcomes(client, *each) for kind, each in subjects().items()})


async def _record_histories(client: httpx.AsyncClient) -> None:
    await define_shapes(client)
    _save(HISTORIES, {collection: await histories(client, collection) for collection in CHOICES})


async def _record_scenes(client: httpx.AsyncClient) -> None:
    async def record(subject: str) -> None:
        _save(outcomes_of(subject), await play(client, subject))

    async with anyio.create_task_group() as tasks:
        for subject in SUBJECTS:
            tasks.start_soon(record, subject)


async def main(name: str) -> None:
    recorders = {
        "objects": _record_objects,
        "requests": _record_requests,
        "histories": _record_histories,
        "scenes": _record_scenes,
    }
    async with reference_client() as client:
        await recorders[name](client)


if __name__ == "__main__":
    anyio.run(main, sys.argv[1])
