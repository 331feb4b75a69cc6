"""Kubelet-managed files in a container: /etc/hosts, /etc/hostname and /etc/resolv.conf."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from kube_actors.api import Object
from kube_actors.node.config import KubeletConfig
from kube_actors.node.confinement import read_some, replace_file
from kube_actors.node.name_files import hostname_of, hosts_file
from kube_actors.node.resolv_conf import ResolvConf, pod_resolv_conf, read_resolv_conf
from kube_actors.node.runtimes import Mount


def managed_mounts(
    directory: Path, pod: Object, container: Mapping[str, Any], ip: str, config: KubeletConfig
) -> tuple[Mount, ...]:
    """Write the pod's hosts, hostname and resolv.conf files, and return their mounts under /etc.

    A file is left out of the result if the container mounts a volume of its own at that path.
    """
    domain = config.cluster_domain
    own = {mount["mountPath"].rstrip("/") for mount in container.get("volumeMounts") or ()}
    hosts = hosts_file(pod, ip, domain, _read("/etc/hosts"), config.dual_stack)
    texts = {
        "hosts": hosts + "".join(f"\n{at}\t{name}\n" for name, at in config.hosts.items()),
        "hostname": hostname_of(pod, domain, config.node_name) + "\n",
        "resolv.conf": resolver_of(pod, config).text(),
    }
    for name, text in texts.items():
        # Leave an unchanged file in place: it may be about to be mounted in another container.
        with suppress(OSError):
            if read_some(directory, ("etc", name), 1 << 20) == text.encode():
                continue
        replace_file(directory, ("etc", name), text.encode(), 0o644)
    return tuple(
        Mount(f"/etc/{name}", directory / "etc" / name)
        for name in texts
        if f"/etc/{name}" not in own
    )


def node_resolver() -> ResolvConf:
    """Return the node's DNS resolver configuration, which is the machine's."""
    return read_resolv_conf(_read("/etc/resolv.conf"))


def resolver_of(pod: Object, config: KubeletConfig) -> ResolvConf:
    """Return the pod's DNS resolver configuration."""
    machine = node_resolver()
    return pod_resolv_conf(
        pod, cluster_dns=config.cluster_dns, cluster_domain=config.cluster_domain, machine=machine
    )


def _read(path: str) -> str:
    with suppress(OSError):
        return Path(path).read_text(errors="replace")
    return ""
