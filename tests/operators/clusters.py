"""A smaller cluster for operators that create no pods. It halves the cost of a run."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from kube_actors.cluster import Cluster

CONTROLLERS = (
    "-*",
    "crd-finalizer",
    "crd-naming",
    "garbage-collector",
    "namespace",
    "root-ca-certificate-publisher",
    "serviceaccount",
)


@contextmanager
def without_workloads() -> Iterator[None]:
    """Make this process's operator runs without nodes, scheduler, DNS and workload controllers."""

    def make_cluster(masters: int, nodes: int, **options: Any) -> Cluster:
        return Cluster(masters, 0, controllers=CONTROLLERS, scheduler=False, dns=False, **options)

    with patch("kube_actors.operators.run.Cluster", make_cluster):
        yield
