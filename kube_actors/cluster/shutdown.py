"""Graceful stop: containers get their preStop hooks and stop signals before their nodes end.

A stop that is cancelled, or has no quorum, cannot tell the API that its pods were disrupted. So the
stop is also recorded beside the store, and the next run's kubelets report it.
"""

from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path

import anyio

from kube_actors.actor import ActorError, ActorSystem
from kube_actors.client import StopContainers
from kube_actors.cluster.faults import Machine
from kube_actors.cluster.node import node_system
from kube_actors.node.runtimes import RunsPrograms
from kube_actors.serialization import write_private

_MARGIN_S = 2.0
"""A container whose preStop hook uses up the grace period still gets this long after its signal."""


class ShutdownRecord:
    """The ``machines``, by name, whose last run ended with a stop and not with a crash."""

    def __init__(self) -> None:
        self.machines: frozenset[str] = frozenset()

    @contextmanager
    def kept_in(self, data_dir: Path | None) -> Iterator[None]:
        """Take the record out of a data directory, and put it back when the block ends."""
        if data_dir is None:
            yield
            return
        path, self.machines = data_dir / "shutdown", frozenset()
        with suppress(FileNotFoundError):
            self.machines = frozenset(path.read_text(errors="replace").split())
            path.unlink()
        try:
            yield
        finally:
            # On a full disk the stop counts as a crash, which is no reason to fail it.
            with suppress(OSError):
                write_private(path, "".join(f"{name}\n" for name in sorted(self.machines)).encode())


@asynccontextmanager
async def stopping_containers(
    system: ActorSystem, machines: Iterable[Machine], grace_s: float, *, is_recorded: bool
) -> AsyncIterator[None]:
    """Stop the machines' containers within ``grace_s`` when the block ends, unless cancelled.

    If the stop ``is_recorded`` in a data directory, nodes with only scripted pods are left alone.
    """

    async def stop_all() -> None:
        if busy := [each for each in machines if _needs_notice(each, is_recorded)]:
            async with anyio.create_task_group() as tasks:
                for machine in busy:
                    tasks.start_soon(
                        _stop_node, system, machine.name.removeprefix("node/"), grace_s
                    )

    try:
        yield
    except (Exception, KeyboardInterrupt, SystemExit):
        await stop_all()
        raise
    await stop_all()


def _needs_notice(machine: Machine, is_recorded: bool) -> bool:
    runtime = machine.runtime
    if runtime is None or not runtime.sandboxes():
        return False
    return not is_recorded or runtime.uses_files or isinstance(runtime, RunsPrograms)


async def _stop_node(system: ActorSystem, node: str, grace_s: float) -> None:
    # This address is on the node's own machine, so no partition separates it from the kubelet.
    async with node_system(system, node).client(f"power/{node}/stop") as actor:
        with suppress(ActorError):
            request = StopContainers(float(grace_s))
            await actor.call(f"kubelet/{node}", request, timeout_s=grace_s + _MARGIN_S)
