"""ValidatingAdmissionPolicy: compile policies, evaluate them and apply validation actions.

Order, messages and status codes are those of kube-apiserver's
``admission/plugin/policy/validating``.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

import orjson
from attrs import define, field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, errors
from kube_actors.api.cel import BOOL, NULL, STRING
from kube_actors.api.cel.admission import (
    POLICY,
    POLICY_WITH_PARAMS,
    Expression,
    Variables,
    with_variables,
    without_authorizer,
)
from kube_actors.apiserver.admission.expressions import Conditions, MatchConditionError
from kube_actors.apiserver.admission.matching import AdmissionRequest, MatchCriteria
from kube_actors.apiserver.admission.policies.composition import (
    Evaluation,
    Failed,
    OutOfBudget,
)
from kube_actors.apiserver.admission.policies.invocation import (
    Binding,
    Invocation,
    Misconfigured,
    Policy,
)

MESSAGE_BYTES_MAX = 5 * 1024
_ANNOTATION_CHARS_MAX = 10 * 1024
_FAILURES_MAX = 50
_FAILURES = "validation.policy.admission.k8s.io/validation_failure"
_CODES = {"Forbidden": 403, "RequestEntityTooLarge": 413}

Values = Callable[[Invocation[Any]], Mapping[str, Any]]
"""Returns the CEL variables for an invocation."""


@frozen
class Validation:
    """One entry of a ValidatingAdmissionPolicy's ``validations``, compiled.

    ``message_expression`` is its ``messageExpression``, or None.
    """

    expression: Expression
    message: str
    message_expression: Expression | None
    reason: str


@frozen(eq=False)
class ValidatingPolicy(Policy):
    """A ValidatingAdmissionPolicy with its CEL expressions compiled."""

    conditions: Conditions
    variables: Variables
    validations: tuple[Validation, ...]
    annotations: tuple[tuple[str, Expression], ...]

    @classmethod
    def of(cls, obj: Object) -> "ValidatingPolicy":
        """Compile a stored ValidatingAdmissionPolicy."""
        spec = obj["spec"]
        base = POLICY if spec.get("paramKind") is None else POLICY_WITH_PARAMS
        environment, variables = with_variables(base, spec.get("variables") or ())
        of_messages = without_authorizer(environment)
        failure = spec.get("failurePolicy") or "Fail"

        def validation(each: Mapping[str, Any]) -> Validation:
            text = each.get("messageExpression")
            return Validation(
                Expression.of(each["expression"], environment, (BOOL,)),
                (each.get("message") or "").strip(),
                Expression.of(text, of_messages, (STRING,)) if text else None,
                each.get("reason") or "Invalid",
            )

        return cls(
            obj["metadata"]["name"],
            MatchCriteria.of_policy(spec.get("matchConstraints") or {}),
            spec.get("paramKind"),
            failure == "Ignore",
            Conditions.of(spec.get("matchConditions"), environment, failure),
            variables,
            tuple(map(validation, spec.get("validations") or ())),
            tuple(
                (each["key"], Expression.of(each["valueExpression"], environment, (STRING, NULL)))
                for each in spec.get("auditAnnotations") or ()
            ),
        )


@frozen
class Denial:
    """A failed validation of an admission policy; ``index`` is its position in ``validations``."""

    message: str
    reason: str = "Invalid"
    index: int = 0


@define
class PolicyDecision:
    """The combined result of all ValidatingAdmissionPolicies for one request.

    Its warnings and audit annotations apply even if the request is denied.
    """

    request: AdmissionRequest
    warnings: list[str] = field(factory=list)
    annotations: dict[str, str] = field(factory=dict)
    _failures: list[Object] = field(factory=list)
    _denied: list[tuple[str, str]] = field(factory=list)
    _published: dict[str, list[str]] = field(factory=dict)

    @property
    def denies(self) -> bool:
        """True if the request is denied."""
        return bool(self._denied)

    def check(self) -> None:
        """Raise the ``StatusError`` of the first denial, if there is one."""
        if self._denied:
            raise _refusal(self.request, *self._denied[0])

    def deny(self, policy: str, binding: Binding | None, denial: Denial) -> None:
        """Record that a policy denies the request."""
        by = f" with binding '{binding.name}'" if binding else ""
        text = f"ValidatingAdmissionPolicy '{policy}'{by} denied request: {denial.message}"
        self._denied.append((text, denial.reason))

    def act(self, policy: str, binding: Binding, denial: Denial) -> None:
        """Apply the binding's ``validationActions`` (Deny, Warn, Audit) to a failed validation."""
        for action in binding.actions:
            if action == "Deny":
                self.deny(policy, binding, denial)
            elif action == "Warn":
                self.warnings.append(
                    f"Validation failed for ValidatingAdmissionPolicy '{policy}' with binding "
                    f"'{binding.name}': {denial.message}"
                )
            elif len(self._failures) < _FAILURES_MAX:
                failure = {
                    "message": denial.message,
                    "policy": policy,
                    "binding": binding.name,
                    "expressionIndex": denial.index,
                    "validationActions": list(binding.actions),
                }
                self._failures.append(failure)
                self.annotations[_FAILURES] = orjson.dumps(self._failures).decode()

    def publish(self, key: str, value: str) -> None:
        """Add an audit annotation; several values for one key are joined with commas."""
        values = self._published.setdefault(key, [])
        value = value[:_ANNOTATION_CHARS_MAX]
        if value not in values:
            values.append(value)
        self.annotations[key] = ", ".join(values)


def _refusal(request: AdmissionRequest, message: str, reason: str) -> errors.StatusError:
    metadata = (request.obj or {}).get("metadata") or {}
    name = request.name or metadata.get("name") or metadata.get("generateName") or "Unknown"
    error = errors.forbidden(request.kind, name, message)
    details = {**(error.details or {}), "causes": [{"message": message}]}
    return errors.StatusError(_CODES.get(reason, 422), reason, error.message, details)


def evaluate_policies(
    request: AdmissionRequest,
    met: Iterable[Invocation[ValidatingPolicy] | Misconfigured[ValidatingPolicy]],
    values: Values,
) -> PolicyDecision:
    """Evaluate the ValidatingAdmissionPolicies that match a request, and combine their results.

    ``met`` holds the matching policies with their bindings and params. The function ``values``
    returns the CEL variables for each.
    """
    verdict = PolicyDecision(request)
    for each in met:
        policy = each.policy
        if isinstance(each, Misconfigured):
            if not policy.ignores_failure:
                verdict.deny(policy.name, each.binding, Denial(each.message))
            continue
        evaluation = Evaluation(policy.variables, values(each))
        try:
            # As upstream, match conditions cannot see ``namespaceObject``.
            if not policy.conditions.match({**evaluation.values, "namespaceObject": None}):
                continue
            for denial in _denials(policy, evaluation):
                verdict.act(policy.name, each.binding, denial)
        except (MatchConditionError, OutOfBudget) as error:
            if not policy.ignores_failure:
                verdict.act(policy.name, each.binding, Denial(str(error)))
            continue
        if policy.annotations:
            evaluation = Evaluation(policy.variables, values(each))
            _annotate(policy, each.binding, evaluation, verdict)
    return verdict


def _denials(policy: ValidatingPolicy, evaluation: Evaluation) -> list[Denial]:
    """Return a denial for every validation that fails."""
    denials = []
    for index, rule in enumerate(policy.validations):
        try:
            if evaluation.value(rule.expression) is not True:
                message = _message(rule, evaluation)
                denials.append(Denial(message, rule.reason, index))
        except OutOfBudget:
            raise
        except Failed as error:
            if not policy.ignores_failure:
                denials.append(Denial(str(error), index=index))
    return denials


def _message(rule: Validation, evaluation: Evaluation) -> str:
    """Return the ``messageExpression`` result, else ``message``, else a default message."""
    text = ""
    if rule.message_expression is not None:
        try:
            text = evaluation.value(rule.message_expression).strip()
        except OutOfBudget as error:
            raise Failed(f"failed messageExpression: {error}") from None
        except Failed:
            pass
    if "\n" in text or len(text.encode()) > MESSAGE_BYTES_MAX:
        text = ""
    return text or rule.message or f"failed expression: {rule.expression.text.strip()}"


def _annotate(
    policy: ValidatingPolicy, binding: Binding, evaluation: Evaluation, verdict: PolicyDecision
) -> None:
    for key, expression in policy.annotations:
        try:
            value = evaluation.value(expression)
        except Failed as error:
            if not policy.ignores_failure:
                verdict.deny(policy.name, binding, Denial(str(error)))
            if isinstance(error, OutOfBudget):
                return
            continue
        if value is not None and value.strip():
            verdict.publish(f"{policy.name}/{key}", value.strip())
