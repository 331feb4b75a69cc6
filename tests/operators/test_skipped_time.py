"""Operators that are commands: when their idle time is skipped, and what the result says."""

import pytest

from kube_actors.host import skipping_obstacle
from kube_actors.host.time_skipping import session
from kube_actors.operators import Command, OperatorTest, run_once
from kube_actors.operators.record.events import Remark
from tests.support.programs import KUBECTL, find_program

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
    assert record.symptoms == {}
    assert remarks(record, "operator") == ["starts", "is killed", "starts"]
    assert "idle time was skipped" in remarks(record, "note")
    assert record.log.count("successfully acquired lease") == 2
    assert record.lasted_s > 60 + 15


@pytest.mark.system
def test_an_operator_run_as_a_command_skips_idle_time_unless_the_pace_option_is_set():
    assert Command("make run").skips_idle == (not skipping_obstacle())
    assert not Command("make run", skip_idle=False).skips_idle
    assert not Command("make run", pace=2).skips_idle
    with pytest.raises(ValueError, match="pace cannot be combined"):
        Command("make run", pace=2, skip_idle=True)


@pytest.mark.system("kubectl")
def test_command_falls_back_to_real_time_with_a_note_if_skipping_is_unavailable(monkeypatch):
    monkeypatch.setattr(session, "_self_test", lambda: "ptrace is denied")
    command = Command(f"{KUBECTL} get --raw '/api/v1/pods?watch=1'", skip_idle=True)
    record = run_once(OperatorTest(command, without="idempotent", quiet_s=0.3, settle_s=3), 0)
    note = "idle time cannot be skipped, so this runs in real time: ptrace is denied"
    assert any(each.startswith(note) for each in remarks(record, "note"))
