"""ValidatingAdmissionPolicy status controller: reports CEL type-checking warnings.

Expressions on built-in kinds are checked once per generation. Source:
pkg/controller/validatingadmissionpolicystatus.
"""

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Object
from kube_actors.api.cel.admission import type_warnings
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Key,
    Round,
    View,
    Watch,
    identity,
)

_KIND = "ValidatingAdmissionPolicy"
_PLURAL = "validatingadmissionpolicies"


@frozen
class PolicyRecord(CachedObject):
    """A policy's generation and type warnings; ``warnings`` is None if the status is current."""

    generation: int
    warnings: tuple[tuple[str, str], ...] | None


def policy_record(obj: Object) -> PolicyRecord:
    """Build a policy's cache record, type-checking the policy if its status is outdated."""
    generation = obj["metadata"].get("generation") or 0
    if (obj.get("status") or {}).get("observedGeneration") == generation:
        return PolicyRecord(*identity(obj), generation, None)
    found = type_warnings(obj, BUILTIN)
    warnings = tuple((each["fieldRef"], each["warning"]) for each in found)
    return PolicyRecord(*identity(obj), generation, warnings)


def policy_keys(_view: View, _: PolicyRecord | None, new: PolicyRecord | None) -> tuple[Key, ...]:
    """Enqueue a policy whose status is outdated."""
    return (new.name,) if new is not None and new.warnings is not None else ()


def gather(view: View, key: Key) -> PolicyRecord | None:
    """Look up the ValidatingAdmissionPolicy for a work queue key in the cache; None if missing."""
    found: PolicyRecord | None = view.get(_PLURAL, "", key)
    return found


def reconcile(policy: PolicyRecord, _round: Round) -> tuple[Effect, ...]:
    """Write the type-checking warnings and observed generation to the policy's status."""
    if policy.warnings is None:
        return ()
    found = [{"fieldRef": place, "warning": text} for place, text in policy.warnings]
    checking = {"expressionWarnings": found or None}
    status = {"observedGeneration": policy.generation, "typeChecking": checking}
    return (policy.patch(_KIND, "status", status=status),)


POLICY_TYPES: Controller[PolicyRecord] = Controller(
    name="validatingadmissionpolicy-status",
    account="validatingadmissionpolicy-status-controller",
    watches=(Watch(_PLURAL, policy_record, policy_keys),),
    gather=gather,
    reconcile=reconcile,
)
