"""The machines of a cluster, and which machine each actor runs on."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

import attrs

from kube_actors._base.frozen import define
from kube_actors.actor import State, Supervisor, covering
from kube_actors.apiserver.cache import Entry, WatchCache
from kube_actors.cluster.address_rules import NODE_ACTORS
from kube_actors.node import ContainerRuntime, PodFaults
from kube_actors.node.runtimes import VolumeFaults

MASTER_PARTS: Final = ("store", "apiserver", "controllers", "scheduler")
NODE_PARTS: Final = ("kubelet", "proxy")


@define
class Machine:
    """A master or a node.

    Attributes:
        supervisor: The supervisor of its actors while it is up.
        trouble: Why its disk cannot be used, according to the last attempt.
        shut_down: For a node that is up: ends its pods, then calls its argument.
        labels: A node's configured labels.
        uses_cri: Whether it is a node whose pods run in a CRI engine.
        runtime: A node's container runtime while it is up.
        volume_faults: The disk faults of a node's real pods, which outlast its restarts.
        cache: The watch cache of a master's latest API server.
        kubelet_started: Whether a node's kubelet has reported its Node and listed its pods.
        was_shut_down: Whether it is a node whose previous run ended in good order.
        earlier_exits: The states of the containers that ended in that run, by container ID.
        is_simulated: Whether it is a simulated node of a cluster that runs in one process.
        has_own_network: Whether it is a node of the namespace network.
    """

    name: str
    supervisor: Supervisor | None = None
    trouble: str = ""
    shut_down: Callable[[Callable[[], None]], None] | None = None
    labels: Mapping[str, str] = attrs.field(factory=dict)
    uses_cri: bool = False
    runtime: ContainerRuntime | None = None
    pods: PodFaults = attrs.field(factory=PodFaults)
    volume_faults: VolumeFaults | None = None
    cache: WatchCache | None = None
    kubelet_started: bool = False
    is_simulated: bool = False
    has_own_network: bool = False
    was_shut_down: bool = False
    is_removed: bool = False
    earlier_exits: Mapping[str, Mapping[str, Any]] = attrs.field(factory=dict)

    def addresses(self) -> tuple[str, ...]:
        """Return the addresses of this machine's actors, including killed ones.

        The result is empty while the machine is down.
        """
        if self.supervisor is None:
            return ()
        return tuple(child.address for child in self.supervisor.statistics().children)

    def running(self) -> tuple[str, ...]:
        """Return the addresses of the actors that are running on this machine now."""
        if self.supervisor is None:
            return ()
        children = self.supervisor.statistics().children
        return tuple(child.address for child in children if child.state is State.RUNNING)

    def parts(self) -> tuple[str, ...]:
        """Return the addresses of the components that belong on this machine, even if it is
        down.
        """
        kind, _, name = self.name.partition("/")
        return tuple(f"{part}/{name}" for part in (NODE_PARTS if kind == "node" else MASTER_PARTS))


def cached(machines: Mapping[str, Machine], plural: str, group: str = "") -> Iterator[Entry]:
    """Yield the objects of a resource from the most current watch cache, without waiting."""
    caches = [machine.cache for machine in machines.values() if machine.cache is not None]
    if caches:
        yield from max(caches, key=lambda cache: cache.revision).resource(group, plural).entries()


def most_stores_failed(masters: Iterable[Machine]) -> bool:
    """Check whether errors keep most store members down; removed members do not count."""
    members = [machine for machine in masters if not machine.is_removed]
    return sum(bool(machine.trouble) for machine in members) > len(members) // 2


def machine_of(address: str) -> str:
    """Return the name of the machine that an address belongs to; empty if there is none."""
    head, _, rest = address.partition("/")
    first = rest.partition("/")[0]
    if head == "controller":
        return f"master/{rest.rpartition('/')[2]}"
    if head == "master" or head in MASTER_PARTS:
        return f"master/{first}"
    # In one process, the clients belong to the embedder and not to a node.
    return f"node/{first}" if head in NODE_ACTORS and head != "client" else ""


def owners(address: str) -> frozenset[str]:
    """Return all fault target names that cover the actor at ``address``.

    These are the prefixes of the address, the actor's parent or pod, and the machine that it runs
    on.
    """
    names = [*covering(address), machine_of(address)]
    if address.startswith("controller/"):
        names.append(f"controllers/{address.rpartition('/')[2]}")
    elif address.startswith("sandbox/"):  # sandbox/NODE/IP/NAMESPACE/POD
        names.append(f"pod/{address.split('/', 3)[-1]}")
    return frozenset(filter(None, names))
