"""Tests of which volumes and disk faults real pods get, and of the output. No pod is started."""

from functools import cache

import pytest
from attrs import evolve

from kube_actors import NodeSpec, chaos, faults
from kube_actors.api.storage import DISK_PROVISIONER, FUSE_PROVISIONER, LOCAL_PROVISIONER
from kube_actors.chaos.judge.verdict import is_damaged, judge_run
from kube_actors.chaos.plan import Group, Limits, combination, sweep, with_members
from kube_actors.chaos.record import NoDisks, RefusedStart, SparedVolume
from kube_actors.chaos.run.damage import Damage
from kube_actors.chaos.run.real_pods import choose_disks
from kube_actors.chaos.search.seeds import conclude
from kube_actors.host.features import FUSE, NAMESPACES, Lack
from kube_actors.node import runtimes
from tests.chaos.judge.records import POD, REQUESTS, injected, reads, record, refused
from tests.chaos.test_verdict import CLAIM, app

MOUNT = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
MANIFESTS = [*app("web"), *app("db", 3, "StatefulSet", MOUNT, volumeClaimTemplates=[CLAIM])]
DB, WEB = "statefulset/default/db", "deployment/default/web"
GROUP = Group((DB,), tuple(f"pod/default/db-{number}" for number in range(3)))
NODES = [NodeSpec("process", "node-1")]
PLAN = chaos.Plan(MANIFESTS, real_time=True, skip_idle=True, cluster={"nodes": NODES})
CHECKED = evolve(PLAN, requests=REQUESTS)
NO_FUSE = NoDisks("machine", "FUSE: there is no /dev/fuse (to fix it: sudo modprobe fuse)")


@cache
def baseline():
    return chaos.run_once(chaos.Plan(MANIFESTS, masters=1, schedule=faults.Schedule()), 0).record


def application(provisioner=FUSE_PROVISIONER):
    return evolve(baseline().application, provisioners={DB: (provisioner,)})


def scheduled(fault):
    return evolve(PLAN, schedule=faults.Schedule([faults.Entry(1, fault)]))


@pytest.fixture
def machine(monkeypatch):
    def pretend(features):
        lack = None if "fuse" in features else Lack("there is no /dev/fuse", "sudo modprobe fuse")
        monkeypatch.setattr(FUSE, "lack", lambda: lack)
        monkeypatch.setattr(NAMESPACES, "lack", lambda: None)
        monkeypatch.setattr(runtimes, "disks_unavailable", lambda: "loop" not in features)

    return pretend


@pytest.mark.parametrize(
    ("features", "plan", "expected"),
    [
        ("loop fuse", PLAN, DISK_PROVISIONER),
        ("loop fuse", CHECKED, DISK_PROVISIONER),
        ("loop fuse", evolve(PLAN, faults=["io"]), FUSE_PROVISIONER),
        ("loop fuse", scheduled(faults.DiskFull("pod[app=db]")), FUSE_PROVISIONER),
        ("loop fuse", scheduled(faults.DiskFull("store/1")), DISK_PROVISIONER),
        ("loop fuse", evolve(CHECKED, skip_idle=False), NoDisks("real time")),
        ("loop fuse", evolve(PLAN, skip_idle=False, faults=["disk-full"]), FUSE_PROVISIONER),
        ("loop", evolve(PLAN, faults=["disk"]), DISK_PROVISIONER),
        ("fuse", PLAN, NoDisks("no check")),
        ("fuse", CHECKED, FUSE_PROVISIONER),
        ("", CHECKED, NO_FUSE),
    ],
)
def test_fuse_volumes_are_used_only_if_the_planned_faults_need_them(
    features, plan, expected, machine
):
    machine(features)
    assert choose_disks(plan, NODES) == expected


@pytest.mark.linux("real pods")
def test_unavailable_disk_faults_are_reported_with_a_remedy_before_the_first_run(machine):
    machine("")
    assert chaos.check_disks(PLAN) == ""
    warning = chaos.check_disks(CHECKED)
    assert warning.startswith("faults left out: power cuts")
    assert "sudo modprobe fuse" in warning
    machine("loop")
    assert chaos.check_disks(CHECKED).startswith("crash points left out; they need FUSE")
    assert "left out: disk-failure, disk-full" in chaos.check_disks(evolve(PLAN, faults=["disk"]))
    for plan in (evolve(PLAN, faults=["io-error"]), scheduled(faults.IoError("pod/db-0"))):
        with pytest.raises(ValueError, match=r"io-error cannot reach .* sudo modprobe fuse"):
            chaos.check_disks(plan)


def titles(wanted, provisioner=FUSE_PROVISIONER):
    plan = evolve(CHECKED, faults=wanted)
    found = sweep(plan, application(provisioner), (), {"disk-corrupt"}, 0, [GROUP])
    return [e.title for e in found if e.schedule.entries[0].fault.spec.group in ("disk", "io")]


def test_single_fault_runs_corrupt_a_disk_only_if_the_user_asks_for_it():
    assert titles([]) == []
    assert [title for title in titles(["io-error"]) if "others" not in title] == [
        f"failing syncs{cut} of {member} of db"
        for member in ("the primary", "one member")
        for cut in (" and a power cut", "")
    ]
    assert {*titles(["io-error", "disk-full", "disk-corrupt"])} < {*titles(["disk"])}
    assert titles(["disk"], LOCAL_PROVISIONER) == titles(["disk-corrupt"]) != []


def test_each_kind_of_file_is_corrupted_and_truncated_on_a_member_that_has_it():
    kinds = {GROUP.members[0]: ("/data/*.log", "/data/meta"), GROUP.members[2]: ("/data/copy",)}
    app, plan = evolve(application(), file_kinds=kinds), evolve(CHECKED, faults=["disk-corrupt"])
    found = sweep(plan, app, (), {"disk-corrupt"}, 0, [GROUP])
    assert [each.schedule.entries[0].fault for each in found] == [
        faults.DiskCorrupt(GROUP.selector(rank), path=path, truncate=truncate)
        for truncate in (False, True)
        for rank, path in ((1, "/data/*.log"), (1, "/data/meta"), (3, "/data/copy"))
    ]
    limited = sweep(evolve(plan, limits=Limits(outage_s=9)), app, (), {"disk-corrupt"}, 0, [GROUP])
    assert not all(each.is_preparation for each in limited)


@pytest.mark.parametrize("wanted", ["disk-full", "io-error", "disk-corrupt"])
def test_all_members_but_the_damaged_one_crash_in_a_run_that_ignores_availability(wanted):
    kinds = {GROUP.members[0]: ("/data/log",), GROUP.members[2]: ("/data/copy",)}
    app = evolve(application(), file_kinds=kinds)
    found = sweep(evolve(CHECKED, faults=[wanted]), app, (), {"disk-corrupt"}, 0, [GROUP])
    takeovers = [each.schedule.entries for each in found if each.is_preparation]
    assert takeovers
    for damage, *_, first, second in takeovers:
        hit = [with_members(each.fault, app, {}).targets[0] for each in (damage, first, second)]
        assert sorted(hit) == [*GROUP.members]
        assert damage.end_s < first.at_s < second.at_s < second.end_s < first.end_s


def test_a_member_is_restarted_after_its_syncs_have_failed():
    found = sweep(evolve(CHECKED, faults=["io-error"]), application(), (), (), 0, [GROUP])
    (run,) = (each for each in found if each.title == "failing syncs of one member of db")
    failing, restart = run.schedule.entries
    assert restart.fault == faults.PodFailure(failing.fault.targets)
    assert restart.at_s > failing.end_s


@pytest.mark.parametrize("wanted", [["io"], ["disk", "pod-kill"]])
def test_a_random_schedule_damages_the_disk_of_exactly_one_member(wanted):
    for seed in range(30):
        plan = evolve(CHECKED, faults=wanted)
        entries = combination(plan, seed, application(), 1, (), {"disk-corrupt"}, [GROUP]).entries
        of_disks = [e for e in entries if e.fault.spec.group in ("disk", "io")]
        assert sum("member" in str(entry.fault) for entry in of_disks) == 1
        assert "pod-kill" in wanted or len(entries) <= 2


def test_an_application_is_reinstalled_after_disk_damage_even_if_it_recovered():
    found = evolve(refused(3, ["ab"] * 3), refused_starts=())
    assert is_damaged(found, judge_run(CHECKED, found))
    slowed = evolve(found, injections=(injected(faults.DiskSlow(POD, 1)),))
    assert not is_damaged(slowed, judge_run(CHECKED, slowed))


def test_a_crash_loop_is_blamed_on_disk_damage_only_if_the_pod_mounts_the_damaged_claim():
    def pods(restarts, name="db-a", claim="data"):
        status = {"name": "main", "restartCount": restarts, "state": {"waiting": {}}}
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "namespace": "n", "uid": name},
            "spec": {"volumes": [{"persistentVolumeClaim": {"claimName": claim}}]},
            "status": {"containerStatuses": [status]},
        }
        return {"pods": [pod]}

    damage = Damage()
    damage.add(["pod/n/db-a"], pods(0))
    damage.end_faults(pods(3))
    assert [*damage.unready(pods(4)).values(), *damage.unready(pods(5)).values()] == [False, True]
    assert damage.unready(pods(2, "db-b")) == {
        RefusedStart("pod/n/db-b", "pod/n/db-b", "pod/n/db-a"): True
    }
    assert damage.unready(pods(9, "db-b", "other")) == {}


def printed(plan, found):
    result = conclude(plan, evolve(found, group="fault", title="fault"))
    return result, chaos.RunLog().lines(result, "")


def test_a_store_that_stays_down_after_a_failed_sync_has_not_recovered():
    result, lines = printed(CHECKED, refused(1, ["!"] * 5))
    assert (lines[0], result.violation.invariant) == ("fault: FAILED", "recovery")
    assert "acknowledged writes" not in result.evidence.checked


@pytest.mark.parametrize(("survivor", "outcome"), [("ab", "passed"), ("a", "FAILED")])
def test_if_one_of_two_members_has_a_damaged_disk_the_data_of_the_other_is_still_checked(
    survivor, outcome
):
    result, lines = printed(CHECKED, refused(2, [f"! ! {survivor}"] * 5, faults.IoMistake(POD)))
    assert lines[0] == f"fault: {outcome}"
    assert "acknowledged writes" in result.evidence.checked


@pytest.mark.parametrize(
    ("provisioner", "spared", "outcome"),
    [
        (LOCAL_PROVISIONER, SparedVolume(DB, "data", NO_FUSE), "not measured"),
        (LOCAL_PROVISIONER, SparedVolume(DB, "data", "no claim"), "not measured"),
        (FUSE_PROVISIONER, SparedVolume(WEB, "tmp", "no claim"), "recovered"),
    ],
)
def test_data_loss_is_reported_as_not_measured_if_the_volume_cannot_simulate_a_power_cut(
    provisioner, spared, outcome
):
    found = record(
        application=application(provisioner),
        pods=baseline().pods,
        injections=(injected(faults.Kill(list(application().zones))),),
        notes=(spared,),
        writes=reads(*["ab"] * 3),
    )
    assert printed(CHECKED, found)[1][0] == f"fault: {outcome}"
    assert printed(PLAN, found)[1][0] == "fault: recovered"


def test_a_finding_lists_the_files_that_lost_the_most_bytes_and_escapes_their_names(tmp_path):
    losses = [faults.FileLoss(POD, f"/data/{n}", "write", 0, n) for n in range(1, 9)]
    losses += [faults.FileLoss(POD, "/data/<b>\n{x}", "write", 4096, 2000)]
    cut = injected(faults.Kill("node/a"), losses=tuple(losses))
    result, lines = printed(CHECKED, record(injections=(cut,), writes=reads(*["a"] * 5)))
    first, _, last = [line for line in lines if line.startswith("file ")]
    assert first == (
        "file /data/<b>\\n{x} of web-0: 2,000 bytes of unsynced writes were lost from the file, "
        "starting at byte 4,096"
    )
    assert last.endswith("starting at byte 0 (and 6 more changes of files)")
    assert first in chaos.finding_of(result, "").details
    page = chaos.write_report([result], {}, tmp_path).read_text("utf-8")
    assert "/data/&lt;b&gt;" in page
    assert "/data/<b>" not in page
    assert "/data/1 of web-0" in page
