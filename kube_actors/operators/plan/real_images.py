"""Validates and adjusts an operator test whose pods run real container images."""

from contextlib import suppress
from typing import Final

from kube_actors.api import Object
from kube_actors.host.features import NAMESPACES, NFTABLES, OCI_RUNTIME, oci_program
from kube_actors.node import images
from kube_actors.operators.deployment.deployment import Deployment
from kube_actors.operators.runners.protocol import Operator

VARYING_FIELDS: Final = tuple(
    f"pods.status.*ontainerStatuses*.{name}" for name in ("restartCount", "lastState.*")
)
"""The container status fields that vary between runs with real pods.

Timing alone decides how often a container exits before its dependencies are up.
"""
NO_SCHEDULER: Final = "kube-actors-operator"


def check_runtime(
    operator: Operator, deployment: Deployment | None, nodes: object, runtime: str
) -> None:
    """Raise ValueError if the test's options or this machine rule out real images."""
    if runtime not in images.IMAGE_RUNTIMES:
        raise ValueError(f"expected one of {', '.join(images.IMAGE_RUNTIMES)}, got {runtime!r}")
    if operator.pace != 1:
        raise ValueError("real pods cannot run on an accelerated clock: leave out --pace")
    if deployment and deployment.host_network:
        raise ValueError("the operator must be on the pods' network: leave out --host-network")
    if not nodes:
        raise ValueError("real pods need at least one node")
    for feature in (NAMESPACES, OCI_RUNTIME, NFTABLES):
        if obstacle := feature.obstacle():
            raise ValueError(f"an operator test with real pods needs {feature.name}: {obstacle}")
    if not oci_program(runtime):
        raise ValueError(
            f"{runtime} is not installed: --runtime oci picks runc or crun automatically"
        )


def unscheduled(obj: Object, own_pod: Object | None) -> Object:
    """Return ``obj``, made unschedulable if it is the Pod of the locally running operator."""
    if own_pod and obj["kind"] == "Pod" and obj["metadata"] == own_pod["metadata"]:
        return obj | {"spec": obj["spec"] | {"schedulerName": NO_SCHEDULER}}
    return obj


def current_id(name: str) -> str:
    """Import Docker's or Podman's latest build of an image, and return its ID, or ""."""
    with suppress(images.BadImage):
        images.Fetch(images.ImageStore(), name).without_registry()
    entry = images.ImageStore().lookup(name)
    return entry.image_id if entry else ""
