"""Tests of the judge's rules for reads, crashes, unmeasured outages and host machine problems."""

import math

import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.judge.faults import find_crashes
from kube_actors.chaos.judge.findings import LongOutage, Stall, Starvation
from kube_actors.chaos.judge.verdict import judge_run
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.record.events import CpuWait, NotReady, Stop
from kube_actors.chaos.record.traffic import Failure
from kube_actors.chaos.report.wording import describe_trouble
from kube_actors.chaos.search.seeds import conclude
from tests.chaos.judge.records import (
    NODE,
    PLAN,
    POD,
    REQUESTS,
    WEB,
    down,
    ended,
    injected,
    outcome,
    reads,
    record,
)


def limited(outage_s):
    return evolve(PLAN, limits=chaos.Limits(outage_s=outage_s))


@pytest.mark.parametrize(
    ("rounds", "left_s"),
    [
        (["ab ab"], 10),
        (["ab ab"] * 3, 0),
        (["ab a"] * 3, 10),
        (["ab a", "ab a", "ab ab"], 5),
        (["a", "ab", "ab", "ab"], 0),
        (["ab", "a", "ab", "ab"], 10),
        (["ab", "a", "ab", "ab", "ab", "a"], 0),
        (["ab !"] * 9, math.inf),
    ],
    ids=[
        "watched",
        "right",
        "not settled",
        "caught up",
        "a queue",
        "went back",
        "replicas take turns",
        "one fails",
    ],
)
def test_writes_are_read_back_until_the_reads_stay_correct_or_a_loss_persists(rounds, left_s):
    assert reads_left_s(REQUESTS, reads(*rounds)) == left_s


@pytest.mark.parametrize(
    ("rounds", "before", "invariant", "text"),
    [
        (["ab a ab"] * 5, "a", "lost-writes", "wrong on web-1, right on web-0, web-2"),
        (["a b"] * 5, "a", "lost-writes", "2 of 2 acknowledged writes were lost"),
        (["ab abb"] * 3, "a", "duplicate-writes", "wrong on web-1"),
        (["ab a", *["ab !"] * 4], "a !", "lost-writes", "wrong on web-1"),
        (["ab", "a", "ab", "ab", "ab", "a"], "a", "lost-writes", "was lost: b"),
        (["ab !"] * 5, "a a", "unchecked-writes", "no final read from web-1"),
    ],
)
def test_a_write_that_is_missing_or_duplicated_on_a_ready_replica_is_a_violation(
    rounds, before, invariant, text
):
    found = conclude(PLAN, record(writes=reads(*rounds, before=before))).violation
    assert found.invariant == invariant
    assert text in found.text


def test_lost_writes_are_reported_ahead_of_an_outage_violation_from_the_same_run():
    result = conclude(limited(1), record(writes=reads(*["a"] * 5), traffic=down(range(9))))
    lost, outage = result.verdict.findings
    assert (lost.invariant, [write.value for write in lost.detail.audit.lost]) == (
        "lost-writes",
        ["b"],
    )
    assert (outage.invariant, outage.detail) == ("max-outage", LongOutage(9, 1))


LOST = "ContainerStatusUnknown"
EXIT, KILL = injected(faults.ContainerExit(POD), 5), injected(faults.Kill(NODE), 5, 60)


@pytest.mark.parametrize(
    ("injections", "exits", "crashes_s"),
    [
        ([injected(faults.Pause("pod/default/web-1"), 1, 9)], [ended(5)], [5]),
        ([injected(faults.Pause(POD), 1, 9)], [ended(5)], [5]),
        ([], [ended(5, code=0)], [5]),
        ([], [ended(5, code=0, is_server=False)], []),
        ([], [ended(5, was_deleted=True)], []),
        ([EXIT], [ended(5.1)], []),
        ([EXIT], [ended(4), ended(5.1), ended(5.5)], [4, 5.5]),
        ([EXIT, EXIT], [ended(5.1), ended(5.5)], []),
        ([injected(faults.ContainerExit(POD, container="proxy"), 5)], [ended(5.1)], [5.1]),
        ([KILL], [ended(61), ended(62), ended(80)], [62, 80]),
        ([KILL], [ended(62, created_s=61)], [62]),
        ([KILL], [ended(90)], [90]),
        ([KILL], [ended(90, reason=LOST), ended(95, reason=LOST), ended(99)], [95, 99]),
        ([EXIT], [ended(90, reason=LOST)], [90]),
    ],
)
def test_a_container_exit_counts_as_a_crash_unless_an_injected_fault_accounts_for_it(
    injections, exits, crashes_s
):
    crashes = find_crashes(record(injections=tuple(injections), exits=tuple(exits)))
    assert [crash.seen_s for crash in crashes] == crashes_s


def test_a_container_crash_is_shown_in_the_terminal_and_in_the_html_and_junit_reports(tmp_path):
    result = conclude(PLAN, record(exits=(ended(5, lines=("panic: \x1b[2Jno peer",)), ended(7))))
    line = "crashed: web-0/main exited with code 2 at 5 s"
    assert chaos.run_notes(result) == [line]
    (remark,) = chaos.remarks([result], [])
    assert remark.startswith(f"{line}, 2 times in all; its last lines: panic: ")
    assert "\x1b" not in remark
    assert chaos.headline([result], [])[0].startswith("1 container crashed")
    page = chaos.write_report([result], {}, tmp_path)
    for path in (page, tmp_path / "junit.xml"):
        assert line in (text := path.read_text("utf-8"))
        assert "exempted: recovered-crash (statefulset/default/web)" in text


@pytest.mark.parametrize(
    ("failure", "is_cut_short", "text"),
    [
        (Failure("timed out", 20), False, None),
        (Failure("got status 500", 20, is_foreseen=False), False, "raise --rate"),
        (Failure("timed out", 20), True, "still down"),
    ],
)
def test_an_outage_of_unknown_length_fails_the_outage_limit(failure, is_cut_short, text):
    traffic = down(range(10), failure, is_cut_short=is_cut_short)
    found = conclude(limited(5), record(traffic=traffic)).violations
    assert [text in each.text for each in found] == ([True] if text else [])


def unstarted(reason, message, code, line, phase):
    last = {"terminated": {"reason": reason, "message": message}}
    status = {"name": "main", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web-0", "namespace": "default", "uid": "1"},
        "spec": {"containers": [{"name": "main", "image": "web"}]},
        "status": {"containerStatuses": [status | {"lastState": last}]},
    }
    return record(
        stop=Stop(NotReady(0, 1, None), POD, phase, 99, 60),
        objects={"pods": [pod]},
        exits=(ended(5, code=code, lines=(line,)),),
        programs=frozenset({"web"}),
    )


@pytest.mark.parametrize(
    ("reason", "message", "code", "line", "phase", "blame"),
    [
        ("Unsupported", "it forks", 1, "", "recovery", "cannot run on virtual time: it forks"),
        ("StartError", "no such file", 128, "", "start", "this machine cannot start web-0/main"),
        ("StartError", "no such file", 128, "", "recovery", ""),
        ("StartError", "Too many open files", 128, "", "recovery", "this machine cannot start"),
        ("Error", "", 1, "ModuleNotFoundError: No module named 'x'", "start", "this machine lacks"),
        ("Error", "", 127, "sh: psql: not found", "start", "needs: sh: psql: not found"),
        ("Error", "", 1, "table users: not found", "start", ""),
    ],
)
def test_a_problem_of_the_host_machine_is_not_blamed_on_the_application(
    reason, message, code, line, phase, blame
):
    found = unstarted(reason, message, code, line, phase)
    trouble = judge_run(PLAN, found).trouble
    text = describe_trouble(trouble) if trouble else ""
    assert (blame in text, bool(text)) == (True, bool(blame))
    assert not judge_run(PLAN, evolve(found, programs=frozenset())).trouble


@pytest.mark.parametrize(
    ("reason", "message", "code", "line", "is_the_machines"),
    [
        ("Error", "", 127, "sh: migrat: not found", False),
        ("Error", "", 1, "ModuleNotFoundError: No module named 'x'", False),
        ("StartError", 'exec: "migrat": executable file not found in $PATH', 128, "", False),
        ("StartError", 'exec: "/a": stat /a: no such file or directory', 128, "", False),
        ("StartError", "executable file `a` not found in $PATH", 128, "", False),
        ("StartError", "error mounting proc: operation not permitted", 128, "", True),
    ],
)
def test_a_file_missing_from_a_real_image_is_not_blamed_on_the_host_machine(
    reason, message, code, line, is_the_machines
):
    found = evolve(unstarted(reason, message, code, line, "start"), real_nodes=frozenset({"n"}))
    (pod,) = found.objects["pods"]
    pod["spec"]["nodeName"] = "n"
    pod["status"]["containerStatuses"][0]["imageID"] = "sha256:12ab"
    assert bool(judge_run(PLAN, found).trouble) == is_the_machines
    if code > 1:
        one_user = evolve(found, lacks={"subordinate IDs": "none"})
        assert bool(judge_run(PLAN, one_user).trouble) == is_the_machines
    pod["status"]["containerStatuses"][0]["imageID"] = "process://web@sha256:12ab"
    assert judge_run(PLAN, found).trouble


def test_a_host_stall_longer_than_the_outage_limit_is_a_setup_error():
    stalled = record(stalls=((20, 29),))
    assert judge_run(limited(1), stalled).trouble == Stall(20, 29)
    assert not conclude(limited(30), stalled).violation
    failing = record(traffic=down((19, 20)))
    assert conclude(limited(1), evolve(failing, stalls=((20, 23),))).set_up_error
    assert not conclude(limited(1), evolve(failing, stalls=((40, 49),))).set_up_error


@pytest.mark.parametrize(
    ("wait", "limit_s", "is_spoilt", "is_noted"),
    [
        (CpuWait(10, 40, 24), 10, True, True),
        (CpuWait(10, 40, 24), 5, False, True),
        (CpuWait(10, 40, 2), 29, False, False),
        (CpuWait(40, 70, 24), 10, False, False),
    ],
)
def test_an_outage_while_pods_were_starved_of_host_cpu_is_not_blamed_on_the_application(
    wait, limit_s, is_spoilt, is_noted
):
    found = record(traffic=down(range(10, 40)), cpu_waits=(wait,))
    result = conclude(limited(limit_s), found)
    assert result.violation.invariant == "max-outage"
    assert isinstance(result.verdict.trouble, Starvation) == is_spoilt
    assert result.verdict.starved == ((Starvation(WEB, 30, 24),) if is_noted else ())
    lossy = evolve(found, writes=reads(*["a"] * 5))
    assert not conclude(limited(limit_s), lossy).set_up_error
    assert outcome(limited(limit_s), lossy)[0] == "lost-writes"


def test_the_summary_row_of_a_service_without_failed_requests_points_to_its_lost_writes():
    result = conclude(PLAN, record(writes=reads(*["a"] * 5), traffic=down(())))
    (row,) = chaos.worst_rows([result])
    assert "lost-writes" in row.weakness.cause
