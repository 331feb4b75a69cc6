"""Taints and tolerations, by core/v1's rules (``Toleration.ToleratesTaint``).

The scheduler, the DaemonSet controller and taint eviction all check the same few tolerations, so
these are parsed once: equal tolerations of thousands of pods share one tuple.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api.sharing import remembered

NOT_READY = "node.kubernetes.io/not-ready"
UNREACHABLE = "node.kubernetes.io/unreachable"
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
UNSCHEDULABLE = "node.kubernetes.io/unschedulable"
HEALTHY_CONDITIONS = (
    (
        "MemoryPressure",
        "False",
        "KubeletHasSufficientMemory",
        "kubelet has sufficient memory available",
    ),
    ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
    ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
)
"""Type, status, reason and message of a healthy node's conditions, none of which causes a taint."""


@frozen
class Taint:
    """A node taint; ``effect`` is NoSchedule, PreferNoSchedule or NoExecute."""

    key: str
    value: str
    effect: str


@frozen
class Toleration:
    """A pod's toleration of node taints. An empty ``key`` or ``effect`` matches any.

    ``for_s`` is its ``tolerationSeconds``; None tolerates the taint forever.
    """

    key: str = ""
    operator: str = "Equal"
    value: str = ""
    effect: str = ""
    for_s: int | None = None

    def tolerates(self, taint: Taint) -> bool:
        """Check whether this toleration matches the taint, regardless of ``for_s``."""
        if self.effect and self.effect != taint.effect:
            return False
        if self.key and self.key != taint.key:
            return False
        if self.operator == "Exists":
            return True
        return bool(self.key) and self.value == taint.value


def tolerations_of(spec: Mapping[str, Any]) -> tuple[Toleration, ...]:
    """Read a pod spec's tolerations; equal ones come back as the same tuple."""
    return _shared(
        tuple(
            (
                each.get("key") or "",
                each.get("operator") or "Equal",
                each.get("value") or "",
                each.get("effect") or "",
                each.get("tolerationSeconds"),
            )
            for each in spec.get("tolerations") or ()
        )
    )


@remembered(4096)
def _shared(
    toleration_fields: tuple[tuple[str, str, str, str, int | None], ...],
) -> tuple[Toleration, ...]:
    return tuple(Toleration(*each) for each in toleration_fields)


def taints_of(node: Mapping[str, Any]) -> tuple[Taint, ...]:
    """Read a node's taints."""
    return tuple(
        Taint(each["key"], each.get("value") or "", each["effect"])
        for each in (node.get("spec") or {}).get("taints") or ()
    )


def repelled(tolerations: Collection[Toleration], taints: Iterable[Taint]) -> bool:
    """Check whether any NoSchedule or NoExecute taint is not tolerated by the tolerations."""
    return any(
        taint.effect != "PreferNoSchedule"
        and not any(each.tolerates(taint) for each in tolerations)
        for taint in taints
    )
