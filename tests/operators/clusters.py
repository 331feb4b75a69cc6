"""A smaller cluster for operators that create no pods. It halves the cost of a run."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from attrs import evolve

from kube_actors.apiserver.bootstrap import bootstrap
from kube_actors.cluster import Cluster
from kube_actors.controllers import registry

CONTROLLERS = (
    "-*",
    "crd-finalizer",
    "crd-naming",
    "garbage-collector",
    "namespace",
    "root-ca-certificate-publisher",
    "serviceaccount",
)
COLLECTED = (
    "ConfigMap",
    "Secret",
    "configmaps",
    "secrets",
    "namespaces",
    "clusterroles.rbac.authorization.k8s.io",
)
"""The garbage collector's watches, besides custom resources. It would start sixty."""
ROLES = (
    "cluster-admin",
    "discovery",
    "public-info-viewer",
    "kube-controller-manager",
    "customresourcedefinition-controller",
    "generic-garbage-collector",
    "namespace-controller",
    "root-ca-cert-publisher",
    "service-account-controller",
)
"""The default roles and bindings that this cluster keeps, by the end of their names."""


@contextmanager
def without_workloads() -> Iterator[None]:
    """Make this process's operator runs without nodes, scheduler, DNS and workload controllers."""

    def make_cluster(masters: int, nodes: int, **options: Any) -> Cluster:
        return Cluster(masters, 0, controllers=CONTROLLERS, scheduler=False, dns=False, **options)

    collector = registry.GARBAGE_COLLECTOR
    watches = tuple(watch for watch in collector.watches if watch.kind in COLLECTED)
    policy = tuple(role for role in bootstrap.policy_templates() if role.name.endswith(ROLES))
    with (
        patch("kube_actors.operators.run.operator_run.Cluster", make_cluster),
        patch.object(registry, "GARBAGE_COLLECTOR", evolve(collector, watches=watches)),
        patch.object(bootstrap, "policy_templates", lambda aggregated: policy),
    ):
        yield
