"""The state of a network link, as a pure function of the active network faults."""

from collections.abc import Iterable
from typing import Protocol

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors._base.links import HEALTHY, LinkQuality
from kube_actors.faults.builtin import LinkFault, Partition
from kube_actors.faults.catalogue import Fault


class Resolved(Protocol):
    """An active fault, with the names that its ``targets`` and ``peers`` matched."""

    fault: Fault
    groups: tuple[tuple[str, ...], ...]
    peers: tuple[str, ...]


@frozen
class LinkEnd:
    """One end of a link.

    Attributes:
        names: Every target name that covers it, such as its address and its machine.
        is_client: True for a test's own client, which faults reach only if they name it.
        on_machine: True if it runs on a machine of the system under test.
    """

    names: frozenset[str]
    is_client: bool
    on_machine: bool

    def within(self, names: Iterable[str]) -> bool:
        """Test whether one of the target names covers this end."""
        return not self.names.isdisjoint(names)

    def is_default_peer_of(self, other: "LinkEnd") -> bool:
        """Test whether a fault of ``other`` that names no peers reaches this end."""
        return not (self.is_client and other.on_machine)


def link_between(
    active: Iterable[Resolved], sender: LinkEnd, receiver: LinkEnd
) -> tuple[bool, LinkQuality]:
    """Return whether a partition cuts a link, and its quality (such as loss and delay)."""
    quality = HEALTHY
    for resolved in active:
        if covers(resolved, sender, receiver) and (link := resolved.fault.effect().link):
            quality = quality.combined(link)
    return quality.cut, evolve(quality, cut=False) if quality.cut else quality


def covers(active: Resolved, sender: LinkEnd, receiver: LinkEnd) -> bool:
    """Test whether a partition or link fault applies to what ``sender`` sends to ``receiver``."""
    fault = active.fault
    if isinstance(fault, Partition):
        return _cuts(active, sender, receiver) or (
            not fault.one_way and _cuts(active, receiver, sender)
        )
    return isinstance(fault, LinkFault) and (
        (fault.direction != "in" and _goes_from_target_to_peer(active, sender, receiver))
        or (fault.direction != "out" and _goes_from_target_to_peer(active, receiver, sender))
    )


def _cuts(partition: Resolved, near: LinkEnd, far: LinkEnd) -> bool:
    groups = partition.groups
    if len(groups) == 1:
        return near.within(groups[0]) and not far.within(groups[0]) and far.is_default_peer_of(near)
    return any(
        near.within(group) and any(map(far.within, groups[index + 1 :]))
        for index, group in enumerate(groups)
    )


def _goes_from_target_to_peer(fault: Resolved, near: LinkEnd, far: LinkEnd) -> bool:
    """Test whether a link leads from one of the fault's targets to a peer outside that target."""
    if not (far.within(fault.peers) if fault.peers else far.is_default_peer_of(near)):
        return False
    targets = (name for group in fault.groups for name in group)
    return any(name in near.names and name not in far.names for name in targets)
