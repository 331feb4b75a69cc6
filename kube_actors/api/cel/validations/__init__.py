"""CEL validation rules of custom resources (``x-kubernetes-validations``).

``Validations.of`` compiles the rules of a structural schema and reports the errors that reject a
CustomResourceDefinition; ``check`` validates an object or an update. The cost limits are
upstream's: per rule, per schema, and per validated object.
"""

from kube_actors.api.cel.validations.validations import Findings, Validations

__all__ = ["Findings", "Validations"]
