"""Over real records: names and harmless log lines decide nothing, and no damage goes unnoticed."""

import json
import re
from collections.abc import Callable, Iterator
from copy import deepcopy
from random import Random
from typing import Any, NamedTuple

import pytest
from attrs import evolve

from kube_actors.operators import (
    JudgedRecord,
    Mask,
    OperatorTest,
    read_deployment,
    run_once,
    search,
)
from kube_actors.operators.deployment.volumes import summarize
from kube_actors.operators.judge.goal import outside_calls, unfinished_work
from kube_actors.operators.judge.losses import loss
from kube_actors.operators.judge.paths import cannot_satisfy, compare_paths
from kube_actors.operators.judge.review import exempted_against, hides_all_work
from kube_actors.operators.plan.definition import variant
from kube_actors.operators.plan.injection_points import parse_point
from kube_actors.operators.plan.steps import direct_steps
from kube_actors.operators.record.events import Key, LogLine
from kube_actors.operators.record.record import VOLUME_FILES, is_custom, is_write, key_of
from kube_actors.operators.report.verdict import Verdict
from kube_actors.operators.run_cache.encoding import decode, encode
from tests.operators.clusters import without_workloads
from tests.operators.corpus import RESIZE, SETUP, short_test
from tests.operators.scripts import QUICK, manifests, script

pytestmark = pytest.mark.system

SEEDS = range(10)
MIRROR = """
import random

DATABASES = "/apis/example.com/v1/namespaces/default/databases"


def patch(path, body, kind):
    headers = {**HEADERS, "Content-Type": "application/" + kind}
    data = json.dumps(body).encode()
    request = urllib.request.Request(SERVER + path, data, headers, method="PATCH")
    urllib.request.urlopen(request, context=TLS).close()


known = None
for _ in polls():
    for database in api(DATABASES)["items"]:
        if (size := database["spec"]["size"]) != known:
            data = {"size": str(size), "at": str(time.time()), "token": random.randbytes(6).hex()}
            body = {"apiVersion": "v1", "kind": "ConfigMap", "data": data}
            body["metadata"] = {"name": "main", "annotations": {"example.com/size": str(size)}}
            patch(MAPS + "/main?fieldManager=mirror", body, "apply-patch+yaml")
            for name, content in (("conf", f"{size}"), ("db", f"\\0{size}"), ("a.log", "done")):
                with open("/mirror-data/" + name, "w") as file:
                    file.write(content)
            states = (("Ready", "True"), ("Degraded", "False"))
            status = {"conditions": [{"type": kind, "status": value} for kind, value in states]}
            patch(DATABASES + "/main/status", {"status": status}, "merge-patch+json")
            known = size
"""
NAMES = ("kopf", "my-kopf-db", "ends", "delete", "timeout", "error", "failed", "a.log", "events")
KEYS = ("kopf", "last-applied-configuration", "resourceVersion", "generation", "account", "retries")
LINES = (
    "INFO resizing with an I/O timeout of 30s",
    "INFO a probe tolerates connection refused",
    '{"level":"info","msg":"no such host is configured","state":"ERROR"}',
    'level=debug msg="the operator\'s lookup of database fails"',
    "DEBUG Handler 'size' succeeded.",
    "ends: exit code 0",
    "delete everything",
)


class Runs(NamedTuple):
    """A run with a fault, the fault-free one, and one that creates the last spec directly."""

    test: OperatorTest
    mask: Mask
    faulty: JudgedRecord
    fault_free: JudgedRecord
    direct: JudgedRecord


def make_runs(test: OperatorTest, fault: str) -> Runs:
    verdict = search(test)
    fault_free, mask = verdict.fault_free, verdict.mask
    faulty = run_once(test, 0, [parse_point(fault)], fault_free, mask)
    assert faulty.happened
    direct = run_once(variant(test, direct_steps(test.steps)), 0, timing=fault_free.timing)
    return Runs(test, mask, faulty, fault_free, direct)


@pytest.fixture(scope="module")
def real(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Runs]:
    container = {"volumeMounts": [{"name": "data", "mountPath": "/mirror-data"}]}
    deployment = read_deployment(manifests(container, volumes=[{"name": "data", "emptyDir": {}}]))
    mirror = script(tmp_path_factory.mktemp("mirror"), MIRROR)
    conflict = "conflict,step=2,verb=update,resource=configmaps"
    tests = {
        "mirror": (
            OperatorTest(mirror, deployment=deployment, setup=SETUP, steps=RESIZE, **QUICK),
            "crash-after,step=2,verb=patch,resource=configmaps",
        ),
        "kopf": (short_test("kopf_twice", fixed=True), "kill:operator,step=2"),
        "mended": (short_test("swallowed_conflict", fixed=True), conflict),
        "broken": (short_test("swallowed_conflict"), conflict),
    }
    with without_workloads():
        runs = {name: make_runs(*each) for name, each in tests.items()}
    assert [name for name, each in runs.items() if each.faulty.symptoms] == ["broken"]
    return runs


def judged(runs: Runs) -> dict[str, object]:
    """Return all that the judge derives from the runs, without names."""
    test, mask, faulty, fault_free, direct = runs
    steps = len(test.steps)
    exempted = exempted_against(faulty, fault_free, mask, test)
    return {
        "differences": len(mask.compare(faulty, fault_free)),
        "exemptions": sorted(each.exemption.name for each in exempted),
        "loss": bool(loss(faulty, fault_free, steps)),
        "paths": [len(part) for part in compare_paths(faulty, direct, mask)],
        "goals": [[unmet.kind for unmet in unfinished_work(run, steps)] for run in runs[2:4]],
        "servers": [outside_calls(run) for run in runs[2:]],
        "unsatisfiable": cannot_satisfy(direct, 1, fault_free, steps),
        "hidden": hides_all_work(mask, fault_free, steps),
        "exited": faulty.exited,
    }


@pytest.mark.parametrize("seed", SEEDS)
def test_renaming_objects_and_keys_changes_no_verdict(real: dict[str, Runs], seed: int) -> None:
    words = {"main": NAMES[seed % len(NAMES)], "size": KEYS[seed % len(KEYS)]}
    words["settings"] = Random(seed).choice(NAMES)

    def rename(text: str) -> str:
        return re.sub(rf"\b({'|'.join(words)})\b", lambda match: words[match[0]], text)

    for name, runs in real.items():
        texts = [json.dumps(encode(record)) for record in runs[2:]]
        records = [json.loads(rename(text), object_hook=decode) for text in texts]
        records = [  # Only the observations are stored.
            JudgedRecord.of(record, symptoms=run.symptoms, leaks=run.leaks)
            for record, run in zip(records, runs[2:], strict=True)
        ]
        assert records[0].end != runs.faulty.end
        mask = evolve(runs.mask, learned=frozenset(map(rename, runs.mask.learned)))
        assert judged(Runs(runs.test, mask, *records)) == judged(runs), (name, words)


@pytest.mark.parametrize("seed", SEEDS)
def test_harmless_log_lines_change_no_verdict(real: dict[str, Runs], seed: int) -> None:
    random = Random(seed)

    def chatty(record: JudgedRecord) -> JudgedRecord:
        texts = random.sample(LINES, 3)
        added = [
            LogLine(moment.at_s, position, text)
            for position, moment in enumerate(record.moments)
            for text in texts
        ]
        output = sorted([*record.output, *added], key=lambda line: line.position)
        return evolve(record, output=output, log="\n".join(line.text for line in output))

    for name, runs in real.items():
        records = [chatty(run) if random.random() < 0.7 else run for run in runs[2:]]
        assert judged(Runs(runs.test, runs.mask, *records)) == judged(runs), name


Damage = Callable[[JudgedRecord, Random], Iterator[tuple[str, JudgedRecord]]]


def compared_keys(record: JudgedRecord) -> list[Key]:
    """List the objects that the operator wrote, and its files."""
    keys = {key_of(line) for line in record.lines if is_write(line)}
    return sorted(key for key in record.end if key in keys or key.resource == VOLUME_FILES)


def leaves(value: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the container and the index of each value, but for those that identify an object."""
    for index in list(value) if isinstance(value, dict) else range(len(value)):
        if isinstance(value[index], dict | list):
            yield from leaves(value[index])
        elif index not in ("uid", "creationTimestamp", "name", "namespace"):
            yield value, index


def changed_field(record: JudgedRecord, random: Random) -> Iterator[tuple[str, JudgedRecord]]:
    for key in compared_keys(record):
        obj = deepcopy(record.end[key])
        parent, index = random.choice(list(leaves(obj)))
        old = parent[index]
        parent[index] = random.choice([None, f"{old}x", "2031-05-05T05:05:05Z", 77])
        yield f"{key} {index}: {old!r}", evolve(record, end={**record.end, key: obj})


def changed_file(record: JudgedRecord, random: Random) -> Iterator[tuple[str, JudgedRecord]]:
    for path in record.files:
        key, end = Key("", VOLUME_FILES, "", path), dict(record.end)
        if key in end:
            content = random.choice([b"other", b"\0other", b"10:00:00 a\n10:00:01 b"])
            end[key] = end[key] | {"content": summarize(content)}
        yield path, evolve(record, end=end, files={**record.files, path: "#damaged"})


def flipped_condition(record: JudgedRecord, random: Random) -> Iterator[tuple[str, JudgedRecord]]:
    for key in filter(is_custom, compared_keys(record)):
        obj = deepcopy(record.end[key])
        conditions = obj.setdefault("status", {}).setdefault("conditions", [])
        if conditions and random.random() < 0.5:
            chosen = random.choice(conditions)
            chosen["status"] = str(chosen["status"] != "True")
        else:
            kind = random.choice(["Available", "Synced", "Progressing", "Healthy"])
            conditions.append({"type": kind, "status": random.choice(["False", "True"])})
        yield f"{key} {conditions}", evolve(record, end={**record.end, key: obj})


def lost_object(record: JudgedRecord, random: Random) -> Iterator[tuple[str, JudgedRecord]]:
    key = random.choice(compared_keys(record))
    yield str(key), evolve(record, end={k: obj for k, obj in record.end.items() if k != key})


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("damage", [changed_field, changed_file, flipped_condition, lost_object])
def test_corrupting_the_record_of_a_passing_run_gives_a_finding_or_a_printed_exemption(
    real: dict[str, Runs], damage: Damage, seed: int
) -> None:
    count = 0
    for test, mask, passing, *_ in (runs for runs in real.values() if not runs.faulty.symptoms):
        # The run is its own reference, so that every exemption is due to the damage.
        usual = set(exempted_against(passing, passing, mask, test))
        for what, damaged in damage(passing, Random(seed)):
            count += 1
            if not mask.compare(damaged, passing):
                assert damage in (changed_field, changed_file), what
                exempted = set(exempted_against(damaged, passing, mask, test)) - usual
                verdict = Verdict(passing, Mask(), exempted=exempted)
                assert exempted, what
                assert min(exempted).exemption.name in str(verdict).splitlines()[-1]
    assert count
