"""Messages of etcd's Cluster API: listing and changing the group's membership.

The response is ``Members``, as of the requested change. Any member accepts a change, which is
committed like any write. Semantics follow etcd's
(https://etcd.io/docs/v3.5/op-guide/runtime-configuration/). Member IDs are never reused.
"""

from kube_actors.actor import ActorError, Unreachable, message


@message("store.member_info")
class MemberInfo:
    """Description of one member. ``name`` and the URLs are empty until they are set.

    ``address`` is its actor address; empty means ``store/ID``.
    """

    id: int
    name: str = ""
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()
    learner: bool = False
    address: str = ""


@message("store.members")
class Members:
    """All members of the group, sorted by ID."""

    members: tuple[MemberInfo, ...]


@message("store.list_members")
class ListMembers:
    """List the group's members. The read is linearizable unless ``serializable`` is set."""

    serializable: bool = False


@message("store.add_member")
class AddMember:
    """Add a member under the next unused ID, which is the highest in the ``Members`` response.

    A learner receives the log but does not vote until it is promoted. ``address`` is the member's
    actor address, if not ``store/ID``.
    """

    name: str = ""
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()
    learner: bool = False
    address: str = ""


@message("store.remove_member")
class RemoveMember:
    """A request to remove a member permanently. The member exits once it learns of its removal."""

    id: int


@message("store.retire_member")
class RetireMember:
    """Remove a member's ID so that the member can be rebuilt under a new one.

    With ``dry_run`` the leader only checks that this is safe now.
    """

    id: int
    dry_run: bool = False


@message("store.rebuilding")
class Rebuilding(Unreachable):
    """The member serves nothing, because it waits for the group to give it a new ID."""

    def __str__(self) -> str:
        return f"{self.address} is waiting to be rebuilt"


@message("store.update_member")
class UpdateMember:
    """Update a member's name and URLs. Empty fields are left unchanged."""

    id: int
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()
    name: str = ""


@message("store.promote_member")
class PromoteMember:
    """Promote a learner to a voter. Fails with ``LearnerNotReady`` while it lags behind."""

    id: int


@message("store.move_leader")
class MoveLeader:
    """Transfer leadership to the voter ``target``. The response is ``MemberStatus``, once done."""

    target: int


@message("store.member_started")
class MemberStartedBefore:
    """Legacy form of ``MemberStarted`` that carries no disk ID. It is found in older logs."""

    member: int


@message("store.member_incarnation")
class MemberStarted:
    """Register which disk a member runs on, so that a replaced disk is detected.

    ``incarnation`` is the disk's random ID. Any other incarnation under that member ID is rejected
    afterwards. Only members propose this, once per start. The response is ``Members``; it fails
    with ``MemberRestarted``, ``MemberRemoved`` or ``MemberNotFound``.
    """

    member: int
    incarnation: int


@message("store.member_restarted")
class MemberRestarted(ActorError):
    """The member ran on a different disk before, so it has lost its earlier votes and log."""

    id: int

    def __str__(self) -> str:
        return f"member {self.id} was started before with a different disk"


@message("store.member_removed")
class MemberRemoved(ActorError):
    """The member with this ID was removed from the group."""

    id: int

    def __str__(self) -> str:
        return f"member {self.id} was removed from its group"


@message("store.member_not_found")
class MemberNotFound(ActorError):
    """The group has no member with this ID."""

    id: int

    def __str__(self) -> str:
        return f"the group has no member {self.id}"


@message("store.learner_not_ready")
class LearnerNotReady(ActorError):
    """The learner cannot vote yet; ``text`` says how far behind it is."""

    id: int
    text: str

    def __str__(self) -> str:
        return self.text


@message("store.not_leader")
class NotLeader(ActorError):
    """Only the leader can do this; ``leader`` is its number, 0 if none is known."""

    leader: int

    def __str__(self) -> str:
        return f"only the leader can do this: {self.leader or 'nobody'} leads"


@message("store.membership_refused")
class MembershipRefused(ActorError):
    """The change would endanger the group; ``text`` says how. Nothing was changed."""

    text: str
