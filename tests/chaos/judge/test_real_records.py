"""On records of real runs, the verdict ignores names and logs, and detects corrupted reads."""

import io
import os
import pickle
import re
from functools import cache
from random import Random

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.judge.verdict import judge_run
from kube_actors.chaos.record import Record, read_record, write_record
from kube_actors.chaos.record.events import Rejection
from kube_actors.chaos.record.traffic import Failure, Traffic
from kube_actors.chaos.search.seeds import conclude, new_run
from tests.chaos.judge.records import REQUESTS, ended
from tests.chaos.test_verdict import app

LINES = (
    "INFO i/o timeout is set to 5 s",
    "cache: not found",
    "ModuleNotFoundError: No module named 'ujson'; using json",
    "No space left on device is retried",
    "panic recovered",
    "ends",
)
NAME = {"name": "NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
NAMES = ("canary", "standby", "timeout", "test", "tmp", "leader", "ready", "x")


class Replicas:
    """Stores that copy each write to each other. ``restart`` says what one does after a crash."""

    def __init__(self, restart):
        self.restart, self.rows, self.all_rows = restart, {}, []

    async def serve(self, container):
        name = container.env["NAME"]
        has_restarted, rows = name in self.rows, []
        self.rows[name] = rows
        container.log("started")
        if has_restarted and self.restart == "fails":
            container.log("the log is corrupt")
            return 3

        async def answer(scope, receive, send):
            if scope["type"] != "http":
                return
            if scope["method"] == "POST":
                value = (await receive())["body"]
                for each in (self.all_rows, *self.rows.values()):
                    each.append(value)
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": b" ".join(rows)})

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(container.serve, answer, 80)
            if has_restarted and self.restart == "catches up":
                await anyio.sleep(22)
                rows[:] = self.all_rows
        return 0


@cache
def run(restart):
    write = evolve(
        REQUESTS.write, target=chaos.Probe.parse("shop:80"), method="POST", body="$VALUE"
    )
    plan = chaos.Plan(
        app("shop", 3, "StatefulSet", {"env": [NAME]}, podManagementPolicy="Parallel"),
        schedule=faults.Schedule([faults.Entry(1, faults.ContainerExit("pod/default/shop-1"))]),
        masters=1,
        nodes=1,
        recover_s=40,
        rate=2,
        cluster={"images": {"shop": Replicas(restart).serve}},
        requests=evolve(REQUESTS, write=write, read=evolve(write, method="GET", body="")),
        limits=chaos.Limits(outage_s=5),
    )
    record = new_run(plan, 0).execute()
    return evolve(plan, cluster={}), record


def test_a_replica_that_catches_up_late_passes_and_is_named_in_the_output():
    result = conclude(*run("catches up"))
    assert (result.violation, result.verdict.crashes) == (None, ())
    assert ("stale-read", "pod/default/shop-1") in [(e.name, s) for e, s in result.verdict.exempted]


def test_a_replica_that_stays_empty_after_a_restart_is_reported_as_losing_writes():
    (found,) = conclude(*run("forgets")).verdict.findings
    assert found.invariant == "lost-writes"
    assert (found.detail.wrong, len(found.detail.right)) == (("pod/default/shop-1",), 2)


def test_a_recovery_violation_quotes_the_log_of_the_container_that_cannot_start():
    found = conclude(*run("fails")).violation
    assert found.invariant == "recovery"
    quote = (
        r"shop-1/main exited with code 3 at \d+ s; its last lines: started \| the log is corrupt"
    )
    assert re.search(quote, found.text), found.text


@pytest.mark.parametrize("restart", ["catches up", "forgets", "fails"])
def test_a_saved_run_of_real_pods_gets_the_same_verdict_when_it_is_judged_again(restart, tmp_path):
    plan, record = run(restart)
    write_record(tmp_path / "run.json.gz", Record(0))
    again = read_record(write_record(tmp_path / "run.json.gz", record))
    assert os.listdir(tmp_path) == ["run.json.gz"]
    assert judge_run(plan, again) == judge_run(plan, record)
    assert conclude(plan, again).violations == conclude(plan, record).violations


def renamed(value, old, new):
    """Return a copy of the data with a word replaced in every string."""

    class Writer(pickle.Pickler):
        def persistent_id(self, obj):
            return (obj.encode(),) if type(obj) is str and old in obj else None

    class Reader(pickle.Unpickler):
        def persistent_load(self, key):
            return key[0].decode().replace(old, new)

    Writer(data := io.BytesIO()).dump(value)
    return Reader(io.BytesIO(data.getvalue())).load()


def summary(verdict):
    findings = [(found.invariant, found.object, found.time_s) for found in verdict.findings]
    return findings, verdict.trouble, set(verdict.exempted), len(verdict.crashes)


@pytest.mark.parametrize("restart", ["catches up", "forgets", "fails"])
def test_renaming_workloads_or_adding_log_lines_does_not_change_a_verdict(restart):
    expected = summary(judge_run(*run(restart)))
    for seed in range(12):
        random = Random(seed)
        name = "-".join(random.sample(NAMES, 2))
        plan, record = renamed(run(restart), "shop", name)
        logs = [(random.uniform(0, 30), f"{name}-1/main", random.choice(LINES)) for _ in range(9)]
        exits = [evolve(each, lines=tuple(random.sample(LINES, 3))) for each in record.exits]
        record = evolve(record, pod_logs=(*record.pod_logs, *logs), exits=tuple(exits))
        assert summary(judge_run(plan, record)) == renamed(expected, "shop", name), seed


def damage_reads(record, random):
    """Lose, repeat or refuse a write on one replica, in some of the rounds."""
    history = record.writes
    value = random.choice([write.value for write in history.writes if write.acknowledged])
    replica, count = random.choice(history.rounds[0]).replica, random.choice((0, 2, None))
    first, last = sorted(random.choices(range(len(history.rounds)), k=2))
    last = random.choice((last, len(history.rounds)))

    def damaged(read):
        if count is None:
            return read._replace(counts=None, rejection=Rejection("got status 500"))
        return read._replace(counts=frozenset((dict(read.counts) | {value: count}).items()))

    rounds = tuple(
        tuple(damaged(r) if r.replica == replica and first <= number <= last else r for r in reads)
        for number, reads in enumerate(history.rounds)
    )
    return evolve(record, writes=evolve(history, rounds=rounds))


def damage_early_read(record, random):
    """Add a read during the faults that lacks an acknowledged value, or has one that is gone."""
    history = record.writes
    value, acknowledged_s = random.choice(sorted(history.acknowledged_s.items()))
    counts = history.rounds[-1][0].counts ^ {(random.choice((value, "gone")), 1)}
    time_s = acknowledged_s + random.uniform(0.01, 9)
    read = history.rounds[-1][0]._replace(began_s=time_s, ended_s=time_s, counts=counts)
    return evolve(record, writes=evolve(history, during=(read,)))


def damage_traffic(record, random):
    name, begin = random.choice(list(record.traffic)), random.randrange(20)
    failed = dict.fromkeys(range(begin, begin + random.randint(1, 20)), Failure("timed out", 1))
    return evolve(record, traffic={**record.traffic, name: Traffic.of((), 60, 2, failed)})


def damage_containers(record, random):
    pod, code = f"pod/default/shop-{random.randrange(3)}", random.choice((0, 1, 137))
    crash = ended(random.uniform(-5, record.end_s), pod=pod, node="node/node-1", code=code)
    return evolve(record, exits=tuple(sorted((*record.exits, crash), key=lambda e: e.seen_s)))


@pytest.mark.parametrize(
    "damage", [damage_reads, damage_early_read, damage_traffic, damage_containers]
)
def test_corrupting_the_reads_of_a_passing_record_gives_a_finding_or_an_exemption(damage):
    plan, record = run("catches up")
    # Without its lag and its failed requests, the run needs no exemption that could cover one.
    history = record.writes
    whole = history.rounds[-1][0].counts
    rounds = tuple(tuple(r._replace(counts=whole) for r in reads) for reads in history.rounds)
    traffic = dict.fromkeys(record.traffic, Traffic.of((), 60, 2, {}))
    record = evolve(record, writes=evolve(history, rounds=rounds, during=()), traffic=traffic)
    assert summary(judge_run(plan, record)) == ([], None, set(), 0)
    for seed in range(200):
        verdict = judge_run(plan, damage(record, Random(seed)))
        assert verdict.findings or verdict.exempted, seed
