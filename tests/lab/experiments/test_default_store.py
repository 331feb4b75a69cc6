"""An experiment on a cluster measures the default store as ``protocol: default``."""

import json

import pytest

from kube_actors.lab import Experiment, LabError, compare
from kube_actors.lab.experiments import kubernetes
from kube_actors.raft import RaftOptions

SMALL = {
    "seeds": "0",
    "cluster": {"nodes": 1, "replicas": 1},
    "protocol": "default",
    "reads": 0,
    "think_ms": 200,
    "warmup_s": 0.5,
    "duration_s": 1,
}


def values(results):
    return [[metric.value for metric in row.metrics.values()] for row in results.rows]


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({"cluster": False}, "protocol: the default store needs a cluster"),
        ({"options": {"allow_unsafe_quorum": True}}, "allow_unsafe_quorum needs the protocol raft"),
        ({"metrics": ["split_leases"]}, "split_leases is not measured on the default store"),
        ({"options": {"prevote": True}}, "options.prevote: unknown Raft option"),
        ({"options": {"quorum": "flexible:4/2"}}, "options.quorum: .* there are 3 voters"),
    ],
)
def test_setting_that_the_default_store_does_not_support_is_rejected_by_name(change, error):
    with pytest.raises(LabError, match=error):
        Experiment.from_data(SMALL | change)


def test_raft_options_that_are_valid_only_in_combination_are_accepted():
    options = {"heartbeat_ticks": 12, "election_ticks": 40}
    (point,) = Experiment.from_data(SMALL | {"options": options}).points
    assert point.protocol == RaftOptions(**options)


def test_election_time_of_the_default_store_follows_its_election_tick_options():
    experiment = SMALL | {
        "options": {"election_ticks": 30, "election_ticks_max": 40},
        "duration_s": 4,
        "faults": [{"at_s": 1, "fault": "partition", "targets": ["leader"]}],
        "metrics": ["elections", "election_ms", "lost_objects"],
    }
    results = compare(experiment)
    assert values(results) == [[1, pytest.approx(1750, abs=350), 0]]
    assert "| default store " in results.to_table()
    assert results.to_csv().endswith(",default store\n")
    assert json.loads(results.to_json())["rows"][0]["store"] == "default store"


@pytest.mark.system
def test_clients_find_the_leader_of_the_default_store_and_wait_for_its_disk():
    experiment = SMALL | {
        "nodes": ["us", "eu", "eu"],
        "latency_ms": {"us": {"eu": 20}},
        "disk_ms": 5,
        "clients": {"us": 1},
        "route": "leader",
        "warmup_s": 4,
        "faults": [{"at_s": 0, "for_s": 2, "fault": "partition", "targets": ["node/1"]}],
        "metrics": ["latency_p50_ms", "elections"],
    }
    chosen = []
    choose = kubernetes._Run._choose_master
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            kubernetes._Run, "_choose_master", lambda *a: chosen.append(choose(*a)) or chosen[-1]
        )
        assert values(compare(experiment)) == [[pytest.approx(45, abs=1), 0]]
    assert (chosen[0], chosen[-1] in (2, 3)) == (1, True)


@pytest.mark.system
def test_result_rows_say_whether_they_measured_a_lab_protocol_or_the_default_store():
    results = compare(SMALL | {"nodes": 1, "sweep": {"protocol": ["default", "raft"]}})
    assert [row.store for row in results.rows] == ["default store", "lab protocol raft"]


def test_an_acknowledged_object_that_the_default_store_lacks_is_a_violation(monkeypatch):
    recover = kubernetes._Run.recover

    async def after_a_loss(run):
        await run.cluster.client.delete("configmaps", run._created[0])
        await recover(run)

    monkeypatch.setattr(kubernetes._Run, "recover", after_a_loss)
    assert compare(SMALL).rows[0].violations[0].invariant == "object-kept"
