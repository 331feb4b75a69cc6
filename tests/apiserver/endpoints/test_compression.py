"""Long answers are compressed for who takes gzip; short ones and watches are not."""

import gzip
from typing import Any

import orjson
import pytest

from kube_actors.apiserver import create_app
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.tables import case
from tests.apiserver.world import MAPS, World, config_map, world

pytestmark = pytest.mark.anyio


async def asked(w: World, path: str, encoding: str) -> Exchange:
    headers = [(b"accept-encoding", encoding.encode())]
    return await Exchange("GET", path, headers=headers).run(create_app(w.server))


CASES: list[Any] = [
    (MAPS, "deflate, gzip", True),
    (MAPS, "br", False),
    (MAPS, "gzip;q=0.5", False),
    (f"{MAPS}?limit=2", "gzip", False),
    (f"{MAPS}/large", "gzip", True),
    (f"{MAPS}/c0", "gzip", False),
    ("/openapi/v2", "gzip", True),
    (f"{MAPS}?watch=1&timeoutSeconds=1", "gzip", False),
]


async def test_what_is_long_is_compressed() -> None:
    async with world() as w:
        for number in range(5):
            await w.ok("POST", MAPS, {**config_map(f"c{number}"), "data": {"k": "v" * 40_000}})
        await w.ok("POST", MAPS, {**config_map("large"), "data": {"k": "v" * 200_000}})
        for path, encoding, packed in CASES:
            with case(path, encoding, packed):
                plain = await asked(w, path, "identity")
                found = await asked(w, path, encoding)
                assert (b"content-encoding", b"gzip") not in plain.headers
                assert ((b"content-encoding", b"gzip") in found.headers) == packed
                assert ((b"vary", b"Accept-Encoding") in found.headers) == packed
                assert len([name for name, _ in found.headers if name == b"cache-control"]) <= 1
                assert (gzip.decompress(found.body) if packed else found.body) == plain.body
                if "watch" not in path:
                    assert orjson.loads(plain.body)
