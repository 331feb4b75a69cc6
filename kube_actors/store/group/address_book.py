"""Address book of the members, following the newest configuration in the log.

A new member must be reachable before its addition commits, so the addresses follow the log, as Raft
does, and not the applied state.
"""

from kube_actors.actor import Address
from kube_actors.raft import EntryType
from kube_actors.store.group.replica import Replica
from kube_actors.store.state import change_of


class AddressBook:
    """Maps the IDs of the group's members to their actor addresses.

    It knows the addresses registered in the log, and those that handshake messages came from.
    """

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._registered: dict[int, Address] = {}
        self._handshake_sources: dict[int, Address] = {}

    def address(self, member_id: int) -> Address:
        """Return the address of the member with the ID ``member_id``.

        A member that is new or was away does not know the peers that were added or rebuilt since.
        Until its log has them, it uses the address that the peer's handshake came from.
        """
        return (
            self._registered.get(member_id)
            or self._handshake_sources.get(member_id)
            or self._replica.config.address(member_id)
        )

    @property
    def unlisted(self) -> list[Address]:
        """The configured addresses at which this member's log has no member."""
        config = self._replica.config
        listed = {self._replica.actor.address, *self._registered.values()}
        configured = map(config.address, (*range(1, config.members + 1), *config.addresses))
        return [address for address in dict.fromkeys(configured) if address not in listed]

    @property
    def handshake_sources(self) -> tuple[Address, ...]:
        """The addresses that handshake messages from other members came from."""
        return tuple(self._handshake_sources.values())

    def record_source(self, member_id: int, source: Address) -> None:
        """Record the address that a member's handshake message came from."""
        self._handshake_sources[member_id] = source

    def refresh(self) -> None:
        """Reload the addresses from the member list and from unapplied configuration entries."""
        raft, roster = self._replica.raft, self._replica.roster
        entries = raft.log.entries[max(0, self._replica.applied.index - raft.log.offset) :]
        changes = [change_of(entry)[1] for entry in entries if entry.type is EntryType.CONFIG]
        added = [change.info for change in changes if change is not None and change.info]
        members = roster.members().members
        self._registered = {info.id: self._replica.config.address(info.id) for info in members}
        self._registered |= {
            info.id: Address(info.address) for info in (*members, *added) if info.address
        }
