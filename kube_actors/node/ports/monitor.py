"""Polls the machine's sockets, and warns the pods for which another process answers."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial

import anyio

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import Object
from kube_actors.node.pods import NodeContext, PodEntry
from kube_actors.node.ports.expected import expected_ports
from kube_actors.node.ports.sockets import Holder, Port, Sockets, find_holders, read_sockets
from kube_actors.node.runtimes import HostProcesses, SandboxState

POLL_S = 2.0
_SETTLED_S, _SETTLED_POLL_S = 60.0, 10.0
"""Once all pods of a node are this old, it polls less often."""
_in_thread = partial(run_in_thread, abandon_on_cancel=True)


class PortMonitor:
    """Records one ``PortConflict`` event for each pod and each socket that answers for it."""

    def __init__(
        self,
        context: NodeContext,
        runtime: HostProcesses,
        services: Callable[[], Awaitable[Sequence[Object]]],
    ) -> None:
        self._context, self._runtime, self._services = context, runtime, services
        self._holders: dict[int, Holder | None] = {}
        self._reported: set[tuple[str, int]] = set()

    async def run(self) -> None:
        """Check the node's pods periodically, until cancelled."""
        checked_at = 0.0
        while True:
            await anyio.sleep(POLL_S)
            now, pods = self._context.clock.now(), self._pods()
            has_new = any(now - entry.accepted_at < _SETTLED_S for entry in pods)
            if has_new or (pods and now - checked_at >= _SETTLED_POLL_S):
                checked_at = now
                await self._check(await _in_thread(read_sockets))

    def _pods(self) -> list[PodEntry]:
        context = self._context
        return [
            entry
            for sandbox in context.runtime.sandboxes()
            if sandbox.state is SandboxState.READY and sandbox.ip != context.config.node_ip
            if (entry := context.pods.get(sandbox.pod_uid)) and not entry.gone
        ]

    async def _check(self, sockets: Sockets) -> None:
        if not sockets.wildcards:
            return
        services = await self._services()
        suspects: list[tuple[PodEntry, int, Port]] = []
        for entry in self._pods():
            expected = expected_ports(entry.object(), services)
            for inode, port in sockets.wildcards.items():
                is_used = port in expected or (entry.ip, port) in sockets.connected
                if is_used and (entry.ip, port) not in sockets.bound:
                    suspects.append((entry, inode, port))
        inodes = {inode for _, inode, _ in suspects}
        if unknown := inodes - self._holders.keys():
            self._holders |= await _in_thread(find_holders, unknown)
        self._holders = {inode: self._holders[inode] for inode in inodes}
        for entry, inode, port in suspects:
            holder = self._holders[inode]
            if (
                holder
                and (entry.uid, inode) not in self._reported
                and not self._owns(entry, holder)
            ):
                text = _message(holder, port)
                self._context.events.record(entry, "Warning", "PortConflict", text)
        self._reported = {(entry.uid, inode) for entry, inode, _ in suspects}

    def _owns(self, entry: PodEntry, holder: Holder) -> bool:
        runs = self._context.runtime.containers(entry.uid)
        pids = {self._runtime.pid(run.id) for run in runs}
        return holder.pod_ip == entry.ip or not pids.isdisjoint(holder.lineage)


def _message(holder: Holder, port: Port) -> str:
    return (
        f"{holder.name} listens on {port[0]} port {port[1]} of all addresses (0.0.0.0 or ::), so "
        "it answers this pod's probes and traffic. On the loopback network, pods share the "
        "machine's ports: bind $POD_IP, or give each pod its own ports with "
        '--pod-network namespaces (pod_network="namespaces")'
    )
