"""The kubelet's record of one pod sandbox in a CRI engine such as containerd."""

from attrs import Factory, define

from kube_actors.node.runtimes.protocol import ImageStatus, SandboxConfig, SandboxStatus


@define
class CriPod:
    """The kubelet's record of one pod sandbox in a CRI engine such as containerd.

    ``id`` is the engine's ID for it, and ``images`` caches the pull status of the pod's images.
    """

    id: str
    config: SandboxConfig
    status: SandboxStatus
    images: dict[str, ImageStatus] = Factory(dict)
