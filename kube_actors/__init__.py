"""Kubernetes as a Python library: independent async actors on a Raft store.

``cluster`` runs a cluster inside your async program. ``actor`` is the actor runtime, ``raft`` the
consensus algorithm (usable alone), ``api`` the API types and validation, ``store`` the key-value
store, and ``client`` the API client. ``apiserver``, ``controllers``, ``scheduler``, ``node`` and
``proxy`` are the Kubernetes components. ``etcd`` serves the store over etcd's protocol.
``simulation`` searches for seeds that violate an invariant, ``operators`` tests operators under
faults, and ``testing`` offers both to pytest. ``cli`` is the command line.
"""

from typing import TYPE_CHECKING, Any

from kube_actors import _compat_finder

if TYPE_CHECKING:
    from kube_actors.cluster import (
        Cluster,
        FaultRule,
        Image,
        InvalidConfig,
        NodeSpec,
        NotReady,
        Timings,
    )
    from kube_actors.simulation import run

__all__ = [
    "Cluster",
    "FaultRule",
    "Image",
    "InvalidConfig",
    "NodeSpec",
    "NotReady",
    "Timings",
    "run",
]

_compat_finder.install()


def __getattr__(name: str) -> Any:
    # Lazily: kube_actors.raft must be importable without an event loop or the other packages.
    if name in __all__:
        from kube_actors.actor.loop import growing

        with growing():
            from kube_actors import cluster

        if name == "run":
            from kube_actors import simulation

            return simulation.run
        return getattr(cluster, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
