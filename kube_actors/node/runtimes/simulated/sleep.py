"""Recognizes ``sleep``, the one command that a container without a shell can carry out."""

import re
from collections.abc import Sequence
from typing import Final

_SLEEP: Final = re.compile(
    r"(?:\S*sh -\w*c +(?:exec +)?)?(?:\S*/)?sleep +(\d*\.?\d+)([smh]?)\s*(?:$|;|&&)"
)
_UNIT_S: Final = {"": 1, "s": 1, "m": 60, "h": 3600}


def sleep_of(argv: Sequence[str]) -> float:
    """Return the seconds of the ``sleep`` with which a command begins, or 0."""
    found = _SLEEP.match(" ".join(argv))
    return float(found[1]) * _UNIT_S[found[2]] if found else 0.0
