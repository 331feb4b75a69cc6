"""The administrator of a simulated group: requests membership changes and replaces members.

A change is requested only if its result has a quorum of intact disks. A member with a lost disk is
removed; a spare is added as a learner and then promoted.
"""

from collections.abc import Callable, Mapping

from kube_actors import faults
from kube_actors.raft import (
    LEAVE_JOINT,
    ChangeType,
    ConfigChange,
    ConfigState,
    InvalidChange,
    MemberChange,
    ProposalDropped,
    TransferRejected,
    Transition,
    changed,
)
from kube_actors.simulation.raft.budget import Budget
from kube_actors.simulation.raft.checkers import agree
from kube_actors.simulation.raft.member import SimulatedMember


class Administrator:
    """Changes a group's membership. ``replacing`` maps lost members to spares (0: none left)."""

    def __init__(
        self,
        members: Mapping[int, SimulatedMember],
        budget: Budget,
        start: Callable[[SimulatedMember], None],
        settle: Callable[[SimulatedMember], None],
    ) -> None:
        self.members = members
        self.budget = budget
        self.start = start
        self.settle = settle
        self.replacing: dict[int, int] = {}
        self.leaves_joint = False

    def leader(self) -> SimulatedMember | None:
        """Return the leader of the newest term that is up and not paused, if any."""
        found: SimulatedMember | None = None
        for member in self.members.values():
            raft = member.raft
            leads = raft is not None and raft.is_leader and not member.paused
            if leads and (found is None or member.state.term > found.state.term):
                found = member
        return found

    def change(self, change: ConfigChange) -> bool:
        """Propose a change if the budget allows it; return True if the leader accepted it."""
        member = self.leader()
        if member is None or member.raft is None:
            return False
        try:
            if not self._may(changed(member.raft.config_state, change)):
                membership = changed(member.raft.config_state, change).voters
                self.budget.withhold(
                    f"voters do not become {membership}: too few of them are intact"
                )
                return False
            for item in change.changes:
                other = self.members[item.member]
                if item.type is not ChangeType.REMOVE and not other.started:
                    self.start(other)
            member.raft.propose_change(change)
        except (ProposalDropped, InvalidChange):
            return False
        self.settle(member)
        return True

    def _may(self, membership: ConfigState) -> bool:
        lost = self.budget.lost
        rest = [m for m in self.members if m not in lost]
        return agree(membership, rest)

    def ask(self, fault: faults.Fault, targets: tuple[int, ...]) -> None:
        """Propose the membership change that a fault of the schedule names."""
        removes = isinstance(fault, faults.RemoveMember)
        if any(target in self.budget.lost for target in targets) and not removes:
            self.budget.withhold(
                f"no {fault.name} of {', '.join(map(str, targets))}: a disk among them is lost"
            )
            return
        if isinstance(fault, faults.LeaveJoint):
            self.change(LEAVE_JOINT)
            return
        if not isinstance(fault, faults.JointChange):
            learns = isinstance(fault, faults.DemoteMember) or getattr(fault, "learner", False)
            kind = ChangeType.ADD_LEARNER if learns else ChangeType.ADD_VOTER
            kind = ChangeType.REMOVE if removes else kind
            self.change(ConfigChange((MemberChange(kind, targets[0]),)))
            return
        leader = self.leader()
        if leader is None or leader.raft is None:
            return
        voters = leader.raft.config_state.voters
        changes = tuple(
            MemberChange(ChangeType.REMOVE if m in voters else ChangeType.ADD_VOTER, m)
            for m in targets
        )
        self.change(ConfigChange(changes, Transition(fault.transition)))

    def transfer(self, target: int) -> None:
        """Ask the leader to hand over."""
        member = self.leader()
        if member is not None and member.raft is not None:
            try:
                member.raft.transfer_leadership(target)
            except TransferRejected:
                return
            self.settle(member)

    # -- replacing -----------------------------------------------------------------------

    def replace(self, lost: int) -> None:
        """Begin to replace a member that will never come back."""
        used = self.replacing.values()
        spare = [m.id for m in self.members.values() if not m.started and m.id not in used]
        self.replacing.setdefault(lost, spare[0] if spare else 0)

    def work(self) -> bool:
        """Take the next step of the pending replacements; return True if none is left."""
        leader = self.leader()
        if leader is None or leader.raft is None:
            return False
        membership = leader.raft.config_state
        if membership.voters_outgoing:
            if self.leaves_joint and not membership.auto_leave:
                self.change(LEAVE_JOINT)
            return False
        for lost, spare in self.replacing.items():
            if lost in (*membership.voters, *membership.learners):
                self._one(ChangeType.REMOVE, lost)
                return False
            if spare and spare not in self.budget.lost and spare not in membership.voters:
                learns = spare in membership.learners
                self._one(ChangeType.ADD_VOTER if learns else ChangeType.ADD_LEARNER, spare)
                return False
        return True

    def _one(self, kind: ChangeType, member: int) -> None:
        self.change(ConfigChange((MemberChange(kind, member),)))
