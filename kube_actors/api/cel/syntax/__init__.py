"""CEL lexer, parser and macro recognition.

``parse`` returns the syntax tree or raises ``Refused`` with every error, worded as in cel-go.
Source length and tree depth are bounded, so that later passes can recurse safely.
"""

from kube_actors.api.cel.syntax.parser import parse

__all__ = ["parse"]
