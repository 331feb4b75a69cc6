"""Gives the operator's process the files and network of a pod, through ``namespace_init.py``."""

import os
import socket
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

import anyio
from anyio.abc import ByteStream

from kube_actors.actor.tcp import BareStream
from kube_actors.apiserver.auth import server_context
from kube_actors.apiserver.http import connection_handler
from kube_actors.cluster.kind_replacement import has_credentials, hide_credentials
from kube_actors.host import resolver_files
from kube_actors.host.features import NAMESPACES, NETWORK_NAMESPACES
from kube_actors.net.outbound import connect_socket, connect_tcp
from kube_actors.node.runtimes import process
from kube_actors.operators.record.events import NamespacesDenied
from kube_actors.operators.runners.network import API_NAMES
from kube_actors.operators.runners.protocol import Stage
from kube_actors.operators.runners.proxy import TLS_HANDSHAKE, proxy_environment, serve_proxy
from kube_actors.operators.runners.servers import STREAM_ERRORS

_SCRIPT = Path(__file__).with_stem("namespace_init")
_LOOPBACK, _SERVICE_IP = "127.0.0.1", "127.96.0.1"


class Namespaces:
    """Runs the operator's process in Linux mount and network namespaces that imitate its pod.

    Inside ``with prepared():``, spawn the result of ``command`` with ``environment``, and then run
    ``serve``. What the machine does not allow is left out, and recorded as ``NamespacesDenied``.
    """

    def __init__(self, stage: Stage, *, sandbox: bool = False) -> None:
        self._sandbox = sandbox
        self._stage = stage
        self.api_port = urlsplit(stage.cluster.url).port or 443
        self._control: socket.socket | None = None
        self._private = stage.private_network and not NETWORK_NAMESPACES.lack()
        # Where a new user namespace has no capabilities, it only costs the process its user's ID.
        self._is_bare = bool(NETWORK_NAMESPACES.lack() and NAMESPACES.lack())
        self._proxy: socket.socket | None = None
        """The proxy's listener on this machine's network, for a process that is denied its own."""
        self._lock = anyio.Lock()

    def command(self, words: Sequence[str], *, is_pod: bool = False) -> list[str]:
        """Return a command that runs ``words`` in the operator's Linux namespaces.

        ``is_pod`` is for a command that starts containers, and so builds its own root directories.
        """
        hiding = () if is_pod else self._hiding_prefix()
        if self._is_bare:
            return list(words)
        arguments = [str(self._stage.directory), str(self.api_port)]
        pods = self._stage.real_network
        entry = pods.entry if pods else ()
        network = "joined" if pods else "private" if self._private else "host"
        script = [*hiding, sys.executable, "-I", "-S", str(_SCRIPT), *arguments, network]
        if not self._sandbox:
            return [*entry, *script, "pod" if is_pod else "plain", *words]
        # The script itself leaves this machine's network.
        prefix = process.sandbox_prefix(
            [self._stage.directory], host_network=True, makes_namespaces=True, keeps_new_files=True
        )
        return [*entry, *prefix, *script, "sandbox", *words]

    def _hiding_prefix(self) -> Sequence[str]:
        # The prefix would slow down each of the operator's many starts.
        if not has_credentials():
            return ()
        kubeconfig = Path(self._stage.kubeconfig(self._stage.cluster.url))
        return hide_credentials(self._stack, kubeconfig).prefix

    def environment(self) -> dict[str, str]:
        """Return the proxy variables that route HTTP calls to the test's mock servers, if any."""
        if self._proxy:
            return proxy_environment(self._stage, self._proxy.getsockname()[1])
        has_proxy = self._stage.servers and self._private
        return proxy_environment(self._stage, self.api_port) if has_proxy else {}

    @contextmanager
    def prepared(self) -> Iterator[None]:
        """Write the pod's files, and open the control socket for the namespace setup script."""
        stage = self._stage
        network = stage.real_network
        resolver = resolver_files(network.name_server, network.searches) if network else {}
        stage.write_files({**stage.account_files(), **resolver, **stage.files})
        (stage.directory / "control").unlink(missing_ok=True)
        self._write_hosts()
        with ExitStack() as self._stack:
            self._listener = self._stack.enter_context(socket.socket(socket.AF_UNIX))
            # The path of a socket is limited to about 100 bytes.
            directory = os.open(stage.directory, os.O_PATH)
            self._stack.callback(os.close, directory)
            self._listener.bind(f"/proc/self/fd/{directory}/control")
            self._listener.listen()
            self._stack.enter_context(stage.ports.served_by(self._dial))
            if stage.private_network and not self._private:
                stage.remark(NamespacesDenied(NETWORK_NAMESPACES.obstacle(), lacks_network=True))
                if stage.servers:
                    self._proxy = self._stack.enter_context(socket.create_server((_LOOPBACK, 0)))
            elif self._is_bare:
                stage.remark(NamespacesDenied(NAMESPACES.obstacle()))
            yield

    def _write_hosts(self) -> None:
        """Write a hosts file that resolves the names of the ``kubernetes`` Service.

        The API would then take port 443, so no file is written if the operator needs that port.
        """
        stage = self._stage
        (hosts := stage.directory / "hosts").unlink(missing_ok=True)
        if not (stage.uses_port_443 or b"ddress already in use" in stage.output.getvalue()):
            with suppress(OSError):
                rest = stage.files.get("/etc/hosts") or Path("/etc/hosts").read_bytes()
                hosts.write_bytes(f"{_SERVICE_IP} {' '.join(sorted(API_NAMES))}\n".encode() + rest)

    async def serve(self) -> None:
        """Serve the process's connections to the API server, until cancelled."""
        async with anyio.create_task_group() as tasks:
            if self._proxy:
                tasks.start_soon(self._accept_all, self._proxy)
            if not self._is_bare:
                await self._serve_inside()

    async def _serve_inside(self) -> None:
        control = self._stack.enter_context(await _accept(self._listener))
        status, listeners = await _receive(control)
        if status not in ("ok", ""):
            self._stage.remark(NamespacesDenied(NAMESPACES.obstacle() or status))
        if not listeners:
            if self._stage.servers and status and not self._proxy:
                self._stage.note(
                    "the operator has no network namespace, "
                    "so it cannot reach the HTTP servers that --stand-ins and --images imitate"
                )
            self._private = self._private and not status
            return
        self._control = control
        cluster = self._stage.cluster
        tls = server_context(cluster.keys.server, cluster.keys.authority.certificate_pem)
        self._serve_api = connection_handler(cluster.app, tls=tls)
        async with anyio.create_task_group() as tasks:
            for listener in listeners:
                tasks.start_soon(self._accept_all, self._stack.enter_context(listener))

    async def _accept_all(self, listener: socket.socket) -> None:
        while True:
            # What the process has sent still arrives after its death.
            self._stage.tasks.start_soon(self._serve_connection, await _accept(listener))

    async def _dial(self, port: int) -> ByteStream:
        """Connect to a port of the operator's process. Raises OSError."""
        if not self._private:
            return await connect_tcp(_LOOPBACK, port)
        passed: list[socket.socket] = []
        if self._control:
            async with self._lock:
                self._control.send(b"s")
                _, passed = await _receive(self._control)
        if not passed:
            raise ConnectionRefusedError("the operator is not running")
        return await connect_socket(passed[0], _LOOPBACK, port)

    async def _serve_connection(self, accepted: socket.socket) -> None:
        """Serve the API on a connection from the operator's network namespace.

        The HTTP proxy for mock servers shares that port, and gets the connections that do not begin
        with TLS.
        """
        with accepted, suppress(*STREAM_ERRORS):
            if self._stage.servers:
                await anyio.wait_readable(accepted)
                if accepted.recv(1, socket.MSG_PEEK) != TLS_HANDSHAKE:
                    async with BareStream(accepted) as client:
                        await serve_proxy(self._stage, client)
                    return
            if self._control:
                await self._serve_api(BareStream(accepted))


async def _accept(listener: socket.socket) -> socket.socket:
    await anyio.wait_readable(listener)
    return listener.accept()[0]


async def _receive(control: socket.socket) -> tuple[str, list[socket.socket]]:
    await anyio.wait_readable(control)
    data, descriptors, *_ = socket.recv_fds(control, 4096, 2)
    return data.decode(errors="replace"), [socket.socket(fileno=each) for each in descriptors]
