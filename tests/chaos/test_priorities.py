"""The verdict has every outage, and begins with what the user can fix."""

import re
from itertools import combinations

import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.plan import READY, PodState
from kube_actors.chaos.record import (
    NO_ENDPOINT,
    NODE_DOWN,
    NOT_LISTENING,
    REFUSED,
    RESET,
    STOPPED,
    TIMED_OUT,
    WAITED,
    CpuWait,
    Failure,
    Hit,
    Notice,
    Traffic,
)
from kube_actors.chaos.search import conclude
from tests.chaos.judge.records import PLAN, injected, outcome
from tests.chaos.judge.test_chains import SITE, failing, of_site, pod_kill, site_and_stores
from tests.chaos.test_causes import WEB, application, kill, record_of

BAD_GATEWAY = "got status 502"
ROLLOUT = Hit(10, 10, faults.RolloutRestart(WEB), (WEB,))
DRAIN = Hit(10, 130, faults.Drain("node/a"), ("node/a",))
PAUSE = Hit(10, 50, faults.Pause("pod/other"), ("pod/default/other",))
PROBE = {"readinessProbe": {"tcpSocket": {"port": 80}}}
PORT = {"ports": [{"containerPort": 80}]}


def replaced(traffic, hit=ROLLOUT, nodes="a", ready_s=11, sidecar=None, **fields):
    """Return a run whose pods are deleted at 10 s, and whose new pods are ready at ``ready_s``."""
    found = application(nodes, **fields)
    if sidecar is not None:
        found.workloads[WEB].template["spec"]["containers"].append({"name": "side", **sidecar})
    record = record_of(found, {0: nodes, 10: ""}, [hit], traffic={SITE: traffic})
    new = tuple(PodState(f"pod/default/web-new-{node}", "node/c", READY) for node in nodes)
    return evolve(record, pods={WEB: [*record.pods[WEB], (ready_s, new)]})


def killed(nodes="a"):
    traffic = {SITE: failing(range(10, 190), NODE_DOWN)}
    return record_of(application(nodes), {0: nodes}, [kill("a", 10, 190)], traffic=traffic)


def judged(*records, plan=PLAN):
    results = [conclude(plan, evolve(record, seed=n)) for n, record in enumerate(records)]
    return results, chaos.worst_rows(results)


def verdict(results, rows):
    lines = chaos.verdict_screen(results, rows, chaos.headline(results, rows)[0], [])
    start = next(n for n, line in enumerate(lines) if line.startswith("verdict:"))
    return list(filter(None, lines[start:]))


@pytest.mark.parametrize("nodes", ["a", "ab"])
@pytest.mark.parametrize(
    "reason", [BAD_GATEWAY, "got status 404", NOT_LISTENING, REFUSED, RESET, TIMED_OUT]
)
def test_a_rollout_outage_without_a_readiness_probe_has_that_cause_with_any_symptom(reason, nodes):
    record = replaced(failing(range(11, 67), reason), nodes=nodes, container=PORT)
    results, rows = judged(killed(), record)
    headline, title, text, cause, remedy, _, last = verdict(results, rows)
    assert "(outage); web was down for 56 s under rollout-restart; 1 single" in headline
    assert title.startswith("FAILED outage of web under ")
    assert text.startswith("  it was down for 56 s;")
    assert cause.startswith("  cause: no readiness probe on main")
    assert remedy.startswith("  remedy: add a readiness probe")
    assert last.startswith("single replica: web; down for up to 180 s")
    # The patch adds a TCP probe, which a pod with an open port would pass.
    assert bool(rows[0].weakness.remedy.patch) == (reason in (NOT_LISTENING, REFUSED))


SLOW = failing(range(11, 67), BAD_GATEWAY)
EARLY = kinds.EarlyStart(("main",), is_listening=True)


@pytest.mark.parametrize(
    ("record", "cause"),
    [
        (replaced(SLOW, container={"livenessProbe": {}}), EARLY),
        (replaced(SLOW, container=PORT, sidecar=PROBE), EARLY),
        (replaced(failing(range(11, 67, 2), BAD_GATEWAY, endpoints=2), nodes="ab"), EARLY),
        (replaced(SLOW, container=PROBE), None),
        (replaced(SLOW, container=PROBE, sidecar={}), None),
        # The old pod reset a request, the errors began long after the start, or they never ended.
        (replaced(failing([11], RESET)), None),
        (replaced(failing(range(60, 90), BAD_GATEWAY)), None),
        (replaced(evolve(SLOW, is_cut_short=True)), None),
        (replaced(failing([10, 11], STOPPED), container=PROBE), kinds.EarlyStop()),
        # A probe would not keep the only replica in service.
        (replaced(SLOW, pod_kill("web-0", 10)), kinds.SingleReplica()),
        (replaced(SLOW, DRAIN), kinds.SingleReplica()),
        (replaced(SLOW, strategy={"type": "Recreate"}), kinds.RolloutPace()),
    ],
)
def test_a_missing_readiness_probe_is_the_cause_only_if_a_probe_would_have_helped(record, cause):
    found = of_site(record)
    assert found.cause == cause
    assert ("probe" in found.waits) == isinstance(cause, kinds.SingleReplica | kinds.RolloutPace)


def test_a_proxy_that_fails_while_its_backend_starts_is_said_to_need_that_backend():
    record, name = replaced(failing(range(11, 67), NOT_LISTENING)), "deployment/default/proxy"
    app = record.application
    record = evolve(
        record,
        application=evolve(app, workloads={**app.workloads, name: app.workloads[WEB]}),
        pods={**record.pods, name: [(0, (PodState("pod/default/proxy", "node/b", READY),))]},
        traffic={**record.traffic, "service/default/proxy": evolve(SLOW, workloads=(name,))},
    )
    (result,), _ = judged(record)
    assert result.verdict.diagnoses[1].cause == kinds.Dependency((SITE,), 0)


def paused(traffic):
    return record_of(application("a"), {0: "a"}, [PAUSE], traffic={SITE: traffic})


BRIEF = Traffic.of((WEB,), 2000, 10, dict.fromkeys(range(100, 104), Failure(STOPPED, 1)))
SPREAD = failing([10, 12, 14, 16, 18], STOPPED, endpoints=2)
OUTAGES = [
    killed(),
    killed("aa"),
    replaced(SLOW, container=PROBE),
    replaced(failing(range(10, 30), NO_ENDPOINT), DRAIN, ready_s=30),
    replaced(failing(range(10, 15), NO_ENDPOINT), pod_kill("web-0", 10), ready_s=15),
    replaced(failing(range(10, 17), NO_ENDPOINT), ready_s=17, strategy={"type": "Recreate"}),
    replaced(BRIEF, container=PROBE),
    replaced(SPREAD, nodes="ab", container=PROBE),
    paused(failing(range(10, 43), "got status 500")),
    paused(failing(range(10, 13), WAITED)),
    site_and_stores(range(11, 90)),
]


@pytest.mark.parametrize("limits", [chaos.Limits(), chaos.Limits(1), chaos.Limits(errors=0)])
def test_the_verdict_has_the_longest_outage_under_each_kind_of_fault(limits):
    for records in (*combinations(OUTAGES, 2), OUTAGES):
        results, rows = judged(*records, plan=evolve(PLAN, limits=limits))
        lines = verdict(results, rows)
        is_title = lines[1].startswith(" ")  # The headline may serve as the first finding's title.
        text = "\n".join(lines if is_title else lines[1:])
        cases = [
            (each.outage_s, r.record.hits[0].fault.name)
            for r in results
            for each in r.traffic.values()
        ]
        for fault, outage_s in {fault: s for s, fault in sorted(cases) if s}.items():
            length = re.escape(f"{outage_s:g} s")
            pattern = rf"{length},? under {fault}|{fault} \({length}\)|down for {length};"
            assert re.search(pattern, text), text


def test_an_outage_in_an_ordinary_operation_precedes_a_longer_outage_under_a_dead_node():
    lines = verdict(*judged(killed(), killed("aa"), replaced(SLOW)))
    assert "; web was down for 56 s under rollout-restart; web was down for 180 s under" in lines[0]
    assert re.findall(r"down for (?:up to )?(\d+) s|kill \((\d+) s", "\n".join(lines[1:])) == [
        ("56", ""),
        ("", "180"),
        ("180", ""),
    ]


@pytest.mark.parametrize(("end_s", "is_single"), [(90, True), (150, False)])
def test_a_site_that_is_down_only_while_its_single_database_is_down_is_listed_last(
    end_s, is_single
):
    results, rows = judged(site_and_stores(range(11, end_s)), replaced(SLOW))
    first, *_, last = verdict(results, rows)
    assert "it needs db, which was down" in "".join(chaos.verdict_screen(results, rows, "", []))
    assert last.startswith("single replica: db (needed by web);") == is_single
    assert ("under kill" in first) != is_single


@pytest.mark.parametrize(
    ("records", "limit_s", "red_cells", "pill"),
    [
        ([killed(), replaced(SLOW, DRAIN)], None, [], "good"),
        ([killed(), replaced(SLOW)], None, ["56 s"], "bad"),
        ([killed("aa")], None, ["180 s"], "bad"),
        ([killed(), replaced(SLOW, DRAIN)], 60, ["180 s"], "bad"),
    ],
)
def test_the_page_is_red_only_where_a_check_failed(records, limit_s, red_cells, pill, tmp_path):
    results, _ = judged(*records, plan=evolve(PLAN, limits=chaos.Limits(limit_s)))
    page = chaos.write_report(results, {}, tmp_path).read_text("utf-8")
    assert re.findall(r'class="cell down"><a [^>]*>down ([^<]*)', page) == red_cells
    assert page.count('class="finding failed"') == len(red_cells)
    assert f'class="pill {pill}"' in page


RECREATE = {"type": "Recreate"}
NO_POD = failing(range(10, 30), NO_ENDPOINT)


@pytest.mark.parametrize(
    ("record", "needs_fix"),
    [
        (replaced(SLOW), True),
        (replaced(SLOW, container=PROBE), True),
        (killed("aa"), True),
        (replaced(NO_POD, strategy={"rollingUpdate": {"maxUnavailable": 2}}, nodes="ab"), True),
        (killed(), False),
        (replaced(NO_POD, DRAIN, ready_s=30), False),
        (replaced(SLOW, strategy=RECREATE), False),
        (replaced(NO_POD, nodes="ab", ready_s=30, strategy=RECREATE), False),
        (replaced(BRIEF, container=PROBE), False),
        (paused(failing(range(10, 43), "got status 500")), False),
        (site_and_stores(range(11, 90)), False),
        (evolve(replaced(SLOW), cpu_waits=(CpuWait(11, 67, 55),)), False),
        (evolve(replaced(SLOW), stalls=((11, 66),)), False),
    ],
)
def test_without_a_limit_an_outage_fails_only_if_the_replicas_could_have_avoided_it(
    record, needs_fix
):
    assert outcome(PLAN, record) == ["outage"] * needs_fix
    assert outcome(evolve(PLAN, limits=chaos.Limits(600)), record) == []


def test_an_id_accepts_a_finding_under_its_own_fault_only():
    (result,), _ = judged(replaced(SLOW))
    plan = evolve(PLAN, accepted=result.ids[0])
    assert outcome(plan, replaced(SLOW)) == []
    assert outcome(plan, killed("aa")) == ["outage"]


def test_a_harmless_fault_before_an_accepted_outage_is_not_accepted_with_it():
    harmless = injected(faults.RolloutRestart("deployment/default/other"))
    both = evolve(killed("aa"), injections=(harmless, *killed("aa").injections))
    (result,), _ = judged(both)
    plan = evolve(PLAN, accepted=result.ids[0])
    assert (outcome(plan, both), outcome(plan, replaced(SLOW))) == ([], ["outage"])


def test_a_warning_is_printed_with_the_first_run_that_has_it_and_not_before_the_verdict():
    results, rows = judged(*[evolve(killed(), notes=(Notice("no mmap"),))] * 2)
    log = chaos.RunLog()
    assert ["warning: no mmap" in log.lines(result, "") for result in results] == [True, False]
    assert "warning: no mmap" not in chaos.closing_notes(results, rows, (), log.warnings)
    assert "warning: no mmap" in chaos.remarks(results, rows)
