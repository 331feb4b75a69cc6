"""The checks of ``chaos run``, by the name that their findings have. The manual lists them."""

from collections.abc import Mapping
from typing import Final

CHECKS: Final[Mapping[str, str]] = {
    "start": (
        "Within `--recover`, all workloads other than Jobs are ready, the API accepts writes, and "
        "requests succeed. All this must hold for 10 s. With `--max-outage` or `--max-errors`, no "
        "Job has failed for good."
    ),
    "recovery": (
        "The same as for `start` holds after the faults, and so do your `--expect` checks. "
        "Rollouts finish; they get more time while they make progress. A restarted program stays "
        "up for 50 s; a later crash is not seen. Each test of `--suite` that passed before the "
        "faults passes again."
    ),
    "upgrade": (
        "Helm or `apply` succeeds. With `--upgrade-from`, no new Job fails for good and, unless "
        "you set a limit on requests, no Service goes down before its pods are replaced."
    ),
    "lost-writes": "With `--client` or `--requests`, every pod has every acknowledged write.",
    "duplicate-writes": "No pod has an acknowledged write more than once.",
    "invented-values": "No read returns a test value that was never written.",
    "unchecked-writes": (
        "Some write is acknowledged, the final reads succeed, and their results stop changing."
    ),
    "stale-reads": "No value is stale for longer than `--max-stale`.",
    "vanished-reads": "With `--max-stale`, no value vanishes.",
    "consistency": (
        "The history of a client file's operations, or the history that the pods log, is valid."
    ),
    "unchecked-history": "The checker decides that history, and the history proves something.",
    "linearizability": "The history that the pods log is linearizable.",
    "max-outage": "No outage is longer than `--max-outage`.",
    "max-errors": "No Service has more failed requests in one run than `--max-errors` allows.",
    "max-drain": "No pod blocks a drain for longer than `--max-drain`.",
    "always": "Your `--always` checks hold after every change.",
    "property": (
        "No `always` that a pod asserts is false. A `sometimes` that never held is a warning."
    ),
}
