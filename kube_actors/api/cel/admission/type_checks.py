"""Type checking of a ValidatingAdmissionPolicy against the schemas of the kinds it matches.

Policies are enforced without these types, so this only produces warnings. Messages and limits are
those of kube-apiserver's ``policy/validating/typechecking.go``.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve

from kube_actors.api.cel.admission.environments import POLICY, POLICY_WITH_PARAMS
from kube_actors.api.cel.admission.expressions import with_variables
from kube_actors.api.cel.checking import Variable
from kube_actors.api.cel.declarations import spellings
from kube_actors.api.cel.errors import Refused
from kube_actors.api.cel.program import Environment
from kube_actors.api.cel.types import (
    BOOL,
    BYTES,
    DOUBLE,
    DYN,
    INT,
    STRING,
    TIMESTAMP,
    Struct,
    Type,
    list_of,
    map_of,
)
from kube_actors.api.data import definitions
from kube_actors.api.kinds import Kind, Kinds, Object

TYPES_MAX = 10
_SCALARS = {"boolean": BOOL, "integer": INT, "number": DOUBLE}
_TEXTS = {"byte": BYTES, "date-time": TIMESTAMP}


class _Fields(Mapping[str, Type]):
    """The fields of a built-in type, resolved lazily because types can be recursive."""

    def __init__(self, properties: Mapping[str, Any]) -> None:
        self._schemas = {
            name: schema for key, schema in properties.items() for name in spellings(key)
        }

    def __getitem__(self, name: str) -> Type:
        return _type(self._schemas[name], name)

    def __iter__(self) -> Iterator[str]:
        return iter(self._schemas)

    def __len__(self) -> int:
        return len(self._schemas)


def _type(schema: Mapping[str, Any], name: str) -> Type:
    reference = schema.get("$ref")
    if isinstance(reference, str):
        return _type(definitions()[reference], reference.rpartition(".")[2])
    kind = schema.get("type")
    if kind == "string":
        return _TEXTS.get(schema.get("format", ""), STRING)
    if kind == "array":
        return list_of(_type(schema.get("items") or {}, name))
    if isinstance(schema.get("additionalProperties"), Mapping):
        return map_of(STRING, _type(schema["additionalProperties"], name))
    if schema.get("properties") and not schema.get("x-kubernetes-preserve-unknown-fields"):
        return Struct(name, fields=_Fields(schema["properties"]))
    return _SCALARS.get(str(kind), DYN)


def _variable(kind: Kind | None) -> Variable:
    if kind is None or kind.definition is not None or kind.schema not in definitions():
        return Variable(DYN)
    return Variable(_type(definitions()[kind.schema], kind.kind))


def type_warnings(policy: Object, kinds: Kinds) -> list[Object]:
    """Return the ``expressionWarnings`` of a ValidatingAdmissionPolicy's status."""
    spec = policy.get("spec") or {}
    base, params = POLICY, None
    if spec.get("paramKind"):
        wanted = spec["paramKind"]
        base, params = POLICY_WITH_PARAMS, kinds.by_kind(wanted["apiVersion"], wanted["kind"])
    environments = []
    for kind in _checked(spec, kinds):
        own = _variable(kind)
        variables = {**base.variables, "object": own, "oldObject": own}
        if params is not None:
            variables["params"] = _variable(params)
        typed, _ = with_variables(evolve(base, variables=variables), spec.get("variables") or ())
        environments.append((kind, typed))
    warnings: list[Object] = []
    for index, rule in enumerate(spec.get("validations") or ()):
        for field in ("expression", "messageExpression"):
            found = _warning(rule.get(field) or "", environments)
            if found:
                place = f"spec.validations[{index}].{field}"
                warnings.append({"fieldRef": place, "warning": found})
    return warnings


def _warning(text: str, environments: Sequence[tuple[Kind, Environment]]) -> str:
    found = []
    for kind, environment in environments if text else ():
        try:
            environment.compile(text)
        except Refused as refusal:
            found.append(f"{kind.group}/{kind.version}, Kind={kind.kind}: {refusal}\n")
    return "\n".join(found)


def _checked(spec: Object, kinds: Kinds) -> list[Kind]:
    """Return the first ten kinds that a policy matches, ignoring wildcards."""
    found: dict[Kind, None] = {}
    for rule in (spec.get("matchConstraints") or {}).get("resourceRules") or ():
        groups, versions = rule.get("apiGroups") or (), rule.get("apiVersions") or ()
        if "*" in (*groups, *versions):
            continue
        resources = [each for each in rule.get("resources") or () if not set(each) & set("*/")]
        for group in sorted(groups):
            for version in sorted(versions):
                for plural in sorted(resources):
                    kind = kinds.by_resource(group, version, plural)
                    if kind is not None and len(found) < TYPES_MAX:
                        found[kind] = None
    return sorted(found, key=lambda kind: (kind.group, kind.version, kind.kind))
