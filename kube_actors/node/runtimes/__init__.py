"""What runs a node's containers: one protocol, and the runtimes that keep it."""

from kube_actors.node.runtimes.abilities import Distant, Limiting, Stocked
from kube_actors.node.runtimes.process import ProcessRuntime
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    ContainerRuntime,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    ExecResult,
    ImageSpec,
    ImageState,
    ImageStatus,
    LogQuery,
    MemoryVolume,
    Mount,
    Origin,
    ProbeKind,
    RuntimeRefused,
    SandboxConfig,
    SandboxState,
    SandboxStatus,
)
from kube_actors.node.runtimes.security import OF_USER_NAMESPACE, Limits, Security
from kube_actors.node.runtimes.session import PortForwarder, Session, SessionConfig
from kube_actors.node.runtimes.simulated import (
    Script,
    SimulatedRuntime,
    Stage,
    runs_to_completion,
    simulated_usage,
)

__all__ = [
    "ContainerConfig",
    "ContainerRuntime",
    "ContainerState",
    "ContainerStats",
    "ContainerStatus",
    "ExecResult",
    "ImageSpec",
    "ImageState",
    "ImageStatus",
    "Distant",
    "Limiting",
    "Limits",
    "OF_USER_NAMESPACE",
    "LogQuery",
    "MemoryVolume",
    "Mount",
    "Origin",
    "PortForwarder",
    "ProbeKind",
    "ProcessRuntime",
    "RuntimeRefused",
    "SandboxConfig",
    "SandboxState",
    "SandboxStatus",
    "Script",
    "Security",
    "Session",
    "SessionConfig",
    "SimulatedRuntime",
    "Stage",
    "Stocked",
    "runs_to_completion",
    "simulated_usage",
]
