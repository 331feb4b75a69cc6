"""Builds the tree of a schema's compiled CEL rules, keeping only branches that contain a rule."""

from collections.abc import Mapping
from typing import Any

from attrs import define, field

from kube_actors.api.causes import Cause
from kube_actors.api.cel.declarations import Declaration, declared, escaped
from kube_actors.api.cel.validations.rules import (
    CompiledRule,
    Scope,
    compile_rule,
    faults_of_form,
    faults_of_meaning,
    over_budget_message,
)

Schema = Mapping[str, Any]
_RULES = "x-kubernetes-validations"
_TOTAL_COST_MAX = 100_000_000
_SHOWN_MAX = 4


@define(eq=False)
class Part:
    """One node in the tree of a schema's compiled CEL rules.

    It holds the rules declared at that schema node, and those child nodes that contain further
    rules.
    """

    schema: Schema
    rules: list[CompiledRule]
    properties: "dict[str, Part]" = field(factory=dict)
    values: "Part | None" = None
    items: "Part | None" = None
    also: "list[Part]" = field(factory=list)


def has_rules(schema: Any) -> bool:
    """Check whether a schema contains ``x-kubernetes-validations`` rules at any depth."""
    if isinstance(schema, Mapping):
        if schema.get(_RULES):
            return True
        schema = schema.values()
    elif not isinstance(schema, list):
        return False
    return any(has_rules(each) for each in schema if type(each) is dict or type(each) is list)


@define(eq=False)
class Builder:
    """Compiles all rules of one schema and collects their errors."""

    faults: list[Cause] = field(factory=list)
    causes: list[Cause] = field(factory=list)
    _total: int = 0
    _dear: list[tuple[int, str]] = field(factory=list)

    def build(self, schema: Schema, path: str, *, root: bool) -> Part:
        """Compile all CEL rules of a schema into a tree, and check their total estimated cost.

        ``path`` is the prefix for field paths in errors. ``root`` is true for the schema of a whole
        resource.
        """
        part = self._part(schema, declared(schema, "selfType", root=root), path, 1, None)
        if self._total > _TOTAL_COST_MAX:
            for _, dear in sorted(self._dear, key=lambda each: -each[0])[:_SHOWN_MAX]:
                wrong = (
                    "contributed to estimated rule cost total exceeding cost limit for entire "
                    "OpenAPIv3 schema"
                )
                self.causes.append(Cause.forbidden(dear, wrong))
            what = f"{_RULES} estimated rule cost total for entire OpenAPIv3 schema"
            wrong = over_budget_message(what, self._total, _TOTAL_COST_MAX)
            self.causes.append(Cause.forbidden(path, wrong))
        return part

    def _observe(self, path: str, cost: int) -> None:
        self._total += cost
        if cost >= _TOTAL_COST_MAX // 100:
            self._dear.append((cost, path))

    def _part(
        self,
        schema: Schema,
        declaration: Declaration | None,
        path: str,
        times: int | None,
        atomic: str | None,
    ) -> Part:
        """Build one node; ``atomic`` is the path of an enclosing uncorrelatable list, if any."""
        faults_before = len(self.faults)
        part = Part(schema, [])
        self._below(part, declaration, path, times, atomic)
        rules = schema.get(_RULES) or []
        for index, rule in enumerate(rules):
            self.faults += faults_of_form(rule, schema, f"{path}.{_RULES}[{index}]")
        if not rules or len(self.faults) > faults_before:
            return part
        if declaration is None:
            wrong = (
                "internal error: failed to retrieve type information for x-kubernetes-validations"
            )
            text = f"Internal error: {wrong}"
            self.causes.append(Cause("InternalError", f"{path}.{_RULES}", text))
            return part
        part.rules = compiled_rules(rules, schema, declaration)
        for index, compiled in enumerate(part.rules):
            at = f"{path}.{_RULES}[{index}]"
            self.causes += faults_of_meaning(compiled, declaration, times, at, self._observe)
            if compiled.uses_old and atomic is not None:
                wrong = (
                    "oldSelf cannot be used on the uncorrelatable portion of the schema within "
                    f"{atomic}"
                )
                self.causes.append(Cause.invalid(f"{at}.rule", compiled.rule.get("rule"), wrong))
        return part

    def _below(
        self,
        part: Part,
        declaration: Declaration | None,
        path: str,
        times: int | None,
        atomic: str | None,
    ) -> None:
        schema = part.schema
        fields = declaration.fields if declaration else {}
        item = declaration.item if declaration else None
        for name, child in schema.get("properties", {}).items():
            if not has_rules(child):
                continue
            known = fields.get(escaped(name) or "")
            field_ = known[1] if known else declared(child, "selfType")
            at = f"{path}.properties[{name}]"
            part.properties[name] = self._part(child, field_, at, times, atomic)
        values, items = schema.get("additionalProperties"), schema.get("items")
        if isinstance(values, Mapping) and has_rules(values):
            more = _multiplied(times, schema.get("maxProperties"))
            at = f"{path}.additionalProperties"
            part.values = self._part(values, item or declared(values, "selfType"), at, more, atomic)
        if isinstance(items, Mapping) and has_rules(items):
            more = _multiplied(times, schema.get("maxItems"))
            if schema.get("x-kubernetes-list-type") != "map":
                atomic = atomic or path
            of = item or declared(items, "selfType")
            part.items = self._part(items, of, f"{path}.items", more, atomic)
        for other in schema.get("allOf", ()):
            if declaration is not None and has_rules(other):
                part.also.append(overlay(other, schema, declaration))


def _multiplied(times: int | None, most: int | None) -> int | None:
    return None if times is None or most is None else times * max(0, most)


def compiled_rules(
    rules: list[Mapping[str, Any]], schema: Schema, declaration: Declaration
) -> list[CompiledRule]:
    """Compile the CEL validation rules that are declared at one node of a CRD's schema."""
    scope = Scope(declaration)
    environments = {
        optional: scope.environment(optional=optional)
        for optional in {bool(rule.get("optionalOldSelf")) for rule in rules}
    }
    return [
        compile_rule(rule, schema, environments[bool(rule.get("optionalOldSelf"))])
        for rule in rules
    ]


def overlay(other: Schema, schema: Schema, declaration: Declaration) -> Part:
    """Compile the CEL rules that an ``allOf`` branch adds to a schema.

    ``other`` is the branch. Only its rules for fields that ``schema`` itself declares are included.
    """
    part = Part(schema, compiled_rules(other.get(_RULES) or [], schema, declaration))
    for name, child in other.get("properties", {}).items():
        known = declaration.fields.get(escaped(name) or "")
        if known is not None and has_rules(child):
            part.properties[name] = overlay(child, schema["properties"][name], known[1])
    for key, place in (("additionalProperties", "values"), ("items", "items")):
        child = other.get(key)
        if declaration.item is not None and isinstance(child, Mapping) and has_rules(child):
            setattr(part, place, overlay(child, schema[key], declaration.item))
    return part
