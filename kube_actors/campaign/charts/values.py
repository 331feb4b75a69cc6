"""Decides what an unquoted YAML scalar means as a Helm value: ``no`` may be false or a string."""

import re
from collections.abc import Sequence
from contextlib import suppress
from functools import reduce
from operator import getitem
from typing import Any

_STEP = re.compile(r"\[(\d+)\]|((?:\\.|[^.\[])+)")


def setting_value(key: str, typed: Any, parsed: Any, defaults: Sequence[Any]) -> Any:
    """Choose between a Helm value's literal text (``typed``) and its YAML meaning (``parsed``).

    The type of the chart's default decides. ``key`` is a path as ``--set`` takes it, and is looked
    up in each of ``defaults`` in turn. Without a default, ``no`` is false as in a values file, and
    ``1.10`` keeps its digits.
    """
    default = _look_up(key, defaults)
    if isinstance(parsed, bool):
        is_text = isinstance(default, str) and default.lower() not in ("true", "false")
        return typed if is_text else parsed
    return parsed if isinstance(parsed, int) and isinstance(default, int) else typed


def _look_up(key: str, defaults: Sequence[Any]) -> Any:
    path = [int(index) if index else name.replace("\\", "") for index, name in _STEP.findall(key)]
    for values in defaults:
        with suppress(LookupError, TypeError):
            return reduce(getitem, path, values)
    return None
