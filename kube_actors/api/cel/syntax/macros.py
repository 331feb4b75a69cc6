"""Recognition of CEL macros: turns their calls into dedicated nodes.

A macro is identified by its name, its number of arguments and whether it has a receiver;
``x.map(1)`` is an ordinary call to a function that does not exist.
"""

from kube_actors.api.cel.errors import Issue
from kube_actors.api.cel.nodes import Call, Fold, Ident, Node, OptionalMap, Select, dotted_name

_SIMPLE_NAME = "argument must be a simple name"
_IDENTIFIER = "argument is not an identifier"
# By number of arguments: how many variables, whether a condition and a transformation follow.
_FOLDS = {
    ("all", 2): (1, True, False),
    ("exists", 2): (1, True, False),
    ("exists_one", 2): (1, True, False),
    ("existsOne", 2): (1, True, False),
    ("filter", 2): (1, True, False),
    ("map", 2): (1, False, True),
    ("sortBy", 2): (1, False, True),
    ("map", 3): (1, True, True),
    ("all", 3): (2, True, False),
    ("exists", 3): (2, True, False),
    ("existsOne", 3): (2, True, False),
    ("exists_one", 3): (2, True, False),
    ("transformList", 3): (2, False, True),
    ("transformList", 4): (2, True, True),
    ("transformMap", 3): (2, False, True),
    ("transformMap", 4): (2, True, True),
    ("transformMapEntry", 3): (2, False, True),
    ("transformMapEntry", 4): (2, True, True),
}


def expand(call: Call, issues: list[Issue], *, binds: bool) -> Node:
    """Convert a call that is a CEL macro, such as ``has`` or ``all``, to the macro's own node.

    Any other call is returned unchanged. ``binds`` enables the macro ``cel.bind``.
    """
    if call.target is None:
        if call.function == "has" and len(call.arguments) == 1:
            return _has(call, issues)
        return call
    if binds and (dotted_name(call.target), call.function, len(call.arguments)) == (
        "cel",
        "bind",
        3,
    ):
        # As optional.of(value).optMap(name, body).value(), which needs no node of its own.
        (name, value, body), at = call.arguments, call.offset
        mapped = Call(at, "optMap", Call(at, "of", Ident(at, "optional"), [value]), [name, body])
        return Call(at, "value", expand(mapped, issues, binds=binds), [])
    shape = _FOLDS.get((call.function, len(call.arguments)))
    if shape is not None:
        return _fold(call, shape, issues)
    if call.function in ("optMap", "optFlatMap") and len(call.arguments) == 2:
        name, body = call.arguments
        if isinstance(name, Ident):
            flat = call.function == "optFlatMap"
            return OptionalMap(call.offset, call.target, name.name, body, flat)
        wrong = f"{call.function}() variable name must be a simple identifier"
        issues.append(Issue(name.offset, wrong))
    return call


def _has(call: Call, issues: list[Issue]) -> Node:
    tested = call.arguments[0]
    if isinstance(tested, Select):
        # An unknown field is reported at the macro's position.
        return Select(call.offset, tested.operand, tested.name, tested.optional, tested=True)
    issues.append(Issue(tested.offset, "invalid argument to has() macro"))
    return call


def _fold(call: Call, shape: tuple[int, bool, bool], issues: list[Issue]) -> Node:
    count, has_condition, has_transform = shape
    assert call.target is not None
    names: list[str] = []
    for argument in call.arguments[:count]:
        if not isinstance(argument, Ident):
            wrong = _IDENTIFIER if call.function in ("map", "filter", "sortBy") else _SIMPLE_NAME
            issues.append(Issue(argument.offset, wrong))
            return call
        if argument.name == "__result__":
            wrong = "iteration variable overwrites accumulator variable"
            issues.append(Issue(argument.offset, wrong))
        elif argument.name in names:
            wrong = f"duplicate variable name: {argument.name}"
            issues.append(Issue(argument.offset, wrong))
        names.append(argument.name)
    rest = call.arguments[count:]
    condition = rest[0] if has_condition else None
    transform = rest[-1] if has_transform else None
    macro = "exists_one" if call.function == "existsOne" else call.function
    return Fold(call.offset, macro, call.target, tuple(names), condition, transform)
