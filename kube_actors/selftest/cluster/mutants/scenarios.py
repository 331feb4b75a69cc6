"""Small scenarios that find one mutant quickly."""

from typing import Final

from attrs import evolve

from kube_actors.selftest.cluster.faults import Shape
from kube_actors.selftest.cluster.scenarios import (
    APART,
    APPLY,
    CLAIMS,
    DEVICES,
    NODES,
    QUOTA,
    READ_ONLY,
    ClusterScenario,
)
from kube_actors.selftest.cluster.simulator import SimulationPlan
from kube_actors.selftest.cluster.workloads.range_delete import write_and_delete_range
from kube_actors.selftest.mutant import Mutant, defines

SMALL = SimulationPlan(shape=Shape(nodes=3, faults_s=12.0), settle_s=40.0)
BUSY = SimulationPlan(shape=Shape(nodes=3, faults_s=12.0, verbs=("pause",)), users=4, settle_s=20.0)
LINKS = SimulationPlan(
    shape=Shape(nodes=1, faults_s=15.0, verbs=("partition", "isolate", "delay")), users=0
)
SERVER_SIDE_APPLY = evolve(
    APPLY, shape=Shape(nodes=1, faults_s=5.0, verbs=("pause",)), settle_s=10.0
)
ANTI_AFFINITY = evolve(APART, shape=Shape(nodes=2, faults_s=5.0, verbs=("pause",)), settle_s=5.0)
QUOTA_CONTENTION = evolve(
    QUOTA, shape=Shape(nodes=1, faults_s=8.0, verbs=("pause",)), settle_s=10.0
)
DEVICE_CONTENTION = evolve(
    DEVICES, shape=Shape(nodes=2, faults_s=4.0, verbs=("pause",)), settle_s=10.0
)
NODE_CHURN = evolve(NODES, shape=Shape(nodes=1, faults_s=8.0, verbs=("delay",)), settle_s=10.0)
VOLUME_CLAIMS = evolve(CLAIMS, shape=Shape(nodes=1, faults_s=8.0, verbs=("pause",)), settle_s=10.0)
BRIEF = evolve(BUSY, settle_s=6.0)
CROWDED = evolve(BUSY, pods_fit=8)
CRASHES = SimulationPlan(
    shape=Shape(nodes=1, faults_s=15.0, verbs=("crash",)), users=2, settle_s=40.0
)
CLOCKS = SimulationPlan(
    shape=Shape(nodes=1, faults_s=12.0, verbs=("clock-ahead", "clock-behind", "clock-drift")),
    users=0,
    settle_s=20.0,
)
DISKS = SimulationPlan(
    shape=Shape(nodes=1, faults_s=15.0, verbs=("disk-rot", "disk-lost", "disk-misdirected")),
    users=0,
    settle_s=20.0,
)
ROT = evolve(DISKS, shape=evolve(DISKS.shape, verbs=("disk-rot",)))
QUORUM_LOSS = evolve(READ_ONLY, settle_s=5.0)
RANGE_DELETE = SimulationPlan(
    shape=Shape(nodes=1, faults_s=2.0, verbs=("delay",)),
    users=0,
    registers=False,
    setup=(write_and_delete_range,),
    settle_s=10.0,
)
KINDS = SimulationPlan(shape=Shape(nodes=1, faults_s=10.0), users=2, only="kinds", registers=False)
ROLLOUT = SimulationPlan(shape=Shape(nodes=3, faults_s=10.0), only="rollouts", registers=False)

_NAMES: Final = {
    SMALL: "cluster-small",
    BUSY: "cluster-small-busy",
    LINKS: "cluster-small-links",
    SERVER_SIDE_APPLY: "cluster-small-applying",
    ANTI_AFFINITY: "cluster-small-loners",
    QUOTA_CONTENTION: "cluster-small-hoarding",
    DEVICE_CONTENTION: "cluster-small-competing",
    NODE_CHURN: "cluster-small-joining",
    VOLUME_CLAIMS: "cluster-small-claiming",
    BRIEF: "cluster-small-brief",
    CROWDED: "cluster-small-crowded",
    CRASHES: "cluster-small-crashes",
    CLOCKS: "cluster-small-clocks",
    DISKS: "cluster-small-disks",
    ROT: "cluster-small-rot",
    QUORUM_LOSS: "cluster-small-dark",
    RANGE_DELETE: "cluster-small-large",
    KINDS: "cluster-small-kinds",
    ROLLOUT: "cluster-small-rollout",
}
"""The scenario name of each plan, by which ``sim replay`` finds it."""


MUTANTS: Final[list[Mutant]] = []
mutant = defines(
    MUTANTS, lambda plan, until: ClusterScenario(_NAMES[plan], "a small cluster", plan, until=until)
)
