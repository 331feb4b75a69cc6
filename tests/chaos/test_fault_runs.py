"""Each run of a series records only its own faults, but checks the earlier runs' writes too."""

import anyio
import pytest

from kube_actors import chaos, faults
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import Experiment
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.chaos.run.series import Series
from tests.chaos.test_verdict import app
from tests.chaos.test_writer import REQUESTS, Store

WRITES = "service/default/web:80/rows (writes)"


@pytest.fixture(scope="module")
def records(tmp_path_factory):
    """The records of a run with a crash and a partition, and of a calm run that follows it."""
    path = tmp_path_factory.mktemp("series") / "requests.yaml"
    path.write_text(REQUESTS % "", encoding="utf-8")
    plan = chaos.Plan(
        app("web"),
        masters=1,
        nodes=1,
        rate=1,
        cluster={"images": {"web": Store().serve}},
        requests=chaos.read_requests(path),
    )
    crash = faults.Entry(1, faults.ContainerExit("pod[app=web]", 1))
    cut = faults.Entry(10, faults.Partition("pod[app=web]"), 5)
    impossible = faults.Entry(2, faults.Kill("node/absent"), 1)
    found = []

    async def hand_over(record):
        found.append(record)
        return Experiment("calm", faults.Schedule()) if len(found) == 1 else None

    first = Experiment("crash", faults.Schedule([crash, impossible, cut]))
    ChaosRun(plan, 0, reads_left_s, first, Series(hand_over, anyio.sleep_forever)).execute()
    return found


@pytest.mark.parametrize("field", ["injections", "withheld", "exits", "pod_logs"])
def test_a_run_does_not_record_the_observations_of_the_previous_run(field, records):
    crashed, calm = records
    assert getattr(crashed, field)
    assert getattr(calm, field) == ()


def test_a_run_does_not_count_the_failed_requests_of_the_previous_run(records):
    crashed, calm = (record.traffic[WRITES] for record in records)
    assert crashed.failed > 0
    assert (calm.failed, calm.sent > 0) == (0, True)


def test_a_run_knows_the_faults_and_the_writes_of_the_previous_run(records):
    crashed, calm = records
    assert [entry.fault.name for entry in calm.series.entries] == ["container-exit", "partition"]
    earlier, later = ([write.value for write in each.writes.writes] for each in records)
    assert later[: len(earlier)] == earlier
    assert len(set(later)) == len(later) > len(earlier)
    assert crashed.series is None
