"""Validation of admission policies and their bindings; every expression must compile.

Source: ``pkg/apis/admissionregistration/validation``.
"""

import re
from collections.abc import Mapping, Sequence

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.cel import BOOL, NULL, STRING, Environment, Type
from kube_actors.api.cel.admission import (
    CONFIGURATION,
    OPERATIONS,
    POLICY,
    POLICY_WITH_PARAMS,
    Expression,
    with_objects,
    with_variables,
    without_authorizer,
)
from kube_actors.api.validation.admission.requests import conditions, request_rule
from kube_actors.api.validation.metadata import label_selector
from kube_actors.api.validation.numbers import named, one_of, required, unseen

_ANNOTATIONS_MAX = 20
_VALUE_BYTES_MAX = 5 * 1024
_REASONS = ("Forbidden", "Invalid", "RequestEntityTooLarge")
_ACTIONS = ("Audit", "Deny", "Warn")
_IDENTIFIER = re.compile(r"[_a-zA-Z][_a-zA-Z0-9]*")
_BREAKS = re.compile(r"[\n\r]")
_PATCHES = {"ApplyConfiguration": "applyConfiguration", "JSONPatch": "jsonPatch"}


def validating_policy(obj: Tree) -> Causes:
    """Validate a ValidatingAdmissionPolicy (``ValidateValidatingAdmissionPolicy``)."""
    spec = obj.get("spec") or {}
    environment, causes = _shared(spec)
    yield from causes
    annotations = spec.get("auditAnnotations") or []
    if not spec.get("validations") and not annotations:
        detail = "validations or auditAnnotations must contain at least one item"
        yield Cause.required("spec.validations", detail)
        yield Cause.required("spec.auditAnnotations", detail)
    for index, each in enumerate(spec.get("validations") or ()):
        yield from _validation(each, environment, f"spec.validations[{index}]")
    if len(annotations) > _ANNOTATIONS_MAX:
        detail = f"must not have more than {_ANNOTATIONS_MAX} auditAnnotations"
        yield Cause.invalid("spec.auditAnnotations", annotations, detail)
    seen: set[str] = set()
    for index, each in enumerate(annotations):
        here, key = f"spec.auditAnnotations[{index}]", each.get("key") or ""
        yield from _annotation(each, obj["metadata"].get("name", ""), environment, here)
        yield from unseen(key, f"{here}.key", seen)


def mutating_policy(obj: Tree) -> Causes:
    """Validate a MutatingAdmissionPolicy (``ValidateMutatingAdmissionPolicy``)."""
    spec = obj.get("spec") or {}
    environment, causes = _shared(spec)
    yield from causes
    if not spec.get("mutations"):
        yield Cause.required("spec.mutations", "mutations must contain at least one item")
    making = with_objects(environment)
    for index, each in enumerate(spec.get("mutations") or ()):
        yield from _mutation(each, making, f"spec.mutations[{index}]")
    yield from one_of(spec, "reinvocationPolicy", "spec", ("IfNeeded", "Never"), required=True)


def _shared(spec: Tree) -> tuple[Environment, list[Cause]]:
    """Validate the fields common to both policy kinds; return the CEL environment and errors."""
    kind = spec.get("paramKind")
    causes = [] if kind is None else list(required(kind, ("apiVersion", "kind"), "spec.paramKind"))
    failure = spec.get("failurePolicy")
    if failure not in ("Fail", "Ignore"):
        causes.append(Cause.not_supported("spec.failurePolicy", failure, ("Fail", "Ignore")))
    constraints = spec.get("matchConstraints")
    if constraints is None:
        causes.append(Cause.required("spec.matchConstraints"))
    else:
        causes += _resources(constraints, "spec.matchConstraints")
        if not constraints.get("resourceRules"):
            causes.append(Cause.required("spec.matchConstraints.resourceRules"))
    variables = [
        {"name": each.get("name") or "", "expression": each.get("expression") or ""}
        for each in spec.get("variables") or ()
    ]
    base = POLICY if kind is None else POLICY_WITH_PARAMS
    environment, compiled = with_variables(base, variables)
    for index, each in enumerate(variables):
        causes += _variable(each, compiled[each["name"]], f"spec.variables[{index}]")
    causes += conditions(spec.get("matchConditions") or (), environment, "spec.matchConditions")
    return environment, causes


def _variable(variable: Mapping[str, str], compiled: Expression, here: str) -> Causes:
    name = variable["name"]
    if not name.strip():
        yield Cause.required(f"{here}.name", "name is not specified")
    elif not _IDENTIFIER.fullmatch(name):
        yield Cause.invalid(f"{here}.name", name, "name is not a valid CEL identifier")
    if not variable["expression"].strip():
        yield Cause.required(f"{here}.expression", "expression is not specified")
    elif compiled.error:
        yield Cause.invalid(f"{here}.expression", compiled.text, compiled.error)


def _expression(
    text: str | None, environment: Environment, types: Sequence[Type], path: str, absent: str = ""
) -> Causes:
    if not (text or "").strip():
        yield Cause.required(path, absent)
        return
    compiled = Expression.of(str(text), environment, types)
    if compiled.error:
        yield Cause.invalid(path, text, compiled.error)


def _validation(rule: Tree, environment: Environment, here: str) -> Causes:
    absent = "expression is not specified"
    text = rule.get("expression")
    yield from _expression(text, environment, (BOOL,), f"{here}.expression", absent)
    message_expression, message = rule.get("messageExpression") or "", rule.get("message") or ""
    if message_expression and not message_expression.strip():
        detail = "must be non-empty if specified"
        yield Cause.invalid(f"{here}.messageExpression", message_expression, detail)
    elif message_expression:
        path = f"{here}.messageExpression"
        yield from _expression(message_expression, without_authorizer(environment), (STRING,), path)
    if message and not message.strip():
        detail = "message must be non-empty if specified"
        yield Cause.invalid(f"{here}.message", message, detail)
    elif _BREAKS.search(message.strip()):
        yield Cause.invalid(f"{here}.message", message, "message must not contain line breaks")
    yield from one_of(rule, "reason", here, _REASONS)


def _annotation(annotation: Tree, policy: str, environment: Environment, here: str) -> Causes:
    key, text = annotation.get("key") or "", annotation.get("valueExpression") or ""
    if not policy:
        yield Cause.invalid(f"{here}.key", key, "requires metadata.name be non-empty")
    else:
        yield from named(f"{policy}/{key}", f"{here}.key", names.qualified_name)
    path = f"{here}.valueExpression"
    if len(text.strip()) > _VALUE_BYTES_MAX:
        yield Cause.required(path, f"must not exceed {_VALUE_BYTES_MAX} bytes in length")
        return
    absent = "valueExpression is not specified"
    yield from _expression(text, environment, (STRING, NULL), path, absent)


def _mutation(mutation: Tree, environment: Environment, here: str) -> Causes:
    sort = mutation.get("patchType")
    yield from one_of(mutation, "patchType", here, tuple(_PATCHES), required=True)
    if sort not in _PATCHES:
        return
    for name, field in _PATCHES.items():
        given = mutation.get(field)
        if name != sort:
            if given is not None:
                detail = f"must not be specified when patchType is {sort}"
                yield Cause.invalid(f"{here}.{field}", f"{{{field}}}", detail)
        elif given is None:
            yield Cause.required(f"{here}.{field}", f"must be specified when patchType is {sort}")
        else:
            types = (CONFIGURATION if name == "ApplyConfiguration" else OPERATIONS,)
            path, absent = f"{here}.{field}.expression", "expression is not specified"
            yield from _expression(given.get("expression"), environment, types, path, absent)


def _resources(resources: Tree, here: str) -> Causes:
    policy = resources.get("matchPolicy")
    if policy not in ("Equivalent", "Exact"):
        yield Cause.not_supported(f"{here}.matchPolicy", policy, ("Equivalent", "Exact"))
    yield from label_selector(resources.get("namespaceSelector") or {}, f"{here}.namespaceSelector")
    # Kubernetes reports objectSelector errors under "labelSelector".
    yield from label_selector(resources.get("objectSelector") or {}, f"{here}.labelSelector")
    for field in ("resourceRules", "excludeResourceRules"):
        for index, rule in enumerate(resources.get(field) or ()):
            yield from _rule(rule, f"{here}.{field}[{index}]")


def _rule(rule: Tree, here: str) -> Causes:
    seen: set[str] = set()
    for index, name in enumerate(rule.get("resourceNames") or ()):
        yield from named(name, f"{here}.resourceNames[{index}]", names.path_segment)
        yield from unseen(name, f"{here}.resourceNames[{index}]", seen)
    yield from request_rule(rule, here)


def policy_binding(obj: Tree) -> Causes:
    """Validate the fields that validating and mutating admission policy bindings share.

    The policy that a binding names need not exist.
    """
    spec = obj.get("spec") or {}
    name = spec.get("policyName")
    yield from named(name, "spec.policyName", names.dns1123_subdomain, required=True)
    ref = spec.get("paramRef")
    if ref is not None:
        yield from _param_ref(ref)
    if spec.get("matchResources") is not None:
        yield from _resources(spec["matchResources"], "spec.matchResouces")


def _param_ref(ref: Tree) -> Causes:
    name, selector = ref.get("name"), ref.get("selector")
    yield from named(name, "spec.paramRef.name", names.path_segment)
    if name and selector is not None:
        detail = "name and selector are mutually exclusive"
        yield Cause.forbidden("spec.paramRef.name", detail)
        yield Cause.forbidden("spec.paramRef.selector", detail)
    elif not name and selector is None:
        yield Cause.required("spec.paramRef", "one of name or selector must be specified")
    actions = ("Allow", "Deny")
    yield from one_of(ref, "parameterNotFoundAction", "spec.paramRef", actions, required=True)


def validating_policy_binding(obj: Tree) -> Causes:
    """Validate a ValidatingAdmissionPolicyBinding, including its ``validationActions``.

    Source: Kubernetes' ``ValidateValidatingAdmissionPolicyBinding``.
    """
    yield from policy_binding(obj)
    path, actions = "spec.validationActions", (obj.get("spec") or {}).get("validationActions") or []
    for index, action in enumerate(actions):
        if action not in _ACTIONS:
            yield Cause.not_supported(f"{path}[{index}]", action, _ACTIONS)
        if action in actions[:index]:
            yield Cause.duplicate(f"{path}[{index}]", action)
    if "Deny" in actions and "Warn" in actions:
        detail = (
            "must not contain both Deny and Warn (repeating the same validation failure "
            "information in the API response and headers serves no purpose)"
        )
        yield Cause.invalid(path, actions, detail)
    if not actions:
        yield Cause.required(path, "at least one validation action is required")
