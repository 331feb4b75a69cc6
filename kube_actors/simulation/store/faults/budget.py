"""The fault budget: never destroy the last good copy, which correct code could not survive.

A disk may be damaged only if the intact members remain a quorum in every configuration that any
disk would start from.
"""

from collections.abc import Iterable

from kube_actors.raft import ConfigState, Quorum
from kube_actors.simulation.store.group import MemberSlot, StoreGroup


def spares(group: StoreGroup, *places: MemberSlot, gone: Iterable[int] = ()) -> bool:
    """Return True if the group survives without these slots' disks and the members ``gone``."""
    lost = {place.at for place in places}
    whole = [
        place.member
        for place in group.inhabited
        if place.at not in lost and place.disk.is_whole and place.member not in gone
    ]
    return all(Quorum.of(config).is_met(whole) for config in configurations(group))


def configurations(group: StoreGroup) -> list[ConfigState]:
    """List every configuration that a disk knows, from the newest that was surely decided on."""
    founding = ConfigState(tuple(range(1, group.weather.members + 1)))
    found: dict[ConfigState, None] = {}
    for place in group.places.values():
        if place.number:
            began = ConfigState() if place.joining or place.disk.load().member else founding
            found.update(dict.fromkeys(place.disk.configurations(began)))
    return [config for config in found if config.voters]
