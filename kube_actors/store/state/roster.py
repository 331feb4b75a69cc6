"""Replicated member list (roster): IDs, names, URLs and addresses.

Raft owns the voter set; the roster holds the members' metadata. A configuration entry carries the
roster change as its context, so both change atomically, and a member restored from a snapshot knows
as much as one that replayed the log. IDs are never reused: an ID up to ``highest`` that is not a
member was removed.
"""

from collections.abc import Iterable

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Frame, MalformedMessage, decode, encode, message
from kube_actors.raft import ConfigState, Entry, decode_config
from kube_actors.store.messages import (
    MemberInfo,
    MemberNotFound,
    MemberRemoved,
    MemberRestarted,
    Members,
    MembershipRefused,
    UpdateMember,
)


@message("store.roster_change")
class RosterChange:
    """The member metadata that is attached to a Raft configuration entry, as its context.

    ``highest`` is the highest member ID ever assigned. ``info`` describes the member that the entry
    adds, if any.
    """

    highest: int
    info: MemberInfo | None = None


@frozen
class FrozenRoster:
    """An immutable snapshot of the group's member list.

    ``group`` distinguishes this group from restored copies; it is 0 if the group was never
    restored. ``started`` pairs each started member's ID with the random ID of its disk.
    """

    group: int = 0
    highest: int = 0
    started: tuple[tuple[int, int], ...] = ()
    infos: tuple[MemberInfo, ...] = field(default=(), repr=False)


def all_members(config: ConfigState) -> tuple[int, ...]:
    """Return all members of a configuration, in order, whether they vote or not."""
    groups = (config.voters, config.voters_outgoing, config.learners, config.learners_next)
    return tuple(sorted({member for group in groups for member in group}))


def encode_change(change: RosterChange) -> bytes:
    """Encode member metadata so that it can be attached to a Raft configuration entry."""
    return encode(change).header


def change_of(entry: Entry) -> tuple[ConfigState, RosterChange | None]:
    """Decode a configuration entry into the Raft configuration and its member metadata.

    An entry that leaves a joint configuration has no metadata.
    """
    config, context = decode_config(entry.data)
    if not context:
        return config, None
    change = decode(Frame(context))
    if not isinstance(change, RosterChange):
        raise MalformedMessage(f"entry {entry.index} holds a {type(change).__name__}")
    return config, change


class Roster:
    """The applied Raft configuration and its members' metadata."""

    def __init__(self) -> None:
        self.config = ConfigState()
        self.group = 0
        self._highest = 0
        self._infos: dict[int, MemberInfo] = {}
        self.started: dict[int, int] = {}
        """Incarnations of the members that have started; 0 if registered without one."""

    def found(self, config: ConfigState) -> None:
        """Set the initial configuration."""
        self.config = config

    @property
    def identity(self) -> int:
        """The Raft group's ID, which changes on a restore from backup; -1 if not yet known."""
        return self.group if self.config.voters else -1

    @property
    def highest(self) -> int:
        """The highest member ID ever assigned."""
        return max((self._highest, *all_members(self.config)))

    def __contains__(self, member: int) -> bool:
        return member in all_members(self.config)

    def was_removed(self, member: int) -> bool:
        """Check whether this ID belonged to a member that has been removed."""
        return 0 < member <= self.highest and member not in self

    def info(self, member: int) -> MemberInfo:
        """Return a member's metadata. Raises MemberNotFound."""
        if member not in self:
            raise MemberNotFound(member)
        info = self._infos.get(member) or MemberInfo(member)
        learner = member in (*self.config.learners, *self.config.learners_next)
        return MemberInfo(
            member, info.name, info.peer_urls, info.client_urls, learner, info.address
        )

    @property
    def to_promote(self) -> tuple[int, ...]:
        """Return the IDs of the learners that are to be promoted automatically once caught up.

        These members were requested as voters, but every new member starts as a learner.
        """
        learners = (*self.config.learners, *self.config.learners_next)
        return tuple(
            learner
            for learner in learners
            if learner in self._infos and not self._infos[learner].learner
        )

    def members(self) -> Members:
        """Return all members, sorted by ID."""
        return Members(tuple(self.info(member) for member in all_members(self.config)))

    def apply(self, entry: Entry) -> None:
        """Apply a committed configuration entry."""
        highest = self.highest
        self.config, change = change_of(entry)
        if change is not None:
            self._highest = max(highest, change.highest)
            if change.info is not None:
                self._infos[change.info.id] = change.info
        members = all_members(self.config)
        self._infos = {member: info for member, info in self._infos.items() if member in members}
        self.started = {
            member: incarnation for member, incarnation in self.started.items() if member in members
        }

    def check_name(self, request: UpdateMember) -> None:
        """Raise MembershipRefused if an update would give a member the name of another.

        ``update`` cannot check this, because it must replay older logs with the same result.
        """
        holders = [info.id for info in self._infos.values() if info.name == request.name]
        if request.name and holders and request.id not in holders:
            raise MembershipRefused(f"member {holders[0]} is called {request.name!r} already")

    def update(self, request: UpdateMember) -> Members:
        """Update a member's name and URLs. Raises MemberNotFound."""
        info = self.info(request.id)
        self._infos[request.id] = MemberInfo(
            request.id,
            request.name or info.name,
            request.peer_urls or info.peer_urls,
            request.client_urls or info.client_urls,
            learner=request.id in self._infos and self._infos[request.id].learner,
            address=info.address,
        )
        return self.members()

    def start(self, member: int, incarnation: int) -> Members:
        """Record the random ID of a member's disk (its incarnation), and return all members.

        Raises MemberRestarted if another disk is already recorded for the member. Also raises
        MemberNotFound, MemberRemoved.
        """
        if self.was_removed(member):
            raise MemberRemoved(member)
        if member not in self:
            raise MemberNotFound(member)
        recorded = self.started.get(member, 0)
        if recorded not in (0, incarnation):
            raise MemberRestarted(member)
        self.started[member] = incarnation
        return self.members()

    def freeze(self) -> FrozenRoster:
        """Return an immutable copy of the member list, for a snapshot.

        The Raft configuration is not included, because it is stored in the snapshot's metadata.
        """
        infos: Iterable[tuple[int, MemberInfo]] = sorted(self._infos.items())
        sorted_infos = tuple(info for _, info in infos)
        started = tuple(sorted(self.started.items()))
        return FrozenRoster(self.group, self.highest, started, sorted_infos)

    @classmethod
    def restore(cls, frozen: FrozenRoster) -> "Roster":
        """Rebuild the member list from a snapshot.

        The Raft configuration is not restored here, because it is stored in the snapshot's
        metadata.
        """
        self = cls()
        self.group = frozen.group
        self._highest = frozen.highest
        self.started = dict(frozen.started)
        self._infos = {info.id: info for info in frozen.infos}
        return self
