"""Schema-based decoding: type checks, pruning and defaulting in one pass.

A schema is compiled once into closures (``compiler``), whose leaves accept what Go's decoder
accepts (``scalars``); ``structure`` finds the schema of a kind. Values are never modified in place.
"""

from kube_actors.api.schema.compiler import OBJECT_META
from kube_actors.api.schema.custom import prunes, undefaulted, without_defaults
from kube_actors.api.schema.structure import (
    Structure,
    decoding_error,
    strict_error,
    validate_definition,
    validate_structure,
)

__all__ = [
    "OBJECT_META",
    "Structure",
    "decoding_error",
    "prunes",
    "strict_error",
    "undefaulted",
    "validate_definition",
    "validate_structure",
    "without_defaults",
]
