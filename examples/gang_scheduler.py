"""A gang scheduler: the pods of a gang are bound all together, or not at all.

A pod names its gang and the gang's size in the labels ``gang`` and ``gang-size``.
"""

from dataclasses import dataclass, field

import anyio

import kube_actors
from kube_actors import Cluster
from kube_actors.api import Object
from kube_actors.plugins import NodeView, SchedulerPlugin


@dataclass
class Attempt:
    """One attempt to find nodes for a whole gang."""

    members: set[str] = field(default_factory=set)
    decided: anyio.Event = field(default_factory=anyio.Event)
    complete: bool = False


attempts: dict[str, Attempt] = {}


def gang_of(pod: Object) -> str:
    """Return the namespace and name of a pod's gang, or "" if it has none."""
    name = pod["metadata"].get("labels", {}).get("gang")
    return f"{pod['metadata']['namespace']}/{name}" if name else ""


def is_complete(pod: Object, node: NodeView) -> bool:
    """Check whether enough pods of the gang are reserved or already bound."""
    gangs = [gang_of(other) for view in node.all_nodes for other in view.pods]
    return gangs.count(gang_of(pod)) >= int(pod["metadata"]["labels"]["gang-size"])


def reserve(pod: Object, node: NodeView) -> None:
    """Add the pod to its gang's attempt. The last member releases the others."""
    if gang := gang_of(pod):
        attempt = attempts.setdefault(gang, Attempt())
        attempt.members.add(pod["metadata"]["uid"])
        if is_complete(pod, node):
            attempt.complete = True
            attempts.pop(gang).decided.set()


def unreserve(pod: Object, node: NodeView) -> None:
    """Give up the whole attempt when one member times out, is deleted or is preempted."""
    attempt = attempts.get(gang_of(pod))
    if attempt and pod["metadata"]["uid"] in attempt.members:
        attempts.pop(gang_of(pod)).decided.set()


async def permit(pod: Object, node: NodeView) -> str | None:
    """Hold the pod on its node until its gang's attempt is decided."""
    if attempt := attempts.get(gang_of(pod)):
        await attempt.decided.wait()
        complete = attempt.complete
    else:
        complete = not gang_of(pod) or is_complete(pod, node)
    return None if complete else "the gang is incomplete"


gang = SchedulerPlugin("Gang", reserve=reserve, unreserve=unreserve, permit=permit)


async def main() -> None:
    """Create a gang of three, one pod at a time."""
    async with Cluster(1, 3, scheduler_plugins=[gang]) as cluster:
        for created in (1, 2, 3):
            labels = {"gang": "training", "gang-size": "3"}
            await cluster.client.create(
                {
                    "apiVersion": "v1",
                    "kind": "Pod",
                    "metadata": {"name": f"worker-{created}", "labels": labels},
                    "spec": {"containers": [{"name": "worker", "image": "worker"}]},
                }
            )
            await anyio.sleep(45)
            bound = sum("nodeName" in pod["spec"] for pod in await cluster.client.items("pods"))
            print(f"{created} created, {bound} bound")


if __name__ == "__main__":
    kube_actors.run(main, virtual_time=True)
