"""``Container``: the handle that a coroutine container gets, and the run of its program."""

import inspect
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from random import Random
from typing import Any, Final

import anyio
from anyio.abc import ByteStream, TaskGroup
from attrs import Factory, define, field

from kube_actors._base.callbacks import USER_ERRORS, check_function, takes
from kube_actors.client import Client
from kube_actors.node.runtimes.programs.asgi import AsgiApp, AsgiServer, HttpServer, lifespan
from kube_actors.node.runtimes.programs.freezer import Freezer
from kube_actors.node.runtimes.programs.http import HttpClient
from kube_actors.node.runtimes.programs.sockets import Sockets, UdpSocket, check_port
from kube_actors.serialization import checked
from kube_actors.simulation import network
from kube_actors.simulation.files import Files

Program = Callable[["Container"], Awaitable[int | None]] | AsgiApp
"""An ``async def program(container)``, or an ASGI app."""

ANY_PORT: Final = 0
TERMINATED: Final = 143
"""The exit code of a process that SIGTERM ended."""


def check_program(image: str, program: Any) -> None:
    """Check that ``program`` can run as a coroutine container; raise ValueError if not.

    It must be an ``async def program(container)`` or an ASGI app.
    """
    if inspect.isclass(program) or not (takes(program, 1) or takes(program, 3)):
        raise ValueError(
            f"images[{image!r}]: expected an `async def program(container)` or an ASGI app, "
            f"not {program!r}"
        )


@define(eq=False, kw_only=True)
class Container:
    """A coroutine container's view of its pod and the cluster.

    Attributes:
        name: The container's name.
        pod: The pod's name.
        namespace: The pod's namespace.
        ip: The pod's IP address.
        args: The container's ``command`` followed by its ``args``.
        env: Its environment, with values from ConfigMaps, Secrets and the downward API.
        files: The contents of its mounted files, by absolute path; assign to write one.
        http: A client for the cluster's Services, and for ``localhost``.
        client: A Kubernetes client with the rights of the pod's service account.
        random: A random generator that follows from the cluster's seed.
        on_exec: If set, it runs the command of each exec probe and hook, and returns the exit
            code. Otherwise ``sleep`` sleeps, and any other command succeeds.
    """

    name: str
    pod: str
    namespace: str
    ip: str
    args: tuple[str, ...]
    env: Mapping[str, str] = field(repr=False)
    files: Files = field(repr=False)
    http: HttpClient = field(repr=False)
    client: Client = field(repr=False)
    random: Random = field(repr=False)
    on_exec: Callable[[Sequence[str]], Awaitable[int]] | None = None
    _write_log: Callable[[str], None] = field(repr=False)
    _listeners: dict[int, network.Listener] = field(repr=False, factory=dict)
    _wall_clock: Callable[[], float] | None = field(default=None, repr=False)
    _sockets: Sockets | None = field(repr=False, default=None)
    _http_server: HttpServer | None = field(repr=False, default=None)
    _freezer: Freezer = field(init=False, repr=False, default=Factory(Freezer))
    _stopping: anyio.Event = field(init=False, repr=False, default=Factory(anyio.Event))
    _scope: anyio.CancelScope = field(init=False, repr=False, default=Factory(anyio.CancelScope))
    _handles_stop: bool = field(init=False, repr=False, default=False)
    _pauses: set[str] = field(init=False, repr=False, factory=set)

    def now(self) -> float:
        """Return the pod's Unix time, which clock faults on the pod or its node change."""
        if self._wall_clock is None:
            raise OSError("this container is not part of a cluster, so it has no clock")
        return self._wall_clock()

    def log(self, *values: object) -> None:
        """Write a line to the container's log, as ``print`` would."""
        self._write_log(" ".join(map(str, values)))

    async def wait_for_stop(self) -> None:
        """Wait for SIGTERM. A program that has called this gets its grace period to return.

        Any other program is cancelled at SIGTERM, and exits with code 143.
        """
        self._handles_stop = True
        await self._stopping.wait()

    @checked
    async def serve(self, app: AsgiApp, port: int = ANY_PORT) -> None:
        """Serve an ASGI app until SIGTERM, then finish the requests in progress and return.

        The app finds this container as ``scope["state"]["container"]``.

        Args:
            app: The ASGI app; its lifespan is run too.
            port: The port to listen on; by default every port on which no other app listens.

        Raises:
            OSError: Another container of the pod listens on that port.
            TypeError: ``app`` is not an ASGI app, or ``port`` is not an integer.
        """
        check_function("an ASGI app", app, "scope", "receive", "send")
        check_port(port)
        state: dict[str, Any] = {"container": self}
        async with lifespan(app, state), anyio.create_task_group() as tasks:
            listener = self._listen(port, plaintext=True)
            assert self._http_server is not None
            server = AsgiServer(app, state, self._http_server, tasks, self.log)
            await self._accept_until_stop(port, listener, server.serve, tasks)
            server.drain()

    @checked
    async def serve_tcp(
        self, handler: Callable[[ByteStream], Awaitable[object]], port: int
    ) -> None:
        """Accept TCP connections until SIGTERM, then wait for their handlers and return.

        Args:
            handler: An ``async def handler(stream)``, which runs in a task for each connection.
                The stream is closed when it returns. What it raises is logged.
            port: The port to listen on; 0 for every port on which nothing else listens.

        Raises:
            OSError: Another container of the pod listens on that port.
        """
        check_function("a connection handler", handler, "stream")
        check_port(port)

        async def handle(stream: network.Stream) -> None:
            try:
                await handler(stream)
            except USER_ERRORS:
                self.log(traceback.format_exc())
            finally:
                stream.close()

        listener = self._listen(port, plaintext=False)
        async with anyio.create_task_group() as tasks:
            await self._accept_until_stop(port, listener, handle, tasks)

    @checked
    async def connect_tcp(self, host: str, port: int) -> ByteStream:
        """Connect to a Service or pod, by name or IP address, and return an anyio byte stream.

        Raises:
            OSError: The name is unknown, the connection is refused, or nothing answers for 127 s.
        """
        check_port(port)
        return await self._network().connect(host, port)

    @checked
    def udp_socket(self, port: int = 0) -> UdpSocket:
        """Open a UDP socket on a port, by default on a free one. Raises OSError if it is in use."""
        check_port(port)
        return UdpSocket(self._network(), port)

    @checked
    def resolve(self, host: str) -> list[str]:
        """Return a name's IP addresses, such as a headless Service's. Raises OSError."""
        return self._network().host.resolve(host)

    def _network(self) -> Sockets:
        if self._sockets is None:
            raise OSError("this container is not part of a cluster, so it has no network")
        return self._sockets

    def _listen(self, port: int, *, plaintext: bool) -> network.Listener:
        sockets = self._network()
        try:
            listener = network.listen(
                sockets.host, port or network.ANY_PORT, ip="::", plaintext=plaintext
            )
        except OSError as error:
            text = f"port {port or 'any'} of pod {self.pod} is in use: choose another"
            raise OSError(error.errno, text) from None
        sockets.add(listener.socket)
        self._listeners[port] = listener
        return listener

    async def _accept_until_stop(
        self,
        port: int,
        listener: network.Listener,
        handle: Callable[[network.Stream], Coroutine[Any, Any, None]],
        tasks: TaskGroup,
    ) -> None:
        async def accept() -> None:
            with suppress(anyio.ClosedResourceError):
                while True:
                    stream = await listener.accept()
                    self._network().add(stream.socket)
                    tasks.start_soon(handle, stream)

        tasks.start_soon(accept)
        try:
            await self.wait_for_stop()
        finally:
            self._listeners.pop(port).close()

    async def run(self, program: Any) -> int:
        """Run the container's program, and return its exit code. The runtime calls this."""
        if sockets := self._sockets:
            local = network.LocalProgram(sockets.host, sockets.add, self._wall_clock)
            network.CURRENT_PROGRAM.set(local)
        try:
            return await self._freezer.run(self._run(program))
        finally:
            if self._sockets is not None:
                self._sockets.close(reset=False)

    async def _run(self, program: Any) -> int:
        with self._scope:
            try:
                running = program(self) if takes(program, 1) else self.serve(program)
                if not inspect.isawaitable(running):
                    raise TypeError(f"{program!r} is not async: define it with `async def`")
                result: Any = await running
            except SystemExit as exiting:
                result = exiting.code
            except Exception:
                self.log(traceback.format_exc())
                return 1
            if isinstance(result, int | None):
                return (result or 0) & 0xFF
            self.log(result)
            return 1
        return TERMINATED

    def signal(self, *, kill: bool) -> None:
        """Deliver SIGTERM, or SIGKILL if ``kill`` is set. The runtime calls this."""
        self._stopping.set()
        if kill or not self._handles_stop:
            self._scope.cancel()
        if kill:
            self._freezer.end()
            if self._sockets is not None:
                self._sockets.close(reset=True)

    def pause(self, paused: bool, cause: str = "pause") -> None:
        """Stop all tasks of the program, or let them continue. The runtime calls this."""
        (self._pauses.add if paused else self._pauses.discard)(cause)
        if self._pauses:
            self._freezer.freeze()
        else:
            self._freezer.thaw()
