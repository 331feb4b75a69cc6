"""What a story has left in a cluster, as lines that are the same in every run.

Names that were drawn, times and addresses are masked, and lists have no order.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from kube_actors.client import Client
from tests.controllers.recorded.telling import NAMESPACE

KINDS = """pods services replicationcontrollers deployments replicasets statefulsets daemonsets
    controllerrevisions jobs cronjobs horizontalpodautoscalers endpoints endpointslices configmaps
    persistentvolumeclaims persistentvolumes poddisruptionbudgets resourcequotas serviceaccounts
    resourceclaims nodes"""
_DRAWN = "[bcdfghjklmnpqrstvwxz0-9]"
_MASKS = {
    r"[0-9a-f]{8}-[0-9a-f-]{27}": "UID",
    r"20\d\d-\d\d-\d\dT[\d:.]+Z": "TIME",
    r"\b(10|127)\.\d+\.\d+\.\d+": "IP",
    rf"(?<![a-z0-9])({_DRAWN}{{8,10}}|[0-9a-f]{{8}})\b": "X",
    rf"-{_DRAWN}{{5}}(?![a-z0-9])": "-X",
    r"node-\d": "NODE",
}
# Of the machine, of chance, or of how many writes it took.
_LEFT_OUT = {"resourceVersion", "managedFields", "containerID", "ca.crt", "nodeInfo", "nodePort"}
_LEFT_OUT |= {"generation", "addresses", "daemonEndpoints", "currentMetrics", "images"}


def lines_of(value: Any, path: str) -> Iterator[str]:
    if isinstance(value, dict) and value:
        for key, member in value.items():
            if key not in _LEFT_OUT or path.endswith("subsets[]"):
                yield from lines_of(member, f"{path}.{key}")
    elif isinstance(value, list):
        for member in value:
            sort = member.get("type", "") if isinstance(member, dict) else ""
            yield from lines_of(member, f"{path}[{sort}]")
    elif value is not None:
        yield f"{path}={value}"


@lru_cache(maxsize=10_000)
def masked(line: str) -> str:
    for pattern, mask in _MASKS.items():
        line = re.sub(pattern, mask, line)
    return line


async def facts(client: Client) -> set[str]:
    """Give a line for every field of every object, and one for every event but the kubelets'."""
    found: list[str] = []
    for kind in KINDS.split():
        for obj in (await client.list(kind, NAMESPACE))["items"]:
            found += lines_of(obj, f"{kind}/{obj['metadata']['name']} ")
    for event in (await client.list("events"))["items"]:
        about, source = event["involvedObject"], event.get("reportingComponent")
        if source != "kubelet" and about.get("namespace", NAMESPACE) == NAMESPACE:
            said = f"{event['type']} {event['reason']} {source}: {event.get('message')}"
            found.append(f"event {about['kind']}/{about['name']} {said}")
    return set(map(masked, found))
