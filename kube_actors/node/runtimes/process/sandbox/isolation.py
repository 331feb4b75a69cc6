"""Detects once whether Linux namespaces are available, and which pod fields they enforce."""

from collections.abc import Sequence
from pathlib import Path

from kube_actors.actor.loop import run_in_thread
from kube_actors.node.runtimes.process.sandbox.launching import Launcher

ISOLATIONS = ("required", "auto", "none")
_ISOLATED = (
    "allowPrivilegeEscalation",
    "capabilities",
    "dnsConfig",
    "emptyDir.medium",
    "hostAliases",
    "kernel sysctls",
    "readOnlyRootFilesystem",
    "recursiveReadOnly",
)
_WITH_USERS = (
    *("added capabilities", "Bidirectional mountPropagation"),
    *("fsGroup", "privileged", "supplementalGroups"),
)
_NO_PID_NAMESPACE = "the kernel allows no PID namespace with its own /proc"
_SIGNALS = "a pod can see and signal every process of this user, including your shells"
_LAYER_PROBLEMS = {
    "": "the kernel allows no overlay mounts: the machine's directories are read-only in pods",
    "memory-layer": (
        "the node's directory cannot hold an overlay: what containers write over the machine's "
        "directories is kept in memory, and does not count as ephemeral storage"
    ),
}


def namespaces_unavailable() -> str | None:
    """Return why process pods cannot have their own mount and PID namespaces, or None if they can.

    The first call blocks while it starts one small process.
    """
    from kube_actors.host.features import NAMESPACES

    return NAMESPACES.obstacle() or None


class Isolation:
    """Decides whether a node's containers run in Linux namespaces.

    With the mode ``required`` they do or cannot start, with ``auto`` they do if the kernel allows
    it, and with ``none`` they never do. Any other mode raises ValueError. ``launcher`` controls the
    helper process that creates the namespaces, and is None if they are not used.
    """

    def __init__(
        self, wanted: str, inside: Sequence[str] = (), scratch: Path | None = None
    ) -> None:
        if wanted not in ISOLATIONS:
            raise ValueError(f"unknown isolation {wanted!r}: use one of {', '.join(ISOLATIONS)}")
        self.launcher = Launcher(inside, scratch) if wanted != "none" else None
        self._is_required = wanted == "required"
        self._proven = False
        self.refused = ""

    async def open(self) -> None:
        """Start the launcher if it is not running.

        If its first start fails, the mode ``auto`` goes on without namespaces. The mode
        ``required`` raises OSError whenever the kernel denies one.
        """
        if self.launcher is None or self.launcher.running:
            return
        refused = await self.launcher.open()
        if self._is_required:
            if refused or "pid" not in self.launcher.can:
                self.launcher.close()
                why = refused or _NO_PID_NAMESPACE
                raise OSError(f"pods cannot have their own namespaces here ({why})")
        elif refused and not self._proven:
            self.launcher = None
            lacking = await run_in_thread(namespaces_unavailable)
            self.refused = lacking or refused
        self._proven = not self.refused

    def shortcoming(self) -> str:
        """Describe the isolation that was requested but is unavailable, or return ""."""
        if self.refused:
            return (
                f"containers have no namespaces of their own here ({self.refused}): {_SIGNALS}, "
                "and write to your files; volumes lie below $KUBE_ACTORS_ROOT, not at their paths, "
                "and readOnly is not enforced"
            )
        if self.launcher is None or not self.launcher.running:
            return ""
        signals = "" if "pid" in self.launcher.can else f"{_NO_PID_NAMESPACE}: {_SIGNALS}"
        return "; ".join(filter(None, (signals, _LAYER_PROBLEMS.get(self.launcher.layer))))

    @property
    def enforces(self) -> frozenset[str]:
        """The names of the pod spec fields that this node can enforce with Linux namespaces."""
        if self.launcher is None:
            return frozenset()
        return frozenset((*_ISOLATED, *(_WITH_USERS if "users" in self.launcher.can else ())))

    def close(self) -> None:
        """Stop the launcher and the pause processes."""
        if self.launcher is not None:
            self.launcher.close()
            self.launcher.cut_lifeline()
