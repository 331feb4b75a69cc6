"""Renders the HTML templates in ``assets``, which escape every value by default."""

import math
import re
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from kube_actors.serialization import printable

if TYPE_CHECKING:
    from jinja2 import Environment

ASSETS: Final = Path(__file__).parent / "assets"


def render_template(name: str, **values: object) -> str:
    """Render a template to a string that can be encoded as UTF-8."""
    page = _environment().get_template(name).render(values)
    return page.encode(errors="backslashreplace").decode()


def round_up(value: float) -> float:
    """Round a positive value up to 1, 2 or 5 times a power of ten."""
    power = 10.0 ** math.floor(math.log10(value))
    return next(factor * power for factor in (1, 2, 5, 10, 20) if factor * power >= value)


def ticks(end: float) -> list[float]:
    """Return the tick values of a chart axis: up to nine round numbers from 0 to ``end`` (> 0)."""
    step = round_up(end / 8)
    return [round(index * step, 9) for index in range(int(end / step + 1e-9) + 1)]


def _without_controls(value: object) -> object:
    """Escape the control characters in a string, except for its tabs and line breaks."""
    if not isinstance(value, str) or hasattr(value, "__html__") or value.isprintable():
        return value
    return re.sub(r"[^\t\n]+", lambda part: printable(part[0]), value)


@cache
def _environment() -> "Environment":
    from jinja2 import Environment, FileSystemLoader, StrictUndefined

    environment = Environment(
        loader=FileSystemLoader(ASSETS),
        autoescape=True,
        finalize=_without_controls,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals["asset"] = lambda name: (ASSETS / name).read_text("utf-8")
    environment.filters["kind"] = lambda block: type(block).__name__
    environment.filters |= {"round_up": round_up, "ticks": ticks}
    environment.policies["json.dumps_kwargs"] = {"separators": (",", ":"), "allow_nan": False}
    return environment
