"""Reads the verbs in which earlier releases wrote schedules, as faults of the catalogue.

Most verbs have become the generator's pattern of the same name, which builds their fault.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import permutations
from typing import TYPE_CHECKING, Any, Final

from kube_actors import faults
from kube_actors._compat.schedules import CatalogueFault, Fault, VerbRule, parse_lines
from kube_actors.faults import Entry, Schedule

if TYPE_CHECKING:
    from kube_actors.selftest.harness import Pattern
    from kube_actors.selftest.raft import SwarmConfig

__all__ = ["READERS", "RULES", "parse_lines"]

_NONE, _ONE, _TWO, _MANY = (0, 0), (1, 1), (2, 2), (1, 8)


def _raft(
    text: str, targets: tuple[int, int], window: bool | None, *, most: float = 0, link: bool = False
) -> VerbRule:
    return VerbRule(text, targets, window, (0, most), link)


_NETWORK: Final = {
    "partition": VerbRule("cut the link between two targets", _TWO, True),
    "isolate": VerbRule("cut all links of a target", _ONE, True),
    "cut": VerbRule("cut the link from the first target to the second, one way", _TWO, True),
    "delay": VerbRule("delay messages on a link by up to amount seconds", _TWO, True, (0, 10)),
    "drop": VerbRule("drop messages on a link with probability amount", _TWO, True, (0, 1)),
    "duplicate": VerbRule("duplicate them with probability amount", _TWO, True, (0, 1)),
    "reorder": VerbRule("reorder them with probability amount", _TWO, True, (0, 1)),
    "corrupt": VerbRule("flip a bit of them with probability amount", _TWO, True, (0, 1)),
}
_PROCESS: Final = {
    "kill": VerbRule("power off the target until until_s", _ONE, True),
    "crash": VerbRule("crash the target; its supervisor restarts it", _ONE, False),
    "pause": VerbRule("freeze the target like SIGSTOP", _ONE, True),
}
_DISK: Final = {
    "disk-slow": VerbRule("each write of a member takes amount seconds", _ONE, True, (0, 10)),
    "disk-full": VerbRule("a member's writes fail for lack of space", _ONE, True),
    "disk-fail": VerbRule("a member's disk fails from its next write on", _ONE, True),
    "disk-rot": VerbRule("restart a member with a corrupt log; rebuilt at until_s", _ONE, True),
    "disk-misdirected": VerbRule(
        "a member's next write lands on older records; rebuilt at until_s", _ONE, True
    ),
    "disk-lost": VerbRule("restart a member with an empty disk; rebuilt at until_s", _ONE, True),
}
_PERMANENT: Final = {"dead": VerbRule("power off the target for good", _ONE, False)}
_STORE: Final = {
    **_NETWORK,
    "isolate": VerbRule("cut a member's links to the others; clients still reach it", _ONE, True),
    "lossy-clients": VerbRule(
        "drop messages between clients and members with probability amount", _NONE, True, (0, 1)
    ),
    **_PROCESS,
    "power-cut": VerbRule("power off every member until until_s", _NONE, True),
    **_DISK,
    "disk-swapped": VerbRule("restart two members with each other's disks", _TWO, True),
    "compact": VerbRule("compact all but the last amount revisions", _NONE, False, (0, 1e6)),
    "move-leader": VerbRule("transfer the leadership to a member", _ONE, False),
    "defragment": VerbRule("have a member replace its log by a snapshot", _ONE, False),
    "save": VerbRule("save a snapshot from a member, and check it", _ONE, False),
    "add": VerbRule("add a member in an empty slot", _ONE, False),
    "add-learner": VerbRule("add a learner in an empty slot", _ONE, False),
    "promote": VerbRule("make a learner a voter", _ONE, False),
    "remove": VerbRule("remove a member for good", _ONE, False),
    **_PERMANENT,
}
_CLUSTER: Final = {
    **_PROCESS,
    **_NETWORK,
    **_DISK,
    "clock-ahead": VerbRule(
        "a machine is without power until until_s, then its clock is amount s further ahead",
        (1, 1),
        True,
        (0, 3600),
    ),
    "clock-behind": VerbRule("the same, further behind", (1, 1), True, (0, 3600)),
    "clock-drift": VerbRule(
        "a machine's clock runs at amount times the speed", (1, 1), True, (0.5, 2.0)
    ),
    **_PERMANENT,
}
_RAFT: Final = {
    "partition": _raft("cut all links between the targets and the rest", _MANY, None),
    "cut-inward": _raft("cut the links to the targets", _MANY, None),
    "cut-outward": _raft("cut the links from the targets", _MANY, None),
    "isolate-leader": _raft("cut all links of the current leader", _NONE, None),
    "mute-leader": _raft("cut the links from the current leader", _NONE, None),
    "clog-leader": _raft(
        "delay messages to the current leader by amount seconds", _NONE, None, most=10
    ),
    "cut": _raft("one link is cut in one direction", _ONE, None, link=True),
    "hold": _raft("a link keeps everything, then delivers it at once", _ONE, None, link=True),
    "clog": _raft("a link is late by amount seconds", _ONE, None, most=10, link=True),
    "lose": _raft("each message is lost with probability amount", _NONE, None, most=1),
    "reorder": _raft("messages are late by up to amount seconds", _NONE, None, most=10),
    "replay": _raft("the last amount messages to it come again", _ONE, False, most=64),
    "full": _raft("its inbox takes amount messages", _ONE, None, most=1000),
    "lose-snapshots": _raft("snapshots are lost with probability amount", _NONE, None, most=1),
    "crash": _raft("it stops, amount of its unsynced writes survive", _ONE, None, most=1),
    "crash-writing": _raft("it stops in its next write, between two parts", _ONE, None, most=1),
    "pause": _raft("it stands still, its inbox fills", _ONE, None),
    "torn": _raft("it stops, and its last write is there in part", _ONE, None, most=1),
    "rot": _raft("a frame at amount (0 to 1) of its log is damaged", _ONE, False, most=1),
    "rot-on-write": _raft("its next frame is damaged as it is written", _ONE, False),
    "rot-on-read": _raft("its next start reads a damaged frame, once", _ONE, False),
    "misdirected": _raft("its next frame lands at amount (0 to 1) of its log", _ONE, False, most=1),
    "slow-disk": _raft("its writes are late by amount seconds", _ONE, None, most=10),
    "io-error": _raft("its next write fails; it stops until then", _ONE, None),
    "no-space": _raft("its writes fail until then", _ONE, None),
    "fsync-failure": _raft("its next flush fails and loses what was unsynced", _ONE, None),
    "clock-step": _raft("its clock jumps ahead by amount ticks", _ONE, False, most=1000),
    "clock-back": _raft("its clock stands still, having been set back", _ONE, None),
    "drift": _raft("its clock runs at amount times the speed", _ONE, None, most=10),
    "transfer": _raft("the leader is asked to hand over to it", _ONE, False),
    "campaign": _raft("it campaigns at once", _ONE, False),
    "forget": _raft("it forgets its leader", _ONE, False),
    "unreachable": _raft("report it to the leader as unreachable", _ONE, False),
    "add": _raft("a spare member is added as a voter", _ONE, False),
    "add-learner": _raft("a spare member is added as a learner", _ONE, False),
    "promote": _raft("it is made a voter", _ONE, False),
    "demote": _raft("it is made a learner", _ONE, False),
    "remove": _raft("it is removed", _ONE, False),
    "joint": _raft(
        "each target that votes is removed, each other is added, at once", _MANY, False, most=2
    ),
    "leave-joint": _raft("the joint configuration is left", _NONE, False),
    "lose-disk": _raft("it loses its disk and is replaced by a spare member", _ONE, False),
    "dead": _raft("when the other faults stop, it goes and never comes back", _ONE, False),
    "dead-leader": _raft("when the other faults stop, the leader stops for good", _NONE, False),
    "slow-link": _raft(
        "from then on, a link is late by amount seconds", _ONE, False, most=0.03, link=True
    ),
    "deaf": _raft("from then on, a link is cut", _ONE, False, link=True),
    "slow-network": _raft(
        "from then on, messages and writes take up to amount seconds", _NONE, False, most=0.03
    ),
    "operations": _raft("how many requests clients make", _NONE, False, most=100000),
}
RULES: Final = {"raft": _RAFT, "store": _STORE, "cluster": _CLUSTER}
"""The verbs of each simulation."""


class _DestroyActors(faults.Destroy):
    """The verb ``dead``, which unlike ``destroy`` may name actors."""

    names_actors = True


def _checked(
    schedule: Schedule, simulation: str, targets: Collection[str], end_s: float
) -> Iterator[Fault]:
    schedule.check(RULES[simulation], targets, end_s=end_s, catalogue=lambda fault: None)
    yield from schedule.faults


def _read(schedule: Iterable[Fault], patterns: "Mapping[str, Pattern]") -> Iterator[Entry]:
    for old in schedule:
        if isinstance(old, CatalogueFault):
            yield old.entry
        elif old.verb == "dead":
            yield Entry.at(old.at_s, _DestroyActors(old.targets))
        else:
            yield Entry.at(old.at_s, patterns[old.verb].build(old.targets, old.amount), old.until_s)


def _read_store(schedule: Schedule, swarm: Any) -> list[Entry]:
    from kube_actors.selftest.store.faults import PATTERNS

    return list(_read(_checked(schedule, "store", swarm.addresses, swarm.faults_s), PATTERNS))


def _read_cluster(schedule: Schedule, shape: Any) -> list[Entry]:
    from kube_actors.selftest.cluster.faults import PATTERNS, one_drift_at_a_time

    checked = _checked(schedule, "cluster", shape.targets, shape.faults_s)
    return one_drift_at_a_time(_read(checked, PATTERNS))


def _read_raft(schedule: Schedule, swarm: "SwarmConfig") -> list[Entry]:
    links = (f"{source}>{target}" for source, target in permutations(swarm.every_id, 2))
    checked = _checked(schedule, "raft", [*map(str, swarm.every_id), *links], swarm.faults_s)
    found = (f.entry if isinstance(f, CatalogueFault) else _raft_fault(f, swarm) for f in checked)
    return list(filter(None, found))


def _raft_fault(old: Fault, swarm: "SwarmConfig") -> Entry | None:
    """Read one verb; return None if it has no effect."""
    from kube_actors.selftest.raft.faults import LEADER, PATTERNS, stores

    members = [int(end) for target in old.targets for end in target.split(">")]
    if old.verb == "operations":
        return Entry.at(old.at_s, faults.Operations(int(old.amount)))
    if old.verb in ("dead", "dead-leader"):
        return Entry.at(swarm.faults_s, faults.Destroy(stores(*members) if members else LEADER))
    if old.verb == "slow-network":
        return Entry.at(old.at_s, faults.ResidualLatency(old.amount))
    if old.verb in ("deaf", "slow-link"):
        source, target = map(stores, members)
        cut = faults.ResidualCut(source, peers=target, direction="out")
        delay = faults.ResidualDelay(source, old.amount, peers=target, direction="out")
        return Entry.at(old.at_s, cut if old.verb == "deaf" else delay)
    if old.verb in ("replay", "clock-step") and old.amount < 1:
        return None
    fault = PATTERNS[old.verb].fault(members, old.amount, swarm)
    return Entry.at(old.at_s, fault, old.until_s) if fault else None


READERS: Final = {"raft": _read_raft, "store": _read_store, "cluster": _read_cluster}
"""For each simulation, the function that validates and replaces the verbs of a schedule."""
