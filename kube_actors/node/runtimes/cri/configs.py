"""Converts sandbox and container configurations to CRI messages. Pure.

Sandboxes and containers have the ``io.kubernetes.*`` labels that ``crictl`` shows, and a sandbox
also has its pod's labels.
"""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from kube_actors.node.env import expand_all, to_bytes
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount, SandboxConfig
from kube_actors.node.runtimes.security import (
    CPU_PERIOD_US,
    MASKED_PATHS,
    READ_ONLY_PATHS,
    Limits,
    Security,
)

ENFORCED = frozenset(
    (
        *("allowPrivilegeEscalation", "capabilities", "fsGroup", "hostPort"),
        *("kernel sysctls", "limits", "net sysctls", "privileged", "readOnlyRootFilesystem"),
        *("seccompProfile", "supplementalGroups", "Bidirectional mountPropagation"),
        *("dnsConfig", "hostAliases", "mountPropagation out of the pod"),
        *("SYS_PTRACE among other containers", "the machine's devices"),
        *("added capabilities", "requests.cpu", "localhostProfile"),
    )
)
_POD, _CONTAINER, _NODE, _TARGET = range(4)
_RUNTIME_DEFAULT, _UNCONFINED, _LOCALHOST = range(3)
_PROPAGATIONS = ("None", "HostToContainer", "Bidirectional")
_PROTOCOLS = ("TCP", "UDP", "SCTP")


def pairs(given: Iterable[tuple[str, str]]) -> list[Any]:
    """Convert key-value pairs to the entries of a protobuf map."""
    return [pb.Pair(key=key, value=value) for key, value in given]


def _pod_labels(pod: SandboxConfig) -> dict[str, str]:
    """Return the labels by which crictl, cAdvisor and log collectors identify a pod."""
    return {
        "io.kubernetes.pod.name": pod.name,
        "io.kubernetes.pod.namespace": pod.namespace,
        "io.kubernetes.pod.uid": pod.pod_uid,
    }


def sandbox_config(pod: SandboxConfig, labels: Mapping[str, str], cgroup_parent: str) -> Any:
    """Build a CRI PodSandboxConfig message; ``labels`` override the pod's own."""
    return pb.SandboxConfig(
        metadata={"name": pod.name, "uid": pod.pod_uid, "namespace": pod.namespace},
        hostname="" if "net" in pod.of_node else pod.hostname or pod.name,
        log_directory=f"{pod.directory}/logs",
        port_mappings=[
            pb.PortMapping(
                protocol=_PROTOCOLS.index(each.protocol),
                container_port=each.target,
                host_port=each.port,
                host_ip=each.address,
            )
            for each in pod.ports
        ],
        labels=pairs({**dict(pod.labels), **_pod_labels(pod), **labels}.items()),
        annotations=pairs(pod.annotations),
        linux={
            "cgroup_parent": cgroup_parent,
            "security_context": {
                "namespace_options": _namespaces(pod),
                "privileged": pod.privileged,
            },
            "sysctls": pairs(pod.sysctls),
        },
    )


def container_config(
    config: ContainerConfig,
    pod: SandboxConfig,
    image: Any,
    mounts: Mapping[str, Mount],
    target: str,
    seccomp_root: Path,
) -> Any:
    """Build a CRI ContainerConfig; ``target`` is the container whose PID namespace it joins."""
    ours = {"POD_IP": pod.ip, "POD_NAME": pod.name, "POD_NAMESPACE": pod.namespace}
    env = ours | {"NODE_NAME": pod.node_name} | dict(config.env)
    namespaces = _namespaces(pod) | ({"pid": _TARGET, "target_id": target} if target else {})
    labels = _pod_labels(pod) | {"io.kubernetes.container.name": config.name}
    annotations = {
        "io.kubernetes.container.restartCount": str(config.attempt),
        "io.kubernetes.container.terminationMessagePath": config.termination_message_path,
    }
    return pb.ContainerConfig(
        metadata={"name": config.name, "attempt": config.attempt},
        image={"text": image.id},
        command=map(to_bytes, expand_all(config.command, env)),
        args=map(to_bytes, expand_all(config.args, env)),
        working_dir=config.working_dir,
        envs=[pb.Variable(key=name, value=to_bytes(value)) for name, value in env.items()],
        mounts=[
            pb.Mount(
                container_path=path,
                host_path=str(each.host_path),
                readonly=each.read_only,
                propagation=_PROPAGATIONS.index(each.propagation),
            )
            for path, each in mounts.items()
        ],
        labels=pairs(labels.items()),
        annotations=pairs(annotations.items()),
        log_path=f"{config.name}/{config.attempt}.log",
        stdin=config.stdin,
        stdin_once=config.stdin_once,
        tty=config.tty,
        linux={
            "resources": resources(config.limits, config.oom_score_adj),
            "security_context": _security(config.security, image)
            | {"namespace_options": namespaces, "seccomp": _seccomp(config.security, seccomp_root)},
        },
    )


def check_parts(mounts: Iterable[Mount], others: Sequence[Mount]) -> None:
    """Raise OSError if a container's mounts include a subPath or image volume that is unsafe.

    A subPath is unsafe if it lies below a writable mount in ``others``, the mounts of running
    containers: one of them could replace it with a symbolic link, which the CRI engine would
    follow. Image volumes are always rejected, because an older engine would ignore the image and
    mount a host path instead.
    """
    for each in mounts:
        if each.image:
            raise OSError("image volumes are not supported on this node")
        if each.volume and each.host_path != each.volume:
            above = (o for o in others if not o.read_only and o.host_path in each.host_path.parents)
            if any(above):
                raise OSError(
                    f"the subPath at {each.container_path} is unsafe because another container "
                    "can modify it"
                )


def resources(limits: Limits, oom_score_adj: int) -> Any:
    """Build a CRI LinuxContainerResources message."""
    return pb.Resources(
        cpu_period=CPU_PERIOD_US,
        cpu_quota=limits.quota_us,
        cpu_shares=limits.shares,
        memory_limit_in_bytes=limits.memory_bytes,
        oom_score_adj=oom_score_adj,
    )


def _namespaces(pod: SandboxConfig) -> dict[str, Any]:
    own = {"network": _POD, "ipc": _POD, "pid": _POD if pod.shares_processes else _CONTAINER}
    return {name: _NODE if name[:3] in pod.of_node else mode for name, mode in own.items()}


def _seccomp(security: Security, root: Path) -> dict[str, Any]:
    if security.seccomp_file is not None:
        return {"profile_type": _LOCALHOST, "localhost_ref": f"{root}/{security.seccomp_file}"}
    return {"profile_type": _RUNTIME_DEFAULT if security.seccomp else _UNCONFINED}


def _security(security: Security, image: Any) -> dict[str, Any]:
    context: dict[str, Any] = {
        "capabilities": {"add_capabilities": security.add, "drop_capabilities": security.drop},
        "privileged": security.privileged,
        "readonly_rootfs": security.read_only_root,
        "supplemental_groups": security.groups,
        "no_new_privs": security.no_new_privileges,
        "masked_paths": MASKED_PATHS,
        "readonly_paths": READ_ONLY_PATHS,
    }
    if security.group is not None:
        # The engine rejects a group without a user.
        context["run_as_group"] = {"value": security.group}
        context |= (
            {"run_as_username": image.username} if image.username else {"run_as_user": image.uid}
        )
    if security.user is not None:
        context |= {"run_as_user": {"value": security.user}, "run_as_username": ""}
    return context
