"""As whom and how a container asks to run, held against what a node of processes can do.

The node's directories are its user's alone, so no other user could reach a container's files there:
who asks for another one is told so and not run as somebody else than they said.
"""

from typing import Any

from attrs import frozen

from kube_actors.api import Object, containers_of


@frozen
class NodeUser:
    """The user, the group and all groups of the node's process, and so of its containers."""

    uid: int
    gid: int
    gids: frozenset[int]


_UNENFORCED = (
    "appArmorProfile",
    "capabilities",
    "mountPropagation",
    "readOnlyRootFilesystem",
    "resourceClaims",
    "seLinuxOptions",
    "seccompProfile",
    "sysctls",
    "volumeDevices",
)
_ELSEWHERE = "leave it out, or run the pod on a node of another runtime"


def user_refused(pod: Object, container: dict[str, Any], own: NodeUser) -> str:
    """Say why the container cannot run as it asks to; "" if it can."""
    whole = pod["spec"].get("securityContext") or {}
    asked = {**whole, **(container.get("securityContext") or {})}
    if asked.get("runAsNonRoot") and own.uid == 0:
        return "container has runAsNonRoot and image will run as root"
    for key, value, has in (
        ("runAsUser", asked.get("runAsUser"), own.uid),
        ("runAsGroup", asked.get("runAsGroup"), own.gid),
        ("fsGroup", whole.get("fsGroup"), own.gid),
    ):
        if value is not None and value != has:
            noun = "user" if key == "runAsUser" else "group"
            return (
                f"{key} {value}: containers of this node run as its own {noun} {has}; {_ELSEWHERE}"
            )
    strange = [each for each in whole.get("supplementalGroups") or () if each not in own.gids]
    if strange:
        return f"supplementalGroups: this node's user is not in {strange[0]}; {_ELSEWHERE}"
    return ""


def unenforced(pod: Object) -> list[str]:
    """Name what a pod asks for and a process does not get; it runs all the same."""
    spec = pod["spec"]
    every = containers_of(spec)
    contexts = [each.get("securityContext") or {} for each in (spec, *every)]
    mounts = [mount for each in every for mount in each.get("volumeMounts") or ()]
    places = (spec, *contexts, *mounts, *every)
    return [
        key
        for key in _UNENFORCED
        if any(each.get(key) not in (None, False, "None") for each in places)
    ]
