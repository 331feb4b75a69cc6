"""The whole control plane: its start, a large rollout, and its memory.

Kubernetes has no kubelets here, so its rollout ends when every pod is bound. Ours ends only when
every pod is also Ready.
"""

import os
import time
from collections.abc import Callable

import httpx
import psutil

from benchmarks.harness.compared.costs import Costs, seconds_of
from benchmarks.harness.compared.servers import Ours, Side

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
UNBOUND = "/api/v1/namespaces/default/pods?fieldSelector=spec.nodeName%3D&limit=1"
BOUND = "/api/v1/namespaces/default/pods?fieldSelector=spec.nodeName!%3D&limit=1"
TIMEOUT_S = 180


def start(side: Side, smoke: bool) -> Costs:
    began_s = time.perf_counter()
    with side.control_plane(nodes=1) as running, running.http() as http:
        _create(http, 1)
        _wait(lambda: http.get(BOUND).json()["items"], poll_s=0.02)
        return {
            "start, until a first pod is bound": (time.perf_counter() - began_s, "s"),
            "memory after the start": (_children_mb(), "MB"),
        }


def rollout(side: Side, smoke: bool) -> Costs:
    pods, nodes = (6, 2) if smoke else (2000, 100)
    count = "readyReplicas" if isinstance(side, Ours) else "replicas"
    with side.control_plane(nodes) as running, running.http() as http:
        _roll_out(http, 1, count)
        seconds = seconds_of(lambda: _roll_out(http, pods, count))
        return {
            f"rollout of {pods:,} pods on {nodes} nodes": (seconds, "s"),
            "memory after the rollout": (_children_mb(), "MB"),
        }


def _create(http: httpx.Client, pods: int) -> str:
    """Create a Deployment, and return its path."""
    name = f"of-{pods}"
    labels = {"app": name}
    pod = {"containers": [{"name": "app", "image": "app"}], "tolerations": [{"operator": "Exists"}]}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
    http.post(DEPLOYMENTS, json={"metadata": {"name": name}, "spec": spec}).raise_for_status()
    return f"{DEPLOYMENTS}/{name}"


def _roll_out(http: httpx.Client, pods: int, count: str) -> None:
    """Create a Deployment; wait until all pods are bound, and counted in ``status[count]``."""
    path = _create(http, pods)
    _wait(lambda: http.get(path).json()["status"].get(count) == pods, poll_s=0.1)
    _wait(lambda: not http.get(UNBOUND).json()["items"], poll_s=0.1)


def _wait(is_done: Callable[[], object], poll_s: float) -> None:
    deadline_s = time.monotonic() + TIMEOUT_S
    while not is_done():
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"the pods were not rolled out within {TIMEOUT_S} s")
        time.sleep(poll_s)


def _children_mb() -> float:
    """Return the resident memory of the processes that this one has started."""
    children = psutil.Process(os.getpid()).children()
    return sum(child.memory_info().rss for child in children) / 1e6
