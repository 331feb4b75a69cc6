"""The entry points through which the impatient administrator reaches a simulated cluster."""

from collections.abc import Mapping

from attrs import frozen

from kube_actors.actor import Actor
from kube_actors.cluster import Cluster
from kube_actors.selftest.harness.administrator import Response
from kube_actors.selftest.harness.disk import SimulatedDisk


@frozen
class ClusterEntryPoints:
    """An ``AdministeredStore`` of a cluster and its masters' disks."""

    cluster: Cluster
    disks: Mapping[int, SimulatedDisk]

    def member_ids(self) -> Mapping[int, int]:
        """Return the member ID of each master."""
        return {master: disk.load().member or master for master, disk in self.disks.items()}

    async def answer(self, actor: Actor, verb: str, body: object) -> Response:
        """Call the cluster's debug API below HTTP, for which a simulation has no socket."""
        return await self.cluster._current_run("debug").debug(f"store/{verb}", body)

    async def rebuild(self, actor: Actor, place: int) -> None:
        """Call ``Cluster.rebuild_store``."""
        await self.cluster.rebuild_store(place)

    async def snapshot(self, actor: Actor) -> bytes:
        """Call ``Cluster.snapshot``."""
        return await self.cluster.snapshot()

    async def start_member(self, member: int) -> None:
        """Do nothing: a cluster in one process cannot gain a master."""
