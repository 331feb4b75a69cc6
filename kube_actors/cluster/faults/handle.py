"""Handles of injected faults."""

from collections.abc import Callable
from typing import Any, Final, Self

import anyio

from kube_actors.faults import Fault, FileLoss
from kube_actors.serialization import checked

_OUTSIDE_MASTERS: Final = ("node/", "pod/", "deployment/", "statefulset/", "daemonset/")
_UNITS: Final = {
    "network": "messages",
    "disk": "operations",
    "io": "operations",
    "clock": "clocks",
    "pod": "pods",
    "api": "requests",
    "http": "requests",
    "dns": "lookups",
    "disk-corrupt": "pods",
    "bit-rot": "disks",
    "disk-loss": "disks",
    "container-exit": "containers",
    "oom-kill": "containers",
    "slow-start": "starts",
    "pull-failure": "pulls",
    "drain": "pods",
    "operation": "workloads",
}
"""What a handle counts, by the fault's name or else its group."""


class FaultHandle:
    """One injected fault. As a context manager it heals the fault when its block ends.

    Attributes:
        id: Its number in this cluster, from 1.
        fault: The fault as it was given.
        effect: The state in which it keeps its targets.
        targets: The names of all that it has hit; for an API fault, the name of its rule.
        remaining: The targets on which it is still in force; ``revive`` and ``resume`` take some.
        groups: The names that each of the fault's selectors matched.
        peers: The names that a link fault's ``peers`` matched.
        began_s: The event loop's time at its injection.
        for_s: Its duration; None if it lasts until healed.
        active: True until it is healed or over.
        error: Why the API rejected a ``pod-kill`` or an operation, such as ``drain``; else empty.
        affected: How many ``unit`` it has affected so far.
        is_counted: False if ``affected`` misses effects, such as those in other processes.
        warnings: What it cannot reach, and at its end whether it affected nothing.
        losses: What a power cut or ``disk-corrupt`` took away from the files of real pods.
        pending: The pods that a drain still waits for, each with the API's last refusal to evict
            it, or "" if there is none.
    """

    def __init__(
        self,
        number: int,
        fault: Fault,
        groups: tuple[tuple[str, ...], ...],
        peers: tuple[str, ...],
        for_s: float | None,
        heal: Callable[["FaultHandle"], None],
    ) -> None:
        self.id = number
        self.fault = fault
        self.effect = fault.effect()
        self.groups = groups
        self.peers = peers
        self.targets = tuple(dict.fromkeys(name for group in groups for name in group))
        self.remaining = self.targets
        self.began_s = anyio.current_time()
        self.for_s = for_s
        self.active = True
        self.error = ""
        self.affected = 0
        self.is_counted = True
        self.warnings: list[str] = []
        self.losses: list[FileLoss] = []
        self.pending: dict[str, str] = {}
        self.on_warning: Callable[[FaultHandle, str], None] = lambda handle, text: None
        self._heal = heal
        self._ended: anyio.Event | None = None

    @property
    def unit(self) -> str:
        """What ``affected`` counts, as a plural noun such as "messages"."""
        return _UNITS.get(self.fault.name) or _UNITS.get(self.fault.spec.group, "targets")

    @property
    def spares_masters(self) -> bool:
        """True if all that it has hit are nodes, pods or workloads."""
        is_api_fault = self.fault.spec.group == "api"
        return not is_api_fault and all(name.startswith(_OUTSIDE_MASTERS) for name in self.targets)

    def heal(self) -> None:
        """End this fault and no other. Does nothing if it has ended already."""
        if self.active:
            self.active = False
            self.remaining = ()
            self._heal(self)
            if self._ended is not None:
                self._ended.set()

    def count(self) -> None:
        """Add one to ``affected``."""
        self.affected += 1

    def warn(self, text: str) -> None:
        """Add to ``warnings`` and log the text, unless it is there already."""
        if text not in self.warnings:
            self.warnings.append(text)
            self.on_warning(self, text)

    @checked
    def release(self, *targets: str) -> None:
        """Heal this fault on the given targets only. The fault ends once no target is left."""
        for name in (name for name in targets if name not in self.targets):
            targets_text = ", ".join(self.targets)
            raise ValueError(f"{name!r} is not among the targets of this fault: {targets_text}")
        self.discard(*targets)

    def discard(self, *targets: str) -> None:
        """Like ``release``, for names that need not be among the fault's targets."""
        self.remaining = tuple(name for name in self.remaining if name not in targets)
        if not self.remaining:
            self.heal()

    async def wait(self) -> None:
        """Wait until the fault is healed or over. Raises RuntimeError if it has an ``error``."""
        await self.ended()
        if self.error:
            raise RuntimeError(f"{self.fault}: {self.error}")

    async def ended(self) -> None:
        """Wait until the fault is healed or over, even if it has failed."""
        if self.active:
            self._ended = self._ended or anyio.Event()
            await self._ended.wait()

    def to_data(self) -> dict[str, Any]:
        """Return the handle as JSON data; call it in the cluster's event loop."""
        return {
            "id": self.id,
            "fault": self.fault.to_data(),
            "text": str(self.fault),
            "targets": list(self.remaining if self.active else self.targets),
            "active": self.active,
            "age_s": round(anyio.current_time() - self.began_s, 3),
            "for_s": self.for_s,
            "affected": self.affected if self.is_counted else None,
            "unit": self.unit,
            "warnings": list(self.warnings),
        }

    def __str__(self) -> str:
        text, hit = str(self.fault), self.remaining if self.active else self.targets
        named = tuple(",".join(getattr(self.fault, "targets", ())).split(","))
        return text if not hit or hit == named else f"{text} (on {','.join(hit)})"

    def __repr__(self) -> str:
        return f"<FaultHandle {self.id}: {self}{'' if self.active else ', ended'}>"

    # Healing awaits nothing, so ``with`` and ``async with`` are alike.
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.heal()
