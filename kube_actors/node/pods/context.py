"""State shared by a node's pod workers, so that they need no reference to the kubelet."""

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Clock, Tasks
from kube_actors.client import Client
from kube_actors.node.config import KubeletConfig
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.events import Events
from kube_actors.node.pods.faults import PodFaults
from kube_actors.node.pods.metrics import PodWorkerMetrics
from kube_actors.node.pods.queue import PodQueue
from kube_actors.node.runtimes import ContainerRuntime


@frozen(eq=False)
class NodeContext:
    """A node's shared state: its pods by UID, and the client, queue and tasks that serve them."""

    config: KubeletConfig
    clock: Clock
    client: Client
    tasks: Tasks
    pods: dict[str, PodEntry]
    queue: PodQueue
    events: Events
    metrics: PodWorkerMetrics
    unhealthy_conditions: set[str]
    """The Node's unhealthy condition types: Ready and the pressure conditions."""
    faults: PodFaults = field(factory=PodFaults)

    @property
    def runtime(self) -> ContainerRuntime:
        """The container runtime, which may outlive the kubelet."""
        return self.config.runtime
