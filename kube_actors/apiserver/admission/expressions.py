"""CEL variables and ``matchConditions`` for admission policies and webhooks.

Error messages are those of kube-apiserver's ``admission/plugin/cel``.
"""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, aggregate
from kube_actors.apiserver.admission.matching import AdmissionRequest
from kube_actors.apiserver.request import user_info

if TYPE_CHECKING:
    from kube_actors.api.cel import CelError, Environment
    from kube_actors.api.cel.admission import Expression

CONDITIONS_COST_MAX = 2_500_000
OUT_OF_BUDGET = (
    "validation failed due to running out of cost budget, no further validation rules will be run"
)


def values_of(
    request: AdmissionRequest, matched: Kind, obj: Object | None, old: Object | None
) -> dict[str, Any]:
    """Return the CEL variables that every policy or webhook expression can use.

    ``matched`` is the kind and version under which the rules matched the request; ``obj`` and
    ``old`` are at that version. The caller adds ``authorizer``, ``params`` and ``namespaceObject``.
    """
    return {
        "object": obj,
        "oldObject": old,
        "request": review_of(request, matched),
        "namespaceObject": None,
    }


def review_of(request: AdmissionRequest, matched: Kind) -> Object:
    """Build the ``AdmissionRequest`` API object, without its uid and objects."""
    review: Object = {"kind": _kind(matched, request.subresource), "resource": _resource(matched)}
    if request.subresource:
        review["subResource"] = request.subresource
    review["requestKind"] = _kind(request.kind, request.subresource)
    review["requestResource"] = _resource(request.kind)
    if request.subresource:
        review["requestSubResource"] = request.subresource
    if request.name:
        review["name"] = request.name
    if request.namespace:
        review["namespace"] = request.namespace
    review |= {
        "operation": request.operation,
        "userInfo": user_info(request.user),
        "dryRun": request.dry_run,
    }
    if request.options is not None:
        review["options"] = request.options
    return review


def _kind(kind: Kind, subresource: str) -> Object:
    taken = kind.subresource(subresource) if subresource else None
    found = taken or kind
    return {"group": found.group, "version": found.version, "kind": found.kind}


def _resource(kind: Kind) -> Object:
    return {"group": kind.group, "version": kind.version, "resource": kind.plural}


def failed(expression: str, error: "CelError") -> str:
    """Return kube-apiserver's message for a CEL expression that failed at run time."""
    return f"expression '{expression}' resulted in error: {error}"


class MatchConditionError(Exception):
    """A match condition failed to evaluate and the failure policy is ``Fail``."""


@frozen
class Conditions:
    """The ``matchConditions`` of a webhook or a policy."""

    conditions: "tuple[Expression, ...]"
    ignores_failure: bool

    @classmethod
    def of(
        cls,
        conditions: Iterable[Mapping[str, Any]] | None,
        environment: "Environment",
        failure_policy: str,
    ) -> "Conditions":
        """Compile the CEL expressions of a webhook's or policy's ``matchConditions``.

        As in Kubernetes, a compilation error is reported only when the condition is evaluated.
        """
        from kube_actors.api.cel import BOOL
        from kube_actors.api.cel.admission import Expression

        return cls(
            tuple(
                Expression.of(each["expression"], environment, (BOOL,)) for each in conditions or ()
            ),
            failure_policy == "Ignore",
        )

    def match(self, values: Mapping[str, Any]) -> bool:
        """Check whether all conditions are true.

        If one cannot be evaluated and no other is false, raises ``MatchConditionError``, or returns
        False under ``failurePolicy: Ignore``.
        """
        left, failures = CONDITIONS_COST_MAX, []
        for each in self.conditions:
            if each.program is None:
                failures.append(f"compilation error: {each.error}")
                continue
            outcome = each.program.evaluate(values)
            left -= outcome.cost
            if left < 0:
                failures = [OUT_OF_BUDGET]
                break
            if outcome.error is not None:
                failures.append(f"expression '{each.text}' resulted in error: {outcome.error}")
            elif outcome.value is not True:
                return False
        if failures and not self.ignores_failure:
            raise MatchConditionError(aggregate(failures))
        return not failures
