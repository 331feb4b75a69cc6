"""NodeRestriction rules for the labels that a node may set on itself. Pure.

A node that could set any label could attract workloads that are meant for other nodes. Source: the
reference page "Admission controllers", NodeRestriction, and "Well-known labels".
"""

from collections.abc import Iterable

_RESTRICTED = "node-restriction.kubernetes.io"
_OURS = ("kubernetes.io", "k8s.io")
_KUBELETS_NAMESPACES = ("kubelet.kubernetes.io", "node.kubernetes.io")
_KUBELETS = frozenset(
    (
        "kubernetes.io/hostname",
        "kubernetes.io/os",
        "kubernetes.io/arch",
        "beta.kubernetes.io/os",
        "beta.kubernetes.io/arch",
        "beta.kubernetes.io/instance-type",
        "node.kubernetes.io/instance-type",
        "topology.kubernetes.io/zone",
        "topology.kubernetes.io/region",
        "failure-domain.beta.kubernetes.io/zone",
        "failure-domain.beta.kubernetes.io/region",
    )
)


def restricted_labels(keys: Iterable[str]) -> list[str]:
    """Return the ``keys`` that a node may not set, change or remove on itself, sorted."""
    return sorted(key for key in keys if _is_restricted(key))


def _is_restricted(key: str) -> bool:
    prefix, slash, _ = key.partition("/")
    if not slash:
        return False
    if _is_in(prefix, (_RESTRICTED,)):
        return True
    if not _is_in(prefix, _OURS) or key in _KUBELETS:
        return False
    return not _is_in(prefix, _KUBELETS_NAMESPACES)


def _is_in(prefix: str, domains: tuple[str, ...]) -> bool:
    return any(prefix == domain or prefix.endswith(f".{domain}") for domain in domains)
