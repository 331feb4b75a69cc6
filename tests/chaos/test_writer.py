"""A run with requests reports the acknowledged writes that were lost or applied twice."""

import json
import re

import anyio
import pytest
from attrs import evolve

import kube_actors
from kube_actors import chaos, faults
from kube_actors.chaos.record import Record, Rejection
from kube_actors.chaos.run.clients.writer import Writer
from tests.chaos.judge.records import PLAN
from tests.chaos.test_verdict import app, plan_of

REQUESTS = """
write: {url: http://web/rows, body: $VALUE}
read: {url: "http://web/rows%s"}
settle: 15s
watch: 10s
"""


class Store:
    """An ASGI app. ``write`` returns a write's status, and after how long each copy is visible."""

    def __init__(self, write=lambda number: (200, [0]), read=lambda store, rows: (200, rows)):
        self.write, self.read, self.rows, self.count, self.reads = write, read, [], 0, 0

    async def serve(self, container):
        container.log("no such table")
        await container.serve(self.app, 80)

    async def app(self, scope, receive, send):
        if scope["type"] != "http":
            return
        now, rows = scope["state"]["container"].now(), []
        if scope["method"] == "POST":
            value = (await receive())["body"].decode()
            self.count += 1
            status, delays = self.write(self.count)
            self.rows += [(value, now + delay_s) for delay_s in delays]
        else:
            self.reads += 1
            self.key = scope["query_string"].decode()
            rows = [row for row, due in self.rows if due <= now and self.key in ("", row)]
            status, rows = self.read(self, rows)
        await send({"type": "http.response.start", "status": status})
        await send({"type": "http.response.body", "body": json.dumps(rows).encode()})


@pytest.fixture
def plan(tmp_path):
    def make(store, query=""):
        (tmp_path / "requests.yaml").write_text(REQUESTS % query, encoding="utf-8")
        requests = chaos.read_requests(tmp_path / "requests.yaml")
        images = {"web": store.serve} if store else {}
        fault = faults.Partition("pod[app=web]")
        found = plan_of(app("web"), fault, 2, cluster={"images": images}, requests=requests, rate=1)
        return evolve(found, nodes=1, recover_s=20)

    return make


def test_lost_and_duplicated_writes_are_reported_but_late_or_unacknowledged_writes_are_not(
    plan, tmp_path
):
    # Write 12 arrives long after the settle time, but other writes keep the read changing.
    special = {2: (200, []), 3: (202, [30]), 4: (500, []), 5: (500, [0, 0]), 6: (200, [0, 35])}
    special[12] = (202, [35])
    store = Store(lambda number: special.get(number, (200, [0])))
    result = chaos.run_once(evolve(plan(store), recover_s=60), 0)
    audit = result.verdict.writes
    assert [[write.value[-2:] for write in found] for found in (audit.lost, audit.duplicated)] == [
        ["02"],
        ["06"],
    ]
    assert (audit.unknown, audit.lost[0].sent_s) == (2, pytest.approx(-5, abs=0.1))
    assert (result.violation.invariant, result.violation.object) == (
        "lost-writes",
        "service/default/web",
    )
    assert f"applied twice or more: {audit.duplicated[0].value}" in result.violation.text
    page = chaos.write_report([result], {0: "again"}, tmp_path).read_text("utf-8")
    assert "of which 1 lost and 1 applied twice; 2 with an unknown outcome" in page


def test_a_store_that_loses_no_writes_passes_and_the_result_lists_what_was_checked(plan):
    result = chaos.run_once(plan(store := Store()), 0)
    assert (result.violation, result.verdict.writes.acknowledged) == (None, store.count)
    assert "acknowledged writes" in result.evidence.checked
    assert result.traffic["service/default/web:80/rows (writes)"].failed > 0


@pytest.mark.system
def test_reading_values_one_at_a_time_detects_a_write_that_is_duplicated_later(plan):
    store = Store(
        lambda number: (200, [0, 15] if number == 8 else [0]),
        lambda store, rows: (200, rows) if rows else (404, [store.key]),
    )
    result = chaos.run_once(plan(store, "?$VALUE"), 0)
    assert (result.violation.invariant, len(result.verdict.writes.duplicated)) == (
        "duplicate-writes",
        1,
    )


@pytest.mark.parametrize(
    ("store", "message"),
    [
        (Store(lambda number: (403, [0])), "no write was acknowledged in 20 s.* got status 403"),
        pytest.param(
            Store(read=lambda store, rows: (404, rows)),
            "no read succeeded .* got status 404",
            marks=pytest.mark.system,
        ),
        (
            Store(read=lambda store, rows: (200 if store.reads == 1 else 503, rows)),
            "no final read .* got status 503",
        ),
        pytest.param(
            Store(lambda number: (202, [5 * (number - 1)])),
            "still changing",
            marks=pytest.mark.system,
        ),
    ],
)
def test_a_run_whose_writes_cannot_be_checked_does_not_pass(store, message, plan):
    result = chaos.run_once(plan(store), 0)
    assert re.match(f"unchecked-writes: .*{message}", str(result.violation))
    assert re.search(r"; web-\S+ last logged: no such table$", result.violation.text)
    assert "acknowledged writes" not in result.evidence.checked
    if not result.injected:
        assert chaos.worst_rows([result]) == []


@pytest.mark.system
def test_write_and_read_requests_that_could_never_detect_data_loss_are_rejected(plan):
    with pytest.raises(ValueError, match="are scripted"):
        chaos.run_once(plan(None), 0)
    with pytest.raises(ValueError, match="never written"):
        chaos.run_once(plan(Store(read=lambda store, rows: (200, [store.key])), "?$VALUE"), 0)
    with pytest.raises(ValueError, match=r"--requests: default/web:80/rows: .*not found"):
        chaos.run_once(evolve(plan(None), manifests=app("other")), 0)


@pytest.mark.system
def test_a_repeat_of_a_failed_run_counts_as_a_recurrence_only_if_it_has_the_same_violation(plan):
    delays = iter([[], [], [0, 0]])
    store = Store(lambda number: (200, next(delays) if number == 2 else [0]))

    async def serve(container):
        store.count, store.rows = 0, []
        await store.serve(container)

    repeating = evolve(plan(store), cluster={"images": {"web": serve}}, repeats=2)
    result = chaos.run_seed(repeating, 0, shrink=False)
    assert (result.recurrences, result.repeats) == (1, 2)


@pytest.mark.parametrize(("crashes", "invariants"), [(1, []), (99, ["recovery"])])
def test_a_server_that_keeps_crashing_after_the_faults_has_not_recovered(crashes, invariants, plan):
    store, starts = Store(), []

    async def serve(container):
        starts.append(container)
        with anyio.move_on_after(15 if 1 < len(starts) <= 1 + crashes else None):
            await store.serve(container)
        raise SystemExit(3)

    fault = faults.Entry(1, faults.PodKill("pod[app=web]"))
    changes = {"cluster": {"images": {"web": serve}}, "schedule": faults.Schedule([fault])}
    result = chaos.run_once(evolve(plan(store), **changes), 0)
    assert result.verdict.crashes
    assert [each.invariant for each in result.violations] == invariants


async def history_of(writer):
    await writer.read_back(0, lambda *_: 0)
    return writer.add_to(Record(0), 0).writes


class Late:
    """A client whose replica begins to serve after 8 s."""

    reads_all = True

    def __init__(self, is_found):
        self.values, self.is_found, self.ready_s = [], is_found, anyio.current_time() + 8

    async def prepare(self):
        pass

    async def find_replicas(self):
        self.is_found |= anyio.current_time() >= self.ready_s
        return {} if self.is_found else {"statefulset/default/copy": Rejection("no table")}

    async def write(self, value):
        self.values.append(value)

    def replicas(self):
        return ["", "copy-0"] if self.is_found else [""]

    async def read(self, replica, values, *, anew):
        is_early = replica and anyio.current_time() < self.ready_s
        return Rejection("no table") if is_early else " ".join(self.values).encode()


@pytest.mark.parametrize("is_found", [False, True])
def test_a_replica_that_starts_serving_late_is_still_checked(is_found):
    async def main():
        writer = Writer(PLAN.requests, "", Late(is_found), "abcdef", anyio.current_time)
        assert await writer.begin(60) is None
        return await history_of(writer)

    history = kube_actors.run(main, virtual_time=True)
    assert [(read.replica, read.rejection) for read in history.before] == [
        ("", None),
        ("copy-0", None),
    ]


def test_reads_of_single_values_detect_a_replica_that_stays_stale(plan):
    def read(store, rows):
        frozen = {row for row, _ in store.rows[30:]} if store.count < 75 else set()
        return 200, [row for row in rows if row not in frozen]

    late = faults.Schedule([faults.Entry(80, faults.Partition("pod[app=web]"), 1)])
    found = evolve(plan(Store(read=read), "?$VALUE"), schedule=late)
    result = chaos.run_once(evolve(found, limits=chaos.Limits(stale_s=20)), 0)
    assert result.violation.invariant == "stale-reads"


@pytest.mark.anyio
@pytest.mark.parametrize("count", [1, 30, 41, 500])
async def test_the_oldest_and_newest_writes_of_earlier_runs_are_read_back_again(count):
    class Client:
        reads_all = False

        async def write(self, value):
            written.append(value)

        def replicas(self):
            return [""]

        async def read(self, replica, values, anew):
            return b""

    written = []
    writer = Writer(None, "", Client(), "", lambda: 0)
    await writer.burst(count)
    (read,) = (await history_of(writer.for_next_run())).rounds[0]
    assert {*written[:20], *written[-20:]} <= set(read.asked)
    assert len(read.asked) == len(set(read.asked)) <= 65
