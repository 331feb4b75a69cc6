"""Validation of objects against their schema's CEL rules, with ratcheting."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from attrs import define, field

from kube_actors._base.frozen import frozen
from kube_actors.api.causes import Cause
from kube_actors.api.cel.errors import CostExceeded, EvaluationError
from kube_actors.api.cel.program import Outcome, Program
from kube_actors.api.cel.validations.correlation import Correlation, correlated_items
from kube_actors.api.cel.validations.rules import CompiledRule
from kube_actors.api.cel.validations.tree import Builder, Part, has_rules
from kube_actors.api.cel.values import NONE, Optional

OBJECT_COST_MAX = 10_000_000
_MESSAGE_BYTES_MAX = 5 * 1024
_SPENT = "running out of cost budget, no further validation rules will be run"


class Findings(NamedTuple):
    """The CEL rule violations found in an object.

    ``causes`` reject the request. ``warnings`` are violations in values that an update did not
    change, which validation ratcheting allows.
    """

    causes: list[Cause]
    warnings: list[Cause]


@frozen(eq=False)
class Validations:
    """The compiled CEL validation rules of a CRD's schema.

    ``causes`` holds the errors in those rules, which make the CRD invalid.
    """

    causes: tuple[Cause, ...]
    _root: Part | None = field(default=None, repr=False)

    @classmethod
    def of(cls, schema: Mapping[str, Any], path: str = "", *, root: bool = True) -> "Validations":
        """Compile the rules of a structural schema that is at ``path`` in its CRD.

        With ``root`` the schema describes a whole resource, otherwise a value within one.
        """
        if not has_rules(schema):
            return cls(())
        builder = Builder()
        whole = builder.build(schema, path, root=root)
        return cls((*builder.faults, *builder.causes), whole)

    @property
    def present(self) -> bool:
        """True if the schema has at least one CEL validation rule."""
        return self._root is not None

    def check(self, new: Any, old: Any = None) -> list[Cause]:
        """Return the CEL rule violations of the object ``new``.

        For an update, ``old`` is the stored object, and violations on unchanged values are not
        returned. Both objects must otherwise match the schema.
        """
        return self.find(new, old).causes

    def find(self, new: Any, old: Any = None) -> Findings:
        """Evaluate the CEL rules on the object ``new``; return its violations and warnings.

        In an update of ``old``, violations on unchanged values are only warnings (ratcheting).
        """
        if self._root is None:
            return Findings([], [])
        walk = _Walk()
        # Correlate with the old object only if there is one.
        change = None if old is None else Correlation(self._root.schema, new, old)
        walk.visit(self._root, "", new, old, change, None)
        return Findings(walk.causes, walk.warnings)


class _Spent(Exception):
    """The object's cost budget is exhausted, so no more rules run."""


@define(eq=False)
class _Walk:
    causes: list[Cause] = field(factory=list)
    warnings: list[Cause] = field(factory=list)
    _left: int = OBJECT_COST_MAX

    def visit(
        self,
        part: Part,
        path: str,
        new: Any,
        old: Any,
        change: Correlation | None,
        above: Correlation | None,
    ) -> None:
        try:
            self._visit(part, path, new, old, change, above)
        except _Spent:
            return

    def _visit(
        self,
        part: Part,
        path: str,
        new: Any,
        old: Any,
        change: Correlation | None,
        above: Correlation | None,
    ) -> None:
        if new is None:
            return
        same = change or above
        if part.rules:
            self._rules(part, path, new, old, same)
        for also in part.also:
            self._visit(also, path, new, old, None, above)
        if isinstance(new, dict):
            before = old if isinstance(old, dict) else {}
            for name, below in part.properties.items():
                if name in new:
                    at = f"{path}.{name}" if path else name
                    to = change.key(name) if change else None
                    self._visit(below, at, new[name], before.get(name), to, same)
            if part.values is not None:
                for key, value in new.items():
                    to = change.key(key) if change else None
                    self._visit(part.values, f"{path}[{key}]", value, before.get(key), to, same)
        elif isinstance(new, list) and part.items is not None:
            olds = correlated_items(part.schema, new, old)
            for index, (item, before) in enumerate(zip(new, olds, strict=True)):
                to = change.item(item, before) if change else None
                self._visit(part.items, f"{path}[{index}]", item, before, to, same)

    def _rules(self, part: Part, path: str, new: Any, old: Any, same: Correlation | None) -> None:
        kind = part.schema.get("type", "")
        values = {"self": new, "oldSelf": old}
        for rule in part.rules:
            if rule.program is None:
                self._add(Cause.invalid(path or "<nil>", kind, f"rule compile error: {rule.error}"))
                continue
            given: Mapping[str, Any] = values
            if rule.rule.get("optionalOldSelf"):
                given = {"self": new, "oldSelf": NONE if old is None else Optional(old)}
            elif old is None and rule.uses_old:
                continue
            outcome = self._run(rule.program, given, path, kind)
            if outcome.error is not None:
                self._failed(rule, outcome, path, kind)
            elif outcome.value is not True:
                cause = self._broken(rule, path, new, kind, given)
                unchanged = not rule.uses_old and same is not None and same.unchanged
                self._add(cause, warns=unchanged)

    def _add(self, cause: Cause, *, warns: bool = False) -> None:
        (self.warnings if warns else self.causes).append(cause)

    def _run(self, program: Program, given: Mapping[str, Any], path: str, kind: str) -> Outcome:
        if self._left > 0:
            outcome = program.evaluate(given)
            self._left -= outcome.cost
            if self._left >= 0:
                return outcome
        wrong = f"validation failed due to {_SPENT}"
        self._add(Cause.invalid(path or "<nil>", kind, wrong))
        raise _Spent

    def _failed(self, rule: CompiledRule, outcome: Outcome, path: str, kind: str) -> None:
        error, at = outcome.error, path or "<nil>"
        if isinstance(error, CostExceeded):
            wrong = (
                f"'{error}': no further validation rules will be run due to call cost exceeds "
                f"limit for rule: {rule.shown}"
            )
            self._add(Cause.invalid(at, kind, wrong))
            raise _Spent
        wrong = f"{error} evaluating rule: {rule.shown}"
        if str(error).startswith("no such overload"):
            wrong = (
                f"'{error}': call arguments did not match a supported operator, function or macro "
                f"signature for rule: {rule.shown}"
            )
        self._add(Cause.invalid(at, kind, wrong))

    def _broken(
        self, rule: CompiledRule, path: str, new: Any, kind: str, given: Mapping[str, Any]
    ) -> Cause:
        at = ".".join(filter(None, (path, rule.field_path))) or "<nil>"
        message = self._message(rule, at, kind, given)
        detail = message or str(rule.rule.get("message") or "").strip()
        detail = detail or f"failed rule: {rule.shown}"
        reason = rule.rule.get("reason") or "FieldValueInvalid"
        if reason == "FieldValueForbidden":
            return Cause.forbidden(at, detail)
        if reason == "FieldValueRequired":
            return Cause.required(at, detail)
        whole = kind in ("object", "array")
        if reason == "FieldValueDuplicate":
            return Cause(reason, at, "Duplicate value") if whole else Cause.duplicate(at, new)
        if whole:
            return Cause(reason, at, f"Invalid value: {detail}")
        return Cause.invalid(at, new, detail)

    def _message(self, rule: CompiledRule, at: str, kind: str, given: Mapping[str, Any]) -> str:
        """Evaluate ``messageExpression``; return "" on failure, so the fixed message is used."""
        if rule.message is None:
            return ""
        outcome = rule.message.evaluate(given)
        expression = rule.rule["messageExpression"]
        self._left -= outcome.cost
        if self._left < 0 or isinstance(outcome.error, CostExceeded):
            wrong = f"messageExpression evaluation failed due to {_SPENT}"
            if self._left >= 0:
                wrong = (
                    "no further validation rules will be run due to call cost exceeds limit for "
                    f'messageExpression: "{expression}"'
                )
            self._add(Cause.invalid(at, kind, wrong))
            raise _Spent
        if isinstance(outcome.error, EvaluationError) or not isinstance(outcome.value, str):
            return ""
        text = outcome.value.strip()
        return "" if "\n" in text or len(text.encode()) > _MESSAGE_BYTES_MAX else text
