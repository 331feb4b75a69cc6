"""Clusters with only the controllers that a test needs: the others are two thirds of a boot."""

from typing import Any

from kube_actors import Cluster, NodeSpec, Timings
from kube_actors.controllers import ControllersConfig, select_controllers

BUILT_IN = [each.name for each in select_controllers(ControllersConfig(1, ("apiserver/1",)), ())]
BASICS = (
    "serviceaccount",
    "root-ca-certificate-publisher",
    "node-lifecycle",
    "node-ipam",
    "crd-naming",
)
"""Without these no pod runs and no custom kind is served."""
DEPLOYMENTS = ("deployment", "replicaset")
SERVICES = ("endpointslice", "endpoints")
EVICTION = ("node-eviction", "taint-eviction", "pod-garbage-collector")
CLAIMS = ("resourceclaim", "resourceclaim-reservation", "garbage-collector")
PROTECTION = tuple(name for name in BUILT_IN if name.endswith("-protection"))
VOLUMES = ("persistentvolume-binder", "attachdetach")
QUIET_MASTER = Timings(
    store_tick_s=0.5, lease_duration_s=150, renew_deadline_s=100, retry_period_s=20
)
"""For one master that meets no fault: its ticks and renewals are most of an idle cluster's work."""


def only(*names: str) -> list[str]:
    """Return a ``controllers`` argument that switches off all but ``BASICS`` and ``names``."""
    assert set(names) <= set(BUILT_IN), names
    return [f"-{name}" for name in BUILT_IN if name not in (*BASICS, *names)]


def small_cluster(nodes: int, *names: str, **node: Any) -> Cluster:
    """Return one master with ``only(*names)``, and simulated nodes with the options ``node``."""
    specs = [NodeSpec("simulated", **node)] * nodes
    return Cluster(1, specs, listen=None, seed=1, controllers=only(*names))
