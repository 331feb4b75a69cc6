"""Operators that are Go programs: when their idle time is skipped, and what the result says."""

import sys

import pytest

from kube_actors.machine.skipping import skipping_obstacle
from kube_actors.operators import Command, OperatorTest, run_once
from kube_actors.operators.record import Remark
from kube_actors.operators.runners import skipping
from kube_actors.operators.runners.skipping import Choice, choose_time
from tests.programs import KUBECTL, find_program

LEASE = "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: lock}, spec: %s}"


@pytest.fixture
def scheduler():
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    return find_program("kube-scheduler")


def remarks(record, source):
    all_remarks = (moment.what for moment in record.moments if isinstance(moment.what, Remark))
    return [remark.text for remark in all_remarks if remark.who == source]


@pytest.mark.system("kube-scheduler")
def test_leader_election_acquires_and_keeps_the_lease_while_idle_time_is_skipped(
    scheduler, tmp_path
):
    (tmp_path / "start.sh").write_text(
        f"#!/bin/sh\nexec {scheduler} --kubeconfig $KUBECONFIG --secure-port 0 "
        "--leader-elect-resource-namespace default --leader-elect-resource-name lock\n"
    )
    test = OperatorTest(
        Command(["sh", tmp_path / "start.sh"]),
        setup=LEASE % "{holderIdentity: other, leaseDurationSeconds: 60}",
        expect=LEASE % "{leaseTransitions: 1}",
    )
    record = run_once(test, 0)
    assert record.violations == {}
    assert remarks(record, "operator") == ["starts", "is killed", "starts"]
    assert "idle time was skipped" in remarks(record, "note")
    assert record.log.count("successfully acquired lease") == 2
    assert record.lasted_s > 60 + 15


@pytest.mark.system("kube-scheduler")
def test_idle_time_skipping_is_chosen_for_go_programs_and_exec_wrappers(scheduler, tmp_path):
    (tmp_path / "wrapper").write_text('#!/usr/bin/env bash\nexec "$MANAGER"\n')
    (tmp_path / "loop").write_text("#!/bin/sh\nwhile sleep 1; do kubectl get pods; done\n")
    expected = {
        f"env A=b {scheduler} --flag": Choice(True, True),
        "go run ./cmd": Choice(True, True),
        f"{tmp_path}/wrapper": Choice(True, False),
        f"{tmp_path}/loop": Choice(False),
        f"{KUBECTL} get pods --watch": Choice(False),
        f"{sys.executable} -c 'unbalanced": Choice(False),
    }
    assert {line: choose_time(line, None, 1) for line in expected} == expected
    assert not Command(scheduler, skip_idle=False).skips_idle
    assert not Command(scheduler, pace=2).skips_idle
    assert Command("make run", skip_idle=True).skips_idle
    with pytest.raises(ValueError, match="takes no pace"):
        Command(scheduler, pace=2, skip_idle=True)


@pytest.mark.system("kubectl")
def test_command_falls_back_to_real_time_with_a_note_if_skipping_is_unavailable(monkeypatch):
    monkeypatch.setattr(skipping, "skipping_obstacle", lambda: "ptrace is denied")
    command = Command(f"{KUBECTL} get --raw '/api/v1/pods?watch=1'", skip_idle=True)
    record = run_once(OperatorTest(command, without="idempotent", quiet_s=0.3, settle_s=3), 0)
    note = "it ran in real time, as idle time cannot be skipped: ptrace is denied"
    assert note in remarks(record, "note")
