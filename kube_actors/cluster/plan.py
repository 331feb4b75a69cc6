"""The validated arguments of ``Cluster``: all that its runs are made from."""

import os
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor import (
    Child,
    Clock,
    MemoryNetwork,
)
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.disks import StoreDisks
from kube_actors.cluster.master import Engine
from kube_actors.cluster.node import kwok_child
from kube_actors.node.images import PythonImage
from kube_actors.store import Disk, bump_to_clock, decode_saved, disks_from_snapshot

if TYPE_CHECKING:
    from kube_actors.consensus import OrderSource, Protocol
    from kube_actors.node.runtimes.programs import Program


@frozen(kw_only=True, eq=False)
class ClusterPlan:
    """A cluster's settings, and the parts that the user has supplied.

    Attributes:
        seed: That of ``config``, or else a random one.
        programs: The images that simulated nodes run.
        kwok: The actor that plays ``stages``.
        order: How the members of a store on a ``protocol`` learn the order of its writes.
        keeps_store: False if the user supplies the store or its disks.
        api_settings: Values for fields of ``ApiServerConfig``, in place of those of a cluster.
    """

    config: ClusterConfig
    seed: int
    programs: "Mapping[str, Program | PythonImage]"
    network: MemoryNetwork | None
    clock: Clock | None
    ready_timeout_s: float
    kwok: Child | None
    protocol: "Protocol | None"
    order: "OrderSource"
    engine: Engine | None
    disks: StoreDisks
    keeps_store: bool
    api_settings: Mapping[str, Any] = attrs.field(factory=dict)

    @property
    def is_durable(self) -> bool:
        """True if another cluster may follow on the same store."""
        return self.config.data_dir is not None or self.engine is not None


class StoreChoice(NamedTuple):
    """The arguments of ``Cluster`` that replace its store, or fill it."""

    protocol: object
    engine: Engine | None
    disk: Callable[[int], Disk] | None
    snapshot: bytes | None


def plan_cluster(
    config: ClusterConfig,
    programs: "Mapping[str, Program | PythonImage]",
    store: StoreChoice,
    network: MemoryNetwork | None,
    clock: Clock | None,
    ready_timeout_s: float,
    stages: Any,
) -> ClusterPlan:
    """Combine the arguments of ``Cluster``. Raises InvalidConfig if two of them conflict."""
    protocol, engine, disk, snapshot = store
    if engine is not None and config.raft is not None:
        raise InvalidConfig("raft configures the embedded store: omit it or engine")
    if engine is not None and protocol is not None:
        raise InvalidConfig("a protocol runs under the embedded store: omit it or engine")
    if engine is not None and disk is not None:
        raise InvalidConfig("disk holds the embedded store: omit it or engine")
    chosen: tuple[Protocol | None, OrderSource] = (None, "apply")
    if protocol is not None:
        from kube_actors.cluster.custom_consensus import choose_protocol

        chosen = choose_protocol(protocol, config)
    seed = int.from_bytes(os.urandom(8)) if config.seed is None else config.seed
    others = (config.data_dir, disk, engine)
    restored = _restore(snapshot, config.masters, seed, clock, others=others)
    return ClusterPlan(
        config=config,
        seed=seed,
        programs=programs,
        network=network,
        clock=clock,
        ready_timeout_s=ready_timeout_s,
        kwok=kwok_child(stages, config.addresses("apiserver"), config.timings) if stages else None,
        protocol=chosen[0],
        order=chosen[1],
        engine=engine,
        disks=StoreDisks(config.data_dir, disk, restored),
        keeps_store=engine is None and disk is None,
    )


def _restore(
    snapshot: bytes | None,
    masters: int,
    seed: int,
    clock: Clock | None,
    *,
    others: Sequence[object],
) -> dict[int, Disk]:
    """Return the store members' disks, restored from a snapshot if there is one.

    ``others`` are the arguments that would keep the store elsewhere than in memory.
    """
    if snapshot is None:
        return {}
    if any(each is not None for each in others):
        raise InvalidConfig(
            "snapshot cannot be combined with data_dir, disk or engine: a snapshot is restored "
            "into memory"
        )
    saved = decode_saved(snapshot)
    bump = bump_to_clock(saved, (clock or Clock.of_machine()).epoch_s)
    # Two clusters from one snapshot are two groups; one seed makes the same twice.
    return {**disks_from_snapshot(saved, masters, token=str(seed), bump_revision=bump)}
