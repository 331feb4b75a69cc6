"""The built-in cluster scenarios: named plans for ``kube-actors sim``.

One seed gives different runs on asyncio and trio, so each scenario fixes its backend.
"""

from collections.abc import Iterator
from random import Random
from typing import ClassVar

from attrs import evolve, frozen

from kube_actors.campaign import Recording
from kube_actors.cluster import ClusterConfig
from kube_actors.cluster.custom_consensus import choose_protocol
from kube_actors.faults import Schedule, supported_faults
from kube_actors.selftest.cluster.faults import Shape, draw_schedule
from kube_actors.selftest.cluster.simulator import ClusterSimulation, SimulationPlan
from kube_actors.selftest.cluster.workloads.anti_affinity import run_anti_affinity_pods
from kube_actors.selftest.cluster.workloads.claims import claim_and_release
from kube_actors.selftest.cluster.workloads.devices import (
    compete_for_devices,
    devices_are_free,
    offer_devices,
)
from kube_actors.selftest.cluster.workloads.node_churn import churn_nodes
from kube_actors.selftest.cluster.workloads.range_delete import write_and_delete_range
from kube_actors.selftest.cluster.workloads.resource_quota import exhaust_resource_quota
from kube_actors.selftest.cluster.workloads.server_side_apply import apply_concurrently
from kube_actors.selftest.cluster.workloads.store_quota import exhaust_store_quota
from kube_actors.selftest.harness.patterns import NETWORK_PATTERNS, PROCESS_PATTERNS
from kube_actors.selftest.scenario import Run, register


@frozen
class ClusterScenario:
    """A ``Scenario`` of one plan. A violation of an invariant in ``until`` ends the run."""

    name: str
    summary: str
    plan: SimulationPlan
    backend: str = "asyncio"
    until: tuple[str, ...] = ()
    catalogue_faults: ClassVar[tuple[str, ...]] = supported_faults("cluster-sim")

    def on_protocol(self, source: str) -> "ClusterScenario":
        """Return this scenario with a protocol under the store. Raises InvalidConfig."""
        protocol, _ = choose_protocol(source, ClusterConfig(self.plan.shape.masters))
        return evolve(self, plan=evolve(self.plan, protocol=protocol))

    def schedules(self, seed: int) -> Iterator[Schedule]:
        """Yield the seed's schedule, and then others for the same configuration."""
        random = Random(f"{seed}/others")
        while True:
            yield draw_schedule(seed, self.plan.shape)
            seed = random.getrandbits(64)

    def run(
        self,
        seed: int,
        *,
        schedule: Schedule | None = None,
        recording: Recording | None = None,
    ) -> Run:
        """Run one seed; an exception inside it becomes a finding.

        Raises ScheduleError, before anything runs, if the schedule is impossible in this shape.
        """
        simulation = ClusterSimulation(
            seed,
            backend=self.backend,
            schedule=schedule,
            plan=self.plan,
            recording=recording,
            until=self.until,
        )
        return simulation.result(self.name)


GENERAL = SimulationPlan(read_only_probe=True)
CROWDED = SimulationPlan(shape=Shape(nodes=3), users=2, pods_fit=9)
ROLLOUT = SimulationPlan(shape=Shape(faults_s=20.0), users=2, only="rollouts", registers=False)
KINDS = SimulationPlan(shape=Shape(nodes=1, faults_s=20.0), users=3, only="kinds", registers=False)
NETWORK = SimulationPlan(shape=Shape(verbs=tuple(NETWORK_PATTERNS)), users=1)
APPLY = SimulationPlan(shape=Shape(nodes=1), users=0, registers=False, parts=(apply_concurrently,))
APART = SimulationPlan(
    shape=Shape(nodes=3, faults_s=20.0), registers=False, parts=(run_anti_affinity_pods,)
)
QUOTA = SimulationPlan(
    shape=Shape(nodes=1), users=0, registers=False, parts=(exhaust_resource_quota,)
)
CLAIMS = SimulationPlan(shape=Shape(nodes=1), users=0, registers=False, parts=(claim_and_release,))
NODES = SimulationPlan(shape=Shape(nodes=1), users=0, registers=False, parts=(churn_nodes,))
DEVICES = SimulationPlan(
    shape=Shape(nodes=2, faults_s=20.0),
    users=0,
    registers=False,
    setup=(offer_devices,),
    parts=(compete_for_devices,),
    expectations=(devices_are_free,),
)
LARGE = SimulationPlan(shape=Shape(nodes=1, faults_s=10.0), setup=(write_and_delete_range,))
FULL = SimulationPlan(
    shape=Shape(nodes=2, faults_s=20.0), quota_bytes=4 << 20, parts=(exhaust_store_quota,)
)
READ_ONLY = SimulationPlan(
    shape=Shape(nodes=2, faults_s=30.0, majority_losses=2, verbs=("kill", "pause", "crash")),
    read_only_probe=True,
)
# No fault destroys data here, because the fault budget counts masters and not voters.
_TRANSIENT = (*PROCESS_PATTERNS, *NETWORK_PATTERNS, "disk-slow", "disk-full")
ADMINISTERED = SimulationPlan(
    shape=Shape(nodes=1, faults_s=12.0, verbs=_TRANSIENT, administered=True)
)

for _scenario in (
    ClusterScenario("cluster", "a whole cluster, every fault, users of every kind", GENERAL),
    ClusterScenario("cluster-trio", "the same on trio, in another schedule", GENERAL, "trio"),
    ClusterScenario("cluster-rollout", "rollouts over rollouts, every fault", ROLLOUT),
    ClusterScenario("cluster-crowded", "more pods than fit on the nodes, every fault", CROWDED),
    ClusterScenario("cluster-apply", "two appliers share an object, every fault", APPLY),
    ClusterScenario("cluster-apart", "pods that may not meet, every fault", APART),
    ClusterScenario("cluster-quota", "three fill a namespace to its quota, every fault", QUOTA),
    ClusterScenario("cluster-claims", "what is in use is deleted, every fault", CLAIMS),
    ClusterScenario("cluster-devices", "more pods than devices, every fault", DEVICES),
    ClusterScenario("cluster-nodes", "nodes want the same addresses, every fault", NODES),
    ClusterScenario("cluster-large", "one request touches very many keys, every fault", LARGE),
    ClusterScenario("cluster-full", "the store runs out of room at times, every fault", FULL),
    ClusterScenario("cluster-kinds", "custom kinds come and go, every fault", KINDS),
    ClusterScenario("cluster-admin", "an impatient administrator, under faults", ADMINISTERED),
    ClusterScenario("cluster-network", "links alone are at fault", NETWORK),
    ClusterScenario(
        "cluster-readonly",
        "majorities of the masters are lost for a while; reads go on, writes are refused",
        READ_ONLY,
    ),
):
    register(_scenario)
