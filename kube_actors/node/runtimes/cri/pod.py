"""One sandbox in the engine."""

from attrs import Factory, define

from kube_actors.node.runtimes.protocol import ImageStatus, SandboxConfig, SandboxStatus


@define
class CriPod:
    """``id`` is the engine's; ``images`` are what is known of those that the pod has named."""

    id: str
    config: SandboxConfig
    status: SandboxStatus
    images: dict[str, ImageStatus] = Factory(dict)
