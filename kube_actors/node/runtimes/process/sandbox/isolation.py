"""Detects once whether Linux namespaces are available, and which pod fields they enforce."""

from collections.abc import Sequence

from kube_actors.node.runtimes.process.sandbox.launching import Launcher

ISOLATIONS = ("auto", "none")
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


class Isolation:
    """``auto`` takes namespaces where the kernel gives them, ``none`` never asks for any.

    ``launcher`` is None without them. Raises ValueError for any other word.
    """

    def __init__(self, wanted: str, inside: Sequence[str] = ()) -> None:
        if wanted not in ISOLATIONS:
            raise ValueError(f"unknown isolation {wanted!r}: use one of {', '.join(ISOLATIONS)}")
        self.launcher = Launcher(inside) if wanted == "auto" else None
        self._proven = False
        self.refused = ""

    async def open(self) -> None:
        """See that containers can be started: somebody may have killed the launcher."""
        if self.launcher is not None and not self.launcher.running:
            refused = await self.launcher.open()
            if refused and not self._proven:
                self.refused, self.launcher = refused, None
            self._proven = not self.refused

    @property
    def enforces(self) -> frozenset[str]:
        """The fields of a pod that are followed for these namespaces."""
        if self.launcher is None:
            return frozenset()
        return frozenset((*_ISOLATED, *(_WITH_USERS if "users" in self.launcher.can else ())))

    def close(self) -> None:
        """End the launcher; what it started goes on."""
        if self.launcher is not None:
            self.launcher.close()
