"""Generates a pod's /etc/hosts and /etc/hostname, including ``hostAliases``. Pure.

The contents match those of the upstream kubelet and its runtimes. Sources: the API reference of
PodSpec, and "DNS for Services and Pods" in Kubernetes' documentation.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors.api import Object, stacked

HOSTNAME_LENGTH_MAX = 63
_LOCAL = """\
127.0.0.1\tlocalhost
::1\tlocalhost ip6-localhost ip6-loopback
fe00::0\tip6-localnet
fe00::0\tip6-mcastprefix
fe00::1\tip6-allnodes
fe00::2\tip6-allrouters
"""


def hostname_of(pod: Object, domain: str, node: str) -> str:
    """Return the pod's hostname; with ``hostNetwork`` it defaults to the node's name."""
    spec = pod["spec"]
    if spec.get("hostNetwork") and not spec.get("hostnameOverride"):
        return node
    short, full = names_of(pod, domain)
    return full if full and spec.get("setHostnameAsFQDN") else short


def names_of(pod: Object, domain: str) -> tuple[str, str]:
    """Return the pod's short hostname and its FQDN, which is "" without a ``subdomain``."""
    spec, meta = pod["spec"], pod["metadata"]
    full_hostname = spec.get("hostnameOverride") or spec.get("hostname") or meta["name"]
    short = full_hostname[:HOSTNAME_LENGTH_MAX].rstrip("-.")
    if not spec.get("subdomain") or spec.get("hostnameOverride"):
        return short, ""
    return short, f"{short}.{spec['subdomain']}.{meta['namespace']}.svc.{domain}"


def node_hosts_file(node: str, ip: str) -> str:
    """Return the /etc/hosts in a node's own file system."""
    return f"{_LOCAL}{ip}\t{node}\n"


def hosts_file(pod: Object, ip: str, domain: str, host: str, dual_stack: bool = False) -> str:
    """Return the pod's /etc/hosts; ``host`` is the node's file, used for ``hostNetwork`` pods."""
    spec = pod["spec"]
    if spec.get("hostNetwork"):
        text = f"# Kubernetes-managed hosts file (host network).\n{host}"
    else:
        short, full = names_of(pod, domain)
        names = f"{full}\t{short}" if full else short
        text = f"# Kubernetes-managed hosts file.\n{_LOCAL}"
        text += "".join(f"{each}\t{names}\n" for each in stacked(ip, dual_stack))
    aliases: Sequence[Mapping[str, Any]] = spec.get("hostAliases") or ()
    if aliases:
        text += "\n# Entries added by HostAliases.\n"
        for alias in aliases:
            text += "\t".join((alias["ip"], *(alias.get("hostnames") or ()))) + "\n"
    return text
