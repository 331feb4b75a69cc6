"""Fails ``up`` and ``run`` if their store, on a protocol, has violated an invariant."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import anyio
import click

from kube_actors.cli.output import echo
from kube_actors.cluster import Cluster

RECOVERY_S: Final = 30.0
_POLL_S: Final = 0.05


@contextmanager
def judging_store(cluster: Cluster) -> Iterator[None]:
    """Print the store's violations when the block ends, and raise ClickException if it has any.

    An exception of the block takes precedence, but the violations may explain it.
    """
    try:
        yield
    finally:
        violations = cluster.store_violations if cluster.protocol else []
        for each in violations:
            echo(f"kube-actors: {each.invariant}: {each.object}: {each.text}", err=True)
    if violations and cluster.protocol:
        invariants = ", ".join(dict.fromkeys(each.invariant for each in violations))
        raise click.ClickException(f"the store on {cluster.protocol.name} violates {invariants}")


async def wait_for_store(cluster: Cluster) -> None:
    """If most members are down or still starting, heal the faults and let them show what they kept.

    Raises ClickException if they do not come back.
    """
    monitor, protocol = cluster.monitor, cluster.protocol
    if monitor is None or protocol is None:
        return

    def is_judged() -> bool:
        return bool(monitor.violations) or 2 * len(monitor.current) > cluster.config.masters

    if is_judged():
        return
    cluster.faults.heal()
    with anyio.move_on_after(RECOVERY_S):
        while True:
            await anyio.sleep(_POLL_S)
            if is_judged():
                return
    raise click.ClickException(
        f"the store on {protocol.name} did not come back within {RECOVERY_S:g} s of the end of "
        "all faults, so its objects count as lost"
    )
