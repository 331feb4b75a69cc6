"""MutatingAdmissionPolicy: compile policies and apply their mutations to an object.

An expression returns either an apply configuration, ``Object{...}``, which is merged as in
server-side apply, or a list of JSON patch operations. Order, messages and status codes are those of
kube-apiserver's ``admission/plugin/policy/mutating``.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, errors, quote
from kube_actors.api.apply import Unmergeable, merged
from kube_actors.api.cel import Made
from kube_actors.api.cel.admission import (
    CONFIGURATION,
    OPERATIONS,
    POLICY,
    POLICY_WITH_PARAMS,
    Expression,
    Variables,
    with_objects,
    with_variables,
)
from kube_actors.api.defaults import apply_defaults
from kube_actors.api.patches import json_patch
from kube_actors.api.schema import decoding_error, strict_error, validate_structure
from kube_actors.apiserver.admission.expressions import Conditions, MatchConditionError
from kube_actors.apiserver.admission.matching import AdmissionRequest, MatchCriteria
from kube_actors.apiserver.admission.policies.composition import (
    Evaluation,
    Failed,
)
from kube_actors.apiserver.admission.policies.invocation import (
    Binding,
    Invocation,
    Misconfigured,
    Policy,
)

_OBJECT = "Object"
_UNTESTED = "test failed"


@frozen
class Mutation:
    """One entry of a MutatingAdmissionPolicy's ``mutations``, compiled.

    ``merges`` is true for the patch type ApplyConfiguration, and false for JSONPatch.
    """

    expression: Expression
    merges: bool


@frozen(eq=False)
class MutatingPolicy(Policy):
    """A MutatingAdmissionPolicy with its CEL expressions compiled.

    ``again`` is true for ``reinvocationPolicy: IfNeeded``.
    """

    again: bool
    conditions: Conditions
    variables: Variables
    mutations: tuple[Mutation, ...]

    @classmethod
    def of(cls, obj: Object) -> "MutatingPolicy":
        """Compile a stored MutatingAdmissionPolicy."""
        spec = obj["spec"]
        base = POLICY if spec.get("paramKind") is None else POLICY_WITH_PARAMS
        environment, variables = with_variables(base, spec.get("variables") or ())
        failure = spec.get("failurePolicy") or "Fail"
        making = with_objects(environment)

        def mutation(each: Mapping[str, Any]) -> Mutation:
            merges = each.get("patchType") == "ApplyConfiguration"
            given = each.get("applyConfiguration" if merges else "jsonPatch") or {}
            wanted = CONFIGURATION if merges else OPERATIONS
            text = given.get("expression") or ""
            return Mutation(Expression.of(text, making, (wanted,)), merges)

        return cls(
            obj["metadata"]["name"],
            MatchCriteria.of_policy(spec.get("matchConstraints") or {}),
            spec.get("paramKind"),
            failure == "Ignore",
            spec.get("reinvocationPolicy") == "IfNeeded",
            Conditions.of(spec.get("matchConditions"), environment, failure),
            variables,
            tuple(map(mutation, spec.get("mutations") or ())),
        )


@frozen
class MutationDenial:
    """A policy's denial of a request; ``reason`` becomes the ``StatusError``'s reason."""

    text: str
    reason: str

    @classmethod
    def by(
        cls, policy: MutatingPolicy, binding: Binding | None, why: str, reason: str = "Invalid"
    ) -> "MutationDenial":
        """Build a denial whose message names the policy and the binding."""
        who = f"policy {quote(policy.name)}"
        if binding is not None:
            who = f"policy '{policy.name}' with binding '{binding.name}'"
        return cls(f"{who} denied request: {why}", reason)


def misconfigured(found: Misconfigured[MutatingPolicy]) -> list[MutationDenial]:
    """Return a list with the denial for a misconfigured policy; empty if it ignores failures."""
    if found.policy.ignores_failure:
        return []
    return [MutationDenial.by(found.policy, found.binding, found.message, "Forbidden")]


def check(request: AdmissionRequest, refusals: Sequence[MutationDenial]) -> None:
    """Raise a ``StatusError`` 403 that lists all ``refusals``, if there are any."""
    if not refusals:
        return
    metadata = (request.obj or {}).get("metadata") or {}
    name = request.name or metadata.get("name") or metadata.get("generateName") or "Unknown"
    details = errors.forbidden(request.kind, name, "").details or {}
    causes = [{"message": each.text} for each in refusals]
    first = refusals[0]
    raise errors.StatusError(403, first.reason, first.text, {**details, "causes": causes})


@frozen
class Mutated:
    """The result of running one MutatingAdmissionPolicy: the new object and any denials.

    ``met`` is true if the policy's match conditions held.
    """

    obj: Object
    met: bool
    refusals: tuple[MutationDenial, ...] = ()


def mutate(
    invocation: Invocation[MutatingPolicy], obj: Object, values: Mapping[str, Any]
) -> Mutated:
    """Apply a policy's mutations in order to ``obj``, which is at the matched version.

    ``values`` are the CEL variables; ``object`` is updated after each mutation. Raises
    ``StatusError`` 500 if a patch does not produce an object of this kind.
    """
    policy = invocation.policy
    try:
        evaluation = Evaluation(policy.variables, {**values, "object": obj})
        if not policy.conditions.match({**evaluation.values, "namespaceObject": None}):
            return Mutated(obj, met=False)
    except MatchConditionError as error:
        return Mutated(obj, False, (MutationDenial.by(policy, invocation.binding, str(error)),))
    refusals = []
    for mutation in policy.mutations:
        evaluation = Evaluation(policy.variables, {**values, "object": obj})
        try:
            obj = apply_defaults(invocation.kind, _made(mutation, evaluation, invocation.kind, obj))
        except Failed as error:
            if not policy.ignores_failure:
                refusals.append(MutationDenial.by(policy, invocation.binding, str(error)))
    return Mutated(obj, True, tuple(refusals))


def _made(mutation: Mutation, evaluation: Evaluation, kind: Kind, obj: Object) -> Object:
    if mutation.expression.program is None:
        raise Failed(mutation.expression.error)
    value = evaluation.value(mutation.expression)
    if mutation.merges:
        _check_types(value, _OBJECT)
        named = {"apiVersion": kind.api_version, "kind": kind.kind}
        try:
            return merged(kind, obj, {**_json(value), **named})
        except Unmergeable as error:
            raise Failed(f"error applying patch: {error}") from None
    for operation in value:
        _check_types(operation.get("value"), "")
    return _patched(kind, obj, _json(value))


def _patched(kind: Kind, obj: Object, operations: Any) -> Object:
    try:
        made = json_patch(obj, operations)
    except errors.StatusError as error:
        why = next((cause.message for cause in error.causes), error.message)
        if why.endswith(_UNTESTED):
            # A failed ``test`` operation means that the patch does not apply to this object.
            return obj
        raise Failed(f"JSON Patch: {why}") from None
    found = validate_structure(kind, made, strict="Strict")
    wrong = decoding_error(kind, found)
    if wrong is None and found.unknown:
        wrong = strict_error(kind, (f'unknown field "{path}"' for path in found.unknown))
    if wrong is not None:
        raise errors.internal(wrong.message)
    return found.obj


def _check_types(value: Any, path: str) -> None:
    """Check that each object's CEL type name matches its field path; "" accepts any name."""
    if isinstance(value, Made):
        path = path or value.cel_type
        if value.cel_type != path:
            raise Failed(
                f"type mismatch: unexpected type name {quote(value.cel_type)}, expected "
                f"{quote(path)}, which matches field name path from root Object type"
            )
        for name, child in value.items():
            _check_types(child, f"{path}.{name}")
    elif isinstance(value, dict | list):
        for child in value.values() if isinstance(value, dict) else value:
            _check_types(child, path)


def _json(value: Any) -> Any:
    """Convert a CEL value to a JSON value."""
    if isinstance(value, dict):
        return {str(key): _json(child) for key, child in value.items()}
    if isinstance(value, list):
        return [_json(child) for child in value]
    if value is None or isinstance(value, str | int | float):
        return value
    return str(value)
