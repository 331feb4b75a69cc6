"""``$(NAME)`` references in commands, arguments and environment values.

As in the Kubernetes API reference, a known name is replaced, an unknown one is left unchanged, and
``$$`` escapes a dollar sign (``$$(NAME)`` yields ``$(NAME)``).
"""

import re
from collections.abc import Iterable, Mapping

_REFERENCE = re.compile(r"\$(?:(\$)|\(([^)]*)\))")


def expand(text: str, variables: Mapping[str, str]) -> str:
    """Replace the references in ``text``; one pass, values are not expanded again."""
    if "$" not in text:
        return text

    def value(match: re.Match[str]) -> str:
        if match.group(1):
            return "$"
        return variables.get(match.group(2), match.group(0))

    return _REFERENCE.sub(value, text)


def expand_all(texts: Iterable[str], variables: Mapping[str, str]) -> tuple[str, ...]:
    """Expand ``$(NAME)`` references in each string of a command or argument list."""
    return tuple(expand(text, variables) for text in texts)
