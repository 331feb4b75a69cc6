"""NodeResourcesBalancedAllocation: CPU and memory of a node should fill up evenly."""

from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.requirements import NodeRequirements


def score(requirements: NodeRequirements, node: NodeState) -> int:
    """Score 100 minus half the gap between CPU and memory use; 0 if the pod requests neither.

    With two resources that equals kube-scheduler's 100 minus the standard deviation.
    """
    cpu, memory = requirements.requests.get("cpu", 0), requirements.requests.get("memory", 0)
    if not cpu and not memory:
        return 0
    allocatable, requested = node.info.allocatable, node.requested
    have_cpu, have_memory = allocatable.get("cpu", 0), allocatable.get("memory", 0)
    if not have_cpu or not have_memory:
        return 100
    share_cpu = min(1.0, (requested.get("cpu", 0) + cpu) / have_cpu)
    share_memory = min(1.0, (requested.get("memory", 0) + memory) / have_memory)
    return int((1 - abs(share_cpu - share_memory) / 2) * 100)
