"""The listening sockets of the userspace proxy, kept in sync with its routing table.

Each frontend is one task with its own cancel scope. A route change affects only new connections. A
frontend removed from the table stops listening at once, while its connections continue until they
end or the drain time is over. A route without backends is not opened, so the kernel refuses its
clients at once, as with kube-proxy.
"""

from collections.abc import Callable
from random import Random

import anyio
from anyio.abc import TaskGroup

from kube_actors.api import with_port
from kube_actors.client import EventRecorder
from kube_actors.proxy.balancer import Balancer
from kube_actors.proxy.forwarding import Forwarding
from kube_actors.proxy.limits import Limits
from kube_actors.proxy.routing import Frontend, Route
from kube_actors.proxy.tcp import serve_tcp
from kube_actors.proxy.udp import serve_udp

Refused = Callable[[Frontend, Route, OSError], None]


def report_bind_failure(
    events: EventRecorder, frontend: Frontend, route: Route, error: OSError
) -> None:
    """Record a warning Event on a Service whose port the proxy could not bind.

    The Service ``default/kubernetes`` is skipped, because only root can bind its port.
    """
    text = (
        f"cannot open {frontend.protocol} {with_port(frontend.address, frontend.port)} "
        f"for service {route.service}: {error.strerror or error}"
    )
    namespace, _, name = route.service.partition("/")
    if route.service != "default/kubernetes":
        about = {"apiVersion": "v1", "kind": "Service", "namespace": namespace, "name": name}
        events.record(about, "Warning", "PortNotOpened", text)


class Frontends:
    """The sockets on which a node's proxy listens, one for each Service address and port.

    Pass the complete routing table to ``apply`` after every change; that call does not block.
    """

    def __init__(
        self,
        tasks: TaskGroup,
        random: Random,
        clock: Callable[[], float],
        refused: Refused,
        limits: Limits,
    ) -> None:
        self._tasks = tasks
        self._random = random
        self._clock = clock
        self._refused = refused
        self._limits = limits
        self._routes: dict[Frontend, Route] = {}
        self._scopes: dict[Frontend, anyio.CancelScope] = {}
        self._failed: dict[Frontend, None] = {}
        self._failure = anyio.Event()

    @property
    def bound(self) -> tuple[Frontend, ...]:
        """The Service addresses that the proxy has bound or is binding; failed ones are omitted."""
        return tuple(f for f in self._scopes if f not in self._failed)

    def apply(self, routes: dict[Frontend, Route]) -> None:
        """Make the listening sockets match the routing table ``routes``.

        Sockets are opened for new Service addresses and closed for removed ones. The others stay
        open and use their new backends.
        """
        self._routes = routes = {f: route for f, route in routes.items() if route.backends}
        for frontend in [f for f in self._scopes if f not in routes]:
            self._scopes.pop(frontend).cancel()
            self._failed.pop(frontend, None)
        for frontend in routes:
            if frontend not in self._scopes:
                scope = self._scopes[frontend] = anyio.CancelScope()
                self._tasks.start_soon(self._run, frontend, scope)

    async def wait_for_failure(self) -> None:
        """Return once a frontend has failed to bind, and has not been retried since."""
        while not self._failed:
            self._failure = anyio.Event()
            await self._failure.wait()

    def retry_failed(self) -> None:
        """Retry the frontends that failed to bind, e.g. because the port was in use."""
        for frontend in list(self._failed):
            del self._failed[frontend]
            self._scopes.pop(frontend, None)
        self.apply(self._routes)

    async def _run(self, frontend: Frontend, scope: anyio.CancelScope) -> None:
        def route() -> Route | None:
            return self._routes.get(frontend)

        def report(error: OSError | None) -> None:
            known = self._routes.get(frontend)
            # A frontend that was removed and re-added has a new task with its own outcome.
            current = self._scopes.get(frontend) is scope
            if error is not None and known is not None and current:
                self._failed[frontend] = None
                self._failure.set()
                self._refused(frontend, known, error)

        if frontend.protocol == "SCTP":
            report(OSError('SCTP is supported only between pods, with the network "namespaces"'))
            return
        forwarding = Forwarding(route, Balancer(self._random), self._clock, self._limits)
        if frontend.protocol == "UDP":
            with scope:
                report(await serve_udp(frontend, forwarding))
            return
        async with anyio.create_task_group() as connections:
            with scope:
                report(await serve_tcp(frontend, forwarding, connections))
            connections.cancel_scope.deadline = anyio.current_time() + self._limits.drain_s
