"""Startup readiness: wait for the cluster, and report what is still missing.

Ready means that the store has a leader, every API server is serving and every node is Ready. The
wait fails early if a majority of the store's disks is unusable or a component keeps crashing.

More than 16 nodes start in waves. Python's heap fragments, so memory that is used at peak
concurrency is never returned.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from math import ceil, inf

import anyio
import orjson
from attrs import evolve

from kube_actors.actor import ActorEnded, ActorError
from kube_actors.actor.loop import growing
from kube_actors.api import Object, StatusError
from kube_actors.client import STORED, Client
from kube_actors.client.admin_api import MasterState, NodeState
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.data_layout import LOST_MAJORITY, describe_lost_majority
from kube_actors.cluster.faults import Faults, cached, most_stores_failed
from kube_actors.cluster.health.health import Health
from kube_actors.cluster.load_balancer import ApiLoadBalancer

READY_POLL_S = 0.02
_LIST_S = 1.0
_TURNS = 10
CRASHES_MAX = 4
_NEEDED = frozenset(("master", "apiserver", "node", "kubelet"))
WAVE_MIN, WAVES_MAX = 16, 8
_WAVE_TURNS = 32
"""Approximate number of event loop iterations that a node needs to register."""


class NotReady(TimeoutError):
    """The cluster did not come up in time; the message says what was missing."""


def start_in_batches(starts: Sequence[Callable[[], None]]) -> Iterator[None]:
    """Start the nodes in batches, one batch per iteration.

    A registering node briefly needs twice its steady-state memory. If all register at once, the
    heap stays fragmented for good.
    """
    size = max(WAVE_MIN, ceil(len(starts) / WAVES_MAX))
    for first in range(0, len(starts), size):
        for start in starts[first : first + size]:
            start()
        yield


async def wait_ready(
    config: ClusterConfig,
    client: Client,
    health: Health,
    faults: Faults,
    load_balancer: ApiLoadBalancer,
    waves: Iterator[None],
    *,
    timeout_s: float,
    engine: bool,
    hint: str = "",
) -> None:
    """Wait until the store has a leader, all API servers are serving and all nodes are Ready.

    ``waves`` is an iterator whose steps each start a batch of nodes; it is run once the masters are
    serving. ``engine`` is True for an external store. Raises NotReady after ``timeout_s`` seconds,
    or at once if the store cannot be opened. Time during which this process is starved of CPU does
    not count. ``hint`` is a possible cause of a timeout.
    """
    missing, of_nodes = "the store has no leader", "the nodes have not been read yet"
    with anyio.move_on_after(timeout_s) as patience, growing():
        while missing:
            began_s, deadline_s, patience.deadline = anyio.current_time(), patience.deadline, inf
            await anyio.sleep(READY_POLL_S)
            late_s = anyio.current_time() - began_s - READY_POLL_S
            # The checks below take several loop iterations, each as delayed as this one.
            patience.deadline = deadline_s + (_TURNS * late_s if late_s > READY_POLL_S else 0)
            missing = await _masters_missing(config, health, load_balancer, engine)
            if not missing:
                # Time may run out while they are read again.
                missing = of_nodes
                await _start_all(waves, patience)
                missing = of_nodes = await _nodes_missing(config, client, faults)
            _check_disks(faults)
            if missing:
                _check_crashes(config, faults)
        return
    causes = (*faults.troubles, *_describe(faults.crash_loops(1)), *filter(None, [hint]))
    if config.data_dir and not (engine or health.leader):
        causes += (LOST_MAJORITY,)
    raise NotReady("; ".join((f"not ready after {timeout_s:g} s: {missing}", *causes)))


async def _start_all(waves: Iterator[None], patience: anyio.CancelScope) -> None:
    """Start the remaining nodes. This is work and not waiting, so the timeout is paused."""
    left_s, patience.deadline = patience.deadline - anyio.current_time(), inf
    for _ in waves:
        for _ in range(_WAVE_TURNS):
            await anyio.lowlevel.checkpoint()
    patience.deadline = anyio.current_time() + left_s


def _check_disks(faults: Faults) -> None:
    if most_stores_failed(
        one for one in faults.machines.values() if one.name.startswith("master/")
    ):
        raise NotReady(f"the store cannot be opened: {describe_lost_majority(faults.troubles)}")


def _check_crashes(config: ClusterConfig, faults: Faults) -> None:
    """Raise NotReady if a part that readiness needs crashes again and again."""
    loops = faults.crash_loops(CRASHES_MAX)
    parts = [address.partition("/")[0] for address in loops]
    if parts.count("store") > config.masters // 2 or not _NEEDED.isdisjoint(parts):
        raise NotReady(f"the cluster cannot start: {'; '.join(_describe(loops))}")


def _describe(crashes: dict[str, str]) -> list[str]:
    return [f"{address} crashed with {error}" for address, error in list(crashes.items())[:3]]


async def _masters_missing(
    config: ClusterConfig, health: Health, load_balancer: ApiLoadBalancer, engine: bool
) -> str:
    await health.refresh()
    if not health.leader:
        if engine and not any(health.members.values()):
            return f"the store's engine does not answer: {health.failure}"
        return "the store has no leader"
    serving = load_balancer.masters()
    if len(serving) < config.masters:
        return f"{len(serving)} of {config.masters} apiservers are serving"
    return ""


async def _nodes_missing(config: ClusterConfig, client: Client, faults: Faults) -> str:
    nodes: dict[str, NodeState] = {}
    # Watch instead of list: a decoded list adds a quarter to the nodes' memory use.
    watch = client.watch("nodes", resource_version="0", initial_events=True, accept=STORED)
    try:
        async with watch:
            while (event := await anext(watch)).type != "BOOKMARK":
                node = orjson.loads(event.object)
                nodes[node["metadata"]["name"]] = node_state(node, faults.is_up)
    except (StatusError, ActorError, StopAsyncIteration) as error:
        return f"the nodes cannot be read: {error}"
    ready = {name for name, node in nodes.items() if node.ready}
    waiting = [spec.name for spec in config.nodes if spec.name not in ready]
    if not waiting:
        return ""
    first = nodes.get(waiting[0])
    why = first.why if first is not None else "it has not registered yet"
    return f"nodes not Ready: {', '.join(waiting[:5])} ({waiting[0]}: {why})"


def master_states(faults: Faults, serving: Collection[int]) -> dict[str, MasterState]:
    """Return each master's state; ``serving`` lists those whose API servers respond."""
    return {
        name: MasterState(
            up=faults.is_up(name),
            actors=machine.running(),
            trouble=machine.trouble,
            serves=int(name.removeprefix("master/")) in serving,
        )
        for name, machine in faults.machines.items()
        if name.startswith("master/")
    }


async def node_states(
    client: Client, faults: Faults, is_up: Callable[[str], bool]
) -> dict[str, NodeState]:
    """Return each Node's state; ``is_up`` reports whether ``node/NAME`` is running.

    The list may be stale: if no API server responds, it is the last one that was cached.
    """
    nodes: Iterable[Object] = (entry.decode() for entry in cached(faults.machines, "nodes"))
    try:
        with anyio.move_on_after(_LIST_S):
            nodes = (await client.list("nodes", resource_version="0")).get("items") or ()
    except ActorEnded:
        raise  # The cluster has stopped, and has no state to report.
    except StatusError, ActorError:
        pass
    return {node["metadata"]["name"]: node_state(node, is_up) for node in nodes}


def with_outdated_nodes(
    nodes: dict[str, NodeState], faults: Faults, restored_at: int
) -> dict[str, NodeState]:
    """Mark the nodes that have not renewed their Lease since the revision ``restored_at``.

    After a restore, a kubelet renews its Lease only once it has listed its pods again.
    """
    outdated = {
        entry.name
        for entry in cached(faults.machines, "leases", "coordination.k8s.io")
        if entry.namespace == "kube-node-lease" and entry.revision < restored_at
    }
    return {name: evolve(node, outdated=name in outdated) for name, node in nodes.items()}


def node_state(node: Object, is_up: Callable[[str], bool]) -> NodeState:
    """Return the state of one Node object."""
    conditions = (node.get("status") or {}).get("conditions") or ()
    condition = next((c for c in conditions if c["type"] == "Ready"), {"status": "Unknown"})
    return NodeState(
        ready=condition["status"] == "True",
        up=is_up(f"node/{node['metadata']['name']}"),
        unschedulable=bool((node.get("spec") or {}).get("unschedulable")),
        why=""
        if condition["status"] == "True"
        else condition.get("message", "it has not reported yet"),
    )
