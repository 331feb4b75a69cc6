"""Accessors for a pod's init, regular and ephemeral containers, their resources and host ports."""

from collections.abc import Iterator, Mapping

from kube_actors.api.copy_on_write import Tree, edited_each

CONTAINER_LISTS = ("initContainers", "containers", "ephemeralContainers")
STATUS_LISTS = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
_ANY_ADDRESS = "0.0.0.0"

HostPort = tuple[str, str, int]
"""Address, protocol and port; 0.0.0.0 is every address."""


def containers_of(spec: Tree, *, ephemeral: bool = False) -> list[Tree]:
    """Return a pod spec's init and regular containers, and optionally its ephemeral ones."""
    added = spec.get("ephemeralContainers") if ephemeral else None
    return [*(spec.get("initContainers") or ()), *(spec.get("containers") or ()), *(added or ())]


def containers_at(spec: Tree, path: str) -> Iterator[tuple[Tree, str]]:
    """Yield every container with its field path; ``path`` is that of the pod spec."""
    for name in CONTAINER_LISTS:
        for index, container in enumerate(spec.get(name) or ()):
            yield container, f"{path}.{name}[{index}]"


def container_statuses(pod: Tree) -> dict[str, Tree]:
    """Return the statuses of init, regular and ephemeral containers by name."""
    status = pod.get("status") or {}
    return {each["name"]: each for name in STATUS_LISTS for each in status.get(name) or ()}


def resources_by_name(spec: Tree) -> dict[str, Tree]:
    """Return each container's ``resources`` by name, and pod-level resources under the key ""."""
    return {
        each.get("name", ""): each.get("resources") or {} for each in (spec, *containers_of(spec))
    }


def with_resources(spec: Tree, resources: Mapping[str, Tree]) -> Tree:
    """Return a copy of a pod spec in which the containers' resources are replaced.

    ``resources`` maps container names to their new resources; the key "" sets pod-level resources.
    """

    def given(each: Tree) -> Tree:
        name = each.get("name", "")
        return {**each, "resources": resources[name]} if name in resources else each

    return edited_each(edited_each(given(spec), "initContainers", given), "containers", given)


def allocated_spec(pod: Tree) -> Tree:
    """Return a pod's spec with the resources that its status reports as currently in effect.

    During an in-place resize, these differ from the desired resources in the spec.
    """
    reported = {"": pod.get("status") or {}, **container_statuses(pod)}
    return with_resources(
        pod["spec"],
        {name: each["resources"] for name, each in reported.items() if "resources" in each},
    )


def is_sidecar(init_container: Tree) -> bool:
    """Check whether an init container is a sidecar, which keeps running beside the others."""
    return init_container.get("restartPolicy") == "Always"


def running_containers(spec: Tree) -> list[Tree]:
    """Return the containers that run once a pod is initialized: sidecars, then regular ones."""
    return [*filter(is_sidecar, spec.get("initContainers") or ()), *(spec.get("containers") or ())]


def host_ports_of(spec: Tree) -> tuple[HostPort, ...]:
    """Return the host ports that a pod occupies while it runs."""
    return tuple(
        (port.get("hostIP") or _ANY_ADDRESS, port.get("protocol") or "TCP", port["hostPort"])
        for container in running_containers(spec)
        for port in container.get("ports") or ()
        if port.get("hostPort")
    )


def ports_collide(one: HostPort, other: HostPort) -> bool:
    """Check whether two host ports conflict on one node."""
    return one[1:] == other[1:] and (one[0] == other[0] or _ANY_ADDRESS in (one[0], other[0]))
