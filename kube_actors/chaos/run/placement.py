"""Makes the initial scheduling of real pods onto nodes depend only on the seed.

In real time, the order in which pods reach the scheduler varies, and so would their nodes. So the
manifests are first applied on virtual time, and a scheduler plugin then gives the real pods the
same nodes.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

import anyio

from kube_actors.api import Object, StatusError, UnknownKind, containers_of
from kube_actors.apiserver import AdmissionContext, Mutating
from kube_actors.campaign.runner import ClusterRun
from kube_actors.chaos.plan import STARTING, Application, Plan, state_of
from kube_actors.chaos.record import Misplaced
from kube_actors.chaos.run.manifests import all_objects, install
from kube_actors.chaos.run.storage import Storage
from kube_actors.cluster import Cluster, NodeSpec, Timings
from kube_actors.scheduler import NodeView, SchedulerPlugin

Slots = Counter[tuple[str, str]]
"""The number of pods by (identity across runs, node)."""
_STEP_S: Final = 20
_STEPS_MAX: Final = 30


def name_prefix(pod: Object) -> str:
    """Return the beginning of a pod's name that is the same in every run.

    All pods of a ReplicaSet get the same prefix, since they are interchangeable.
    """
    metadata = pod["metadata"]
    is_named = "statefulset.kubernetes.io/pod-name" in (metadata.get("labels") or {})
    name = metadata["name"] if is_named else metadata.get("generateName") or metadata["name"]
    # A chart may put a random value into the template, and so into its hash.
    if digest := (metadata.get("labels") or {}).get("pod-template-hash"):
        name = name.removesuffix(f"{digest}-")
    return str(name)


def _identity(pod: Object) -> str:
    return f"{pod['metadata']['namespace']}/{name_prefix(pod)}"


def _slots(pods: Iterable[Object]) -> Slots:
    return Counter((_identity(pod), node) for pod in pods if (node := pod["spec"].get("nodeName")))


def _holds_up_successor(pod: Object) -> bool:
    """Check whether a pod belongs to a StatefulSet and is still starting.

    The StatefulSet may not create its next pod until this pod is ready.
    """
    is_member = "statefulset.kubernetes.io/pod-name" in (pod["metadata"].get("labels") or {})
    return is_member and state_of(pod).state == STARTING


def _drop_needs(pod: Object, request: AdmissionContext) -> None:
    """Let a pod start without its Secrets and ConfigMaps, which only a real hook may create."""
    for container in containers_of(pod["spec"]):
        for field in ("env", "envFrom", "volumeMounts"):
            container.pop(field, None)


class Rehearsal(ClusterRun[Slots]):
    """A dry run on virtual time, to find where the pods are scheduled with a given seed.

    The dry run uses simulated copies of ``nodes``.

    Charts are applied as rendered, without Helm.
    """

    def __init__(self, seed: int, nodes: Sequence[NodeSpec], plan: Plan) -> None:
        super().__init__(seed)
        self._nodes, self._plan = nodes, plan
        self._storage = Storage(all_objects(plan), "rehearsal")
        self._slots: Slots = Counter()

    def make_cluster(self) -> Cluster:
        """Return a cluster of simulated nodes with the real nodes' names, labels and capacities."""
        nodes = [
            NodeSpec("simulated", node.name, node.labels, node.cpu, node.memory, node.pods)
            for node in self._nodes
        ]
        admission = [*self._storage.admission(), Mutating("pods", _drop_needs, operations="CREATE")]
        timings, version = Timings(lazy_leases=True), str(self._plan.kubernetes)
        return Cluster(1, nodes, timings=timings, admission=admission, kubernetes_version=version)

    async def set_up(self) -> None:
        """Apply the manifests, and wait until the scheduler places no further pod."""
        try:
            await self._storage.prepare(self.cluster.client)
            await install(self._plan, self.cluster.client)
        except StatusError, UnknownKind, ValueError:
            return  # The real run reports the error, if it also occurs with real pods.
        for _ in range(_STEPS_MAX):
            await anyio.sleep(_STEP_S)
            pods = await self.cluster.client.items("pods")
            before, self._slots = self._slots, _slots(pods)
            if self._slots == before and not any(map(_holds_up_successor, pods)):
                return

    async def disturb(self) -> None:
        """Inject no fault, since this dry run only finds out where the pods are scheduled."""

    async def recover(self) -> None:
        """Do nothing, since this dry run has no faults to recover from."""

    def outcome(self) -> Slots:
        """Return the nodes on which the dry run placed the pods."""
        return self._slots


class Placement:
    """A scheduler plugin that steers each pod to the node that it got in a dry run.

    It has no effect after ``finish`` is called.

    The scheduler's filters still apply.
    """

    def __init__(self, slots: Slots) -> None:
        self._planned, self._free = slots, slots.copy()
        self.plugin = SchedulerPlugin(
            "SeededPlacement",
            score=self._score,
            weight=100,
            reserve=self._take,
            unreserve=self._give,
        )

    def _score(self, pod: Object, node: NodeView) -> float:
        return 100 if self._free[_identity(pod), node.name] > 0 else 0

    def _take(self, pod: Object, node: NodeView) -> None:
        self._free[_identity(pod), node.name] -= 1

    def _give(self, pod: Object, node: NodeView) -> None:
        if self._planned:
            self._free[_identity(pod), node.name] += 1

    def finish(self, app: Application) -> list[Misplaced]:
        """Stop steering pods to the nodes that they got in the dry run.

        Returns the workloads whose pods ended up on other nodes.
        """
        planned, self._planned, self._free = self._planned, Counter(), Counter()
        return [
            Misplaced(name)
            for name, workload in app.workloads.items()
            if _slots(workload.pods) - planned
        ]
