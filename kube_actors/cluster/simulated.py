"""The defaults and the API endpoint of a ``Cluster`` that is created on virtual time.

A deterministic run has no real sockets, processes, wall clock or entropy. There, a cluster's
default arguments avoid them, and its seed derives from the run's seed.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from itertools import count
from random import Random
from typing import TYPE_CHECKING, Final, Protocol, cast

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor import Clock
from kube_actors.cluster.config.nodes import Isolation, NodeSpec, RuntimeName
from kube_actors.cluster.config.validators import InvalidConfig

if TYPE_CHECKING:
    from kube_actors.apiserver.http import AsgiApp
    from kube_actors.simulation.network import Host

EPOCH_S: Final = 1_767_225_600.0
"""The wall time at which a run begins: 2026-01-01T00:00:00Z."""


class _Default(str):
    """A string that marks an argument's default value, to distinguish it from an explicit one."""

    __slots__ = ()


DEFAULT_RUNTIME: Final = cast(RuntimeName, _Default("process"))
DEFAULT_LISTEN: Final[str] = _Default("127.0.0.1:0")


class Embedder(Protocol):
    """The simulated machine of a run's own code: its localhost, and its host in each cluster."""

    loopback: "Host"
    hosts: "list[Callable[[], Host]]"


_RUN: Final[ContextVar[tuple[int, Iterator[int], Embedder | None] | None]] = ContextVar(
    "run", default=None
)


@contextmanager
def simulating(seed: int, embedder: Embedder | None = None) -> Iterator[None]:
    """Make clusters that are created inside this block default to deterministic simulation.

    This applies to the current task and its children. The clusters' seeds derive from ``seed``.
    """
    token = _RUN.set((seed, count(), embedder))
    try:
        yield
    finally:
        _RUN.reset(token)


@contextmanager
def serving_embedder(app: "AsgiApp", host: "Callable[[], Host]", tasks: TaskGroup) -> Iterator[str]:
    """Let the run's ordinary clients reach a cluster, and yield its API's URL; "" in real time.

    The API speaks plain HTTP, because OpenSSL reads the machine's clock and entropy.
    """
    if (run := _RUN.get()) is None or (embedder := run[2]) is None:
        yield ""
        return
    from kube_actors.apiserver import http
    from kube_actors.simulation.network import Stream, listen

    listener = listen(embedder.loopback, 0, plaintext=True)

    async def serve(stream: Stream) -> None:
        socket = stream.socket
        endpoint = http.Endpoint(scheme="https", client=socket.peer, server=socket.local)
        await http.serve_connection(app, stream, endpoint=endpoint)

    async def accept() -> None:
        with suppress(anyio.ClosedResourceError):
            while True:
                tasks.start_soon(serve, await listener.accept())

    assert listener.socket.local
    tasks.start_soon(accept)
    embedder.hosts.append(host)
    try:
        yield f"http://127.0.0.1:{listener.socket.local[1]}"
    finally:
        embedder.hosts.remove(host)
        listener.close()


def is_simulating() -> bool:
    """Check whether the current task runs inside ``simulating``."""
    return _RUN.get() is not None


def default_runtime() -> RuntimeName:
    """Return the default container runtime: "simulated" on virtual time, otherwise "process"."""
    return "process" if _RUN.get() is None else "simulated"


def check_node_defaults(nodes: object, runtime: RuntimeName, isolation: Isolation) -> None:
    """Raise InvalidConfig if a ``NodeSpec`` contradicts the given ``runtime`` or ``isolation``."""
    if not isinstance(nodes, list | tuple):
        return
    given: dict[str, str] = {"runtime": runtime} if runtime is not DEFAULT_RUNTIME else {}
    given |= {"isolation": isolation} if isolation != "required" else {}
    for name, value in given.items():
        for own in {getattr(spec, name, value) for spec in nodes} - {value}:
            raise InvalidConfig(
                f"{name}={value!r} applies only if nodes is a number, and a NodeSpec has {own!r}: "
                f"write NodeSpec({name}={value!r})"
            )


def resolve_defaults(
    nodes: int | Sequence[NodeSpec],
    runtime: RuntimeName,
    listen: str | None,
    seed: int | None,
    clock: Clock | None,
) -> tuple[RuntimeName, str | None, int | None, Clock | None]:
    """Fill in the defaults of a cluster's runtime, listen address, seed and clock, and return them.

    The defaults differ inside a simulation on virtual time.

    Raises:
        InvalidConfig: Real pods or a socket were requested on virtual time.
    """
    runtime = default_runtime() if runtime is DEFAULT_RUNTIME else runtime
    if (run := _RUN.get()) is None:
        return runtime, str(listen) if listen is DEFAULT_LISTEN else listen, seed, clock
    specs = nodes if isinstance(nodes, list | tuple) else ()
    for each in (runtime, *(spec.runtime for spec in specs if isinstance(spec, NodeSpec))):
        if each != "simulated":
            raise InvalidConfig(
                f'the runtime {each!r} cannot run on virtual time: use runtime="simulated", '
                "also in each NodeSpec, or run in real time"
            )
    if listen is not None and listen is not DEFAULT_LISTEN:
        raise InvalidConfig(
            f"a cluster on virtual time has no socket and cannot listen on {listen}: leave out "
            "listen and use cluster.client or cluster.kubeconfig, or run in real time"
        )
    if seed is None:
        # Two clusters of one run must not have the same UIDs and keys.
        number = next(run[1])
        seed = Random(f"{run[0]}/cluster/{number}").getrandbits(63) if number else run[0]
    if clock is None:
        clock = Clock(EPOCH_S + anyio.current_time())
    return runtime, None, seed, clock
