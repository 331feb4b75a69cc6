"""Tests of how a failure at a crash point is explained."""

import pytest
from attrs import evolve

from kube_actors import faults
from kube_actors.chaos.plan import DiskActivity
from kube_actors.chaos.record import NoFirstResponse, NotReady, Rejection
from kube_actors.chaos.report.disks import loss_lines, ranked_losses
from kube_actors.chaos.report.findings import findings_of
from kube_actors.chaos.report.missed_points import describe_miss
from kube_actors.chaos.search.seeds import conclude
from kube_actors.checkers import Write
from tests.chaos.judge.records import PLAN, POD, after_first_start, injected, outcome, reads, record
from tests.chaos.test_point_queue import AGED


def power_cut(begin_s, path, length, assumption):
    loss = faults.FileLoss(POD, path, "write", 0, length, assumption)
    return injected(faults.Kill("node/a"), begin_s, losses=(loss,))


def test_the_losses_at_the_point_come_first_and_an_assumption_names_its_file():
    cuts = (power_cut(1, "/data/lock", 4096, "torn"), power_cut(4, "/data/version", 5, ""))
    first, second, assumption = loss_lines(
        ranked_losses(record(injections=cuts, disk_activity=DiskActivity()))
    )
    assert first.startswith("file /data/version")
    assert second.startswith("file /data/lock")
    assert assumption.endswith("only the first sectors of a write, for /data/lock")
    assert ranked_losses(record(injections=cuts))[0].path == "/data/lock"


@pytest.mark.parametrize(
    "problem", [NotReady(0, 1, None), NoFirstResponse("write", Rejection("500"))]
)
def test_a_failure_after_a_cut_in_the_first_start_is_not_said_to_precede_all_faults(problem):
    run = after_first_start(problem)
    assert "before any fault" not in repr(findings_of([conclude(PLAN, run)], []))
    uncut = evolve(run, disk_activity=None, injections=())
    assert "before any fault" in repr(findings_of([conclude(PLAN, uncut)], []))


@pytest.mark.parametrize(
    ("point", "ending"),
    [
        (faults.DiskPoint("remove /data/log-1"), "similar kinds did: remove log-*"),
        (faults.DiskPoint("remove log-*", survivors="torn"), "leave torn, but only: all, none"),
    ],
)
def test_the_warning_for_a_written_point_that_was_missed_says_what_did_occur(point, ending):
    assert describe_miss(point, AGED).endswith(ending)


@pytest.mark.parametrize("stored", [200, 256, 230])
def test_a_round_number_of_values_does_not_excuse_the_loss_of_the_others(stored):
    values = [f"v{number:03}" for number in range(300)]
    read = reads("a").rounds[0][0]._replace(counts=frozenset((v, 1) for v in values[:stored]))
    history = evolve(
        reads(*["a"] * 6),
        writes=tuple(Write(value, 0, True) for value in values),
        before=(),
        during=(read._replace(began_s=2, ended_s=2),),
        acknowledged_s={values[-1]: 60},
        rounds=tuple((read._replace(began_s=s, ended_s=s),) for s in range(100, 400, 50)),
    )
    run = record(writes=history, disk_activity=DiskActivity(writes=9))
    assert outcome(PLAN, run) == ["lost-writes"]
