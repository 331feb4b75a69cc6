"""Holds a pod back until its network volumes are attached, and reports the volumes in use.

The attach/detach controller leaves a volume on a node while the Node's ``volumesInUse`` lists it.
No driver runs on a simulated node, so a VolumeAttachment counts as attached once it exists.
"""

from collections.abc import Collection

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import Object, StatusError
from kube_actors.api.storage import NetworkDisk, network_disk
from kube_actors.node.pods.claims import claim_of
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.mounter import VolumeProblem
from kube_actors.node.pods.referenced_objects import ATTEMPT_S
from kube_actors.node.pods.required_objects import mounted_volumes
from kube_actors.node.runtimes import SandboxState

_POLL_S, _POLLS = 0.1, 10
"""The controller usually attaches a volume a moment after the kubelet has seen the pod."""
_FORBIDDEN, _NOT_FOUND = 403, 404


class Attachments:
    """The network volumes that one node's pods have mounted."""

    def __init__(self, context: NodeContext) -> None:
        self._context, self._node = context, context.config.node_name
        self._client = context.client.with_timeouts(attempt_s=ATTEMPT_S)
        self._mounted: dict[str, Collection[NetworkDisk]] = {}
        self._reported: list[str] | None = []
        self._is_reporting = False

    async def mount(self, entry: PodEntry, pod: Object) -> None:
        """Note a pod's volumes as in use. Raises VolumeProblem unless all are attached here."""
        if not any(claim_of(pod, volume) for volume in mounted_volumes(pod)):
            return
        for _ in range(_POLLS):
            try:
                disks = await self._disks_of(pod)
                waiting = [
                    name for name, disk in disks.items() if not await self._is_attached(disk)
                ]
            except (StatusError, ActorError) as error:
                problem = str(error) or type(error).__name__
                # The node authorizer learns a moment late that this node runs the pod.
                if not (isinstance(error, StatusError) and error.code == _FORBIDDEN):
                    break
            else:
                if not waiting:
                    self._mounted[entry.uid] = disks.values()
                    self._report_soon()
                    return
                problem = f"unattached volumes=[{' '.join(waiting)}]"
            await anyio.sleep(_POLL_S)
        raise VolumeProblem(f"Unable to attach or mount volumes: {problem}")

    def unmount(self, entry: PodEntry) -> None:
        """Note that a pod no longer uses its volumes."""
        if self._mounted.pop(entry.uid, None):
            self._report_soon()

    def restore(self) -> None:
        """Replace an earlier kubelet's report with the volumes of the pods that still run."""
        self._reported, self._is_reporting = None, True
        self._context.tasks.start_soon(self._report, list(self._context.pods.values()))

    async def _disks_of(self, pod: Object) -> dict[str, NetworkDisk]:
        """Return the disks that have to be attached, by the name of the pod's volume."""
        disks = {}
        for volume in mounted_volumes(pod):
            name, namespace = claim_of(pod, volume), pod["metadata"]["namespace"]
            claim = await self._get_spec("persistentvolumeclaims", name, namespace)
            bound = await self._get_spec("persistentvolumes", claim.get("volumeName"))
            if disk := network_disk(bound):
                driver = await self._get_spec("csidrivers", disk.driver)
                if driver.get("attachRequired", True):
                    disks[volume["name"]] = disk
        return disks

    async def _get_spec(
        self, plural: str, name: str | None, namespace: str | None = None
    ) -> Object:
        """Return an object's spec, which is empty if there is no such object."""
        try:
            return (await self._client.get(plural, name, namespace))["spec"] if name else {}
        except StatusError as error:
            if error.code != _NOT_FOUND:
                raise
            return {}

    async def _is_attached(self, disk: NetworkDisk) -> bool:
        try:
            found = await self._client.get("volumeattachments", disk.attachment_name(self._node))
        except StatusError as error:
            # The node authorizer rejects the read of an attachment that does not exist.
            if error.code not in (_FORBIDDEN, _NOT_FOUND):
                raise
            return False
        return "deletionTimestamp" not in found["metadata"]

    def _in_use(self) -> list[str]:
        return sorted({disk.unique_name for disks in self._mounted.values() for disk in disks})

    def _report_soon(self) -> None:
        if not self._is_reporting and self._in_use() != self._reported:
            self._is_reporting = True
            self._context.tasks.start_soon(self._report, [])

    async def _report(self, adopted: list[PodEntry]) -> None:
        while adopted or (in_use := self._in_use()) != self._reported:
            try:
                if adopted:
                    await self._adopt(adopted[-1])
                    adopted.pop()
                    continue
                self._reported = None  # A write that fails may still have been applied.
                body = {"status": {"volumesInUse": in_use or None}}
                await self._client.patch("nodes", self._node, body, subresource="status")
                self._reported = in_use
            except StatusError, ActorError:
                await anyio.sleep(self._context.config.retry_s)
        self._is_reporting = False

    async def _adopt(self, entry: PodEntry) -> None:
        def is_running() -> bool:
            sandbox = self._context.runtime.sandbox(entry.uid)
            return sandbox is not None and sandbox.state is not SandboxState.STOPPED

        if is_running() and (disks := await self._disks_of(entry.object())) and is_running():
            self._mounted[entry.uid] = disks.values()
