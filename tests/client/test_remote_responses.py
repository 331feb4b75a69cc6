"""The remote client against responses that a real server gives only now and then."""

from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors.api import StatusError, errors
from kube_actors.client import ApiRequest, CacheEntry, Informer
from kube_actors.client.remote import connect
from tests.client.http_peers import Response, scripted
from tests.support.polling import until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}
MAPS = "/prefix/api/v1/namespaces/shop/configmaps"
OK: Response = (200, {}, MAP)
GONE = StatusError(410, "Expired", "too old", token="onward").status()


def busy(status: int, after: str = "0") -> Response:
    return status, {"Retry-After": after}, b"Too many requests, please try again later."


def page(*names: str, token: str = "", version: str = "7") -> Response:
    items = [{"metadata": {"name": name, "resourceVersion": "5"}} for name in names]
    metadata = {"resourceVersion": version, "continue": token}
    body = {"apiVersion": "v1", "kind": "ConfigMapList", "metadata": metadata, "items": items}
    return 200, {}, body


def failing(status: dict[str, Any]) -> Response:
    return 200, {}, [{"type": "ERROR", "object": status}]


@pytest.mark.parametrize(
    ("responses", "requests", "code", "retry_after_s"),
    [
        ([busy(429), busy(503), busy(500), OK], 4, 0, 0),
        ([busy(429)] * 12, 11, 429, 0),
        ([busy(429, "3600"), OK], 1, 429, 3600),
        ([busy(429, "Wed, 21 Oct 2015 07:28:00 GMT"), OK], 1, 429, 0),
        ([busy(409), OK], 1, 409, 0),
        ([(503, {}, b"<html>"), OK], 1, 503, 0),
        ([(302, {"Location": "/"}, b""), OK], 1, 302, 0),
        ([(0, {}, b""), OK], 1, 504, 0),
    ],
)
async def test_a_write_is_sent_again_only_on_retry_after(
    tmp_path: Path, responses: list[Response], requests: int, code: int, retry_after_s: int
) -> None:
    with scripted(tmp_path, *responses) as (config, seen):
        async with connect(config) as client:
            try:
                await client.create(MAP)
                outcome = (0, 0)
            except StatusError as error:
                outcome = (error.code, error.retry_after_s)
    assert (seen, outcome) == ([f"POST {MAPS}"] * requests, (code, retry_after_s))


async def test_a_read_waits_as_told_and_survives_a_dropped_connection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    delays: list[float] = []

    class Waiting:
        CancelScope = anyio.CancelScope

        @staticmethod
        async def sleep(delay_s: float) -> None:
            delays.append(delay_s)

    monkeypatch.setattr("kube_actors.client.remote.transport.anyio", Waiting)
    warned = (200, {"Warning": r'299 - "a \"b\", c", 299 - "d"'}, MAP)
    with scripted(tmp_path, busy(429, "8"), (0, {}, b""), warned) as (config, _):
        async with connect(config) as client:
            response = await client.raw(ApiRequest("GET", "/api"))
    assert (response.status, response.warnings, delays) == (200, ('a "b", c', "d"), [8, 1])


async def test_an_expired_continue_token_restarts_the_list_in_one_piece(tmp_path: Path) -> None:
    gone = (410, {}, GONE)
    with scripted(tmp_path, page("a", token="t"), gone, page("b", "c"), gone) as (config, seen):
        async with connect(config) as client:
            listed = await client.list_all("configmaps", "shop", page_size=1)
            with pytest.raises(StatusError) as expired:
                await client.list("configmaps", continue_="t")
    assert [each["metadata"]["name"] for each in listed["items"]] == ["b", "c"]
    assert [each.partition("?")[2] for each in seen[:3]] == ["limit=1", "limit=1&continue=t", ""]
    assert expired.value.token == "onward"


@pytest.mark.parametrize(
    "rejection",
    [(422, {}, b""), (400, {}, b""), (403, {}, b""), failing(errors.generic(500).status())],
)
async def test_initial_events_come_from_a_list_where_the_server_has_none(
    tmp_path: Path, rejection: Response
) -> None:
    change = (200, {}, [{"type": "DELETED", "object": MAP}])
    script = (rejection, page("a", token="t"), page("b"), busy(429), change)
    with scripted(tmp_path, *script) as (config, seen):
        async with (
            connect(config) as client,
            client.watch("configmaps", "shop", label_selector="x", initial_events=True) as watch,
        ):
            events = [(each.type, each.resource_version) async for each in watch]
    assert events == [("ADDED", 5), ("ADDED", 5), ("BOOKMARK", 7), ("DELETED", 0)]
    assert [each.partition("?")[2] for each in seen[1:4]] == [
        "labelSelector=x&limit=500",
        "labelSelector=x&limit=500&continue=t",
        "watch=true&labelSelector=x&allowWatchBookmarks=true&resourceVersion=7",
    ]


TOO_LARGE = {"causes": [{"reason": "ResourceVersionTooLarge"}]}


@pytest.mark.parametrize(
    "ending",
    [failing(GONE), (410, {}, GONE), failing(StatusError(504, "Timeout", "", TOO_LARGE).status())],
)
async def test_an_informer_lists_again_when_its_version_is_lost(
    tmp_path: Path, ending: Response
) -> None:
    off = (422, {}, b"")
    with scripted(tmp_path, off, page("a"), ending, off, page("b", version="3")) as (config, _):
        async with connect(config) as client:
            informer: Informer[CacheEntry] = Informer(client, "configmaps")
            client.actor.spawn(informer.run)
            await until(lambda: informer.resource_version == 3, timeout_s=20)
    assert [each.name for each in informer.values()] == ["b"]


async def test_a_watch_that_is_not_json_is_an_error(tmp_path: Path) -> None:
    with scripted(tmp_path, (200, {}, b"<html>\n"), OK) as (config, _):
        async with connect(config) as client:
            with pytest.raises(StatusError, match="unable to decode"):
                async with client.watch("configmaps") as watch:
                    await anext(watch)
            assert await client.get("configmaps", "a") == MAP


async def test_kinds_are_found_without_aggregated_discovery(tmp_path: Path) -> None:
    groups = [
        {"name": name, "versions": [{"groupVersion": f"{name}/v1", "version": "v1"}]}
        for name in "ab"
    ]
    resources = [
        {"name": name, "kind": "Bee", "namespaced": True} for name in ("bees", "bees/status")
    ]
    script = ((200, {}, {"groups": groups}), (503, {}, b""), (200, {}, {"resources": resources}))
    with scripted(tmp_path, *script) as (config, _):
        async with connect(config) as client:
            kind = await client.kind("bee")
    assert (kind.api_version, kind.namespaced, kind.subresources) == ("b/v1", True, ("status",))
