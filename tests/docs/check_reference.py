"""Generates docs/checks.md from the tables of checks and exemptions of both bug finders."""

import re
from collections.abc import Iterable

from kube_actors.chaos.judge import exemptions as chaos_exemptions
from kube_actors.chaos.judge.checks import CHECKS
from kube_actors.operators import INVARIANTS
from kube_actors.operators.judge import exemptions as operator_exemptions
from kube_actors.operators.suite.judge import STILL_FINDINGS
from tests.docs.markdown import escaped, generated_note

_EXAMPLES = {
    "expect": "No run creates the ConfigMap that you expect.",
    "suite": "The error of a status update is dropped, so a finished Job is never reported.",
    "permissions": "The operator creates Secrets, and its role lacks that rule.",
    "flaky-test": "A test waits for a Job, and then reads the owner's status without waiting.",
    "always": "An object that you require is missing for a moment.",
    "final-state": "After a crash, a handler runs again and creates a second backup.",
    "race": "Two handlers write `status.phase`, and either may be the last.",
    "path-independence": "A CPU request that is removed from the spec stays in the Deployment.",
    "drift": (
        "The operator does not watch its Services, so a deleted Service returns only at the next "
        "start."
    ),
    "no-loss": (
        "A stale view makes the operator delete a new Database's data. Creating the data again "
        "would hide the loss from `final-state`."
    ),
    "quiescence": "The operator writes the time into the status, which triggers a reconcile.",
    "idempotent": "Each start generates a new password, or restarts the pods.",
    "finalizers": "A repeated clean-up fails with 404, so the finalizer stays.",
    "no-leak": "A ClusterRole has a namespaced owner, so it is never collected.",
    "no-secret-logged": "An error message includes the Secret that could not be created.",
    "alive": "A half-finished object crashes the operator at every start.",
    "progress": (
        "The chart lacks the permission to patch, or to read what a step needs. Or the operator "
        "neither writes anything nor reads what the steps change."
    ),
    "goal": (
        "Each write of the operator gets 422. If it waits for a server that the test does not "
        "have, that counts as not tested."
    ),
    "internal-error": "An invariant of kube_actors' own cluster fails.",
}
"""A bug that each of the operators' checks finds."""


def _table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    """Return a table whose first column has names."""
    lines = [f"| {' | '.join(head)} |", f"|{'---|' * len(head)}"]
    for name, *texts in rows:
        # The operators' reasons are printed in the terminal, so their flags have no backquotes.
        cells = (escaped(re.sub(r"(?<= )--[a-z-]+(?![a-z`-])", r"`\g<0>`", text)) for text in texts)
        lines.append(f"| `{name}` | {' | '.join(cells)} |")
    return "\n".join(lines)


def page() -> str:
    """Return the page. A check without an example, or an exemption without a limit, is an error."""
    oracles = ((name, text, _EXAMPLES[name]) for name, text in INVARIANTS.items())
    limits = operator_exemptions.STILL_FINDINGS
    exemptions = ((each.name, each.reason, limit) for each, limit in limits.items())
    of_suite = ((each.name, each.reason, limit) for each, limit in STILL_FINDINGS.items())
    blocks = [
        "# Checks and exemptions",
        generated_note("check_reference"),
        "Each finding of `chaos run` and `kube-actors test` begins with the name of the *check* "
        "that failed. An *exemption* is a reason why a failure that a run showed is not a finding.",
        "## Checks of chaos run",
        "See also [what fails a run](chaos-reference.md#what-fails-a-run), "
        "[acknowledged writes](chaos-reference.md#acknowledged-writes), "
        "[histories](histories.md#the-verdict), [the pods' properties](python-pods.md#properties) "
        "and the checks of [a store on your own protocol](store-protocol.md#what-is-checked).",
        _table(("Check", "It requires"), CHECKS.items()),
        "## Exemptions of chaos run",
        _table(("Exemption", "Reason"), ((e.name, e.reason) for e in chaos_exemptions.EXEMPTIONS)),
        "## Checks of an operator",
        "Operator tests also call their checks *oracles*. You can "
        "[add checks, or turn them off](operator-scenarios.md#add-or-relax-checks).",
        _table(("Check", "It requires that", "A bug that it finds"), oracles),
        "## Exemptions of an operator",
        "[What is compared](operator-scenarios.md#what-is-compared) explains these terms.",
        _table(("Exemption", "Reason", "Still a finding"), exemptions),
        "## Exemptions of a suite",
        "These apply to [`test --suite`](operator-suites.md#what-is-a-finding).",
        _table(("Exemption", "Reason", "Still a finding"), of_suite),
    ]
    return "\n\n".join(blocks) + "\n"
