"""Faults and operations that only the simulations and the lab inject."""

import errno
from collections.abc import Callable, Mapping
from typing import ClassVar

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors._base.links import LinkQuality, Stragglers
from kube_actors.faults.builtin import LinkFault, RandomLinkFault
from kube_actors.faults.catalogue import F, Fault, TargetedFault, about, register
from kube_actors.faults.effect import Effect
from kube_actors.serialization import Malformed


def _register(name: str, *systems: str, lasting: bool = True) -> Callable[[type[F]], type[F]]:
    """Register a fault whose entry names the simulations in place of kinds of target."""
    simulations = tuple(system for system in systems if system != "lab")
    return register(name, "protocol", simulations or systems, systems, lasting=lasting)


@_register("destroy", "raft-sim", "store-sim", "cluster-sim", "lab", lasting=False)
@frozen
class Destroy(TargetedFault):
    """Stop the target for good; the others must recover without it."""

    def effect(self) -> Effect:
        return Effect(down=True)


@_register("crash-in-write", "raft-sim", "lab")
@frozen
class CrashInWrite(TargetedFault):
    """Stop a member during its next write; it stays down until healed."""

    kept: float = field(default=0.5, metadata=about("The share of the write that survives.", 0, 1))
    torn: bool = field(default=False, metadata=about("Leave a partial record at the log's end."))


@_register("hold", "raft-sim", "lab")
@frozen
class Hold(LinkFault):
    """Queue the messages of a link, and deliver them all when healed."""

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(held=True))


@_register("redeliver", "raft-sim", "lab", lasting=False)
@frozen
class Redeliver(TargetedFault):
    """Deliver the latest messages to a member again."""

    count: int = field(metadata=about("The number of messages.", 1, 64))
    message: str = field(
        default="", kw_only=True, metadata=about("Only messages of this kind; all by default.")
    )


@_register("inbox-limit", "raft-sim", "lab")
@frozen
class InboxLimit(TargetedFault):
    """Limit the number of messages that a member's inbox holds."""

    capacity: int = field(metadata=about("The number of messages.", 0, 1000))


@_register("snapshot-loss", "raft-sim", "lab")
@frozen
class SnapshotLoss(Fault):
    """Drop snapshots that are sent between members."""

    probability: float = field(metadata=about("The probability for each snapshot.", 0, 1))

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(snapshot_drop=self.probability))


@_register("corrupt-log", "raft-sim", "lab", lasting=False)
@frozen
class CorruptLog(TargetedFault):
    """Corrupt one record of a member's log; its next restart detects that."""

    position: float = field(default=0.5, metadata=about("0 is the oldest, 1 the newest.", 0, 1))


@_register("corrupt-write", "raft-sim", "lab", lasting=False)
@frozen
class CorruptWrite(TargetedFault):
    """Corrupt the next record that a member writes."""


@_register("corrupt-read", "raft-sim", "lab", lasting=False)
@frozen
class CorruptRead(TargetedFault):
    """Corrupt one record as a member's next restart reads it; the disk stays intact."""


@_register("misdirected-write", "raft-sim", "store-sim", "cluster-sim", "lab")
@frozen
class MisdirectedWrite(TargetedFault):
    """Put a member's next write on top of older records; its next restart detects that."""

    position: float = field(
        default=0.5, metadata=about("For raft-sim: 0 is the oldest, 1 the newest.", 0, 1)
    )


@_register("fsync-failure", "raft-sim", "lab")
@frozen
class FsyncFailure(TargetedFault):
    """Fail a member's next fsync, and lose what it had not synced."""

    def effect(self) -> Effect:
        return Effect(disk_errno=errno.EIO)


@_register("disk-swap", "store-sim")
@frozen
class DiskSwap(TargetedFault):
    """Restart two members with each other's disks, until healed."""


@_register("clock-jump", "raft-sim", "lab", lasting=False)
@frozen
class ClockJump(TargetedFault):
    """Give a member several ticks at once."""

    ticks: int = field(metadata=about("The number of ticks.", 1, 1000))


@_register("clock-stop", "raft-sim", "lab")
@frozen
class ClockStop(TargetedFault):
    """Give a member no ticks; it still handles messages."""

    def effect(self) -> Effect:
        return Effect(clock_rate=1e-6)  # Not 0, so that its timers keep their remaining times.


@_register("transfer-leader", "raft-sim", "store-sim", lasting=False)
@frozen
class TransferLeader(TargetedFault):
    """Ask the leader to transfer its leadership to the target."""


@_register("campaign", "raft-sim", lasting=False)
@frozen
class StartElection(TargetedFault):
    """Make a member start an election at once."""


@_register("forget-leader", "raft-sim", lasting=False)
@frozen
class ForgetLeader(TargetedFault):
    """Make a follower forget its leader, so that it grants votes again."""


@_register("report-unreachable", "raft-sim", lasting=False)
@frozen
class ReportUnreachable(TargetedFault):
    """Report to the leader that a member is unreachable."""


@_register("add-member", "raft-sim", "store-sim", "lab", lasting=False)
@frozen
class AddMember(TargetedFault):
    """Add a spare member to the group."""

    learner: bool = field(default=False, metadata=about("Add it without a vote."))


@_register("promote-member", "raft-sim", "store-sim", "lab", lasting=False)
@frozen
class PromoteMember(TargetedFault):
    """Make a learner a voter."""


@_register("demote-member", "raft-sim", "lab", lasting=False)
@frozen
class DemoteMember(TargetedFault):
    """Make a voter a learner."""


@_register("remove-member", "raft-sim", "store-sim", "lab", lasting=False)
@frozen
class RemoveMember(TargetedFault):
    """Remove a member from the group."""


@_register("replace-member", "raft-sim", lasting=False)
@frozen
class ReplaceMember(TargetedFault):
    """Erase a member's disk, remove the member, and add a spare one."""


@_register("joint-change", "raft-sim", lasting=False)
@frozen
class JointChange(TargetedFault):
    """In one configuration change, remove the targets that vote and add the others."""

    transition: int = field(
        default=0, metadata=about("The value of `kube_actors.raft.Transition`.", 0, 2)
    )


@_register("leave-joint", "raft-sim", lasting=False)
@frozen
class LeaveJoint(Fault):
    """Ask the leader to leave the joint configuration."""


@_register("compact", "store-sim", lasting=False)
@frozen
class Compact(Fault):
    """Compact the store's history."""

    keep: int = field(default=0, metadata=about("The number of revisions to keep.", 0, 1e6))


@_register("defragment", "store-sim", lasting=False)
@frozen
class Defragment(TargetedFault):
    """Make a member replace its log with a snapshot."""


@_register("save-snapshot", "store-sim", lasting=False)
@frozen
class SaveSnapshot(TargetedFault):
    """Save a snapshot from a member, and compare it with the history."""


_ETCD_VERBS = ("add", "remove", "promote", "update", "move-leader", "defrag", "disarm", "snapshot")


@_register("administer", "store-sim", "cluster-sim", lasting=False)
@frozen
class Administer(TargetedFault):
    """Run an administrator's command on a store member, whether or not that is safe."""

    VERBS: ClassVar[Mapping[str, tuple[str, ...]]] = {
        "cli": (*_ETCD_VERBS, "rebuild"),
        "etcd": _ETCD_VERBS,
        "python": ("snapshot", "rebuild"),
    }
    """The commands that each API has."""

    verb: str = field(default="snapshot", metadata=about(f"One of {', '.join(VERBS['cli'])}."))
    api: str = field(default="cli", metadata=about("The entry point: cli, etcd or python."))
    endpoint: int = field(default=1, metadata=about("The member that serves the etcd API.", 1))

    def __attrs_post_init__(self) -> None:
        TargetedFault.__attrs_post_init__(self)
        if self.api not in self.VERBS:
            raise Malformed("api", f"must be one of {', '.join(self.VERBS)}, not {self.api!r}")
        if self.verb not in self.VERBS[self.api]:
            verbs = ", ".join(self.VERBS[self.api])
            raise Malformed("verb", f"must be one of {verbs} for {self.api}, not {self.verb!r}")


@_register("power-loss", "raft-sim", "lab")
@frozen
class PowerLoss(TargetedFault):
    """Stop a member as `kill` does, but let some of its unsynced writes survive."""

    kept: float = field(default=0.5, metadata=about("The share of them that survives.", 0, 1))

    def effect(self) -> Effect:
        return Effect(down=True)


@_register("jitter", "raft-sim", "lab")
@frozen
class Jitter(Fault):
    """Delay every message at random, so that messages overtake each other."""

    delay_s: float = field(metadata=about("The longest delay.", 0, 10))

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(delay_s=(0.0, self.delay_s)))


@_register("residual-delay", "raft-sim", "lab", lasting=False)
@frozen
class ResidualDelay(LinkFault):
    """When the other faults end, delay a link for good; the group must still make progress."""

    delay_s: float = field(metadata=about("Seconds added to each message.", 0, 0.03))

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(delay_s=(self.delay_s, self.delay_s)))


@_register("residual-cut", "raft-sim", "lab", lasting=False)
@frozen
class ResidualCut(LinkFault):
    """When the other faults end, cut a link for good; the group must still make progress."""

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(cut=True))


@_register("residual-latency", "raft-sim", "lab", lasting=False)
@frozen
class ResidualLatency(Fault):
    """When the other faults end, slow every message and write for good."""

    delay_s: float = field(metadata=about("The longest time that one takes.", 0, 0.03))


@_register("operations", "raft-sim", "lab", lasting=False)
@frozen
class Operations(Fault):
    """Set the number of requests that clients make in the run, so that shrinking can lower it."""

    count: int = field(metadata=about("The number of requests.", 0, 100_000))

    def weaker(self) -> Fault | None:
        """Make fewer requests."""
        return Operations(int(self.count * 0.6)) if self.count else None


@_register("client-request", "lab", lasting=False)
@frozen
class ClientRequest(TargetedFault):
    """Let an additional client send one request for a register to each target."""

    function: str = field(metadata=about("read or write."))
    key: int = field(default=0, metadata=about("The register.", 0, 1e6))

    def __attrs_post_init__(self) -> None:
        TargetedFault.__attrs_post_init__(self)
        if self.function not in ("read", "write"):
            raise Malformed("function", f"expected read or write, got {self.function!r}")


@_register("straggler", "raft-sim", "lab")
@frozen
class Straggler(RandomLinkFault):
    """Deliver some messages much later than the rest."""

    delay_s: float = field(metadata=about("The longest delay.", 0, 1e9))
    message: str = field(
        default="", kw_only=True, metadata=about("Only messages of this kind; all by default.")
    )
    duplicate: bool = field(
        default=False, kw_only=True, metadata=about("Deliver them on time as well.")
    )

    def effect(self) -> Effect:
        late = Stragglers(self.probability, self.delay_s, self.message, self.duplicate)
        return Effect(link=LinkQuality(stragglers=(late,)))


@_register("postpone", "lab")
@frozen
class Postpone(LinkFault):
    """Hold back only the messages now in flight; deliver them when healed, even across a cut."""

    message: str = field(
        default="", kw_only=True, metadata=about("Only messages of this kind; all by default.")
    )
    duplicate: bool = field(
        default=False, kw_only=True, metadata=about("Deliver them on time as well.")
    )


@_register("disk-hold", "lab")
@frozen
class DiskHold(TargetedFault):
    """Let no sync of a node finish until healed; a crash meanwhile loses the waiting writes."""


@_register("setup", "lab", lasting=False)
@frozen(kw_only=True)
class RunSetup(Fault):
    """Replace settings for a whole run of the lab; a field that is 0 replaces nothing."""

    nodes: int = field(default=0, metadata=about("The number of nodes.", 0, 64))
    clients: int = field(default=0, metadata=about("The number of clients.", 0, 10_000))
    keys: int = field(default=0, metadata=about("The number of keys.", 0, 1e6))
    duration_s: float = field(default=0.0, metadata=about("The simulated time.", 0, 1e6))
    link_s: float = field(default=0.0, metadata=about("The longest latency of a link.", 0, 1e6))
    disk_s: float = field(default=0.0, metadata=about("The longest time of a sync.", 0, 1e6))
    think_s: float = field(default=0.0, metadata=about("A client's longest pause.", 0, 1e6))
    timeout_s: float = field(default=0.0, metadata=about("A client's timeout.", 0, 1e6))
    reads: float = field(default=0.0, metadata=about("The share of reads.", 0, 1))
    to_leaders: float = field(
        default=0.0, metadata=about("The share of requests for nodes that claim to lead.", 0, 1)
    )
    recovery_s: float = field(
        default=0.0, metadata=about("The time in which the group must serve again.", 0, 1e9)
    )
    salt: int = field(default=0, metadata=about("Gives the seed other random numbers.", 0, 1e9))
    catch_up: bool = field(
        default=False, metadata=about("Every connected replica must catch up after the faults.")
    )
    cas: float = field(default=0.0, metadata=about("The share of compare-and-set.", 0, 1))


@_register("isolate", "cluster-sim")
@frozen
class Isolate(TargetedFault):
    """Cut every link of the target, including those to the simulation's clients."""


@_register("clock-reset", "cluster-sim")
@frozen
class ClockReset(TargetedFault):
    """Power a machine off until healed; it comes back with its clock shifted for good."""

    offset_s: float = field(metadata=about("Seconds ahead; negative for behind.", -3600, 3600))
