"""One kind at several versions: relabelled, or converted by a webhook that may do anything."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import anyio
import pytest

from tests.apiserver.custom.kinds import (
    CRONTABS,
    DEFINITIONS,
    GROUP,
    crontab,
    definition,
    established,
    site,
    spec_schema,
    version,
)
from tests.apiserver.webhooks.hooks import Site, webhook
from tests.apiserver.world import MERGE, Events, World

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
V2 = CRONTABS.replace("/v1/", "/v2/")
STRING = {"type": "string"}
Answer = Callable[[dict[str, Any]], Any]


async def test_versions_without_a_webhook_differ_by_their_name_and_schema() -> None:
    one = version("v1", spec_schema(a=STRING, both=STRING))
    two = version("v2", spec_schema(b=STRING, both=STRING), storage=False)
    async with site() as w:
        await established(w, definition(one, two))
        await w.ok("POST", CRONTABS, crontab(a="1", both="2"))
        found = await w.ok("GET", f"{V2}/a")
        assert (found["apiVersion"], found["spec"]) == (f"{GROUP}/v2", {"both": "2"})
        given = {**crontab("b", b="1", both="2"), "apiVersion": f"{GROUP}/v2"}
        # It is stored as v1, which has no such field.
        assert (await w.ok("POST", V2, given))["spec"] == {"both": "2"}
        assert (await w.ok("GET", f"{CRONTABS}/b"))["spec"] == {"both": "2"}
        # A new storage version: what lies at the old one is read all the same.
        name = f"crontabs.{GROUP}"
        crd = await w.ok("GET", f"{DEFINITIONS}/{name}")
        crd["spec"]["versions"] = [{**one, "storage": False}, {**two, "storage": True}]
        assert (await w.ok("PUT", f"{DEFINITIONS}/{name}", crd))["status"]["storedVersions"] == [
            "v1",
            "v2",
        ]
        listed = await w.ok("GET", CRONTABS)
        assert [item["spec"] for item in listed["items"]] == [
            {"a": "1", "both": "2"},
            {"both": "2"},
        ]


def moved(obj: dict[str, Any], wanted: str) -> dict[str, Any]:
    """The field is called ``cron`` in v1 and ``schedule`` in v2."""
    spec, new = dict(obj["spec"]), "schedule" if wanted.endswith("v2") else "cron"
    spec[new] = spec.pop("cron" if new == "schedule" else "schedule", "")
    return {**obj, "apiVersion": wanted, "spec": spec}


def success(request: dict[str, Any], objects: list[Any] | None = None) -> dict[str, Any]:
    wanted = request["desiredAPIVersion"]
    made = [moved(obj, wanted) for obj in request["objects"]] if objects is None else objects
    response = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": made}
    return review(response)


def review(response: Any) -> dict[str, Any]:
    kind = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview"}
    return {**kind, "response": response}


@asynccontextmanager
async def converted(answer: Answer = success) -> AsyncIterator[tuple[World, Site]]:
    async def answering(posted: dict[str, Any]) -> Any:
        said = answer(posted["request"])
        return await said if isinstance(said, Awaitable) else said

    one = version("v1", spec_schema(cron=STRING))
    fields = [{"jsonPath": ".spec.schedule"}]
    two = version("v2", spec_schema(schedule=STRING), storage=False, selectableFields=fields)
    async with webhook(answering) as hook, site() as w:
        config = {"clientConfig": hook.config("/convert"), "conversionReviewVersions": ["v1"]}
        strategy = {"strategy": "Webhook", "webhook": config}
        await established(w, definition(one, two, conversion=strategy))
        yield w, hook


async def test_a_webhook_converts_what_is_read_listed_watched_and_written() -> None:
    async with converted() as (w, hook):
        for name in "ab":
            await w.ok("POST", CRONTABS, crontab(name, cron=name))
        assert hook.heard == []
        assert (await w.ok("GET", f"{V2}/a"))["spec"] == {"schedule": "a"}
        listed = await w.ok("GET", V2)
        assert [item["spec"]["schedule"] for item in listed["items"]] == ["a", "b"]
        assert len(hook.heard) == 2
        async with w.watch(V2, {}) as stream:
            events = Events(stream)
            assert [(await events.next())[1]["spec"]["schedule"] for _ in range(2)] == ["a", "b"]
            given = {**crontab("c", schedule="c"), "apiVersion": f"{GROUP}/v2"}
            assert (await w.ok("POST", V2, given))["spec"] == {"schedule": "c"}
            assert (await events.next())[1]["spec"] == {"schedule": "c"}
        assert (await w.ok("GET", f"{CRONTABS}/c"))["spec"] == {"cron": "c"}
        await w.ok("PATCH", f"{V2}/a", {"spec": {"schedule": "z"}}, content_type=MERGE)
        assert (await w.ok("GET", f"{CRONTABS}/a"))["spec"] == {"cron": "z"}


async def test_a_write_is_answered_with_what_the_webhook_has_left_of_it() -> None:
    def lossy(request: dict[str, Any]) -> Any:
        return success(request | {"objects": [each | {"spec": {}} for each in request["objects"]]})

    async with converted(lossy) as (w, _):
        given = {**crontab(schedule="c"), "apiVersion": f"{GROUP}/v2"}
        assert (await w.ok("POST", V2, given))["spec"] == {"schedule": ""}


async def test_a_watch_selects_by_a_field_that_only_the_webhook_knows() -> None:
    async with converted() as (w, _):
        for name in "ab":
            await w.ok("POST", CRONTABS, crontab(name, cron=name))
        async with w.watch(V2, {"fieldSelector": "spec.schedule=a"}) as stream:
            events = Events(stream)
            assert await events.names(1) == [("ADDED", "a")]
            for name, cron in ("bc", "ba", "az"):
                patch = {"spec": {"cron": cron}}
                await w.ok("PATCH", f"{CRONTABS}/{name}", patch, content_type=MERGE)
            for name in "ab":
                await w.ok("DELETE", f"{CRONTABS}/{name}")
            assert await events.names(3) == [("ADDED", "b"), ("DELETED", "a"), ("DELETED", "b")]


async def test_a_default_of_a_version_that_is_only_served_is_given_to_its_writes() -> None:
    one = version("v1", spec_schema(a=STRING))
    two = version("v2", spec_schema(a={**STRING, "default": "two"}), storage=False)
    async with site() as w:
        await established(w, definition(one, two))
        await w.ok("POST", CRONTABS, crontab())
        assert (await w.ok("GET", f"{V2}/a"))["spec"] == {}
        await w.ok("POST", V2, {**crontab("b"), "apiVersion": f"{GROUP}/v2"})
        assert (await w.ok("GET", f"{CRONTABS}/b"))["spec"] == {"a": "two"}


@pytest.mark.system
async def test_a_webhook_that_asks_for_what_it_converts_keeps_only_that_waiting() -> None:
    rounds = []

    async def looping(request: dict[str, Any]) -> Any:
        rounds.append(request)
        if len(rounds) < 20:
            await w.ask("GET", f"{V2}/a")
        await anyio.sleep_forever()

    async with converted(looping) as (w, _):
        await w.ok("POST", CRONTABS, crontab(cron="a"))
        refused = await w.ask("GET", f"{V2}/a", query={"timeout": "1s"})
        assert (refused.status, refused.body["reason"]) == (504, "Timeout")
        await w.ok("POST", CRONTABS, crontab("b", cron="b"))
        assert (await w.ok("GET", f"{CRONTABS}/a"))["spec"] == {"cron": "a"}


def _renamed(request: dict[str, Any]) -> Any:
    (made,) = success(request)["response"]["convertedObjects"]
    return success(request, [{**made, "metadata": {**made["metadata"], "name": "x"}}])


_SAID = "conversion webhook for stable.example.com/v1, Kind=CronTab"


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        (lambda request: (500, b""), "failed: an error on the server"),
        (lambda request: (200, b"{"), "failed: the response is not valid JSON"),
        (lambda request: review(None), "failed: no response provided"),
        (
            lambda request: review({"uid": "?"}),
            'failed: expected response.uid="',
        ),
        (
            lambda request: review(
                {"uid": request["uid"], "result": {"status": "Failure", "message": "never"}}
            ),
            "failed: never",
        ),
        (
            lambda request: review({"uid": request["uid"], "result": "Success"}),
            "failed: response.result is not an object",
        ),
        (lambda request: success(request, 1), "failed: response.convertedObjects is not a list"),
        (lambda request: success(request, []), "returned 0 objects, expected 1"),
        (
            lambda request: success(request, request["objects"]),
            "returned invalid object at index 0: invalid groupVersion (expected "
            "stable.example.com/v2, received stable.example.com/v1)",
        ),
        (_renamed, "returned invalid object: must have the same name: a != x"),
    ],
)
async def test_a_webhook_that_answers_rubbish_is_told_and_harms_nothing(
    answer: Answer, said: str
) -> None:
    async with converted(answer) as (w, _hook):
        await w.ok("POST", CRONTABS, crontab(cron="1"))
        refused = await w.ask("GET", f"{V2}/a")
        assert (refused.status, refused.body.get("reason")) == (500, None)
        assert refused.body["message"].startswith(f"{_SAID} {said}")
        async with w.watch(V2, {}) as stream:
            kind, status = await Events(stream).next()
            assert (kind, status["message"].startswith(_SAID)) == ("ERROR", True)
        assert (await w.ok("GET", f"{CRONTABS}/a"))["spec"] == {"cron": "1"}
