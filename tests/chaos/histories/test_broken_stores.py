"""Every workload fails each broken store, and passes the correct store."""

import pickle
from pathlib import Path
from random import Random
from types import SimpleNamespace
from urllib.parse import urlsplit

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos
from kube_actors.chaos.judge.findings import RunFinding
from kube_actors.chaos.judge.histories import calls_of, judge_operations
from kube_actors.chaos.judge.writes import judge_writes, reads_left_s
from kube_actors.chaos.plan import ClientFile
from kube_actors.chaos.record import Record
from kube_actors.chaos.run.clients.file_client import FileClient
from kube_actors.chaos.run.clients.http_client import HttpClient
from kube_actors.chaos.run.clients.writer import Writer
from kube_actors.checkers.consistency import write_history
from tests.chaos.histories.test_workload_clients import Copy, Store, clients_of
from tests.chaos.judge.records import PLAN

pytestmark = pytest.mark.anyio

AGEING_WRITES = 120
DATA = ("values", "lists", "queue", "counter")


class Correct(Store):
    """A correct fake data store. Each subclass overrides ``restart`` to plant one bug."""

    def __init__(self):
        super().__init__()
        self.states = []
        self.is_restarted = self.is_read_only = False

    def state(self):
        return pickle.loads(pickle.dumps({name: getattr(self, name) for name in DATA}))

    def restart(self):
        self.is_restarted = True

    def serves(self, address, function):
        return not self.is_down and (function in ("get", "read") or not self.is_read_only)

    async def write(self, value):
        self.values[value] = value

    async def read(self):
        return list(self.values)


class LosesOldData(Correct):
    """Loses one log segment of the first run, and the older part of what is queued or locked."""

    def restart(self):
        first, last = self.states[0], self.states[-1]
        for name in ("values", "lists"):
            keys = [key for key in first[name] if key in last[name]]
            segment = keys[len(keys) // 2 :][: len(keys) // 8]
            for key in segment or list(last[name])[:-1]:
                getattr(self, name).pop(key, None)
        self.queue = type(self.queue)(list(self.queue)[5:])
        self.counter = first["counter"] // 2


class LosesRecentData(Correct):
    """Loses the last few changes."""

    def restart(self):
        vars(self).update(self.states[-2])


class RefusesWrites(Correct):
    def restart(self):
        self.is_read_only = True


class DropsWrites(Correct):
    """Goes on acknowledging changes, but never stores one again."""

    def restart(self):
        self.frozen = pickle.dumps(self.state())

    def serves(self, address, function):
        if frozen := getattr(self, "frozen", None):
            taken = set(self.queue)
            vars(self).update(pickle.loads(frozen))
            self.queue = type(self.queue)(each for each in self.queue if each in taken)
        return super().serves(address, function)


class InventsValues(Correct):
    """Keeps all data, but also returns values and lock holders that no client has sent."""

    async def get(self, key):
        return 10**9 if self.is_restarted else await super().get(key)

    async def read(self):
        values = await super().read()
        return [*values, values[0][:-8] + "0" * 8] if self.is_restarted else values

    async def acquire(self, key, token):
        return not self.is_restarted and await super().acquire(key, token)

    async def generate(self):
        return 10**9 if self.is_restarted else await super().generate()

    def restart(self):
        super().restart()
        self.queue.append(10**9)
        for elements in self.lists.values():
            elements.append(10**9)


class SetCopy(Copy):
    """The process of a client file with ``write`` and ``read``."""

    async def call(self, function, *arguments, **options):
        if function == "read_member":
            return {"missing": True}
        reply = await super().call(function, *arguments, **options)
        return {"values": reply.get("result")} if isinstance(reply, dict) else reply

    async def end(self):
        pass


class Service:
    """Answers the HTTP requests of ``--requests`` from a store."""

    def __init__(self, store):
        self.copy = Copy(store, Random(0))

    def replicas(self, target):
        return []

    async def send(self, target, fetch, timeout_s, backend=None):
        exchange = fetch.__self__
        method, path, *_ = exchange._request.decode().split()
        value = urlsplit(path).query
        call = ("write", [value]) if method == "POST" else ("read", [])
        reply = await self.copy.call(*call, timeout_s)
        if not isinstance(reply, dict):
            return reply.reason
        rows = [row for row in reply["result"] or () if value in ("", row)]
        exchange.status, exchange.body = 200, " ".join(rows).encode()
        return ""


def open_client(workload, store, tmp_path):
    """Return a workload's client, and the plan by which its runs are judged."""
    if workload == "write and read":
        check = ClientFile(Path("client.py"), settle_s=10, watch_s=5)
        client = FileClient(lambda name: SetCopy(store, Random(0)), dict)
        plan = evolve(PLAN, client=check, requests=None)
    elif workload.startswith("requests"):
        query = "?$VALUE" if workload == "requests for one value" else ""
        (path := tmp_path / "requests.yaml").write_text(
            f"write: {{url: 'http://web/?$VALUE', method: POST}}\n"
            f"read: {{url: 'http://web/{query}'}}\nsettle: 10s\nwatch: 5s",
            encoding="utf-8",
        )
        check = chaos.read_requests(path)
        client, plan = HttpClient(check, Service(store)), evolve(PLAN, requests=check)
    else:
        functions = dict.fromkeys(("get", "put"), ()) if workload == "register" else None
        return clients_of(store, workload.removeprefix("cas-"), functions=functions), PLAN
    return Writer(check, "web", client, "", anyio.current_time), plan


async def run(client, plan, store, writes, *, restarts):
    """Cut the power during a flood. Return the run's record and the checks that failed."""
    cut_s = []

    def is_enough(acknowledged):
        if acknowledged >= writes - 8 and len(store.states) < states + 1:
            store.states.append(store.state())
        if acknowledged >= writes and not cut_s:
            store.states.append(store.state())
            store.is_down = restarts
            cut_s.append(anyio.current_time())
        return bool(cut_s) and anyio.current_time() > cut_s[0] + restarts

    states = len(store.states)
    assert await client.flood(is_enough) >= writes
    if restarts:
        store.restart()
        store.is_down = False
    if all([await client.write() for _ in range(10)]) or await client.await_answers(30):
        return None, ["recovery"]
    await client.read_back(30, reads_left_s)
    record = client.add_to(Record(0, injections=(SimpleNamespace(),) * restarts), 0)
    found = [*judge_writes(plan, record)[1], *judge_operations(record)[1]]
    return record, [each.invariant for each in found if isinstance(each, RunFinding)]


SETS = ["write and read", "requests for all values", "requests for one value"]
MODELS = ["register", "cas-register", "list-append", "lock", "queue", "unique-ids"]
STORES = {  # The check that fails for a set, and for the other workloads.
    Correct: ([], []),
    LosesOldData: (["lost-writes"], ["consistency"]),
    LosesRecentData: (["lost-writes"], ["consistency"]),
    RefusesWrites: (["recovery"], ["recovery"]),
    DropsWrites: (["lost-writes"], ["consistency"]),
    InventsValues: (["invented-values"], ["consistency"]),
}


@pytest.mark.parametrize("workload", [*SETS, *MODELS])
@pytest.mark.parametrize("kind", STORES)
async def test_each_workload_fails_each_store_that_breaks_in_the_third_run(
    kind, workload, tmp_path
):
    client, plan = open_client(workload, store := kind(), tmp_path)
    assert await client.begin(60) is None
    for writes in (AGEING_WRITES, 10):
        assert (await run(client, plan, store, writes, restarts=False))[1] == []
        client = client.for_next_run()
    _, failed = await run(client, plan, store, 40, restarts=True)
    is_never_granted = (kind, workload) == (InventsValues, "lock")
    assert failed == (["recovery"] if is_never_granted else STORES[kind][workload in MODELS])


@pytest.mark.parametrize("workload", [*SETS, *MODELS])
async def test_a_history_has_only_a_sample_of_the_earlier_runs_writes(workload, tmp_path):
    client, plan = open_client(workload, store := Correct(), tmp_path)
    await client.begin(60)
    await run(client, plan, store, 400, restarts=False)
    record, failed = await run(client.for_next_run(), plan, store, 10, restarts=True)
    if writes := record.writes:
        size = max(len(writes.writes), len(writes.acknowledged_s), len(writes.rounds[0][0].counts))
    else:
        size = len(record.operations.earlier)
    assert (failed, size < 120) == ([], True)


async def test_a_read_of_all_values_shows_the_loss_of_any_single_earlier_write(tmp_path):
    client, plan = open_client("write and read", store := Correct(), tmp_path)
    await client.begin(60)
    await run(client, plan, store, AGEING_WRITES, restarts=False)
    for value in sorted(store.values)[60:62]:
        client = client.for_next_run()
        del store.values[value]
        record, _ = await run(client, plan, store, 10, restarts=False)
        audit, _ = judge_writes(plan, record)
        assert [write.value for write in audit.lost][-1] == value


async def test_a_correct_locks_saved_history_has_no_release_that_knossos_would_refuse(tmp_path):
    class Tolerant(Correct):
        async def release(self, key, token):
            if self.values.get(key) == token:
                del self.values[key]

    client, plan = open_client("lock", store := Tolerant(), tmp_path)
    await client.begin(60)
    record, _ = await run(client, plan, store, 40, restarts=True)
    lines = write_history(calls_of(record.operations)).splitlines()

    def tokens(event):
        return [line.partition(":value ")[2] for line in lines if event in line]

    released = tokens(":type :ok, :f :release")
    assert len(released) == len(set(released))
    assert set(released) <= set(tokens(":type :ok, :f :acquire"))
    assert any(":acknowledged? true" in line for line in lines)
