"""The whole control plane: its start, a large rollout, and its memory.

Kubernetes has no kubelets here, so its rollout ends when every pod is bound. Ours ends only when
every pod is also Ready.
"""

import os
import time

import httpx
import psutil

from benchmarks.harness.compared.costs import Costs, seconds_of
from benchmarks.harness.compared.servers import Ours, Side

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
UNBOUND = "/api/v1/namespaces/default/pods?fieldSelector=spec.nodeName%3D&limit=1"
TIMEOUT_S = 180


def start(side: Side, smoke: bool) -> Costs:
    began_s = time.perf_counter()
    with side.control_plane(nodes=1) as running, running.http() as http:
        _roll_out(http, 1, "replicas", poll_s=0.02)
        return {
            "start, until a first pod is bound": (time.perf_counter() - began_s, "s"),
            "memory after the start": (_children_mb(), "MB"),
        }


def rollout(side: Side, smoke: bool) -> Costs:
    pods, nodes = (6, 2) if smoke else (2000, 100)
    count = "readyReplicas" if isinstance(side, Ours) else "replicas"
    with side.control_plane(nodes) as running, running.http() as http:
        _roll_out(http, 1, count, poll_s=0.02)
        seconds = seconds_of(lambda: _roll_out(http, pods, count, poll_s=0.1))
        return {
            f"rollout of {pods:,} pods on {nodes} nodes": (seconds, "s"),
            "memory after the rollout": (_children_mb(), "MB"),
        }


def _roll_out(http: httpx.Client, pods: int, count: str, poll_s: float) -> None:
    """Create a Deployment; wait until its status' ``count`` has all pods, and all are bound."""
    name = f"of-{pods}"
    labels = {"app": name}
    pod = {"containers": [{"name": "app", "image": "app"}], "tolerations": [{"operator": "Exists"}]}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
    http.post(DEPLOYMENTS, json={"metadata": {"name": name}, "spec": spec}).raise_for_status()
    deadline_s = time.monotonic() + TIMEOUT_S
    while time.monotonic() < deadline_s:
        status = http.get(f"{DEPLOYMENTS}/{name}").json()["status"]
        if status.get(count) == pods and not http.get(UNBOUND).json()["items"]:
            return
        time.sleep(poll_s)
    raise TimeoutError(f"{pods} pods were not rolled out within {TIMEOUT_S} s")


def _children_mb() -> float:
    """Return the resident memory of the processes that this one has started."""
    children = psutil.Process(os.getpid()).children()
    return sum(child.memory_info().rss for child in children) / 1e6
