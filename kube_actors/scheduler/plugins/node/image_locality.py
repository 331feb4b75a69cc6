"""ImageLocality: a node that has the pod's images already starts it sooner.

An image counts by its size and by the share of nodes that have it, or all pods of one template
would heap up on the first node that pulled it.
"""

from collections.abc import Mapping

from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.pods.requirements import NodeRequirements

MEGABYTE = 1024 * 1024
LEAST_BYTES = 23 * MEGABYTE
MOST_BYTES = 1000 * MEGABYTE


def full_name(image: str) -> str:
    """Append ``:latest`` to an image name without a tag."""
    return image if ":" in image.rpartition("/")[2] else f"{image}:latest"


def score(
    requirements: NodeRequirements, node: NodeState, holders: Mapping[str, int], nodes: int
) -> int:
    """Score a node from 0 to 100 by the size of the pod's images that it already has.

    ``holders`` maps each image to the number of nodes that have it, and ``nodes`` is the total
    number of nodes.
    """
    images = node.info.images
    if not images:
        return 0
    there = 0
    for name in map(full_name, requirements.images):
        there += images.get(name, 0) * holders.get(name, 0) // nodes
    most = MOST_BYTES * len(requirements.images)
    there = min(max(there, LEAST_BYTES), most)
    return 100 * (there - LEAST_BYTES) // (most - LEAST_BYTES)
