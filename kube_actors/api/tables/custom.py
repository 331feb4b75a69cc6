"""Table printer for a CRD's ``additionalPrinterColumns``; the default column is Age.

Cells are those of apiextensions-apiserver's ``tableconvertor``.
"""

from collections.abc import Callable, Mapping
from typing import Any

import orjson

from kube_actors.api.kinds import Custom
from kube_actors.api.tables.durations import parse_time, since
from kube_actors.api.tables.formatting import Object, name
from kube_actors.api.tables.json_paths import BadPath, compile_path
from kube_actors.api.tables.printer import Column, Printer, columns

Cell = Callable[[Object, float], Any]
_SORTED = orjson.OPT_SORT_KEYS
_AGE = {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"}


def printer_of_custom(custom: Custom) -> Printer:
    """Build a custom kind's printer. An invalid JSONPath drops its column and all later ones."""
    found, cells = list(columns("Name")), list[Cell]((_name,))
    for given in custom.columns or (_AGE,):
        try:
            values = compile_path(given["jsonPath"])
        except BadPath:
            break
        found.append(_column(given))
        cells.append(_cell(given["type"], values))
    return Printer(found, lambda obj, now_s: [cell(obj, now_s) for cell in cells])


def _name(obj: Object, _now_s: float) -> str:
    return name(obj)


def _column(given: Mapping[str, Any]) -> Column:
    path = f"Custom resource definition column (in JSONPath format): {given['jsonPath']}"
    return Column(
        given["name"],
        given["type"],
        given.get("format") or "",
        given.get("priority") or 0,
        given.get("description") or path,
    )


def _cell(type_: str, values: Callable[[Any], list[Any]]) -> Cell:
    shown = _SHOWN[type_]

    def cell(obj: Object, now_s: float) -> Any:
        found = values(obj)
        return shown(found[0], now_s) if found else None

    return cell


def _whole(value: Any, _now_s: float) -> int | None:
    return int(value) if type(value) in (int, float) else None


def _number(value: Any, _now_s: float) -> float | None:
    return value if type(value) in (int, float) else None


def _boolean(value: Any, _now_s: float) -> bool | None:
    return value if isinstance(value, bool) else None


def _date(value: Any, now_s: float) -> str | None:
    if not isinstance(value, str):
        return None
    return since(value, now_s) if parse_time(value) is not None else "<invalid>"


def _text(value: Any, _now_s: float) -> str:
    """Format a value as JSONPath prints it: strings unchanged, everything else as JSON."""
    if value is None:
        return "<no value>"
    return value if isinstance(value, str) else orjson.dumps(value, option=_SORTED).decode()


_SHOWN: dict[str, Cell] = {
    "integer": _whole,
    "number": _number,
    "boolean": _boolean,
    "date": _date,
    "string": _text,
}
