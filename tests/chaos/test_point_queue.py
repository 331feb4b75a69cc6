"""Tests of which points on the disk are tried, in which order, and what the report says."""

from random import Random

import pytest
from attrs import evolve

from kube_actors import faults
from kube_actors.chaos.judge.verdict import judge_run
from kube_actors.chaos.plan import (
    DiskActivity,
    OperationKind,
    PointQueue,
    Sighting,
    aged_corruptions,
    ageing_experiment,
    disk_points_of,
    needs_new_installation,
    point_faults,
)
from kube_actors.chaos.record import NoFirstResponse, NotReady, Rejection
from kube_actors.chaos.report.disk_points import ageing_notes, point_warnings
from kube_actors.chaos.search.disks import check_disks
from kube_actors.chaos.search.seeds import conclude
from kube_actors.host.features import FUSE, Lack
from kube_actors.serialization import Malformed
from tests.chaos.judge.records import (
    PLAN,
    POD,
    after_first_start,
    aged,
    outcome,
    reads,
    record,
    refused,
)
from tests.chaos.test_disk_faults import CHECKED, GROUP, application


def seen(phase, kind, survivors, times, writes, doubled_at=4000):
    return Sighting(phase, kind, survivors, times, writes, doubled_at)


APPEND, SYNC = OperationKind("append log-*", "fsync"), OperationKind("fsync log-*", "append")
RENAME, REMOVE = OperationKind("rename snapshot.tmp", "fsync"), OperationKind("remove log-*", "")
CREATE, REPAIR = OperationKind("create format", ""), OperationKind("truncate log-*", "")
AGED = DiskActivity(
    (
        seen("first start", CREATE, "none", 1, 0),
        *(seen("writes", APPEND, each, 4096, 0) for each in ("none", "torn", "all")),
        seen("writes", SYNC, "all", 4096, 0),
        *(seen("writes", RENAME, each, 2, 2000) for each in ("all", "none", "names")),
        seen("writes", REMOVE, "none", 2, 2000),
        seen("recovery", APPEND, "none", 8, 5000),
        seen("recovery", REMOVE, "all", 1, 5000),
    ),
    writes=5000,
)


def queue_of(activity=AGED, names=("kill",)):
    return PointQueue(names, application(), activity)


def reached(experiment, *sightings):
    return DiskActivity(sightings, tuple((1, p) for p in disk_points_of(experiment.schedule)))


def missed(experiment, *sightings):
    return DiskActivity(sightings, missed=tuple(disk_points_of(experiment.schedule)[-1:]))


def drain(queue):
    """Return the remaining experiments, each of which reaches its own point."""
    experiments = []
    while queue.has_next:
        experiments.append(experiment := queue.take())
        queue.learn(experiment, reached(experiment))
    return experiments


def titles(queue):
    return [each.title.removeprefix("power cut at ") for each in drain(queue)]


def test_rare_kinds_come_first_and_a_first_start_after_the_aged_stores_kinds():
    assert titles(queue_of()) == [
        "rename snapshot.tmp (after fsync), survivors: names",
        "remove log-*, survivors: none",
        "append log-* (after fsync), survivors: torn",
        "fsync log-* (after append), survivors: all",
        "create format in the first start, survivors: none",
        "rename snapshot.tmp (after fsync), survivors: all",
        "remove log-* in a recovery, survivors: all",
        "rename snapshot.tmp (after fsync), survivors: none",
        "append log-* (after fsync), survivors: none",
        "append log-* (after fsync), survivors: all",
    ]


@pytest.mark.parametrize("seed", range(20))
def test_each_kind_has_a_turn_before_any_has_two_and_each_point_has_one(seed):
    random = Random(seed)
    sightings = {
        (phase, OperationKind(f"remove file{random.randrange(9)}", ""), random.choice(names))
        for names in [("none", "names", "torn", "all")]
        for phase in random.choices(("writes", "recovery", "first start"), k=30)
    }
    found = tuple(seen(*each, 2 ** random.randrange(7), 0) for each in sorted(sightings))
    order = titles(queue_of(DiskActivity(found)))
    kinds = [title[: len("remove file0")] for title in order]
    assert len(set(order)) == len(order) == len(sightings)
    assert set(kinds[: len(set(kinds))]) == set(kinds)


def test_a_new_kind_in_a_recovery_gets_a_second_power_cut_but_never_a_third():
    queue = queue_of(DiskActivity((seen("writes", RENAME, "all", 2, 2000),), writes=5000))
    first = queue.take()
    queue.learn(first, reached(first, seen("recovery", REPAIR, "none", 1, 0)))
    second = queue.take()
    assert second.schedule.entries[:-2] == first.schedule.entries
    assert second.schedule.entries[-2].fault.operation == REPAIR.operation
    deeper = REPAIR._replace(operation="remove snapshot.tmp")
    queue.learn(second, reached(second, seen("recovery", deeper, "none", 1, 0)))
    assert len(queue) == 0
    assert [point.kind for point in queue.tried] == [RENAME, REPAIR]


def test_a_recovery_is_reached_by_the_quickest_power_cut_that_has_shown_it():
    counts = ((RENAME, 2), (APPEND, 4096), (REMOVE, 32))
    found = tuple(seen("writes", kind, "all", times, 0) for kind, times in counts)
    queue = queue_of(DiskActivity(found, writes=5000))
    rare, middle, frequent = (queue.take() for _ in counts)
    for run in (middle, frequent, rare):
        queue.learn(run, reached(run, seen("recovery", REPAIR, "none", 1, 0)))
    assert queue.take().schedule.entries[:-2] == frequent.schedule.entries


def test_a_schedule_ages_the_store_so_that_it_replays_alone():
    ageing, point = disk_points_of(queue_of().take().schedule)
    assert (ageing.operation, ageing.writes) == ("", 2000)
    assert (point.operation, point.writes) == (RENAME.operation, 5500)


def test_a_missed_crash_point_is_retried_on_a_new_installation_and_then_reported():
    queue = queue_of(DiskActivity((seen("writes", RENAME, "all", 2, 2000),), writes=5000))
    for is_new in (False, True):
        run = queue.take()
        assert needs_new_installation(run.schedule) == is_new
        queue.learn(run, missed(run))
    assert (queue.tried, len(queue)) == ([], 0)
    assert list(point_warnings(queue, [])) == [
        f"a kind of disk operation did not recur, and so got no fault: {RENAME}"
    ]


def test_a_run_may_stop_at_any_similarly_rare_point_and_the_others_stay_queued():
    queue = queue_of()
    run = queue.take()
    assert [each.title.removeprefix("power cut at ") for each in run.alternatives] == [
        f"{RENAME}, survivors: all",
        f"{RENAME}, survivors: none",
        f"{REMOVE}, survivors: none",
    ]
    assert len(queue) == 9
    queue.learn(run, reached(run.alternatives[-1]))
    assert [point.kind for point in queue.tried] == [REMOVE]
    assert queue.take().title == run.title


@pytest.mark.parametrize("phase", ["idle", "recovery"])
def test_crash_points_are_dropped_after_two_runs_in_which_none_of_them_occurs(phase):
    kinds = (RENAME, REMOVE, CREATE)
    queue = queue_of(DiskActivity(tuple(seen(phase, kind, "all", 1, 0) for kind in kinds)))
    for _ in range(2):
        assert len(queue) == len(kinds)
        queue.learn(run := queue.take(), missed(run))
    assert (len(queue), queue.missed) == (0, set(kinds))


def test_parallel_jobs_wait_for_different_points():
    found = [seen("writes", OperationKind(f"remove {n}", ""), "all", 2, 0) for n in "abcdef"]
    queue = PointQueue(["kill"], application(), DiskActivity(tuple(found), writes=5000), jobs=2)
    first, second = ({e.title for e in (r, *r.alternatives)} for r in (queue.take(), queue.take()))
    assert len(first) > 1
    assert len(second) > 1
    assert first.isdisjoint(second)


def test_a_rare_crash_point_stays_queued_when_a_shorter_run_does_not_reach_it():
    counts = (("names", 16), ("none", 2))
    queue = queue_of(
        DiskActivity(tuple(seen("writes", REMOVE, *c, 0) for c in counts), writes=5000)
    )
    queue.learn(run := queue.take(), missed(run))
    left = {e.title.rpartition(" ")[2]: needs_new_installation(e.schedule) for e in drain(queue)}
    assert left == {"names": True, "none": False}


def test_a_run_that_did_not_reach_its_point_says_so():
    experiment = queue_of().take()
    run = record(group="disk-point", title=experiment.title, schedule=experiment.schedule)
    assert conclude(PLAN, evolve(run, disk_activity=reached(experiment))).name == experiment.title
    assert "not reached" in conclude(PLAN, evolve(run, disk_activity=missed(experiment))).name


@pytest.mark.parametrize(("doubled_at", "is_new"), [(1000, True), (2000, False)])
def test_a_kind_that_ceased_early_in_the_ageing_is_tried_on_a_new_installation(doubled_at, is_new):
    queue = queue_of(DiskActivity((seen("writes", REMOVE, "all", 4, 10, doubled_at),), writes=5000))
    assert needs_new_installation(queue.take().schedule) == is_new


def test_a_crash_point_planned_for_a_new_installation_is_not_queued_twice():
    early = seen("writes", REMOVE, "all", 4, 10, 1000)
    queue = queue_of(DiskActivity((early, seen("writes", SYNC, "all", 4096, 0)), writes=5000))
    first = queue.take()
    queue.learn(first, reached(first, early))
    assert titles(queue) == ["remove log-*, survivors: all"]


@pytest.mark.parametrize(("idle_times", "is_idle"), [(2, False), (8, True)])
def test_a_disk_operation_more_frequent_when_idle_is_awaited_when_idle(idle_times, is_idle):
    found = seen("writes", RENAME, "all", 2, 2000), seen("idle", RENAME, "all", idle_times, 5000)
    queue = queue_of(DiskActivity(found, writes=5000))
    point = disk_points_of(queue.take().schedule)[-1]
    assert (point.wait_s > 0, point.writes > 0, len(queue)) == (is_idle, not is_idle, 0)


def test_a_crash_state_seen_only_once_for_a_frequent_operation_is_tried_last():
    found = [seen("writes", REMOVE, *each, 0) for each in (("names", 1), ("all", 8), ("none", 8))]
    order = titles(queue_of(DiskActivity(tuple(found), writes=5000)))
    assert [title.rpartition(" ")[2] for title in order] == ["all", "none", "names"]


def test_a_store_in_a_small_volume_is_aged_less_and_installed_anew_when_half_full():
    half_full = evolve(AGED, writes=3000, is_half_full=True)
    assert disk_points_of(queue_of(half_full).take().schedule)[0].writes == 1500
    assert half_full.is_overgrown
    assert not AGED.is_overgrown


def test_a_pid_file_gets_no_fault():
    kinds = [OperationKind(f"create postmaster.{suffix}", "") for suffix in ("pid", "opts")]
    activity = DiskActivity(tuple(seen("recovery", kind, "all", 1, 0) for kind in kinds))
    assert queue_of(activity).kinds == {kinds[1]}


def test_a_first_start_with_a_separate_set_up_gets_no_power_cut():
    assert CREATE in queue_of().kinds
    assert CREATE not in queue_of(evolve(AGED, has_separate_set_up=True)).kinds


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        ([], ["kill"]),
        (["disk-point"], ["kill"]),
        (["partition"], []),
        (["disk"], ["disk-corrupt", "disk-full", "io-error"]),
        (["kill", "io-error"], ["kill", "io-error"]),
    ],
)
def test_only_the_chosen_faults_go_through_the_kinds(wanted, expected):
    assert point_faults(evolve(CHECKED, faults=wanted)) == expected
    assert point_faults(evolve(CHECKED, faults=wanted, requests=None)) == []
    names = {entry.fault.name for entry in ageing_experiment(expected).schedule.entries}
    assert ("kill" in names) == ("kill" in expected)


def test_a_full_disk_and_a_failed_sync_begin_before_the_calls_that_they_can_fail():
    queue = queue_of(names=("disk-full", "io-error"))
    found = {each.title: each.schedule for each in drain(queue)}
    assert found.keys() == {f"full disk at {APPEND}", f"failure at {SYNC}"}
    assert not any(point.survivors for each in found.values() for point in disk_points_of(each))


@pytest.mark.parametrize(
    ("kinds", "text"),
    [
        ((), "it showed no rotation of a log, no snapshot, no compaction"),
        (
            (RENAME,),
            "showed signs of snapshot (rename snapshot.tmp); it showed no rotation of a log, no",
        ),
        (
            (OperationKind("create log-*", ""), REMOVE),
            "of a log (create log-*), compaction (remove log-*); it showed no snapshot",
        ),
    ],
)
def test_the_note_on_the_ageing_says_what_the_disk_showed(kinds, text):
    found = (
        seen("writes", APPEND, "all", 4096, 0),
        *(seen("writes", kind, "all", 2, 0) for kind in kinds),
    )
    run = record(group="disk-point", disk_activity=DiskActivity(found, writes=5000))
    (note,) = ageing_notes([conclude(PLAN, run)])
    assert note.startswith("ageing: 5,000 writes; ")
    assert text in note


def test_only_the_files_that_the_ageing_made_are_corrupted_after_an_ageing():
    def with_files(*patterns):
        return evolve(application(), file_kinds=dict.fromkeys(GROUP.members, patterns))

    plan, young = evolve(CHECKED, faults=["disk-corrupt"]), with_files("/data/log")
    found = aged_corruptions(plan, young, with_files("/data/log", "/data/snap"), [GROUP], 500)
    steps = [[entry.fault for entry in each.schedule.entries[:2]] for each in found]
    assert [(ageing.writes, damage.path) for ageing, damage in steps] == [(500, "/data/snap")] * 2
    assert not list(aged_corruptions(plan, young, young, [GROUP], 500))


@pytest.mark.parametrize(
    ("problem", "expected"),
    [
        (NotReady(2, 3, None), []),
        (NotReady(1, 3, None), ["start"]),
        (NotReady(0, 1, None), ["start"]),
        (NoFirstResponse("set-up", Rejection("409")), ["unchecked-writes"]),
        (NoFirstResponse("write", Rejection("500")), ["unchecked-writes"]),
    ],
)
def test_only_a_minority_may_stay_down_after_a_cut_in_the_first_start(problem, expected):
    run = after_first_start(problem)
    assert outcome(PLAN, run) == expected
    assert outcome(PLAN, evolve(run, disk_activity=DiskActivity()))


@pytest.mark.parametrize(
    ("during", "final", "aged_writes", "expected"),
    [
        ("a a", "a", 9, []),
        ("b b", "b", 9, []),
        ("! !", "!", 9, ["unchecked-writes"]),
        ("a a", "a", 0, ["lost-writes"]),
        ("a ab", "a", 9, ["lost-writes"]),
        ("ab ab", "a", 9, ["lost-writes"]),
        ("ab ab", "!", 9, ["unchecked-writes"]),
    ],
)
def test_a_read_that_the_ageing_outgrew_before_any_fault_is_not_measured(
    during, final, aged_writes, expected
):
    run = aged(during, final, aged_writes)
    assert outcome(PLAN, run) == expected
    if not expected:
        assert "acknowledged writes" not in judge_run(PLAN, run).checked
        assert "return all values" in conclude(PLAN, run).not_measured


@pytest.mark.parametrize(
    ("rejection", "expected"),
    [
        (Rejection("raised RpcError", "Received message larger than max"), []),
        (Rejection("timed out"), []),
        (Rejection("raised ConnectionError", "the index is broken"), ["unchecked-writes"]),
    ],
)
def test_only_a_read_that_fails_because_of_its_size_is_excused(rejection, expected):
    run = aged("! !", "!")
    during = tuple(read._replace(rejection=rejection) for read in run.writes.during)
    assert outcome(PLAN, evolve(run, writes=evolve(run.writes, during=during))) == expected


@pytest.mark.parametrize(
    ("members", "fault", "activity", "expected"),
    [
        (1, faults.DiskFull(POD), None, ["recovery"]),
        (3, faults.DiskFull(POD), None, []),
        (1, faults.IoError(POD), None, ["recovery"]),
        (1, faults.IoError(POD), DiskActivity(), ["recovery"]),
        (3, faults.IoError(POD), DiskActivity(), []),
    ],
)
def test_a_harmless_fault_must_not_leave_the_whole_store_down(members, fault, activity, expected):
    run = evolve(refused(members, ["ab"] * 6, fault), disk_activity=activity)
    assert outcome(PLAN, run) == expected


def test_points_that_cannot_be_had_are_an_error_if_they_are_named(monkeypatch):
    monkeypatch.setattr(FUSE, "lack", lambda: Lack("there is no /dev/fuse", "sudo modprobe fuse"))
    with pytest.raises(ValueError, match=r"disk-point needs FUSE.*modprobe"):
        check_disks(evolve(CHECKED, faults=["disk-point"]))
    with pytest.raises(ValueError, match="disk-point needs real pods"):
        check_disks(evolve(CHECKED, faults=["disk-point"], requests=None))


@pytest.mark.parametrize(
    ("rounds", "expected"), [("a ab abx", []), ("ab abx ax", ["unchecked-writes"])]
)
def test_reads_that_only_gain_values_after_the_ageing_show_a_backlog(rounds, expected):
    run = record(writes=reads(*rounds.split()), disk_activity=DiskActivity(writes=9))
    assert outcome(PLAN, run) == expected
    assert outcome(PLAN, evolve(run, disk_activity=None)) == ["unchecked-writes"]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"operation": "remove log", "survivors": "some"}, "expected one of none, names"),
        ({"operation": "delete log"}, "one of the calls create, .* got 'delete'"),
        ({"survivors": "none"}, "operation: it is missing"),
    ],
)
def test_a_wrong_step_is_rejected(fields, message):
    with pytest.raises(Malformed, match=message):
        faults.DiskPoint(**fields)


def test_a_schedule_can_name_each_class_of_survivors_that_a_volume_reports():
    from kube_actors.faults.disk_points import SURVIVORS
    from kube_actors.simulation import files

    assert {"random", *SURVIVORS} == set(files.SURVIVORS)
    assert len(queue_of(DiskActivity(tuple(seen("writes", SYNC, s, 1, 0) for s in SURVIVORS)))) == 8
