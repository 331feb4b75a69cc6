"""CEL compiler: turns a type-checked tree into closures, one per operation.

Everything that the checker knows is resolved once, here: overloads, conversion of data, and
constants.
"""

from collections.abc import Callable, Mapping
from typing import Any

from attrs import evolve

from kube_actors.api.cel.checking import TYPE_NAMES
from kube_actors.api.cel.costs import NEW_LIST, NEW_MAP, NEW_OBJECT
from kube_actors.api.cel.declarations import Declaration
from kube_actors.api.cel.errors import AlwaysFails, EvaluationError
from kube_actors.api.cel.nodes import (
    Call,
    Fold,
    Ident,
    ListLiteral,
    Literal,
    MapLiteral,
    Message,
    Node,
    OptionalMap,
    Select,
)
from kube_actors.api.cel.program.calls import call
from kube_actors.api.cel.program.folds import fold
from kube_actors.api.cel.program.logic import choice, logic
from kube_actors.api.cel.program.parts import (
    VARIABLES,
    Frame,
    Part,
    Run,
    constant,
    entered,
)
from kube_actors.api.cel.program.paths import field_of, path, presence
from kube_actors.api.cel.types import UINT
from kube_actors.api.cel.values import NONE, Made, Optional, TypeValue, Uint, key_of


class Compiler:
    """Compiles one type-checked CEL syntax tree to Python closures.

    At run time the closures read variables from a list, the frame. ``slots`` maps each variable to
    its index in that list.
    """

    def __init__(self, variables: Mapping[str, Declaration | None]) -> None:
        self.slots: dict[str, int] = {}
        self.size = VARIABLES
        self._variables = variables
        self._scopes: list[dict[str, tuple[int, Declaration | None]]] = []
        self._compilers: dict[type[Node], Callable[[Any], Part]] = {
            Literal: self._literal,
            Ident: self._ident,
            Select: self._select,
            Call: self._call,
            ListLiteral: self._list,
            MapLiteral: self._map,
            Message: self._message,
            Fold: self._fold,
            OptionalMap: self._optional_map,
        }

    def compile(self, node: Node) -> Part:
        """Compile a CEL syntax node and its children to a closure with its cost and type."""
        return self._compilers[type(node)](node)

    def _slot(self) -> int:
        self.size += 1
        return self.size - 1

    def _literal(self, node: Literal) -> Part:
        value = Uint(node.value) if node.kind == UINT else node.value
        return constant(value, node.type)

    def _named(self, node: Node, name: str) -> Part:
        if not name.startswith("."):
            for scope in reversed(self._scopes):
                if name in scope:
                    slot, declaration = scope[name]
                    return path(slot, (), node.type, declaration)
        name = name.removeprefix(".")
        if name not in self._variables:
            assert name in TYPE_NAMES
            return constant(TypeValue(name), node.type)
        if name not in self.slots:
            self.slots[name] = self._slot()
        return path(self.slots[name], (), node.type, self._variables[name])

    def _ident(self, node: Ident) -> Part:
        return self._named(node, node.refers_to or node.name)

    def _select(self, node: Select) -> Part:
        if node.refers_to is not None:
            return self._named(node, node.refers_to)
        operand = self.compile(node.operand)
        if node.tested:
            return presence(operand, node)
        return field_of(operand, node)

    def _call(self, node: Call) -> Part:
        if node.function in ("_&&_", "_||_"):
            return logic(node, [self.compile(each) for each in node.arguments])
        if node.function == "_?_:_":
            return choice(node, [self.compile(each) for each in node.arguments])
        if node.function in ("or", "orValue"):
            return self._or(node)
        return call(node, [self.compile(each) for each in node.all_arguments])

    def _or(self, node: Call) -> Part:
        left, right = (self.compile(each).read() for each in node.all_arguments)
        first, second, unwraps = left.run, entered(right), node.function == "orValue"

        def run(frame: Frame) -> Any:
            found = first(frame)
            if not found.present:
                return second(frame)
            return found.value if unwraps else found

        return Part(run, left.cost, node.type)

    def _list(self, node: ListLiteral) -> Part:
        parts = [self.compile(each).read() for each in node.items]
        if all(part.constant for part in parts) and not node.optionals:
            return constant([part.constant.value for part in parts if part.constant], node.type)
        runs: list[Run] = [part.run for part in parts]
        cost = NEW_LIST + sum(part.cost for part in parts)
        if not node.optionals:
            return Part(lambda frame: [run(frame) for run in runs], cost, node.type)
        optionals = node.optionals

        def run_with_optionals(frame: Frame) -> list[Any]:
            items = []
            for index, run in enumerate(runs):
                value = run(frame)
                if index not in optionals:
                    items.append(value)
                elif _present(value):
                    items.append(value.value)
            return items

        return Part(run_with_optionals, cost, node.type)

    def _entries(self, node: MapLiteral | Message, new: int) -> Part:
        keys = [self.compile(entry.key).read() for entry in node.entries]
        values = [self.compile(entry.value).read() for entry in node.entries]
        rows = [
            (key.run, value.run, entry.optional)
            for key, value, entry in zip(keys, values, node.entries, strict=True)
        ]

        def run(frame: Frame) -> dict[Any, Any]:
            entries: dict[Any, Any] = {}
            for key, value, optional in rows:
                found, each = key_of(key(frame)), value(frame)
                if not optional:
                    entries[found] = each
                elif _present(each):
                    entries[found] = each.value
            return entries

        if new == NEW_MAP and all(part.constant for part in [*keys, *values]):
            try:
                return constant(run([]), node.type)
            except EvaluationError as error:
                raise AlwaysFails(str(error)) from None
        return Part(run, new + sum(part.cost for part in [*keys, *values]), node.type)

    def _map(self, node: MapLiteral) -> Part:
        return self._entries(node, NEW_MAP)

    def _message(self, node: Message) -> Part:
        part = self._entries(node, NEW_OBJECT)
        run, name = part.run, node.name.removeprefix(".")
        return evolve(part, run=lambda frame: Made(run(frame), name))

    def _fold(self, node: Fold) -> Part:
        range_ = self.compile(node.range)
        item = range_.declaration.item if range_.declaration else None
        if item is None:
            range_ = range_.read()
        slots = tuple(self._slot() for _ in node.names)
        # The first of two variables is an index or a key, and so is the only one of a map.
        held = (
            (None, item) if len(slots) == 2 else (None if node.range.type.name == "map" else item,)
        )
        scope = zip(node.names, zip(slots, held, strict=True), strict=True)
        self._scopes.append(dict(scope))
        condition = self.compile(node.condition).read() if node.condition else None
        transform = self.compile(node.transform).read() if node.transform else None
        self._scopes.pop()
        return fold(node, range_, slots, condition, transform)

    def _optional_map(self, node: OptionalMap) -> Part:
        operand = self.compile(node.operand).read()
        slot = self._slot()
        self._scopes.append({node.name: (slot, None)})
        body = self.compile(node.body).read()
        self._scopes.pop()
        first, second, flat = operand.run, entered(body), node.flat

        def run(frame: Frame) -> Any:
            found = first(frame)
            if not _present(found):
                return NONE
            frame[slot] = found.value
            value = second(frame)
            return value if flat else Optional(value)

        return Part(run, operand.cost + 4, node.type)


def _present(value: Any) -> bool:
    if type(value) is not Optional:
        raise EvaluationError(f"cannot initialize optional entry from non-optional value {value}")
    return value.present
