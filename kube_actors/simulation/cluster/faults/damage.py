"""Disk corruption, misdirected writes and disk loss, and the rebuilding that follows.

The fault budget keeps a majority of masters alive with intact disks, so every committed entry
survives. A disk is intact again once ``rebuild_store`` has finished and its member votes.
"""

from collections.abc import Mapping

import anyio

from kube_actors.cluster import Cluster
from kube_actors.simulation.harness import SimulatedDisk

VERBS = ("disk-rot", "disk-misdirected", "disk-lost")
POWER_OFF_S = 0.05


class Damage:
    """Damages disks within the fault budget; ``rebuilt`` counts the repairs."""

    def __init__(self, cluster: Cluster, disks: Mapping[int, SimulatedDisk]) -> None:
        self._cluster = cluster
        self._disks = disks
        self.rebuilt = 0

    def allows(self, dead: tuple[str, ...]) -> bool:
        """Return True if the group can lose one more disk."""
        spent = len(self.hurt) + sum(name.startswith("master/") for name in dead)
        return spent + 1 <= (len(self._disks) - 1) // 2

    @property
    def hurt(self) -> tuple[int, ...]:
        """The masters whose disks are not, or not yet again, worth a vote."""
        return tuple(number for number, disk in self._disks.items() if not disk.is_whole)

    async def begin(self, verb: str, master: int) -> None:
        """Damage a disk. Bit rot restarts the master; a misdirected write shows at a restart."""
        disk, faults = self._disks[master], self._cluster.faults
        if verb == "disk-misdirected":
            disk.astray = True
            return
        name = f"master/{master}"
        faults.kill(name)
        # Nobody writes to it any more when its content goes.
        await anyio.sleep(POWER_OFF_S)
        if verb == "disk-lost":
            disk.lose()
        else:
            disk.damage()
        faults.revive(name)

    async def rebuild(self, master: int) -> None:
        """Do what an operator does about a disk that is not whole."""
        if self._disks[master].is_hurt:
            self.rebuilt += 1
            await self._cluster.rebuild_store(master)

    def refusing(self, master: int) -> bool:
        """Return True if the member has detected damage and must be silent until rebuilt."""
        return self._disks[master].must_refuse
