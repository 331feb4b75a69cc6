"""Durations as Go writes them: ``1h30m``, ``1.5s``, ``500ms`` (``time.ParseDuration``)."""

import re

from kube_actors.api.causes import quote

_UNITS_S = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "μs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
_PART = re.compile(rf"([0-9]{{1,20}}(?:\.[0-9]{{0,20}})?|\.[0-9]{{1,20}})({'|'.join(_UNITS_S)})")
_CHARACTERS_MAX = 200


def duration_s(text: str) -> float:
    """Parse a Go duration into seconds, possibly negative. Raises ValueError with Go's message."""
    rest = text[1:] if text[:1] in "+-" else text
    parts = _PART.findall(rest[:_CHARACTERS_MAX])
    if rest != "0" and (not parts or "".join(map("".join, parts)) != rest):
        raise ValueError(f"time: invalid duration {quote(text[:_CHARACTERS_MAX])}")
    total_s: float = sum(float(number) * _UNITS_S[unit] for number, unit in parts)
    return -total_s if text[0] == "-" else total_s
