"""Runs of real programs, saved by `chaos run --report`, get only their true causes."""

from pathlib import Path

from attrs import evolve

from kube_actors import chaos
from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.record import read_record
from kube_actors.chaos.search import conclude

PLAN = chaos.Plan([], real_time=True, skip_idle=True)


def saved(name):
    return read_record(Path(__file__).with_name("saved") / f"{name}.json.gz")


def reasons(record):
    return {event["reason"] for event in record.objects["events"]}


def test_a_rollout_stuck_on_a_file_lock_is_not_blamed_on_an_event_from_the_simulator():
    """The rollout of a server that locks a file on its claim, and requests CPU, without root."""
    record = saved("locked-file")
    assert "NotEnforced" in reasons(record)
    result = conclude(PLAN, record)
    row = chaos.worst_rows([result])[0]
    assert result.violation.invariant == "recovery"
    assert "NotEnforced" not in row.weakness.cause + result.violation.text
    (cause,) = (each.cause for each in result.verdict.diagnoses if each.cause)
    assert (type(cause), cause.claims) == (kinds.CrashBesideOldPod, ("web",))
    assert "BlockingIOError" in row.weakness.log_lines[-1][1]
    assert row.advice == "strategy: Recreate (untried)"


def test_a_liveness_restart_of_a_paused_container_is_not_reported():
    """One of two healthy workers with a liveness probe is paused."""
    record = saved("paused-worker")
    assert "Killing" in reasons(record)
    result = conclude(PLAN, record)
    assert (result.verdict.diagnoses, result.verdict.crashes) == ((), ())


def test_a_liveness_restart_that_no_pause_fault_caused_is_reported_as_a_crash():
    assert conclude(PLAN, evolve(saved("paused-worker"), injections=())).verdict.crashes
