"""The output of a chaos test ends with a verdict that fits on a screen, and repeats no finding."""

import math

import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.judge.findings import RunFinding, RunVerdict
from kube_actors.chaos.plan import Application, Page, Visit, Workload
from kube_actors.chaos.record import CheckFails, Holdup, NotReady, Record, Stop, Traffic
from kube_actors.chaos.report.remedies import Remedy
from kube_actors.chaos.report.run_remarks import Remark
from kube_actors.chaos.report.weaknesses import Weakness, label
from kube_actors.chaos.search.remedies import compared
from kube_actors.checkers import ReadAudit, Write, WriteAudit
from tests.chaos.judge.records import WEB, down, ended, injected

DEPLOYMENT = "deployment/default/web"
LABELS = {f"app.kubernetes.io/{key}": "web" for key in ("instance", "name", "managed-by")}
POD_SPEC = {"terminationGracePeriodSeconds": 30, "containers": [{"name": "main", "image": "web"}]}
WORKLOAD = Workload(
    {
        "kind": "Deployment",
        "metadata": {"namespace": "default", "name": "web"},
        "spec": {
            "replicas": 1,
            "strategy": {},
            "template": {"metadata": {"labels": LABELS}, "spec": POD_SPEC},
        },
    },
    ({"metadata": {"namespace": "default", "name": "web-0", "labels": LABELS}, "spec": POD_SPEC},),
)
POD_KILL = faults.PodKill(f"1 of {WORKLOAD.selector}")
TITLE = f"pod-kill 1 of pods in {DEPLOYMENT}"
LOG = ("opening <data>", "fatal: the lock is held")


def run(fault=POD_KILL, verdict=None, **fields):
    record = Record(
        0,
        faults.Schedule([faults.Entry(1, fault)]),
        injections=(injected(fault),),
        group=fault.name,
        application=Application({DEPLOYMENT: WORKLOAD}, {WEB: (DEPLOYMENT,)}),
        traffic={WEB: Traffic.of((), 9, 1, {})},
        pod_logs=((2, "web-0/main", "started"),),
    )
    return chaos.Result(evolve(record, **fields), verdict or RunVerdict())


def failure(check, text, subject=WEB):
    return RunFinding(check, subject, 9, Stop(CheckFails(text), subject, "recovery", 9))


def stuck(fault=POD_KILL, time_s=90, log=LOG, **fields):
    stop = Stop(NotReady(0, 1, None), DEPLOYMENT, "recovery", time_s, time_s, faults=(str(fault),))
    finding = RunFinding("recovery", DEPLOYMENT, time_s, stop)
    crashes = (ended(5, workload=DEPLOYMENT, lines=log),)
    return run(fault, RunVerdict((finding,), crashes=crashes), **fields)


def single_replica(name, result):
    weakness = Weakness(f"service/default/{name}", "outage", "kill node/a", "1 replica")
    remedy = Remedy("replicas: 2")
    return chaos.Row(weakness._replace(remedy=remedy, outage_s=400, is_single_replica=True), result)


def screen(results, rows, columns=None):
    headline, _ = chaos.headline(results, rows)
    return chaos.verdict_screen(results, rows, headline, ["next:", "  " + "x" * 150], columns)


def test_a_repeated_failure_is_printed_in_one_line_unless_its_container_log_differs():
    log = chaos.RunLog()
    first = log.lines(stuck(), "again")
    assert first[:4] == [
        f"{TITLE}: FAILED",
        f"recovery: violated at 90.000 s by {DEPLOYMENT}: 0 of 1 replicas are ready after 90 s",
        *(f"  | {line}" for line in LOG),
    ]
    assert first[-1] == "replay: again"
    assert log.lines(stuck(faults.Drain("node/a"), 95), "again")[1:] == [
        f"recovery: violated at 95.000 s by {DEPLOYMENT}, the same failure as in the run of {TITLE}"
    ]
    assert "  | no space" in log.lines(stuck(faults.Kill("node/a"), log=("no space",)), "again")


def test_each_run_that_loses_data_prints_its_own_replay_command():
    log, lost = chaos.RunLog(), RunVerdict((failure("lost-writes", "1 write was lost"),))
    for fault in (POD_KILL, faults.Kill("node/a")):
        assert log.lines(run(fault, lost), "again")[-1] == "replay: again"


def test_outages_of_single_replica_workloads_are_summarized_in_one_line_after_other_failures():
    exceeded = tuple(failure("max-outage", "too long", f"service/default/{n}") for n in "ab")
    killed = run(faults.Kill("node/a"), RunVerdict(exceeded))
    results = [killed, stuck()]
    rows = [single_replica(name, killed) for name in "ab"]
    assert [line for line in screen(results, rows)[1:-3] if "id: " not in line] == [
        "single replicas:",
        "  remedy for a, b: replicas: 2 (untried)",
        "",
        "verdict: 2 of 2 runs failed (recovery, max-outage); 1 container crashed; "
        "2 single replicas had an outage of up to 400 s",
        "",
        f"FAILED recovery of deployment/web under {TITLE}",
        "  0 of 1 replicas are ready after 90 s",
        "  | fatal: the lock is held",
        "FAILED max-outage of single replicas: a, b; down for up to 400 s, under kill node/a",
    ]
    assert chaos.worst_failed_run(results, rows) is results[1]


@pytest.mark.parametrize("columns", [None, 60])
def test_findings_that_do_not_fit_on_the_screen_are_printed_above_the_verdict(columns):
    result = stuck()
    causes = [f"cause-{number} {'and so on ' * 12}" for number in range(12)]
    rows = [chaos.Row(Weakness(WEB, "drain", "drain", cause), result) for cause in causes]
    lines = screen([result], [single_replica("db", result), *rows], columns)
    start = next(index for index, line in enumerate(lines) if line.startswith("verdict:"))
    assert 18 < sum(math.ceil(len(line) / (columns or 100)) or 1 for line in lines[start:]) < 24
    assert all("\n".join(lines).count(f"cause-{n} ") == 1 for n in range(12))
    assert {"FAILED", "single"} <= {line.partition(" ")[0] for line in lines[start:]}
    assert lines[-1] == "  " + "x" * 150


def test_the_html_report_starts_with_the_findings_and_no_report_shows_label_selectors(tmp_path):
    result = evolve(stuck(), remarks=(Remark(f"{POD_KILL}: the machine was slow"),))
    page = chaos.write_report([result], {result.name: "again"}, tmp_path).read_text("utf-8")
    body = page[page.index("</header>") :]
    first = body[: body.index("</section>")]
    assert f"FAILED recovery of deployment/web under {TITLE}" in first
    assert '<pre class="quote">opening &lt;data&gt;\nfatal: the lock is held</pre>' in first
    assert "not recovered" in body
    assert "<summary>Notes on" in body[: body.index("the machine was slow")]
    for name in ("report.html", "junit.xml", "run-0.log"):
        text = (tmp_path / name).read_text("utf-8")
        assert (TITLE in text, "app.kubernetes.io" in text) == (True, False)
    assert WORKLOAD.selector in chaos.finding_of(result, "again").details[0]


@pytest.mark.parametrize(("statuses", "is_green"), [({502}, False), ({404}, False), ({200}, True)])
def test_the_headline_is_not_green_if_a_service_returned_only_error_statuses(statuses, is_green):
    result = run(visits={WEB: Visit((Page("/", usual_statuses=frozenset(statuses)),))})
    rows = chaos.worst_rows([result])
    assert chaos.headline([result], rows)[1] == is_green
    assert ("web: no request failed" in screen([result], rows)) == is_green


WRITE = Write("a", 1, True)
HARMS = {
    "lost-writes": lambda n: {"writes": WriteAudit(9, 0, (WRITE,) * n, ())},
    "duplicate-writes": lambda n: {"writes": WriteAudit(9, 0, (), (WRITE,) * n)},
    "vanished-reads": lambda n: {"reads": ReadAudit({}, ("a",) * n)},
    "stale-reads": lambda n: {"reads": ReadAudit({"a": n}, ())},
    "max-outage": lambda n: {"traffic": down(range(n))},
    "max-errors": lambda n: {"traffic": down(range(0, 2 * n, 2))},
    "max-drain": lambda n: {"holdups": {WEB: Holdup("drain", n, "")}},
}


@pytest.mark.parametrize("check", HARMS)
def test_the_worst_failure_of_a_check_is_the_run_with_the_most_harm(check):
    def harmed(size):
        fields = HARMS[check](size)
        audits = {name: fields.pop(name) for name in ("writes", "reads") if name in fields}
        verdict = RunVerdict((failure(check, f"{size} bad"),), **audits)
        return run(faults.Kill(f"node/{size}"), verdict, **fields)

    results = [harmed(size) for size in (2, 7, 3)]
    rows = chaos.worst_rows(results)
    assert chaos.worst_failed_run(results, rows) is rows[0].result is results[1]
    assert "  7 bad" in screen(results, rows)


@pytest.mark.parametrize(
    ("kind", "failed", "after"),
    [
        ("outage", 2, "no outage, but 2 requests fail"),
        ("stop", 1, "1 request fails"),
        ("stop", 0, "no request fails"),
    ],
)
def test_the_result_of_a_tried_remedy_names_its_unit_as_requests(kind, failed, after):
    row = chaos.Row(Weakness(WEB, kind, "kill", "", outage_s=9, failed=9), run())
    rerun = run(traffic=down(range(failed), outages=()))
    assert compared(row, [rerun]).after == after


@pytest.mark.parametrize(
    ("group", "title"),
    [
        ("restart", "restart of the whole cluster"),
        ("restart statefulset/default/db", "restart of all pods in statefulset/default/db"),
    ],
)
def test_a_run_that_restarts_everything_is_titled_as_a_restart_not_by_its_faults(group, title):
    result = stuck(group=group)
    assert chaos.RunLog().lines(result, "")[0] == f"{title}: FAILED"
    assert f"FAILED recovery of deployment/web under {title}" in screen([result], [])
    assert (label(result, (), result.record.hits), result.name) == (title, str(POD_KILL))


def test_repeated_hits_on_one_workload_are_not_counted_as_workloads():
    result = run()
    result.evidence.affected.update(workloads=1, messages=2)
    totals = chaos.total_evidence([result] * 3)
    assert totals.lines()[1] == "hit: messages: 6; workload hits: 3"
    assert totals.to_data()["affected"] == {"messages": 6, "workloads": 3}
