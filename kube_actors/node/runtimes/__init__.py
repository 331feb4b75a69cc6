"""Container runtimes: the ``ContainerRuntime`` protocol and its implementations.

The properties that pods report are defined here too.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.node.runtimes.capabilities import (
    ExternalRuntime,
    HaltsProcesses,
    HostProcesses,
    ImageLister,
    Limiting,
    ProvidesDisks,
    RunsPrograms,
    VolumeFaults,
    VolumeWatch,
)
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
from kube_actors.node.runtimes.security import OF_USER_NAMESPACE, Limits, Security, User
from kube_actors.node.runtimes.session import PortForwarder, Session, SessionConfig
from kube_actors.node.runtimes.simulated import (
    Script,
    SimulatedRuntime,
    SimulatedSession,
    Stage,
    runs_to_completion,
    simulated_usage,
    sleep_of,
)

if TYPE_CHECKING:
    from kube_actors.node.runtimes.process import (
        ProcessRuntime,
        cpu_waits,
        disks_unavailable,
        namespaces_unavailable,
    )
    from kube_actors.node.runtimes.properties import Properties, Property, PropertyViolation
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.node.runtimes.process": [
                "ProcessRuntime",
                "cpu_waits",
                "disks_unavailable",
                "namespaces_unavailable",
            ],
            "kube_actors.node.runtimes.properties": ["Properties", "Property", "PropertyViolation"],
        },
    )

__all__ = [
    "VolumeWatch",
    "ContainerConfig",
    "ContainerRuntime",
    "ContainerState",
    "ContainerStats",
    "ContainerStatus",
    "ExecResult",
    "HaltsProcesses",
    "HostProcesses",
    "ImageSpec",
    "ImageState",
    "ImageStatus",
    "ExternalRuntime",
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
    "Properties",
    "Property",
    "PropertyViolation",
    "ProvidesDisks",
    "VolumeFaults",
    "RunsPrograms",
    "RuntimeRefused",
    "SandboxConfig",
    "SandboxState",
    "SandboxStatus",
    "Script",
    "Security",
    "Session",
    "SessionConfig",
    "SimulatedRuntime",
    "SimulatedSession",
    "Stage",
    "ImageLister",
    "cpu_waits",
    "disks_unavailable",
    "namespaces_unavailable",
    "runs_to_completion",
    "User",
    "simulated_usage",
    "sleep_of",
]
