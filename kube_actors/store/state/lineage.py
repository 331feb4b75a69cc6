"""Lineage: which runs of the members have written to a history, to tell when two have diverged.

Restores of one backup, and copies of one data directory, have the same group ID. But each start of
a member has a random run ID, and each write names the run that proposed it. Along one history a
member's runs are only appended, so two states of it list the same runs, or one lists more.
"""

from kube_actors.actor import message

RUNS_KEPT = 64
"""Run IDs that are remembered per member. Nothing is concluded about earlier ones."""


@message("store.runs")
class Runs:
    """The latest run IDs of a member, ascending. A leading 0 means that none was forgotten."""

    member: int
    ids: tuple[int, ...]


Lineage = tuple[Runs, ...]


def have_diverged(one: Lineage, other: Lineage) -> bool:
    """Check for proof that neither history continues the other."""
    if _is_behind(one, other) and _is_behind(other, one):
        return True
    return _has_skipped(one, other) or _has_skipped(other, one)


def descends(later: Lineage, earlier: Lineage) -> bool:
    """Check that ``later`` has the last run of each member in ``earlier``, and has not diverged."""
    known = _by_member(later)
    has_all = all(runs.ids[-1] in known.get(runs.member, ()) for runs in earlier)
    return has_all and not have_diverged(later, earlier)


def share_a_run(one: Lineage, other: Lineage) -> bool:
    """Check whether some run has written to both histories."""
    known = _by_member(one)
    return any(run and run in known.get(runs.member, ()) for runs in other for run in runs.ids)


def _by_member(lineage: Lineage) -> dict[int, tuple[int, ...]]:
    return {runs.member: runs.ids for runs in lineage}


def _is_behind(one: Lineage, other: Lineage) -> bool:
    """Check whether ``other`` has a later run of some member."""
    known = _by_member(one)
    return any(runs.ids[-1] > known.get(runs.member, (0,))[-1] for runs in other)


def _has_skipped(one: Lineage, other: Lineage) -> bool:
    """Check whether ``one`` remembers runs before and after a run of ``other``, but not that."""
    known = _by_member(other)
    return any(
        runs.ids[0] < run < runs.ids[-1] and run not in runs.ids
        for runs in one
        for run in known.get(runs.member, ())
    )
