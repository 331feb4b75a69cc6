"""One sandbox in the engine."""

from attrs import Factory, define

from kube_actors.node.runtimes.protocol import ImageStatus, SandboxConfig, SandboxStatus


@define
class CriPod:
    """A CRI sandbox: its engine ``id``, and the known status of the pod's ``images``."""

    id: str
    config: SandboxConfig
    status: SandboxStatus
    images: dict[str, ImageStatus] = Factory(dict)
