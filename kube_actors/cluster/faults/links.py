"""The state of each network link, as a pure function of the active network faults."""

from collections.abc import Iterable

from kube_actors.actor import LinkQuality
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import machine_of, owners
from kube_actors.faults import Corrupt, Delay, Duplicate, LinkFault, Loss, Partition, Reorder


def link_state(active: Iterable[FaultHandle], source: str, target: str) -> tuple[bool, LinkQuality]:
    """Compute the effect of the active network faults on messages from ``source`` to ``target``.

    Returns whether a partition cuts the link, and the link's quality (such as loss and delay).
    """
    sender, receiver = _End(source), _End(target)
    cut, quality = False, LinkQuality()
    for handle in active:
        fault = handle.fault
        if isinstance(fault, Partition):
            cut = cut or _cuts(handle, sender, receiver)
            cut = cut or (not fault.one_way and _cuts(handle, receiver, sender))
        elif isinstance(fault, LinkFault) and (
            (fault.direction != "in" and _leaves(handle, sender, receiver))
            or (fault.direction != "out" and _leaves(handle, receiver, sender))
        ):
            quality = quality.combined(_quality(fault))
    return cut, quality


class _End:
    """One end of a link."""

    def __init__(self, address: str) -> None:
        self._owners = owners(address)
        self._is_client = address.startswith("client/")
        self._has_machine = bool(machine_of(address))

    def within(self, names: Iterable[str]) -> bool:
        return not self._owners.isdisjoint(names)

    def is_rest_for(self, other: "_End") -> bool:
        # A test's own clients observe the machines from outside their network.
        return not (self._is_client and other._has_machine)


def _cuts(handle: FaultHandle, near: _End, far: _End) -> bool:
    groups = handle.groups
    if len(groups) == 1:
        return near.within(groups[0]) and not far.within(groups[0]) and far.is_rest_for(near)
    return any(
        near.within(group) and any(map(far.within, groups[index + 1 :]))
        for index, group in enumerate(groups)
    )


def _leaves(handle: FaultHandle, near: _End, far: _End) -> bool:
    """Test whether a link leads from one of the fault's targets to a peer outside that target."""
    if not (far.within(handle.peers) if handle.peers else far.is_rest_for(near)):
        return False
    return any(near.within((name,)) and not far.within((name,)) for name in handle.targets)


def _quality(fault: LinkFault) -> LinkQuality:
    match fault:
        case Loss():
            return LinkQuality(drop=fault.probability)
        case Delay():
            return LinkQuality(delay_s=(fault.delay_s, fault.delay_s + fault.jitter_s))
        case Reorder():
            return LinkQuality(reorder=fault.probability)
        case Duplicate():
            return LinkQuality(duplicate=fault.probability)
    assert isinstance(fault, Corrupt)
    return LinkQuality(corrupt=fault.probability)
