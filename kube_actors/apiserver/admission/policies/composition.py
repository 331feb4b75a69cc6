"""Variable composition for admission policies: shared ``variables`` are evaluated lazily."""

from collections.abc import Mapping
from typing import Any

from kube_actors.api.cel import EvaluationError
from kube_actors.api.cel.admission import Expression, Variables
from kube_actors.apiserver.admission.expressions import OUT_OF_BUDGET, failed

COST_MAX = 10_000_000


class Failed(Exception):
    """An expression failed to compile or to evaluate."""


class OutOfBudget(Failed):
    """A policy's expressions exceeded their shared cost budget; no more are run."""

    def __init__(self) -> None:
        super().__init__(OUT_OF_BUDGET)


class _Values(dict[str, Any]):
    """The CEL map ``variables`` of an admission policy; each is evaluated on first access."""

    def __init__(self, variables: Variables, values: Mapping[str, Any]) -> None:
        super().__init__()
        self._variables = variables
        self._values = values
        self.cost = 0

    def __contains__(self, name: object) -> bool:
        return name in self._variables

    def __missing__(self, name: str) -> Any:
        variable = self._variables[name]
        if variable.program is None:
            text = f'composited variable "{name}" fails to compile: {variable.error}'
            raise EvaluationError(text)
        outcome = variable.program.evaluate(self._values)
        self.cost += outcome.cost
        if outcome.error is not None:
            text = f'composited variable "{name}" fails to evaluate: {outcome.error}'
            raise EvaluationError(text)
        self[name] = outcome.value
        return outcome.value


class Evaluation:
    """Evaluates one admission policy's CEL expressions for one request and parameter object.

    The expressions share the policy's ``variables`` and one cost budget.
    """

    def __init__(self, variables: Variables, values: Mapping[str, Any]) -> None:
        self.values = {**values}
        self._variables = _Values(variables, self.values)
        self.values["variables"] = self._variables
        self._left = COST_MAX

    def value(self, expression: Expression) -> Any:
        """Evaluate one of the policy's CEL expressions, and return its value.

        Raises ``Failed`` for an error, and ``OutOfBudget`` if the policy's cost budget is used up.
        """
        if expression.program is None:
            raise Failed(f"compilation error: {expression.error}")
        outcome = expression.program.evaluate(self.values)
        self._left -= outcome.cost + self._variables.cost
        self._variables.cost = 0
        if self._left < 0:
            raise OutOfBudget
        if outcome.error is not None:
            raise Failed(failed(expression.text, outcome.error))
        return outcome.value
