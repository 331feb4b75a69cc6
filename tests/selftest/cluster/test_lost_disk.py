"""An idle cluster in which one member of the store loses its disk right after the start.

The initial members know little of each other then, but the empty one still must not rejoin under
its old ID (``damage-refused``).
"""

import pytest

from kube_actors.faults import DiskLoss, Entry, Partition, Schedule
from kube_actors.selftest import find_mutants
from kube_actors.selftest.cluster import ClusterSimulation, SimulationPlan
from kube_actors.selftest.cluster.faults import Shape

# It hears no peer for longer than an election timeout.
LOST = Schedule(
    [Entry.at(0.1, Partition("store/1"), 2.0), Entry.at(0.147, DiskLoss("store/1"), 4.0)]
)
IDLE = SimulationPlan(shape=Shape(nodes=1, faults_s=4.0), users=0, registers=False, settle_s=5.0)


def violations_found() -> dict[str, object]:
    simulation = ClusterSimulation(77, schedule=LOST, plan=IDLE)
    simulation.run()
    return dict(simulation.violations.first)


@pytest.mark.system
def test_a_member_that_lost_its_disk_serves_nothing_before_it_is_rebuilt() -> None:
    assert violations_found() == {}


@pytest.mark.system
def test_wiped_member_that_rejoins_with_its_old_id_is_detected() -> None:
    (mutant,) = find_mutants(("bootstraps an empty disk after a timeout",))
    with mutant.injected():
        assert "damage-refused" in violations_found()
