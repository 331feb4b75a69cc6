"""The checks of ``chaos run``, by the name that their findings have. The manual lists them."""

from collections.abc import Mapping
from typing import Final

CHECKS: Final[Mapping[str, str]] = {
    "start": (
        "Within `--recover`, all workloads other than Jobs are ready, the API accepts writes, and "
        "requests succeed. All this must hold for 10 s. No Job fails for good without a fault, "
        "and no CronJob lacks a ConfigMap or a Secret. With real pods, `helm install --wait` ends."
    ),
    "reachable": (
        "Before any fault, each Service answers at every endpoint and serves some page, each "
        "Ingress leads to a port of a Service, and the NetworkPolicies admit some client."
    ),
    "suite": "Each test of `--suite` passes before the faults.",
    "crash": "No server exits without a fault, once the application has started.",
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
    "rollback": "The rollback after `--upgrade-from` passes the same checks as the upgrade.",
    "lost-claim": (
        "No upgrade or rollback deletes a PersistentVolumeClaim that a pod could write to, or "
        "leaves it unmounted. A StatefulSet may lose replicas."
    ),
    "lost-writes": "With `--client` or `--requests`, every pod has every acknowledged write.",
    "duplicate-writes": "No read has a written value more than once.",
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
    "outage": (
        "Without a limit on requests, no Service has an outage of over a second that its replicas "
        "could have avoided."
    ),
    "blocked-drain": "Without `--max-drain`, no PodDisruptionBudget refuses every eviction.",
    "max-outage": "No outage is longer than `--max-outage`.",
    "max-errors": "No Service has more failed requests in one run than `--max-errors` allows.",
    "max-drain": "No pod blocks a drain for longer than `--max-drain`.",
    "always": "Your `--always` checks hold after every change.",
    "property": "No `always` that a pod asserts is false.",
}
