"""Resource usage of simulated containers, from pod annotations or requests. Pure.

``simulate.kube-actors.dev/cpu: 250m`` and ``…/memory: 64Mi`` set the usage of each container in the
pod, so updating them changes its load. Without them, a container uses what it requests.
"""

from typing import Any

from kube_actors.api import MalformedQuantity, containers_of, parse_quantity
from kube_actors.node.runtimes.simulated.script import ANNOTATION_PREFIX

SCRIPTED, REQUESTED = "scripted", "requested"


def simulated_usage(pod: dict[str, Any]) -> tuple[str, dict[str, tuple[float, int]]]:
    """Return a simulated pod's CPU (cores) and memory (bytes) usage for each container.

    The first item of the result says where the figures come from: "scripted" for annotations, or
    "requested" for the containers' requests.
    """
    annotations = pod["metadata"].get("annotations") or {}
    scripted = {
        resource: annotations[ANNOTATION_PREFIX + resource]
        for resource in ("cpu", "memory")
        if ANNOTATION_PREFIX + resource in annotations
    }
    spec = pod["spec"]
    usage = {}
    for container in containers_of(spec, ephemeral=True):
        requests = (container.get("resources") or {}).get("requests") or {}
        cores, size = (_amount({**requests, **scripted}.get(name, 0)) for name in ("cpu", "memory"))
        usage[container["name"]] = (cores, int(size))
    return SCRIPTED if scripted else REQUESTED, usage


def _amount(text: str | int) -> float:
    """Parse a quantity; an invalid one counts as 0."""
    try:
        return parse_quantity(text).nano / 1e9
    except MalformedQuantity:
        return 0.0
