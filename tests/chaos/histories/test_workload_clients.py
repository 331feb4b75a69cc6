"""The workload clients find the bugs of in-memory stores, and pass a correct store."""

import json
from collections import Counter, defaultdict, deque
from copy import deepcopy
from pathlib import Path
from random import Random

import anyio
import pytest

from kube_actors.chaos.judge.histories import judge_operations
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import ClientFile
from kube_actors.chaos.record import Record, Rejection
from kube_actors.chaos.run.clients.copies import BrokenClient
from kube_actors.chaos.run.clients.operation_log import OperationLog
from kube_actors.chaos.run.clients.pool import ClientPool
from kube_actors.chaos.run.clients.workload_clients import WorkloadClients

pytestmark = pytest.mark.anyio

FUNCTIONS = "get put cas transact acquire release enqueue dequeue generate"
ADDRESSES = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]


class Store:
    """A correct store. A subclass has one bug; ``crash`` is its fault."""

    def __init__(self):
        self.values, self.lists, self.queue, self.counter = {}, defaultdict(list), deque(), 0
        self.is_down = False

    def crash(self):
        pass

    def serves(self, address, function):
        return not self.is_down

    async def get(self, key):
        return self.values.get(key) and str(self.values[key])

    async def put(self, key, value):
        self.values[key] = value

    async def cas(self, key, old, new):
        return self.values.get(key) == old and not await self.put(key, new)

    async def transact(self, steps):
        return [await self.step(*step) for step in steps]

    async def step(self, function, key, value):
        if function == "append":
            self.lists[key].append(value)
        return function, key, value or list(self.lists[key])

    async def acquire(self, key, token):
        return self.values.setdefault(key, token) == token

    async def release(self, key, token):
        if self.values.get(key) != token:
            raise LookupError("the lock is not owned")
        del self.values[key]

    async def enqueue(self, value):
        self.queue.append(value)

    async def dequeue(self):
        return self.queue.popleft() if self.queue else None

    async def generate(self):
        self.counter += 1
        return self.counter


class Unlocked(Store):
    async def cas(self, key, old, new):
        is_equal = self.values.get(key) == old
        await anyio.sleep(0.002)
        return is_equal and not await self.put(key, new)

    async def step(self, *step):
        await anyio.sleep(0.001)
        return await super().step(*step)

    async def acquire(self, key, token):
        is_free = key not in self.values
        await anyio.sleep(0.002)
        return is_free and not await self.put(key, token)

    async def generate(self):
        last = self.counter
        await anyio.sleep(0.001)
        self.counter = last + 1
        return self.counter


class Forgetful(Store):
    def crash(self):
        self.values.clear()
        self.lists.clear()
        self.counter = 0
        self.queue = deque(list(self.queue)[2:])


class Redelivering(Store):
    async def dequeue(self):
        value = await super().dequeue()
        self.last = value or self.last
        return value

    def crash(self):
        self.queue.append(self.last)


class WithStandbys(Store):
    primary = ADDRESSES[0]

    def serves(self, address, function):
        return not self.is_down and (address == self.primary or function == "get")

    def crash(self):
        self.primary = ADDRESSES[1]


class WithDeadMember(Store):
    dead = None

    def serves(self, address, function):
        return not self.is_down and address != self.dead

    def crash(self):
        self.dead = ADDRESSES[2]


class Copy:
    """Calls a store after a random delay. During an outage, half of the calls take effect."""

    def __init__(self, store, random):
        self.store, self.random = store, random

    async def call(self, function, arguments, timeout_s, *, reload=False, address=""):
        if function == "setup":
            return {"missing": True}
        await anyio.sleep(self.random.uniform(0, 0.003))
        is_served = self.store.serves(address, function)
        try:
            if is_served or (self.store.is_down and self.random.random() < 0.5):
                result = await getattr(self.store, function)(*arguments)
        except LookupError as error:
            return Rejection("raised LookupError", str(error))
        await anyio.sleep(self.random.uniform(0, 0.003))
        return {"result": json.loads(json.dumps(result))} if is_served else Rejection("refused")


def pods():
    def pod(number, address):
        owner = {"kind": "StatefulSet", "name": "store", "controller": True, "uid": "1"}
        metadata = {"namespace": "default", "name": f"store-{number}", "ownerReferences": [owner]}
        status = {"phase": "Running", "podIP": address}
        return {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": metadata,
            "spec": {},
            "status": status,
        }

    store = {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"namespace": "default", "name": "store", "uid": "1"},
    }
    return {"pods": [pod(*each) for each in enumerate(ADDRESSES)], "statefulsets": [store]}


def clients_of(store, model, seed=0, connect=(), functions=None):
    functions = functions or dict.fromkeys(FUNCTIONS.split(), ()) | {"connect": connect}
    file, random = ClientFile(Path("client.py"), settle_s=10, functions=functions), Random(seed)
    log = OperationLog.first(model, functions, seed)
    pool = ClientPool(lambda name: Copy(store, random), pods)
    return WorkloadClients(file, "", pool, log, random)


async def run(clients, store, *, crashes=True, down_s=10):
    """Drive one run as the runner does. Returns its audit, its findings and any dead member."""
    if crashes:
        await clients.overlap(keeps_lock=True)
        store.is_down = True
        await clients.overlap(keeps_lock=True)
        for _ in range(down_s):
            assert await clients.write()
            await anyio.sleep(1)
        store.crash()
        store.is_down = False
        for _ in range(20):
            await clients.write()
    await clients.overlap()
    failure = await clients.await_answers(30)
    await clients.read_back(60, reads_left_s)
    return *judge_operations(Record(0, operations=clients.history(0))), failure


MODELS = ["register", "list-append", "lock", "queue", "unique-ids"]


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("model", MODELS)
async def test_a_correct_store_passes_consecutive_runs_without_being_reset(model, seed):
    clients = clients_of(store := Store(), model, seed)
    assert await clients.begin(60) is None
    for _ in range(3):
        audit, found, failure = await run(clients, store)
        assert (audit.anomaly, audit.doubt, failure) == (None, "", None)
        assert audit.unknown
        assert not [each for each in found if hasattr(each, "invariant")]
        clients = clients.for_next_run()


@pytest.mark.parametrize("model", [model for model in MODELS if model != "queue"])
async def test_an_unlocked_read_modify_write_fails_without_any_fault(model):
    clients = clients_of(store := Unlocked(), model)
    await clients.begin(60)
    audit, found, _ = await run(clients, store, crashes=False)
    assert audit.anomaly.calls
    assert found[0].invariant == "consistency"


@pytest.mark.parametrize("model", MODELS)
async def test_data_lost_in_a_crash_is_also_detected_in_a_second_run_on_the_same_store(model):
    clients = clients_of(store := Forgetful(), model)
    await clients.begin(60)
    assert (await run(clients, store, crashes=False))[0].anomaly is None
    clients = clients.for_next_run()
    assert (await run(clients, store))[0].anomaly is not None


class LosesOneKey(Store):
    """Applies nothing during an outage, and loses one of its earlier keys."""

    def serves(self, address, function):
        if self.is_down:
            self.kept = getattr(self, "kept", None) or deepcopy((self.values, self.lists))
        return not self.is_down

    def crash(self):
        self.values, self.lists = self.kept
        for data in (self.values, self.lists):
            data.pop(min(data, default=0), None)


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("model", ["register", "list-append/read-committed"])
async def test_the_history_check_detects_a_single_lost_key_even_after_a_long_outage(model, seed):
    clients = clients_of(store := LosesOneKey(), model, seed)
    await clients.begin(60)
    assert (await run(clients, store, down_s=100))[0].anomaly is not None


async def test_an_acknowledged_append_that_was_never_stored_is_reported_as_a_lost_append():
    class Drops(Store):
        async def transact(self, steps):
            is_dropped = len(steps) == 1 and steps[0][0] == "append"
            return steps if is_dropped else await super().transact(steps)

    clients = clients_of(store := Drops(), "list-append/serializable")
    await clients.begin(60)
    assert (await run(clients, store, crashes=False))[0].anomaly.name == "lost-append"


async def test_the_history_verdict_is_unknown_if_a_key_can_no_longer_be_read():
    class Damaged(Store):
        async def get(self, key):
            if key in getattr(self, "damaged", ()):
                raise LookupError("a bad checksum")
            return await super().get(key)

        def crash(self):
            self.damaged = {max(key for key in self.values if key < 3)}

    clients = clients_of(store := Damaged(), "register")
    await clients.begin(60)
    assert "final reads never succeeded" in (await run(clients, store))[0].doubt


async def test_queue_elements_that_clients_prefetched_are_not_reported_as_lost():
    store, random = Store(), Random(0)

    class Prefetching(Copy):
        ahead = None

        async def call(self, function, *arguments, **options):
            reply = await super().call(function, *arguments, **options)
            if function == "dequeue" and self.ahead is None:
                self.ahead = reply["result"]
                reply = await super().call(function, *arguments, **options)
            if function == "dequeue":
                reply["result"], self.ahead = self.ahead, reply["result"]
            return reply

    functions = dict.fromkeys(("enqueue", "dequeue"), ())
    file = ClientFile(Path("client.py"), settle_s=10, functions=functions)
    log = OperationLog.first("queue", functions, 0)
    pool = ClientPool(lambda name: Prefetching(store, random), pods)
    clients = WorkloadClients(file, "", pool, log, random)
    await clients.begin(60)
    audit, *_ = await run(clients, store, crashes=False)
    assert (audit.anomaly, audit.doubt) == (None, "")


async def test_a_lock_lost_in_a_failover_is_reported_as_a_mutual_exclusion_violation():
    clients = clients_of(store := Store(), "lock")
    await clients.begin(60)
    await clients.overlap(keeps_lock=True)
    # The releases of all locks so far are missing there.
    replica = dict.fromkeys({each.key for each in clients.history(0).operations}, "stuck")
    await clients.overlap(keeps_lock=True)
    store.values = replica
    audit, *_ = await run(clients, store, crashes=False)
    assert audit.anomaly.name == "mutual-exclusion"


async def test_a_duplicate_queue_delivery_is_reported_but_does_not_fail():
    clients = clients_of(store := Redelivering(), "queue")
    await clients.begin(60)
    audit, found, _ = await run(clients, store)
    assert (audit.anomaly, audit.duplicates) == (None, 1)
    assert "duplicate-delivery" in [each.exemption.name for each in found]


@pytest.mark.parametrize("model", ["register", "queue"])
async def test_clients_pinned_to_members_reach_every_member_and_survive_a_change_of_primary(model):
    clients = clients_of(store := WithStandbys(), model, connect=("address",))
    assert await clients.begin(60) is None
    audit, _, failure = await run(clients, store)
    assert (audit.anomaly, audit.doubt, failure) == (None, "", None)
    assert len({each.member for each in clients.history(0).operations}) == 3
    clients = clients.for_next_run()
    assert [await clients.write() for _ in range(12)] == [""] * 12


async def test_clients_send_few_updates_to_standbys_but_do_final_reads_on_every_member():
    clients = clients_of(store := WithStandbys(), "register", connect=("address",))
    await clients.begin(60)
    before = len(clients.history(0).operations)
    await clients.burst()
    updates = [each for each in clients.history(0).operations[before:] if each.function != "read"]
    assert sum(each.member != "pod/default/store-0" for each in updates) == 2
    await run(clients, store)
    final = Counter(each.member for each in clients.history(0).operations if each.final)
    assert len(final) == 3
    assert len(set(final.values())) == 1


async def test_a_member_that_refuses_connections_after_the_faults_is_reported_as_not_recovered():
    clients = clients_of(store := WithDeadMember(), "register", connect=("address",))
    await clients.begin(60)
    *_, failure = await run(clients, store)
    assert failure == ("pod/default/store-2", Rejection("refused"))


async def test_a_client_function_that_never_succeeds_is_reported_before_any_fault_is_injected():
    class Forgets(Store):
        async def cas(self, key, old, new):
            await super().cas(key, old, new)

    problem = await clients_of(Forgets(), "register").begin(2)
    assert (problem.request, problem.rejection.reason) == ("cas()", "returned None")


@pytest.mark.parametrize(
    ("model", "function", "result", "message"),
    [
        ("register", "get", [7], r"get\(\) returned \[7\]; return the stored value"),
        ("register", "cas", [False, []], "return True or False"),
        ("list-append", "transact", [], "with a list in each read"),
        ("list-append", "transact", True, "with a list in each read"),
        ("queue", "dequeue", False, "or None if the key has no value"),
    ],
)
async def test_a_client_function_that_returns_the_wrong_type_is_an_error(
    model, function, result, message
):
    async def wrong(*arguments):
        return result

    store = Store()
    setattr(store, function, wrong)
    with pytest.RaisesGroup(pytest.RaisesExc(BrokenClient, match=message), allow_unwrapped=True):
        await clients_of(store, model).begin(60)


OWN_MODEL = """
from kube_actors.lab import Request, Workload

class Ascending(Workload):
    def check(self, history):
        done = [call for call in history if call.outcome == "ok"]
        for earlier, later in zip(done, done[1:]):
            if earlier.returned < later.invoked and earlier.result >= later.result:
                return f"{later} went back"

class Ticks(Ascending):
    functions = ("tick",)
    def generate(self, random, id, client):
        return Request(id, "tick", id)
"""


@pytest.mark.parametrize(
    ("name", "functions"), [("Ascending", {"generate": ()}), ("Ticks", {"tick": ("value",)})]
)
@pytest.mark.parametrize(("kind", "is_valid"), [(Store, True), (Forgetful, False)])
async def test_a_user_defined_workload_class_decides_whether_the_history_is_valid(
    name, functions, kind, is_valid, tmp_path
):
    (tmp_path / "own.py").write_text(OWN_MODEL, encoding="utf-8")
    store = kind()
    store.tick = lambda value: store.generate()
    clients = clients_of(store, f"{tmp_path}/own.py:{name}", functions=functions)
    await clients.begin(60)
    audit, *_ = await run(clients, store)
    assert (audit.anomaly is None, audit.doubt) == (is_valid, "")
