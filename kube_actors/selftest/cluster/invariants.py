"""The invariants of a cluster, each with its name and one sentence."""

from typing import Final

from kube_actors.selftest.harness.administrator import ADMINISTRATION_INVARIANTS

INVARIANTS: Final[dict[str, str]] = {
    "pod-bound-once": "A pod that has been given to a node is never given to another one.",
    "rollout-availability": (
        "A rollout takes no available pod away when that leaves fewer than replicas less"
        " maxUnavailable."
    ),
    "rollout-surge": "A rollout asks for no more pods than replicas and maxSurge together.",
    "job-parallelism": (
        "A Job never has more pods that run than its parallelism, nor than are still to succeed."
    ),
    "node-not-overcommitted": "The pods bound to a node ask for no more than it has.",
    "required-rules-kept": (
        "A pod is bound to no node that its required rules exclude, or those of the pods there."
    ),
    "quota-kept": "Nothing is made that exceeds what a quota of its namespace allows.",
    "service-address-unique": "No two Services have one cluster address.",
    "acknowledged-write-kept": "What a server acknowledged stands in the store's history.",
    "applied-field-kept": (
        "An applied field keeps its value until its manager changes it or another forces."
    ),
    "watch-complete": (
        "A watch delivers every change of its resource once, in the order of revisions, without"
        " a gap."
    ),
    "store-history-whole": "Revisions follow one another, and every member has the same.",
    "store-members-equal": "Members at one revision have one hash.",
    "steps-bounded": (
        "A request that touches very many keys keeps no member from everything else: it is carried"
        " out in steps."
    ),
    "registers-linearizable": "What clients wrote and read is what one register would have done.",
    "read-only-without-majority": (
        "Without a majority reads are served and writes are refused with 503 at once."
    ),
    "damage-refused": (
        "A member that met damage on its disk serves nothing until it has been rebuilt."
    ),
    "lease-exclusive": (
        "A lease of a leader changes hands only when it was given back, or the old leader must"
        " have stopped, however the clocks of machines run."
    ),
    "components-within-rights": (
        "No component asks the API for anything that its own account may not do."
    ),
    "dependents-go": "When an owner is gone, its dependents go.",
    "kinds-go-empty": "A custom kind goes after its last object, and none is made without it.",
    "blocks-exclusive": "A block of pods' addresses is one node's at a time.",
    "devices-exclusive": "A device is one claim's at a time, and stays a pod's while that runs.",
    "claims-stay": "A claim that is deleted stays until the pods that used it are gone.",
    "dependents-stay": "The garbage collector takes nothing whose owner lives.",
    "controllers-converge": "When the faults stop, every controller reaches what was asked.",
    "store-heals": "When the faults stop, the store serves a fresh write and a fresh read.",
    **ADMINISTRATION_INVARIANTS,
    "time-passes": "What happens at one moment comes to an end.",
    "expectation": "What a test expects of its own part comes true when the faults stop.",
    "crash": "No part of a run raises an unexpected exception.",
}
"""Every invariant by name."""
