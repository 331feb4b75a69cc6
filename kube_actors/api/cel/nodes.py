"""Abstract syntax tree of a CEL expression. Macros stay nodes (``Fold``) and are not expanded.

``offset`` is the character that an error points at. The type checker annotates the tree with the
``type`` of every node, the ``declaration`` of nodes that are schema data, the variable or type that
a node ``refers_to``, and the candidate ``overloads`` of a call.
"""

from typing import Any

from attrs import define, field

from kube_actors.api.cel.declarations import Declaration
from kube_actors.api.cel.types import DYN, Type


@define(eq=False)
class Node:
    """Base class of the nodes in a CEL syntax tree.

    ``depth`` is the height of the node's subtree. It is limited so that code can walk the tree
    recursively.
    """

    offset: int
    type: Type = field(default=DYN, init=False)
    declaration: Declaration | None = field(default=None, init=False)
    refers_to: str | None = field(default=None, init=False)
    depth: int = field(default=1, init=False)


@define(eq=False)
class Literal(Node):
    """A constant in a CEL syntax tree.

    ``kind`` is its CEL type, which the Python value alone does not always determine.
    """

    value: Any
    kind: Type


@define(eq=False)
class Ident(Node):
    """An identifier: a variable, a type, or the first part of a dotted name of either."""

    name: str


@define(eq=False)
class Select(Node):
    """A field access: ``operand.name``, ``operand.?name`` or ``has(operand.name)``.

    ``optional`` marks the second form and ``tested`` the third.
    """

    operand: Node
    name: str
    optional: bool = False
    tested: bool = False


@define(eq=False)
class Call(Node):
    """A call of a function or operator (``_+_``); ``target`` is the receiver before the dot."""

    function: str
    target: Node | None
    arguments: list[Node]
    overloads: tuple[Any, ...] = field(default=(), init=False)

    @property
    def all_arguments(self) -> list[Node]:
        """The call's arguments, preceded by the receiver if it is a method call."""
        return self.arguments if self.target is None else [self.target, *self.arguments]


@define(eq=False)
class ListLiteral(Node):
    """A list literal in a CEL syntax tree, such as ``[a, ?b]``.

    ``optionals`` holds the indexes of the items that are marked with ``?`` and so may be absent.
    """

    items: list[Node]
    optionals: frozenset[int]


@define(eq=False)
class Entry:
    """One key and value in a CEL map literal or object literal."""

    offset: int
    key: Node
    value: Node
    optional: bool


@define(eq=False)
class MapLiteral(Node):
    """A map literal in a CEL syntax tree, such as ``{key: value}``."""

    entries: list[Entry]


@define(eq=False)
class Message(Node):
    """An object literal such as ``Object.spec{replicas: 3}``; its keys are string literals."""

    name: str
    entries: list[Entry]


@define(eq=False)
class Fold(Node):
    """A comprehension macro over a list or map: ``range.all(x, predicate)``.

    ``names`` are one or two variables. ``condition`` is the predicate or filter, ``transform``
    what is collected; a macro has one of them or both.
    """

    macro: str
    range: Node
    names: tuple[str, ...]
    condition: Node | None
    transform: Node | None


@define(eq=False)
class OptionalMap(Node):
    """The macro ``operand.optMap(x, body)``, which transforms an optional value if it is present.

    ``flat`` marks ``optFlatMap``, whose body itself returns an optional.
    """

    operand: Node
    name: str
    body: Node
    flat: bool


def dotted_name(node: Node) -> str | None:
    """Return the string ``a.b.c`` if a CEL node is such a chain of names, otherwise None."""
    names: list[str] = []
    while isinstance(node, Select) and not node.tested and not node.optional:
        names.append(node.name)
        node = node.operand
    if not isinstance(node, Ident):
        return None
    return ".".join([node.name, *reversed(names)])
