"""Kubernetes as a Python library: independent async actors on a Raft store.

``cluster`` runs a cluster inside your async program. ``actor`` is the actor runtime, ``raft`` the
consensus algorithm (usable alone), ``api`` the API types and validation, ``store`` the key-value
store, and ``client`` the API client. ``apiserver``, ``controllers``, ``scheduler``, ``node`` and
``proxy`` are the Kubernetes components. ``etcd`` serves the store over etcd's protocol.
``chaos``, ``operators``, ``lab`` and ``selftest`` find bugs in applications, operators, protocols
and this package itself. ``testing`` is the pytest plugin, and ``cli`` the command line.
"""

from importlib.util import find_spec as _find_spec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from kube_actors._base.invariants import Livelock
    from kube_actors.api import StatusError
    from kube_actors.client import Client
    from kube_actors.client.remote import connect as connect
    from kube_actors.cluster import (
        Cluster,
        FaultRule,
        Image,
        InvalidConfig,
        NodeSpec,
        NotReady,
        PythonImage,
        Timings,
        run,
    )
    from kube_actors.node.runtimes import PropertyViolation
    from kube_actors.testing import BlockingCluster

__version__ = "0.6.0"

__all__ = [
    "BlockingCluster",
    "Client",
    "Cluster",
    "FaultRule",
    "Image",
    "InvalidConfig",
    "Livelock",
    "NodeSpec",
    "NotReady",
    "PropertyViolation",
    "PythonImage",
    "StatusError",
    "Timings",
    "connect",
    "run",
]
_PACKAGES = {
    "BlockingCluster": "testing",
    "Client": "client",
    "Livelock": "_base.invariants",
    "PropertyViolation": "node.runtimes",
    "StatusError": "api",
    "connect": "client.remote",
}


def _load(name: str) -> Any:
    # Lazily: kube_actors.raft must be importable without an event loop or the other packages.
    if name not in __all__ and name not in _PACKAGES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from kube_actors._base.lazy import import_uncollected

    return getattr(import_uncollected(f"{__name__}.{_PACKAGES.get(name, 'cluster')}"), name)


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


if not TYPE_CHECKING:  # Otherwise a type checker would accept any name.
    __getattr__ = _load
    if _find_spec("httpx") is None:  # ``import *`` and ``help`` must not need an extra.
        __all__.remove("connect")
