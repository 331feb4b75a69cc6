"""Asks ``requests`` of any server, and says in some lines what came of each."""

import re
from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Any

import anyio
import httpx
import orjson
import yaml

from kube_actors.api import Object
from tests.apiserver.custom.kinds import DEFINITIONS, definition, spec_schema, version
from tests.apiserver.recorded.questions import FOLDER, objects
from tests.apiserver.recorded.requests import OTHER_UID, PAST, Asking, by_kind, every_way
from tests.apiserver.rules.table import collection as collection_of

Ways = Callable[[Object], Iterator[Asking]]

OUTCOMES = FOLDER / "outcomes.json.xz"
HEADERS = {"user-agent": "asker"}
_IN_EVERY_WAY = 8
_UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_GOS_OWN = re.compile(r"(?s)(?<=patch: Invalid value).*|StorageError: .* AdditionalErrorMsg: |\n.*")
"""Where Go prints a whole object, a key of its store, or a difference."""
_VERSION = re.compile(r"(ecord \(| meta: )(\d+)\b")
_UNCHANGED = "then: as it was"
_THINGS = "/apis/example.com/v1/namespaces/default/things"
_TIME = re.compile(r"20\d\d-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z| \+0000 UTC)")


def schema_of(spec: Object, status: Object) -> Object:
    """Return the schema of a custom kind whose spec and status have these properties."""
    schema = spec_schema(**spec)
    schema["properties"]["status"] = {"type": "object", "properties": status}
    return schema


THING_SCHEMA = schema_of({"replicas": {"type": "integer"}}, {"replicas": {"type": "integer"}})


def subjects() -> dict[str, tuple[Object, Ways]]:
    """Return an object without metadata of each kind, and what is asked about it."""
    own = yaml.safe_load((FOLDER / "subjects.yaml").read_text())
    others = ({k: v for k, v in each.items() if k != "metadata"} for each in objects().values())
    found: dict[str, tuple[Object, Ways]] = {}
    for number, valid in enumerate((*own, *others)):
        ways = every_way if number < _IN_EVERY_WAY else by_kind
        name = f"{valid['kind']}.{valid['apiVersion'].rpartition('/')[0]}".rstrip(".")
        found.setdefault(name, (valid, ways))
    return found


async def furnish(client: httpx.AsyncClient) -> None:
    """Make what the subjects need in a server without controllers."""
    account = {"metadata": {"name": "default"}}
    await client.post("/api/v1/namespaces/default/serviceaccounts", json=account)
    await define(client, "Thing", THING_SCHEMA)


async def define(client: httpx.AsyncClient, kind: str, schema: Object) -> None:
    """Have a kind of example.com served, with a status and a scale."""
    scale = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    served = version(schema=schema, subresources={"status": {}, "scale": scale})
    plural = f"{kind.lower()}s"
    given = definition(served, kind=kind, group="example.com")
    await client.post(DEFINITIONS, json=given | {"metadata": {"name": f"{plural}.example.com"}})
    while (await client.get(f"/apis/example.com/v1/{plural}")).is_error:  # noqa: ASYNC110
        await anyio.sleep(0.1)


async def outcomes(
    client: httpx.AsyncClient, valid: Object, ways: Ways, *, reuse: bool = False
) -> dict[str, list[str]]:
    """Ask in each way, about an object of its own.

    With ``reuse``, an object that a request has left as it was also serves the next one. That is
    for virtual time, because an outcome can depend on the object's age.
    """
    collection = _THINGS if valid["kind"] == "Thing" else collection_of(valid)
    found, untouched = {}, {}
    for number, way in enumerate(ways(valid)):
        # Events of two groups are the same objects.
        name = f"subject-{len(valid['apiVersion'])}-{number}"
        stored = untouched.pop(way.state, None)
        stored = stored or await _prepare(client, collection, valid, name, way.state)
        found[str(way)] = lines = await _outcome(client, collection, stored, way)
        if reuse and lines[-1] == _UNCHANGED:
            untouched[way.state] = stored
    return found


async def _prepare(
    client: httpx.AsyncClient, collection: str, valid: Object, name: str, state: str
) -> Object:
    """Bring an object into a state, and return it; for an absent one, made-up metadata."""
    if state == "absent":
        return {"metadata": {"name": name, "uid": OTHER_UID, "resourceVersion": "1"}}
    metadata = {"name": name, "labels": {"a": "old", "of": name}}
    metadata |= {"finalizers": ["a.b/held"]} if state == "going" else {}
    await client.post(collection, json=valid | {"metadata": metadata})
    if state == "going":
        await client.delete(f"{collection}/{name}?gracePeriodSeconds=0")
    found = await client.get(f"{collection}/{name}")
    assert found.is_success, found.text
    return found.json()


async def _outcome(
    client: httpx.AsyncClient, collection: str, stored: Object, way: Asking
) -> list[str]:
    """Return the answer's code and what it says, then what there is of the object afterwards."""
    before, body = stored["metadata"], way.body
    name = before["name"]
    path = f"{collection}/{name}"
    whole = way.method == "PUT" and way.below in ("", "/status") and isinstance(body, dict)
    if whole and "spec" in stored:
        body = body | {"spec": stored["spec"]}

    def filled(text: str) -> str:
        text = text.replace("$name", name).replace("$uid", before["uid"])
        return text.replace("$version", before["resourceVersion"])

    def own_version(found: re.Match[str]) -> str:
        return f"{found[1]}$version" if found[2] == before["resourceVersion"] else found[0]

    def general(line: str) -> str:
        line = _VERSION.sub(own_version, line)
        line = line.replace(name, "$name").replace(OTHER_UID, "$other")
        line = _UID.sub("$new", line.replace(before["uid"], "$uid"))
        return _TIME.sub(lambda found: "$past" if found[0][:10] == PAST[:10] else "$time", line)

    sent = (body if isinstance(body, bytes) else orjson.dumps(body)).decode()
    where = collection if way.below is None else path + way.below
    got = await client.request(
        way.method,
        f"{where}?{filled(way.query)}",
        content=filled(sent) if body is not None or way.method == "PATCH" else "",
        headers={"content-type": way.content_type, "accept": way.accept},
    )
    after = await client.get(path)
    lines = [str(got.status_code), *_answer(got, before)]
    lines += _changes(after.json(), before) if after.is_success else ("then: absent",)
    return list(map(general, lines))


def _answer(got: httpx.Response, before: Object) -> Iterator[str]:
    media = got.headers.get("content-type", "").partition(";")[0]
    if media not in ("application/json", "application/yaml"):
        return
    body = got.json() if "json" in media else yaml.load(got.text, yaml.CSafeLoader)
    if got.is_error:
        # Why a body cannot be read is said by Go's parsers there, and by others here.
        told = got.status_code not in (400, 406, 415)
        yield f"{body.get('reason')}: {_GOS_OWN.sub('', body['message']) if told else ''}"
        return
    yield f"{media}: {body.get('apiVersion')} {body.get('kind')}"
    warnings = got.headers.get_list("warning")
    yield from (each.replace(" after mutating admission happens", "") for each in warnings)
    if "items" in body or "rows" in body:
        yield f"{len(body.get('items') or body.get('rows') or ())} items"
    elif body["kind"] == "Scale":
        yield f"said {body['spec']}"
    elif body["metadata"].get("name") == before["name"]:
        yield from (f"said {each}" for each in _facts(body["metadata"]))


def _changes(obj: Object, before: Object) -> Iterator[str]:
    if obj["metadata"]["resourceVersion"] == before["resourceVersion"]:
        yield _UNCHANGED
    else:
        yield from (f"then: {each}" for each in _facts(obj["metadata"]))


def _facts(metadata: Object) -> Iterator[str]:
    for key, value in sorted(metadata.items()):
        shown: Any = value
        if key == "managedFields":
            shown = sorted(
                (e.get("manager"), e.get("operation"), e.get("subresource", "")) for e in value
            )
        elif key == "labels":
            shown = value.get("a")
        elif key == "deletionTimestamp":
            created = datetime.fromisoformat(metadata["creationTimestamp"])
            shown = (
                "later" if (datetime.fromisoformat(value) - created).total_seconds() > 3 else "now"
            )
        if key not in ("name", "resourceVersion"):
            yield f"{key}={orjson.dumps(shown, option=orjson.OPT_SORT_KEYS).decode()}"
