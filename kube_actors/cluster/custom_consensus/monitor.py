"""Checks what the store's members apply and serve, and reports failures in Kubernetes' terms."""

import logging
from collections import Counter
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from kube_actors._base.invariants import Violation
from kube_actors.apiserver.objects import decode_value, split_key
from kube_actors.cluster.custom_consensus.history import Change, Revision
from kube_actors.cluster.custom_consensus.journal import Journal
from kube_actors.consensus import Status, describe_error
from kube_actors.serialization import printable
from kube_actors.store.messages import KeyValue
from kube_actors.store.state import Keyspace

logger = logging.getLogger(__name__)

STORE_INVARIANTS: Final = {
    "object-kept": "A committed change of an object is part of every member's history.",
    "revision-monotonic": "No revision is issued twice, and no consistent read sees an old one.",
    "lease-exclusive": "A Lease has one holder at a time.",
    "pod-bound-once": "A pod is bound to one node.",
    "exception": "The protocol raises no exception.",
}
_KEPT_MAX: Final = 1000
_LOGGED_MAX: Final = 3
_NAMED_MAX: Final = 3
_ROUTINE: Final = ("leases/", "events/")
_RENEW_DEADLINE: Final = 2 / 3
"""The share of a Lease's duration for which its holder goes on without a renewal."""


class StoreMonitor:
    """The ``StoreObserver`` of a cluster.

    Args:
        now_s: Returns the seconds since the cluster started.
        faults: Returns the descriptions of the faults that may explain a violation.
        directories: Each member's directory, where its history is kept from run to run.
        earlier: Without directories, the monitor of the last run on the same disks.

    Attributes:
        violations: The first violation of each invariant by each object, up to 1,000 an invariant.
        listeners: Each is called with every new one of them.
        statuses: The status of each running node, as of its last change of role, term or leader.
        on_status: Called after each change of ``statuses``.
        current: The running members that have caught up since they started.
    """

    def __init__(
        self,
        now_s: Callable[[], float],
        faults: Callable[[], tuple[str, ...]],
        directories: Mapping[int, Path] | None = None,
        earlier: "StoreMonitor | None" = None,
    ) -> None:
        self.violations: list[Violation] = []
        self.listeners: list[Callable[[Violation], None]] = []
        self.statuses: dict[int, Status] = {}
        self.on_status: Callable[[], None] = lambda: None
        self.current: set[int] = set()
        self.revision = 0
        self._now_s, self._faults = now_s, faults
        self._directories = directories or {}
        self._root: Revision | None = earlier._root if earlier else None
        self._journals: dict[int, Journal] = earlier._journals if earlier else {}
        self._heads: dict[int, Revision] = {}
        self._reported: set[tuple[str, str]] = set()
        self._counts: Counter[str] = Counter()
        self._bindings: dict[str, tuple[str, Revision]] = {}
        self._holders: dict[bytes, dict[str, tuple[float, Revision]]] = {}

    def subscribe(self, listener: Callable[[Violation], None]) -> None:
        """Call ``listener`` with the violations so far, and with each later one."""
        self.listeners.append(listener)
        for violation in self.violations:
            listener(violation)

    def started(self, member: int, revision: int) -> None:
        """Put a starting member at the beginning of the history."""
        if self._root is None or (not self._heads and self._root.number != revision):
            self._root = Revision(revision)
            self._journals = {
                number: Journal.read(number, self._root, directory)
                for number, directory in self._directories.items()
            }
        if not self._heads:
            self.revision = max((each.tip.number for each in self._journals.values()), default=0)
        self._heads[member] = self._root
        self._journals.setdefault(member, Journal(member, self._root))

    def changed(self, member: int, status: Status | None) -> None:
        """Record a node's status."""
        if status is None:
            self.statuses.pop(member, None)
            self.current.discard(member)
        else:
            self.statuses[member] = status
        self.on_status()

    def raised(self, member: int, error: Exception) -> None:
        """Report an exception of the protocol."""
        self._report("exception", f"store/{member}", describe_error(error))

    def read(self, member: int, revision: int, expected: int) -> None:
        """Report a linearizable read that misses an earlier write."""
        self.current.add(member)
        if revision < expected and ("revision-monotonic", f"store/{member}") not in self._reported:
            text = f"the revision went back: a consistent read saw {revision} after {expected}"
            if missed := self._changed_between(revision, expected):
                more = len(missed) - _NAMED_MAX
                text += f", without {', '.join(missed[:_NAMED_MAX])}"
                text += f" and {more} more" if more > 0 else ""
            self._report("revision-monotonic", f"store/{member}", text)

    def _changed_between(self, after: int, until: int) -> list[str]:
        """Return the objects that the longest history changes in a span, the latest first."""
        tips = (journal.tip for journal in self._journals.values())
        revision = max(tips, key=lambda tip: tip.number)
        names: list[str] = []
        while revision.parent and revision.number > after:
            if revision.number <= until:
                names += (change.object for change in revision.changes)
            revision = revision.parent
        return [name for name in dict.fromkeys(names) if not name.startswith(_ROUTINE)]

    def applied(self, member: int, keyspace: Keyspace) -> None:
        """Move a member along the history, and check each revision that it is the first to have."""
        for number in range(self._heads[member].number + 1, keyspace.revision + 1):
            parent = self._heads[member]
            kvs = [event.kv for event in keyspace.changes(number, previous=False)]
            changes = tuple(map(Change.of, kvs))
            seen = parent.child(changes)
            self._heads[member] = revision = seen or Revision(number, member, changes, parent)
            self._journals[member].record(revision)
            if seen is None:
                self._check_branch(revision)
                for kv in kvs:
                    self._check_object(kv, revision)
        self.revision = max(self.revision, keyspace.revision)

    def _check_branch(self, revision: Revision) -> None:
        rivals = list(revision.rivals())
        for rival in rivals:
            self._report_lost(rival, revision.member)
        if rivals:
            text = (
                f"the revision went back from {self.revision}: it wrote "
                f"{revision.changes[0].object} as {revision.number}, where "
                f"store/{rivals[0].member} has another change"
            )
            self._report("revision-monotonic", f"store/{revision.member}", text)
        for member in self.statuses:
            if self._heads[member].conflicts_with(revision):
                self._report_lost(revision, member)

    def _report_lost(self, revision: Revision, member: int) -> None:
        for change in revision.changes:
            if not change.object.startswith(_ROUTINE):
                lost = {"created": "object", "updated": "update", "deleted": "deletion"}
                text = (
                    f"the {lost[change.verb]} is lost on store/{member}: store/{revision.member} "
                    f"{change.verb} it at revision {revision.number}"
                )
                self._report("object-kept", change.object, text)

    def _check_object(self, kv: KeyValue, revision: Revision) -> None:
        """Compare a pod or a Lease with its versions on other branches."""
        kind = (split_key(kv.key) or ())[:2]
        if not kv.value or kind not in (("", "pods"), ("coordination.k8s.io", "leases")):
            return
        obj = decode_value(kv.value, kv.mod_revision)
        spec, name = obj.get("spec") or {}, Change.of(kv).object
        if node := spec.get("nodeName"):
            first, at = self._bindings.setdefault(obj["metadata"]["uid"], (node, revision))
            if first != node:
                text = (
                    f"the pod is bound twice: to {first} on store/{at.member}, and to {node} on "
                    f"store/{revision.member}"
                )
                self._report("pod-bound-once", name, text)
        if holder := spec.get("holderIdentity"):
            now_s, holders = self._now_s(), self._holders.setdefault(kv.key, {})
            for other, (until_s, at) in list(holders.items()):
                if until_s <= now_s or not at.conflicts_with(revision):
                    del holders[other]
                elif other != holder:
                    text = (
                        f"the Lease has two leaders: {other} on store/{at.member}, and {holder} on "
                        f"store/{revision.member}"
                    )
                    self._report("lease-exclusive", name, text)
            valid_s = _RENEW_DEADLINE * (spec.get("leaseDurationSeconds") or 0)
            holders[holder] = (now_s + valid_s, revision)

    def _report(self, invariant: str, obj: str, text: str) -> None:
        if (invariant, obj) in self._reported or self._counts[invariant] >= _KEPT_MAX:
            return
        self._reported.add((invariant, obj))
        self._counts[invariant] += 1
        violation = Violation(invariant, text, self._now_s(), self.revision, obj, self._faults())
        self.violations.append(violation)
        if self._counts[invariant] <= _LOGGED_MAX:
            logger.error("the store violates %s: %s", invariant, printable(f"{obj}: {text}"))
        for listener in self.listeners:
            listener(violation)
