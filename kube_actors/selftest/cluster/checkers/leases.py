"""Checks that a leader's Lease changes hands only after the old leader must have stopped.

Lease timestamps come from skewed and drifting machine clocks, which the simulation can convert to
true time. A leader that cannot renew stops ``renew_deadline_s`` after its last renewal began.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Any

from attrs import frozen

from kube_actors._base.invariants import Violations
from kube_actors.selftest.cluster.history import Change

LEASES = "coordination.k8s.io/leases"
ELECTED_IN = "kube-system"


@frozen
class _Renewal:
    holder: str
    renewed_s: float


class LeaseExclusive:
    """Checks ``lease-exclusive`` when a lease's holder changes. A listener of the history.

    ``true_s`` converts a reading of a machine's wall clock to true time.
    """

    def __init__(
        self, violations: Violations, renew_deadline_s: float, true_s: Callable[[str, float], float]
    ) -> None:
        self._violations = violations
        self._renew_deadline_s = renew_deadline_s
        self._true_s = true_s
        self._last_renewals: dict[str, _Renewal] = {}
        self.handed_over = 0

    def __call__(self, change: Change) -> None:
        if change.resource != LEASES or f"/{ELECTED_IN}/" not in change.key:
            return
        previous = self._last_renewals.get(change.key)
        spec: dict[str, Any] = (change.object or {}).get("spec") or {}
        holder = str(spec.get("holderIdentity") or "")
        if not holder:
            self._last_renewals.pop(change.key, None)
            return
        timestamp_s = datetime.fromisoformat(spec["renewTime"]).timestamp()
        renewed_s = self._true_s(holder, timestamp_s)
        self._last_renewals[change.key] = _Renewal(holder, renewed_s)
        if previous is None or previous.holder == holder:
            return
        self.handed_over += 1
        waited_s = renewed_s - previous.renewed_s
        if waited_s < self._renew_deadline_s:
            text = (
                f"{change.key} went from {previous.holder} to {holder} {waited_s:.2f} s after it"
                f" was renewed at revision {change.revision}: the old one leads for"
                f" {self._renew_deadline_s:g} s"
            )
            self._violations.report("lease-exclusive", text)
