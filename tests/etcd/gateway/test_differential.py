"""The same HTTP requests to a new real etcd and to ours: the same statuses and the same JSON."""

from functools import partial
from pathlib import Path
from typing import Any

import anyio
import orjson
import pytest

from tests.etcd.json_client import JsonClient, b64, json_world
from tests.etcd.real_etcd import real_etcd
from tests.support.programs import ETCD_3_5

pytestmark = [pytest.mark.real_time, pytest.mark.system("etcd3.5", "etcdctl")]

A, B, NAME = b64("a"), b64("b"), b64("name")
LEADER = {"name": NAME, "key": b64("name/1a"), "rev": 9, "lease": 26}
ROOT = {"name": "root", "password": "secret"}
NESTED = [
    {"requestRange": {"key": A}},
    {"request_put": {"key": B, "lease": "26"}},
    {"request_delete_range": {"key": A, "prev_kv": True}},
    {"request_txn": {}},
]
STEPS: list[tuple[str, str, Any]] = [
    *(("GET", path, b"") for path in ("/version", "/health", "/nowhere", "kv/range")),
    *(("POST", path, {}) for path in ("/version", "/health", "kv/nothing", "/v3alpha/kv/range")),
    ("OPTIONS", "kv/range", b""),
    ("POST", "kv/put", {"key": A, "value": B}),
    ("POST", "/v3beta/kv/put", {"key": A, "value": A, "prevKv": True}),
    ("POST", "kv/range", b""),
    ("POST", "kv/range", {"key": A, "revision": "2", "sort_order": "DESCEND", "unknown": 1}),
    ("POST", "kv/range", {"key": A, "revision": 99}),
    ("POST", "lease/grant", {"ID": 26, "TTL": "600"}),
    ("POST", "lease/grant", {"ID": 26, "TTL": 600}),
    ("POST", "lease/grant", {"ID": 27, "TTL": 600}),
    ("POST", "kv/put", {"key": A, "lease": 99}),
    ("POST", "kv/txn", {"compare": [{"key": A, "target": "VALUE", "value": A}], "success": NESTED}),
    ("POST", "kv/txn", {"compare": [{"key": B, "result": "LESS", "target": 2, "modRevision": 1}]}),
    ("WATCH", "watch", {"create_request": {"key": A, "start_revision": 3, "prev_kv": True}}),
    ("POST", "kv/compaction", {"revision": 3}),
    ("POST", "kv/range", {"key": A, "revision": 2}),
    ("POST", "lease/keepalive", b'{"ID": 26} {"ID": 99}'),
    ("POST", "lease/keepalive", b""),
    ("POST", "kv/lease/timetolive", {"ID": 99}),
    ("POST", "lease/revoke", {"ID": 99}),
    ("POST", "lock/lock", {"name": NAME, "lease": 99}),
    ("POST", "lock/lock", {"name": NAME, "lease": 26}),
    ("POST", "lock/lock", {"name": NAME, "lease": 26}),
    ("POST", "lock/lock", {"name": B, "lease": 27}),
    ("POST", "lock/unlock", {"key": LEADER["key"]}),
    ("POST", "lock/unlock", {"key": LEADER["key"]}),
    ("POST", "lock/unlock", {}),
    ("POST", "kv/lease/revoke", {"ID": 27}),
    ("POST", "lease/leases", {}),
    ("POST", "election/leader", {"name": NAME}),
    ("POST", "election/campaign", {"name": NAME, "lease": 26, "value": A}),
    ("POST", "election/proclaim", {"leader": LEADER, "value": B}),
    ("POST", "election/proclaim", {"leader": {**LEADER, "rev": 8}, "value": A}),
    ("POST", "election/resign", {"leader": {**LEADER, "rev": 8}}),
    ("POST", "election/leader", {"name": NAME}),
    ("FIRST", "election/observe", {"name": NAME}),
    ("POST", "election/campaign", {"name": NAME, "lease": 26, "value": NAME}),
    ("POST", "election/leader", {"name": NAME}),
    ("POST", "election/resign", {"leader": LEADER}),
    ("POST", "election/proclaim", {"leader": LEADER}),
    ("POST", "election/proclaim", {}),
    ("POST", "election/resign", {}),
    ("POST", "kv/deleterange", {"key": "AA==", "range_end": "AA==", "prev_kv": True}),
    ("POST", "maintenance/alarm", {"action": "GET"}),
    ("POST", "cluster/member/remove", {"ID": "18446744073709551615"}),
    ("POST", "auth/enable", {}),
    ("POST", "auth/user/add", ROOT),
    ("POST", "auth/role/add", {"name": "root"}),
    ("POST", "auth/role/add", {"name": "r"}),
    ("POST", "auth/role/grant", {"name": "r", "perm": {"permType": "WRITE", "key": A}}),
    ("POST", "auth/role/get", {"role": "r"}),
    ("POST", "auth/user/grant", {"user": "root", "role": "root"}),
    ("POST", "auth/enable", b""),
    ("POST", "kv/range", {"key": A}),
    ("POST", "lock/lock", {"name": NAME, "lease": 26}),
    ("POST", "auth/authenticate", {**ROOT, "password": "wrong"}),
    ("POST", "auth/authenticate", ROOT),
    ("POST", "lock/lock", {"name": NAME, "lease": 26}),
    ("POST", "auth/user/get", {"name": "root"}),
    ("POST", "auth/user/changepw", {**ROOT, "password": "other"}),
    ("POST", "kv/range", {"key": A}),
]
_VARYING = ("cluster_id", "member_id", "raft_term", "token")


def comparable(data: Any) -> Any:
    if isinstance(data, dict):
        return {key: comparable(value) for key, value in data.items() if key not in _VARYING}
    return [comparable(item) for item in data] if isinstance(data, list) else data


async def transcript(client: JsonClient) -> list[Any]:
    seen = []
    for method, path, body in STEPS:
        if method in ("WATCH", "FIRST"):
            async with client.stream(path, body) as response:
                lines = [await response.next() for _ in range(2 if method == "WATCH" else 1)]
                status = response.status
        else:
            status, data = await client.request(method, path, body)
            lines = [orjson.loads(x) if x.startswith(b"{") else x for x in data.splitlines()]
        if path == "auth/authenticate" and status == 200:
            client = client.with_headers(authorization=lines[0]["token"])
        seen.append((path, body, status, comparable(lines)))
    return seen


def test_the_gateway_answers_as_a_real_etcd_does(tmp_path: Path) -> None:
    async def ours() -> list[Any]:
        async with json_world() as (_, client):
            return await transcript(client)

    with real_etcd(tmp_path, program=ETCD_3_5) as etcd:
        port = int(etcd.url.rpartition(":")[2])
        expected = anyio.run(transcript, JsonClient(partial(anyio.connect_tcp, "127.0.0.1", port)))
    for found, real in zip(anyio.run(ours), expected, strict=True):
        assert found == real
