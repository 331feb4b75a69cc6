"""Verdicts on small operators that are slow, elect a leader, race, or never finish."""

import asyncio
import random
import time
import urllib.parse
import uuid
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import datetime
from math import inf
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
import yaml

from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from kube_actors.client.remote import connect
from kube_actors.operators import OperatorTest, Program, Verdict, run_once, search, write_report
from kube_actors.operators.judge import SymptomType, UnmetType
from kube_actors.operators.record.fields import COUNT
from tests.operators.clusters import without_workloads
from tests.operators.corpus import RESIZE, SETUP
from tests.operators.findings import exempted, first_difference, first_goal

Reconcile = Callable[[Client, Object], Awaitable[object]]
FAILED_WRITE = "api-status:500,step=1,verb=patch,resource=configmaps"


def child(database: Object, name: str, kind: str = "ConfigMap", **fields: Any) -> Object:
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "main"}
    metadata = {"name": name, "ownerReferences": [owner | {"uid": database["metadata"]["uid"]}]}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}


async def poll(client: Client, reconcile: Reconcile, period_s: float = 1.5) -> None:
    """Reconcile each generation of each Database once."""
    reconciled = set()
    while True:
        for database in (await client.list("databases"))["items"]:
            if (generation := database["metadata"]["generation"]) not in reconciled:
                await reconcile(client, database)
                reconciled.add(generation)
        await asyncio.sleep(period_s)


def polling(reconcile: Reconcile, period_s: float = 1.5) -> Callable[[], Awaitable[None]]:
    async def main() -> None:
        async with connect() as client:
            await poll(client, reconcile, period_s)

    return main


def verdict_on(main: Any, **options: Any) -> Verdict:
    search_options = {name: options.pop(name) for name in {"explore", "inject"} & set(options)}
    program = Program(main)
    program.linger_s = 0  # Wait no longer than in real time.
    test = OperatorTest(program, **{"setup": SETUP, "schedules": 1, "settle_s": 6} | options)
    return search(test, **search_options)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_slowly_polling_operator_sees_every_step_and_its_poll_period_is_learned() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        stamped = child(database, f"size-{database['spec']['size']}", "Secret")
        stamped["metadata"]["annotations"] = {"synced": datetime.now().isoformat()}
        await client.apply(stamped)

    verdict = verdict_on(polling(reconcile, 30), steps=RESIZE, without="path-independence")
    assert verdict.passed, verdict
    assert {key.name for key in verdict.fault_free.end} >= {"size-1", "size-3"}
    assert round(max(verdict.fault_free.timing.polls_s.values())) == 30
    assert (verdict.passed, verdict.runs) == (True, 0)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_search_waits_out_the_leader_lease_to_find_a_bug_that_follows_a_restart() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        await client.apply(child(database, f"part-{uuid.uuid4().hex[:6]}"))

    async def main() -> None:
        lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
        lease |= {"metadata": {"name": "leader"}, "spec": {"leaseDurationSeconds": 15}}
        async with connect() as client:
            try:
                await client.create(lease)
            except StatusError:
                await asyncio.sleep(15)
            await poll(client, reconcile)

    verdict = verdict_on(main, explore=True, faults="crash-after")
    assert [finding.invariant for finding in verdict.findings] == ["idempotent", "final-state"]
    assert first_difference(verdict.findings[1]) == ("configmaps", "part-*", COUNT, 2, 1)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_an_operator_that_recovers_only_after_a_long_back_off_passes() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        try:
            await client.apply(child(database, "settings"))
        except StatusError:
            await asyncio.sleep(25)
            await client.apply(child(database, "settings"))

    verdict = verdict_on(polling(reconcile), inject=FAILED_WRITE)
    assert (verdict.findings, verdict.runs, verdict.missed) == ([], 1, 0)
    assert list(map(round, verdict.slow)) == [25]
    assert verdict.passed
    assert exempted(verdict, "slow")


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_late_write_that_also_happens_without_faults_is_not_a_finding() -> None:
    async def main() -> None:
        async with connect() as client:
            database = await client.wait_for("database/main", "create")
            with suppress(StatusError):
                await client.apply(child(database, "early"))
            await asyncio.sleep(15)
            for name in ("late", "early"):
                await client.apply(child(database, name))
            await asyncio.Future()

    verdict = verdict_on(main, inject=FAILED_WRITE)
    assert "late" not in {key.name for key in verdict.fault_free.end}
    assert exempted(verdict, "varies") == [f"configmaps default/late {COUNT}"]
    assert (verdict.findings, verdict.runs, verdict.missed) == ([], 1, 0)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_race_in_the_operator_is_reported_as_a_race_and_not_blamed_on_a_fault() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        async def claim(owner: str) -> None:
            with suppress(StatusError):
                await client.create(child(database, "lock", data={"by": owner, "token": token}))

        token = f"{random.random()}"
        await asyncio.gather(claim("a"), claim("b"))

    verdict = verdict_on(polling(reconcile), explore=True, faults="crash-after", schedules=5)
    (race,) = verdict.findings
    assert (race.invariant, race.faults, verdict.runs, verdict.broken) == ("race", (), 1, 0)
    assert [difference.path for difference in race.differences] == [".data.by"]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize(
    ("options", "runs", "found"),
    [
        ({}, {}, ["path-independence"]),
        ({}, {"explore": [1]}, ["path-independence"]),
        ({}, {"inject": "kill:operator,step=1"}, ["path-independence"]),
        ({"without": "path-independence"}, {}, []),
    ],
)
def test_an_ignored_update_is_a_finding_whichever_faults_are_tried(options, runs, found):
    async def create_once(client: Client, database: Object) -> None:
        if database["metadata"]["generation"] == 1:
            size = str(database["spec"]["size"])
            await client.apply(child(database, "settings", data={"size": size}))

    verdict = verdict_on(polling(create_once), steps=RESIZE, **options, **runs)
    assert [(each.invariant, each.faults) for each in verdict.findings] == [(n, ()) for n in found]
    assert verdict.for_campaign().exit_code == len(found)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_path_independence_bug_that_a_fault_reveals_is_not_blamed_on_that_fault() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        size = str(database["spec"]["size"])
        await client.apply(child(database, f"size-{size}"))

    verdict = verdict_on(polling(reconcile), steps=RESIZE, inject="kill:operator,step=1,span=1")
    (finding,) = verdict.findings
    assert (finding.invariant, finding.faults, verdict.broken) == ("path-independence", (), 0)
    assert finding.symptom.kind is SymptomType.UPDATE_DIFFERS
    assert first_difference(finding) == ("configmaps", "size-1", COUNT, 1, 0)
    assert [point.fault for point in finding.revealed_by] == ["kill:operator"]


@pytest.mark.system
@pytest.mark.parametrize("leaks", [False, True])
@pytest.mark.usefixtures("no_workloads")
def test_an_object_that_the_operator_creates_regardless_of_the_test_steps_is_not_a_leak(
    leaks: bool,
) -> None:
    def orphan(name: str) -> Object:
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}

    async def reconcile(client: Client, database: Object) -> None:
        await client.apply(orphan("settings") if leaks else child(database, "settings"))

    async def announce(client: Client) -> None:
        await asyncio.sleep(4)
        await client.apply(orphan("about"))

    async def main() -> None:
        async with connect() as client:
            await asyncio.gather(announce(client), poll(client, reconcile))

    leaked = [(each.invariant, str(each.symptom.key)) for each in verdict_on(main).findings]
    assert leaked == ([("no-leak", "configmaps default/settings")] if leaks else [])


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_timer_driven_write_that_coincides_with_a_restart_does_not_violate_idempotence() -> None:
    due_s = inf

    async def main() -> None:
        async with connect() as client:
            database = await client.wait_for("database/main", "create")
            created = datetime.fromisoformat(database["metadata"]["creationTimestamp"])
            await client.apply(child(database, "early"))
            await asyncio.sleep(min(created.timestamp() + due_s - time.time(), 1e6))
            await client.apply(child(database, "late"))
            await asyncio.Future()

    moments = run_once(OperatorTest(Program(main), setup=SETUP), 1).moments
    step_s, restart_s = (
        next(moment.at_s for moment in moments if moment.step == step) for step in (1, 2)
    )
    due_s = restart_s - step_s + 1.5
    test = OperatorTest(Program(main), setup=SETUP, schedules=1)
    assert "idempotent" in run_once(test, 1).symptoms
    verdict = search(test)
    assert verdict.passed
    assert f"configmaps default/late {COUNT}" in exempted(verdict, "varies")


@pytest.mark.system
def test_an_unschedulable_pod_leaves_the_operator_untested() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        spec = {"containers": [{"name": "c", "image": "any"}], "nodeSelector": {"disk": "none"}}
        await client.apply(child(database, "server", "Pod", spec=spec))

    verdict = verdict_on(polling(reconcile))
    (finding,) = verdict.undecided
    assert (finding.invariant, verdict.for_campaign().exit_code) == ("goal", 2)
    goal = first_goal(finding)
    assert (goal.kind, str(goal.key)) == (UnmetType.UNSCHEDULABLE, "pods default/server")
    assert goal.message.startswith("0/1 nodes")


@pytest.mark.system
def test_an_unschedulable_pod_from_the_setup_manifests_does_not_matter() -> None:
    spec = {"containers": [{"name": "c", "image": "any"}], "nodeSelector": {"disk": "none"}}
    template = {"metadata": {"labels": {"app": "a"}}, "spec": spec}
    other: Object = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "other"}}
    other["spec"] = {"selector": {"matchLabels": {"app": "a"}}, "template": template}
    operator = polling(lambda client, database: client.apply(child(database, "settings")))
    assert verdict_on(operator, setup=[SETUP, other]).passed


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_test_without_steps_or_operator_writes_suggests_the_example_option() -> None:
    idle = polling(lambda client, database: asyncio.sleep(0))
    crd = next(yaml.safe_load_all(Path(SETUP).read_text()))
    verdict = verdict_on(idle, setup=[crd], settle_s=3)
    assert any("--example" in line for line in verdict.untested)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_an_operator_that_only_reads_is_not_tested() -> None:
    verdict = verdict_on(polling(lambda client, database: asyncio.sleep(0)), settle_s=3)
    assert verdict.findings == []
    assert [first_goal(each).kind for each in verdict.undecided] == [UnmetType.NO_WRITE]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_search_still_injects_faults_after_the_fault_free_run_has_findings() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        with suppress(StatusError):
            await client.create(child(database, "a", "Secret", stringData={"key": "long-enough"}))
            print("long-enough")
            await client.apply(child(database, "settings"))

    expect = ["{kind: Database, spec: {size: 9}}", "{kind: ConfigMap, metadata: {name: settings}}"]
    verdict = verdict_on(polling(reconcile), inject=FAILED_WRITE, expect=expect, settle_s=3)
    findings = [(finding.invariant, len(finding.faults)) for finding in verdict.findings]
    assert findings == [("expect", 0), ("no-secret-logged", 0), ("expect", 1)]


@pytest.mark.system
def test_failed_connections_of_an_operator_script_are_recorded_with_their_targets(
    folder: Path,
) -> None:
    (folder / "o.py").write_text(
        "import contextlib, socket\n"
        "for address in ('10.0.0.1', 443), ('127.0.0.1', 9), ('192.0.2.1', 9), ('database', 9):\n"
        "    with contextlib.suppress(OSError): socket.create_connection(address).close()\n"
        "import time; time.sleep(1e6)"
    )
    operator = Program(folder / "o.py")
    record = run_once(OperatorTest(operator, settle_s=3), 0)
    assert [target for _, target in record.refusals] == ["127.0.0.1:9", "192.0.2.1:9", "database"]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_failed_connections_of_an_async_function_are_recorded() -> None:
    async def main() -> None:
        for host in ("192.0.2.1", "database"):
            with suppress(OSError):
                await asyncio.open_connection(host, 9)
        await polling(lambda client, database: asyncio.sleep(0))()

    record = run_once(OperatorTest(Program(main), setup=SETUP, settle_s=3, without="idempotent"), 0)
    assert [target for _, target in record.refusals] == ["192.0.2.1:9", "database"]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_logged_passwords_are_a_violation_but_a_logged_user_name_is_not() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        for name in "abc":
            values = {"db": f"password-{name}", "username": "administrator"}
            await client.apply(child(database, name, "Secret", stringData=values))
        await client.apply(child(database, "administrator", "ServiceAccount"))
        print("password-a password-b\npassword-c administrator")

    record = run_once(OperatorTest(Program(polling(reconcile)), setup=SETUP, settle_s=3), 0)
    logged = record.symptoms["no-secret-logged"].logged
    assert [value.secret.name for value in logged] == ["a", "b"]
    assert [value.name for value in record.logged_names] == ["username"]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize("logged", ["s3cr3t/xyzzy+1", "s3cr3t/other+1"])
def test_a_url_encoded_secret_in_the_operators_log_is_detected_and_redacted(logged: str) -> None:
    async def reconcile(client: Client, database: Object) -> None:
        await client.apply(child(database, "a", "Secret", stringData={"db": "s3cr3t/xyzzy+1"}))
        print(f"postgres://app:{urllib.parse.quote(logged, safe='')}@db")

    record = run_once(OperatorTest(Program(polling(reconcile)), setup=SETUP, settle_s=3), 0)
    assert ("no-secret-logged" in record.symptoms) == ("xyzzy" in logged)
    assert "postgres://app:" in record.log
    assert "xyzzy" not in record.log + repr(record.output)


async def two_bugs() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        try:
            if database["metadata"]["uid"] not in old:
                await client.apply(child(database, "settings"))
        except StatusError as error:
            print(f"ERROR <b>giving up</b>: {error.code}")

    async with connect() as client:
        old = {
            database["metadata"]["uid"] for database in (await client.list("databases"))["items"]
        }
        await poll(client, reconcile)


@pytest.fixture(scope="module")
def two_findings() -> Verdict:
    faults = ("kill:operator", "crash-before", "api-status:500")
    with without_workloads():
        return verdict_on(two_bugs, explore=True, faults=faults, quiet_s=1)


@pytest.mark.system
def test_one_symptom_with_two_causes_gives_two_findings_that_each_list_their_own_faults(
    two_findings: Verdict,
) -> None:
    restart, error = two_findings.findings
    assert first_difference(restart) == ("configmaps", "settings", COUNT, 0, 1)
    assert first_difference(error) == first_difference(restart)
    triggers = [
        {(point.fault, point.verb) for run in (finding, *finding.also) for point in run.faults}
        for finding in (restart, error)
    ]
    # The operator exits when a list fails.
    assert triggers[0] == {
        ("kill:operator", ""),
        ("crash-before", "patch"),
        ("api-status:500", "list"),
    }
    assert triggers[1] == {("api-status:500", "patch")}
    assert two_findings.same_symptom(restart) == [2]
    assert error.error.text in str(error)
    assert error.error.text.endswith("</b>: 500")


@pytest.mark.system
def test_the_report_has_the_log_after_the_fault_and_a_junit_case_for_each_run(
    two_findings: Verdict, tmp_path: Path
) -> None:
    page = write_report(two_findings, tmp_path).read_text()
    timeline = page[page.index('id="diverged-finding-2"') :].partition('class="fold"')[0]
    assert 0 < timeline.index("→ 500") < timeline.index("&lt;b&gt;giving up")
    assert "lacks a change of configmaps default/settings" in timeline
    evidence = two_findings.evidence
    assert evidence.injected.total() == two_findings.runs - two_findings.missed
    assert evidence.checked & {"final-state", "always"} == {"final-state"}
    assert evidence.lines()[0] in page
    suite = ElementTree.parse(tmp_path / "junit.xml").getroot()
    assert (suite.get("tests"), suite.get("failures")) == (
        str(1 + two_findings.runs),
        str(two_findings.broken),
    )


@pytest.mark.system
def test_a_verdict_names_the_pod_that_is_not_ready_because_its_claim_is_missing() -> None:
    async def reconcile(client: Client, database: Object) -> None:
        claim = f"data-{database['spec']['size']}"
        storage = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        with suppress(StatusError):
            await client.apply(child(database, claim, "PersistentVolumeClaim", spec=storage))
        if claim != "data-1":
            with suppress(StatusError):
                await client.delete("persistentvolumeclaims", "data-1")
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": claim}}
        pod = {"containers": [{"name": "db", "image": "db"}], "volumes": [volume]}
        template = {"metadata": {"labels": {"app": "db"}}, "spec": pod}
        spec = {"selector": {"matchLabels": {"app": "db"}}, "template": template}
        await client.apply(child(database, "db", "StatefulSet", apiVersion="apps/v1", spec=spec))

    lost_claim = "api-status:500,step=2,verb=patch,resource=persistentvolumeclaims"
    verdict = verdict_on(polling(reconcile), steps=RESIZE, inject=lost_claim)
    (finding,) = (each for each in verdict.findings + verdict.undecided if each.unready_pods)
    (pod,) = finding.unready_pods
    assert (pod.key.name, "data-3" in pod.message) == ("db-0", True)
