"""Static analysis of CEL expressions: type checking, overload resolution and cost estimation.

``check`` annotates the tree. An expression that passes cannot meet a wrong type at run time, except
in data that is declared as dyn.
"""

from kube_actors.api.cel.checking.checker import TYPE_NAMES, Variable, check
from kube_actors.api.cel.checking.estimate import estimate

__all__ = ["TYPE_NAMES", "Variable", "check", "estimate"]
