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
    """A runtime's isolation mode: ``auto`` uses namespaces if the kernel allows, ``none`` never.

    ``launcher`` is None without namespaces. Raises ValueError for any other mode.
    """

    def __init__(self, wanted: str, inside: Sequence[str] = ()) -> None:
        if wanted not in ISOLATIONS:
            raise ValueError(f"unknown isolation {wanted!r}: use one of {', '.join(ISOLATIONS)}")
        self.launcher = Launcher(inside) if wanted == "auto" else None
        self._proven = False
        self.refused = ""

    async def open(self) -> None:
        """Start the launcher if it is not running; disable isolation if its first start fails."""
        if self.launcher is not None and not self.launcher.running:
            refused = await self.launcher.open()
            if refused and not self._proven:
                self.refused, self.launcher = refused, None
            self._proven = not self.refused

    @property
    def enforces(self) -> frozenset[str]:
        """The pod fields that the available namespaces can enforce."""
        if self.launcher is None:
            return frozenset()
        return frozenset((*_ISOLATED, *(_WITH_USERS if "users" in self.launcher.can else ())))

    def close(self) -> None:
        """Stop the launcher; the containers that it started keep running."""
        if self.launcher is not None:
            self.launcher.close()
