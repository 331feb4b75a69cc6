"""Sends one request of the load generator to one pod, and says why the request failed.

On a simulated node, a request that only opens a connection sends no packets: its outcome is
computed from the faults of the link and the state of the container. That also works for scripted
pods, which have no sockets.
"""

from collections.abc import Awaitable, Callable
from functools import cached_property, partial
from typing import Final, NamedTuple

import anyio
from anyio.abc import ByteStream

from kube_actors.actor import Address, MemoryNetwork
from kube_actors.api import Object
from kube_actors.chaos.plan import REQUEST_S, Probe, name_of
from kube_actors.chaos.record import (
    NO_LOCAL_POD,
    NODE_DOWN,
    NOT_LISTENING,
    REFUSED,
    RESET,
    STOPPED,
    TIMED_OUT,
)
from kube_actors.cluster import Cluster
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Pause
from kube_actors.net.outbound import connect_tcp
from kube_actors.node.runtimes import ContainerState, ProbeKind, RunsPrograms
from kube_actors.simulation.network import Host, connect

_SYN_TIMES_S: Final = (0.0, 1.0)
_CLIENT: Final = Address("load")
REAL, PROGRAM, SCRIPTED = "real", "program", "scripted"
Talk = Callable[[ByteStream], Awaitable[str]]
"""A function that uses a connection, and returns the reason for a failure, or ""."""


class Backend(NamedTuple):
    """A pod and a port, to which the load generator sends requests.

    With port 0, a request succeeds if the pod is running and reachable.
    """

    pod: str
    uid: str
    node: str
    ip: str
    port: int
    container: str
    address: Address
    kind: str


class Dialer:
    """Connects to pods as a client outside the cluster would, such as a load balancer.

    No NetworkPolicy applies to its connections.
    """

    def __init__(self, cluster: Cluster) -> None:
        assert isinstance(cluster.system.network, MemoryNetwork)
        self._cluster, self._links = cluster, cluster.system.network
        self._machines = cluster.faults.machines
        self._real = {spec.name for spec in cluster.config.nodes if spec.runtime != "simulated"}
        runtimes: list[object] = [machine.runtime for machine in self._machines.values()]
        self._programs: RunsPrograms | None = next(
            (found for found in runtimes if isinstance(found, RunsPrograms)), None
        )
        self.has_real_proxy = bool(self._real)
        self.has_link_faults = False
        self._pauses: list[FaultHandle] = []
        cluster.faults.listeners.append(self._faults_changed)

    def _faults_changed(self, changed: FaultHandle) -> None:
        active = self._cluster.faults.active
        self._pauses = [handle for handle in active if isinstance(handle.fault, Pause)]
        links = (handle for handle in active if handle.fault.spec.group == "network")
        targets = (name for handle in links for name in handle.targets)
        self.has_link_faults = any(name.startswith(("node/", "pod/")) for name in targets)

    @cached_property
    def _host(self) -> Host:
        return self._cluster.outside_host(_CLIENT)

    def kind_of(self, pod: Object, image: str) -> str:
        """Return how a pod's container runs: ``REAL``, a simulated ``PROGRAM``, or ``SCRIPTED``.

        A scripted container runs no program at all.
        """
        if pod["spec"].get("nodeName") in self._real:
            return REAL
        return PROGRAM if self.runs(image) else SCRIPTED

    def runs(self, image: str) -> bool:
        """Check whether simulated nodes really run a program for containers of this image."""
        return bool(self._programs and self._programs.runs(image))

    def is_scripted(self, pod: Object, image: str) -> bool:
        """Check whether a pod's container with this image is simulated and runs no program."""
        return self.kind_of(pod, image) == SCRIPTED

    def is_up(self, node: str) -> bool:
        """Check whether a node is running."""
        return (machine := self._machines.get(node)) is not None and machine.runtime is not None

    def backend(self, pod: Object, port: int) -> Backend:
        """Return the ``Backend`` for a pod's port.

        A port that no container declares is assumed to belong to the first container.
        """
        spec, name, ip = pod["spec"], name_of(pod), pod["status"].get("podIP", "")
        container = max(
            spec["containers"],
            key=lambda found: port in [known["containerPort"] for known in found.get("ports", ())],
        )
        node, kind = spec["nodeName"], self.kind_of(pod, container["image"])
        address = Address(f"sandbox/{node}/{ip}/{name.removeprefix('pod/')}")
        uid = pod["metadata"]["uid"]
        return Backend(name, uid, f"node/{node}", ip, port, container["name"], address, kind)

    def sends_packets(self, backend: Backend, probe: Probe | None) -> bool:
        """Check whether a request to ``backend`` must really be sent, with ``send``.

        Otherwise ``decide`` can compute its outcome.
        """
        return backend.kind != SCRIPTED if probe else backend.kind == REAL and backend.port > 0

    def decide(self, backend: Backend) -> tuple[str, float]:
        """Compute the outcome of connecting to a pod now, without sending packets.

        Returns the reason for a failure or "", and how long the attempt would take.
        """
        reason = self._obstacle(backend)
        if reason in (NODE_DOWN, TIMED_OUT, NO_LOCAL_POD):
            return reason, REQUEST_S
        handshake_s = self._handshake_s(backend.address)
        return (TIMED_OUT, REQUEST_S) if handshake_s is None else (reason, handshake_s)

    def is_down(self, backend: Backend) -> bool:
        """Check whether a request to ``backend`` is certain to fail now.

        Random packet loss and the behaviour of the pod's program are not considered.
        """
        is_cut = self.has_link_faults and self._links.is_cut(_CLIENT, backend.address)
        return is_cut or bool(self._obstacle(backend))

    def _handshake_s(self, address: Address) -> float | None:
        """Return the delay that network faults add to a new connection; None if it times out."""
        for sent_s in _SYN_TIMES_S:
            out_s = self._links.transit_s(_CLIENT, address)
            back_s = None if out_s is None else self._links.transit_s(address, _CLIENT)
            if out_s is not None and back_s is not None and sent_s + out_s + back_s < REQUEST_S:
                return sent_s + out_s + back_s
        return None

    def _obstacle(self, backend: Backend) -> str:
        machine = self._machines.get(backend.node)
        if machine is None or machine.runtime is None:
            return NODE_DOWN
        if not backend.uid:
            return NO_LOCAL_POD
        for handle in self._pauses:  # The kernel would accept the connection, but nothing answers.
            if backend.pod in handle.remaining or backend.node in handle.remaining:
                return TIMED_OUT
        for status in machine.runtime.containers(backend.uid):
            if status.name == backend.container and status.state is ContainerState.RUNNING:
                break
        else:
            return STOPPED
        if backend.kind == SCRIPTED:
            now = self._cluster.faults.clocks.at(backend.node).now()
            result = machine.runtime.scripted_probe(status.id, ProbeKind.READINESS, now)
            return "" if result is None or result.success else NOT_LISTENING
        if backend.kind == PROGRAM and backend.port and (host := self._host.find(backend.ip)):
            return "" if host.bound("TCP", (backend.ip, backend.port)) else NOT_LISTENING
        return ""

    async def send(
        self,
        destination: Backend | tuple[str, int],
        talk: Talk | None = None,
        timeout_s: float = REQUEST_S,
    ) -> str:
        """Connect, let ``talk`` use the connection, and return why that failed, or "".

        If ``destination`` is a Service's IP address and port, a real proxy chooses the pod.
        """
        backend = destination if isinstance(destination, Backend) else None
        known = self._obstacle(backend) if backend else ""
        dial: Callable[[], Awaitable[ByteStream]]
        if backend is None:
            dial = partial(connect_tcp, *destination)
        elif backend.kind == PROGRAM:
            dial = partial(connect, self._host, backend.ip, backend.port)
        else:
            dial = partial(connect_tcp, backend.ip, backend.port)
        try:
            with anyio.fail_after(timeout_s):
                if backend and backend.kind == REAL and self.has_link_faults:
                    # Packets from the host pass through a pod's network faults, but bypass its
                    # node's.
                    handshake_s = self._handshake_s(Address(backend.node))
                    await anyio.sleep(timeout_s if handshake_s is None else handshake_s)
                    if handshake_s is None:
                        return known or TIMED_OUT
                async with await dial() as stream:
                    return await talk(stream) if talk else known
        except ConnectionRefusedError:
            return known or (NOT_LISTENING if backend else REFUSED)
        except ConnectionError, anyio.BrokenResourceError, anyio.EndOfStream:
            return known or RESET
        except OSError:
            return known or TIMED_OUT
