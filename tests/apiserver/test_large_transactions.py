"""Writes that touch more keys than one of the store's transactions may list."""

from random import Random
from typing import Any

import anyio
import pytest

from kube_actors.apiserver.transaction import GUARDS_MAX
from kube_actors.apiserver.verbs.allocation import port_guards, port_key
from kube_actors.store import MemberConfig
from kube_actors.store.messages import Range, Txn, TxnDone
from kube_actors.store.state.validation import check_txn
from tests.apiserver.memory_store import MemoryStore
from tests.apiserver.world import MERGE, World, config_map, world

SERVICES = "/api/v1/namespaces/default/services"
QUOTAS = "/api/v1/namespaces/default/resourcequotas"
MAPS = "/api/v1/namespaces/default/configmaps"
pytestmark = pytest.mark.anyio


class LimitedStore(MemoryStore):
    """Has etcd's limits. ``before`` is applied just ahead of the next transaction."""

    def __init__(self, **limits: int) -> None:
        super().__init__()
        self._config = MemberConfig(member=1, members=1, **limits)
        self.before: Any = None

    async def txn(self, request: Txn) -> TxnDone:
        check_txn(self._config, request)
        before, self.before = self.before, None
        if before is not None:
            await before()
        return await super().txn(request)


def service(name: str, count: int, node_ports: Any = ()) -> dict[str, Any]:
    ports = [{"name": f"p{number}", "port": 1 + number} for number in range(count)]
    for port, node_port in zip(ports, node_ports, strict=False):
        port["nodePort"] = node_port
    return {"metadata": {"name": name}, "spec": {"type": "NodePort", "ports": ports}}


async def check_reservations(w: World, count: int) -> None:
    services = (await w.ok("GET", SERVICES))["items"]
    held = [port.get("nodePort") for each in services for port in each["spec"]["ports"]]
    keys = sorted(port_key(port) for port in held if port)
    reserved = await w.server.store.range(Range(port_key(0), port_key(99999)))
    assert (len(keys), [kv.key for kv in reserved.kvs]) == (count, keys)


@pytest.mark.parametrize(
    "limits", [{}, {"txn_operations_max": 32, "request_bytes_max": 50_000}], ids=["default", "low"]
)
async def test_a_service_of_many_ports_is_created_changed_and_deleted(limits: Any) -> None:
    async with world(store=LimitedStore(**limits)) as w:
        await w.ok("POST", SERVICES, service("a", 300, range(30000, 32100, 7)))
        await check_reservations(w, 300)
        assert (await w.ask("POST", SERVICES, service("a", 200))).status == 409
        moved = service("a", 200, range(30001, 32100, 7))
        await w.ok("PATCH", f"{SERVICES}/a", moved, content_type=MERGE)
        await check_reservations(w, 200)
        await w.ok("DELETE", f"{SERVICES}/a")
        await check_reservations(w, 0)


async def test_large_services_created_at_once_share_no_port() -> None:
    async with world(store=LimitedStore()) as w:
        async with anyio.create_task_group() as tasks:
            for number in range(12):
                tasks.start_soon(w.ok, "POST", SERVICES, service(f"s{number}", 130))
        await check_reservations(w, 12 * 130)


async def test_a_port_taken_between_decision_and_commit_is_not_given_twice() -> None:
    store = LimitedStore()
    async with world(store=store) as w:
        await anyio.sleep(5)
        store.before = lambda: w.ok("POST", SERVICES, service("quick", 1, [30700]))
        late = await w.ask("POST", SERVICES, service("late", 150, range(30000, 31500, 10)))
        assert (late.status, "already allocated" in late.body["message"]) == (422, True)
        await check_reservations(w, 1)


def test_a_few_guards_cover_any_ports() -> None:
    random = Random(1)
    for _ in range(200):
        ports = random.sample(range(1, random.choice((400, 12000, 65536))), random.randint(1, 99))
        guards = port_guards(ports, 7)
        assert len(guards) <= GUARDS_MAX
        for key in map(port_key, ports):
            assert any(each.key == key or each.key <= key < each.range_end for each in guards)


async def test_an_object_is_charged_to_more_quotas_than_a_transaction_lists() -> None:
    store = LimitedStore(txn_operations_max=32)
    async with world(store=store) as w:
        hard = {"configmaps": "3"}
        for number in range(40):
            quota = {"metadata": {"name": f"q{number}"}, "spec": {"hard": hard}}
            await w.ok("POST", QUOTAS, quota)
            status = {"status": {"hard": hard, "used": {"configmaps": "0"}}}
            await w.ok("PATCH", f"{QUOTAS}/q{number}/status", status, content_type=MERGE)
        await anyio.sleep(5)
        store.before = lambda: w.ok("DELETE", f"{QUOTAS}/q7")
        await w.ok("POST", MAPS, config_map("first"))
        statuses: list[int] = []

        async def create(name: str) -> None:
            statuses.append((await w.ask("POST", MAPS, config_map(name))).status)

        async with anyio.create_task_group() as tasks:
            for name in "abcd":
                tasks.start_soon(create, name)
        assert sorted(statuses) == [201, 201, 403, 403]
        used = [each["status"]["used"] for each in (await w.ok("GET", QUOTAS))["items"]]
        assert used == [hard] * 39


async def test_managed_fields_are_dropped_to_fit_unless_the_object_is_applied() -> None:
    data = {f"key-{number:020}": "" for number in range(1000)}
    async with world(store=LimitedStore(request_bytes_max=40_000)) as w:
        created = await w.ok("POST", MAPS, config_map("created", **data))
        assert (
            "managedFields" in (await w.ok("POST", MAPS, config_map("updated", k="")))["metadata"]
        )
        updated = await w.ok("PUT", f"{MAPS}/updated", config_map("updated", **data))
        for answer in (created, updated):
            assert await w.ok("GET", f"{MAPS}/{answer['metadata']['name']}") == answer
            assert (answer["data"], "managedFields" in answer["metadata"]) == (data, False)
        for name in ("created", "applied"):
            body = {"apiVersion": "v1", "kind": "ConfigMap", **config_map(name, **data)}
            rejected = await w.ask(
                "PATCH",
                f"{MAPS}/{name}",
                body,
                query={"fieldManager": "test"},
                content_type="application/apply-patch+yaml",
            )
            assert rejected.status == 413
