"""Process runtime: containers as host processes, without root or a daemon; images are optional.

Each container has its own session, process group and directory. All are monitored through one epoll
descriptor, and are killed when the owning process exits, even if it crashes.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.node.runtimes.process.disks import disks_unavailable
    from kube_actors.node.runtimes.process.group import (
        ProcessGroup,
        behind_shell,
        family,
        group_members,
    )
    from kube_actors.node.runtimes.process.leftovers import clear_pod_files
    from kube_actors.node.runtimes.process.log_files import (
        FILE_BYTES_MAX,
        read_log,
        termination_message_from_log,
    )
    from kube_actors.node.runtimes.process.runtime import ProcessRuntime
    from kube_actors.node.runtimes.process.sandbox import (
        Volumes,
        covering_prefix,
        namespaces_unavailable,
        oci_program,
        pod_command,
        sandbox_obstacle,
        sandbox_prefix,
    )
    from kube_actors.node.runtimes.process.stats import cpu_waits
    from kube_actors.node.runtimes.process.watch import GroupWatch
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.node.runtimes.process.disks": ["disks_unavailable"],
            "kube_actors.node.runtimes.process.group": [
                "ProcessGroup",
                "behind_shell",
                "family",
                "group_members",
            ],
            "kube_actors.node.runtimes.process.leftovers": ["clear_pod_files"],
            "kube_actors.node.runtimes.process.log_files": [
                "FILE_BYTES_MAX",
                "termination_message_from_log",
                "read_log",
            ],
            "kube_actors.node.runtimes.process.runtime": ["ProcessRuntime"],
            "kube_actors.node.runtimes.process.sandbox": [
                "Volumes",
                "covering_prefix",
                "namespaces_unavailable",
                "oci_program",
                "pod_command",
                "sandbox_obstacle",
                "sandbox_prefix",
            ],
            "kube_actors.node.runtimes.process.stats": ["cpu_waits"],
            "kube_actors.node.runtimes.process.watch": ["GroupWatch"],
        },
    )

__all__ = [
    "covering_prefix",
    "family",
    "pod_command",
    "sandbox_obstacle",
    "sandbox_prefix",
    "FILE_BYTES_MAX",
    "GroupWatch",
    "ProcessGroup",
    "ProcessRuntime",
    "Volumes",
    "behind_shell",
    "clear_pod_files",
    "cpu_waits",
    "disks_unavailable",
    "group_members",
    "termination_message_from_log",
    "namespaces_unavailable",
    "oci_program",
    "read_log",
]
