"""Two-phase commit, as specified by Gray and Lamport in "Consensus on Transaction Commit".

A state is (managers, decision, votes). ``managers`` holds the state of each resource manager.
``decision`` is the transaction manager's, and stands for its Commit or Abort message too. ``votes``
tells for each resource manager how far its Prepared message has got. Messages stay receivable for
ever, which also covers their loss and duplication.
"""

from collections.abc import Hashable, Iterator
from typing import Any

from kube_actors.lab.models.model import Model

State = tuple[tuple[str, ...], str, tuple[str, ...]]


def consistent(state: State) -> str | None:
    """Check that no two resource managers reach different decisions."""
    managers = state[0]
    if "committed" in managers and "aborted" in managers:
        return f"the resource managers are {', '.join(managers)}"
    return None


def all_commit(state: State) -> bool:
    """Check whether every resource manager has committed."""
    managers = state[0]
    return managers.count("committed") == len(managers)


def all_abort(state: State) -> bool:
    """Check whether every resource manager has aborted."""
    managers = state[0]
    return managers.count("aborted") == len(managers)


class TwoPhaseCommit(Model):
    """A transaction manager and ``nodes`` resource managers."""

    fields = ("managers", "decision", "votes")
    invariants = (consistent,)
    sometimes = (all_commit, all_abort)

    def initial(self) -> State:
        """Return the initial state, in which every resource manager is working."""
        return ("working",) * self.nodes, "undecided", ("none",) * self.nodes

    def steps(self, state: State) -> Iterator[tuple[Any, State]]:
        """Yield the steps of the transaction manager, then those of each resource manager."""
        managers, decision, votes = state
        if decision == "undecided":
            if self.may_commit(votes):
                yield "commit", (managers, "committed", votes)
            yield "abort", (managers, "aborted", votes)
        for index, manager in enumerate(managers):
            if decision == "undecided" and votes[index] == "sent":
                counted = (*votes[:index], "counted", *votes[index + 1 :])
                yield ("count-vote", index + 1), (managers, decision, counted)
            if manager == "working":
                before = managers[:index]
                after = managers[index + 1 :]
                sent = (*votes[:index], "sent", *votes[index + 1 :])
                yield ("prepare", index + 1), ((*before, "prepared", *after), decision, sent)
                yield ("give-up", index + 1), ((*before, "aborted", *after), decision, votes)
            if decision != "undecided" and manager != decision:
                decided = (*managers[:index], decision, *managers[index + 1 :])
                yield ("learn", index + 1), (decided, decision, votes)

    def may_commit(self, votes: tuple[str, ...]) -> bool:
        """Check whether the transaction manager has counted every vote."""
        return votes.count("counted") == self.nodes

    def representative(self, state: State) -> Hashable:
        """Return a key that is equal for states that differ only in the managers' numbering."""
        managers, decision, votes = state
        return decision, *sorted(zip(managers, votes, strict=True))


class CommitsOnMajority(TwoPhaseCommit):
    """A deliberately broken two-phase commit, which commits once a majority has prepared."""

    def may_commit(self, votes: tuple[str, ...]) -> bool:
        """Check whether the transaction manager has counted the votes of a majority."""
        return 2 * votes.count("counted") > self.nodes
