"""Table printer of one kind: its columns, and a function that returns an object's cells."""

from collections.abc import Callable, Sequence
from typing import Any

from kube_actors._base.frozen import frozen

Object = dict[str, Any]
Row = dict[str, Any]
"""An object's cells by column heading, in the syntax of ``columns``."""
Cells = Callable[[Object, float], list[Any]]
Conditions = Callable[[Object], list[Object]]


@frozen
class Column:
    """A table column; ``priority`` 0 is always shown, 1 only with ``-o wide``."""

    name: str
    type: str = "string"
    format: str = ""
    priority: int = 0
    description: str = ""

    def definition(self) -> Object:
        """Return the ``TableColumnDefinition``."""
        return {
            "name": self.name,
            "type": self.type,
            "format": self.format,
            "description": self.description or self.name,
            "priority": self.priority,
        }


def columns(*specs: str) -> tuple[Column, ...]:
    """Build table columns from strings such as ``Ready``, ``Current:integer`` or ``+Node``.

    The type follows the colon. A leading ``+`` marks a column that is shown only with ``-o wide``.
    """
    made = []
    for spec in specs:
        name, _, type_ = spec.removeprefix("+").partition(":")
        format_ = "name" if name == "Name" else ""
        made.append(Column(name, type_ or "string", format_, 1 if spec.startswith("+") else 0))
    return tuple(made)


def _no_conditions(_obj: Object) -> list[Object]:
    return []


@frozen
class Printer:
    """Describes how ``kubectl get`` shows one kind: its columns and how to compute their cells.

    The function ``conditions`` returns a row's conditions, such as Completed.
    """

    columns: Sequence[Column]
    cells: Cells
    conditions: Conditions = _no_conditions

    @classmethod
    def of(
        cls, row: Callable[[Object, float], Row], conditions: Conditions = _no_conditions
    ) -> "Printer":
        """Build a printer from a function that returns an object's cells by column heading.

        It must return the same headings for every object, including an empty one.
        """
        return cls(
            columns(*row({}, 0)), lambda obj, now_s: list(row(obj, now_s).values()), conditions
        )

    def definitions(self) -> list[Object]:
        """Return the definitions of all columns, including the wide-only ones."""
        return [each.definition() for each in self.columns]

    def row(self, obj: Object, now_s: float) -> Object:
        """Return the row of an object at ``now_s`` (unix seconds), without the object itself."""
        cells = self.cells(obj, now_s)
        assert len(cells) == len(self.columns)
        row: Object = {"cells": cells}
        conditions = self.conditions(obj)
        if conditions:
            row["conditions"] = conditions
        return row
