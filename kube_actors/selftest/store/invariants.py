"""The invariants of the store, each with its name and one sentence."""

from typing import Final

from kube_actors.selftest.harness.administrator import ADMINISTRATION_INVARIANTS

INVARIANTS: Final[dict[str, str]] = {
    "history-whole": "Revisions follow one another, and every member has the same.",
    "write-kept": "What was acknowledged stands in the history at the revision that was said.",
    "write-once": "A write happens at most once, and one that was refused never does.",
    "answers-right": (
        "What a transaction or a read answers is what the keys were at the revision that it names."
    ),
    "answers-fresh": (
        "No response is older than one that completed before its request, unless asked for."
    ),
    "registers-linearizable": "What clients wrote and read is what one register would have done.",
    "watch-complete": (
        "A watch delivers every change of its keys once, in the order of revisions, without a gap."
    ),
    "compaction-honest": (
        "Only requested compactions are reported, and no compacted revision is served."
    ),
    "lease-kept": "A lease that is kept alive does not end before its time.",
    "lease-ends": "A lease that is not renewed expires, with its keys, in bounded time.",
    "members-equal": "Members at one revision have one hash.",
    "damage-refused": (
        "A member whose log was damaged or lost votes for nobody and acknowledges nothing under its"
        " old number."
    ),
    "files-faithful": "Real files give back what was synced, wherever their segments end.",
    "store-heals": "When the faults stop, every member serves a fresh write and a fresh read.",
    **ADMINISTRATION_INVARIANTS,
    "time-passes": "What happens at one moment comes to an end.",
    "crash": "No part of a run raises an unexpected exception.",
}
"""Every invariant by name."""
