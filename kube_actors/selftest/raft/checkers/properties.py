"""The invariants of a Raft group, each with its name and one sentence."""

from collections.abc import Collection
from typing import Final

from kube_actors._base.invariants import InvariantViolation, Violation
from kube_actors.raft import MAJORITY, ConfigState, QuorumSystem

INVARIANTS: Final[dict[str, str]] = {
    "election safety": "at most one member ever leads a term",
    "elected by a quorum": "a leader has the durable votes of a quorum of voters, not of learners",
    "leader append-only": "a leader never removes or replaces an entry of its own log",
    "log matching": "two logs with an entry of one index and term agree on it and on all before",
    "leader completeness": "a leader's log has every entry chosen in an earlier term",
    "state machine safety": "every member applies the same entries in the same order",
    "a chosen entry stays": "what was committed at an index is never committed otherwise",
    "durable on a quorum": "what a leader commits is on the disks of a quorum, of both if joint",
    "monotone term": "a member's term never goes back, also over a restart",
    "one vote per term": "a member votes once in a term, also over a restart",
    "monotone commit": "a member's commit index never goes back while it runs",
    "applied ≤ commit ≤ last": "nothing is applied before it is committed, or committed unseen",
    "persist before send": "no message promises what its sender's disk does not hold",
    "restart from the disk": "a member restarts with exactly what was durable",
    "one change at a time": "a leader has at most one configuration that is not committed",
    "linearizable read": "a read sees everything that was chosen before it began",
    "applied at home": "a member is given to apply only what its own disk holds",
    "the log says who belongs": "a member counts by the newest configuration in its log",
    "snapshot names its configuration": "a snapshot names who belonged at its index",
    "a leader has a quorum": "under check-quorum a leader unheard for an election timeout is gone",
    "force is asked for": "only the target of its leader's TimeoutNow forces an election",
    "snapshot is committed": "a snapshot stands only for chosen entries",
    "snapshot equals replay": "a snapshot at an index equals the replay up to it",
    "in-flight limits": "a leader has no more appends under way than configured",
    "session applied once": "a repeated request has its effect once and gets the same answer",
    "acknowledged write": "a write that was acknowledged is in the log",
    "linearizable history": "what clients saw is explained by the order of the log and real time",
    "one state": "members that applied the same index hold the same registers",
    "liveness": "once faults stop, but for a minority, everything makes progress within a time",
    "bounded terms": "with pre-vote, terms do not grow once a leader can live",
    "crash": "nothing raises what it does not announce",
}


def violated(invariant: str, text: str) -> InvariantViolation:
    """Return the error that a checker raises; the scenario adds the time and the active faults."""
    assert invariant in INVARIANTS, invariant
    return InvariantViolation(Violation(invariant, text))


def agree(
    membership: ConfigState,
    members: Collection[int],
    system: QuorumSystem = MAJORITY,
    *,
    election: bool = False,
) -> bool:
    """Return True if ``members`` are a commit quorum, or with ``election`` an election quorum.

    A joint configuration also needs a quorum of its outgoing voters. This is implemented again
    here, because the checker must not rely on the code that it checks.
    """
    if not system.is_majority:
        weights = {
            member: system.weights[member - 1] if system.weights else 1
            for member in membership.voters
        }
        present_weight = sum(weight for member, weight in weights.items() if member in members)
        needed = system.election if election else system.commit
        return present_weight >= needed if needed else 2 * present_weight > sum(weights.values())
    for voters in (membership.voters, membership.voters_outgoing):
        if voters and 2 * sum([member in members for member in voters]) <= len(voters):
            return False
    return True
