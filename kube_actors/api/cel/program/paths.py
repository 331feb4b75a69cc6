"""Compiles variable and field access in CEL expressions.

Such access makes up most of a typical rule, so a whole path like ``self.spec.replicas`` becomes a
single closure.
"""

from typing import Any

from kube_actors.api.cel.declarations import Declaration
from kube_actors.api.cel.errors import EvaluationError, no_such_overload
from kube_actors.api.cel.functions import optional_item
from kube_actors.api.cel.nodes import Select
from kube_actors.api.cel.program.parts import SPENT, Frame, Part, Run
from kube_actors.api.cel.types import BOOL, Struct, Type, unwrapped
from kube_actors.api.cel.values import NONE, Optional


def path(slot: int, keys: tuple[str, ...], type_: Type, declaration: Declaration | None) -> Part:
    """Compile a CEL field path such as ``self.spec.replicas`` to one closure.

    ``slot`` is the variable's position in the list of run-time variables, and ``keys`` are the JSON
    names of the fields that follow it.
    """
    cost = 1 + len(keys)
    if not keys:
        return Part(lambda frame: frame[slot], cost, type_, declaration, path=(slot, keys))
    if len(keys) == 1:
        (only,) = keys

        def run_one(frame: Frame) -> Any:
            value = frame[slot].get(only)
            if value is None:
                raise _no_such_key(only)
            return value

        return Part(run_one, cost, type_, declaration, path=(slot, keys))

    def run(frame: Frame) -> Any:
        value = frame[slot]
        for key in keys:
            value = value.get(key)
            if value is None:
                raise _no_such_key(key)
        return value

    return Part(run, cost, type_, declaration, path=(slot, keys))


def _no_such_key(key: Any) -> EvaluationError:
    return EvaluationError(f"no such key: {key}")


def _declared(operand: Part, node: Select) -> tuple[str, Declaration] | None:
    """Return the field's JSON name and declaration, if ``operand`` is JSON with declared fields."""
    if operand.declaration is None:
        return None
    return operand.declaration.fields.get(node.name)


def field_of(operand: Part, node: Select) -> Part:
    """Compile the CEL field access ``operand.name`` or ``operand.?name``.

    The first form fails at run time if the field is absent or null.
    """
    optional = node.optional or unwrapped(node.operand.type)[1]
    declared = _declared(operand, node)
    if declared is None and operand.declaration is not None:
        operand = operand.read()
    if optional:
        return _optional_field(operand, node, declared)
    if declared is not None:
        key, declaration = declared
        if operand.path is not None:
            slot, keys = operand.path
            return path(slot, (*keys, key), node.type, declaration)
        return Part(_field(operand, key), operand.cost + 1, node.type, declaration)
    # An operand that is not a variable is made one first, which costs a step.
    steps = 2 if operand.constant else 1
    return Part(_entry(operand, node), operand.cost + steps, node.type)


def _field(operand: Part, key: str) -> Run:
    of = operand.run

    def run(frame: Frame) -> Any:
        value = of(frame).get(key)
        if value is None:
            raise _no_such_key(key)
        return value

    return run


def _own_name(operand: Part, node: Select) -> tuple[str, bool]:
    """Return a field's JSON key, and whether null means absent, as it does in objects."""
    struct = unwrapped(operand.type)[0]
    if isinstance(struct, Struct):
        return struct.keys.get(node.name, node.name), not struct.holds_null
    return node.name, False


def _entry(operand: Part, node: Select) -> Run:
    of = operand.run
    key, null_is_absent = _own_name(operand, node)

    def run(frame: Frame) -> Any:
        found = of(frame)
        try:
            value = found[key]
        except KeyError:
            raise _no_such_key(key) from None
        except TypeError:
            raise (_no_such_key(key) if found is None else no_such_overload()) from None
        if value is None and null_is_absent:
            raise _no_such_key(key)
        return value

    return run


def _optional_field(operand: Part, node: Select, declared: tuple[str, Declaration] | None) -> Part:
    of = operand.run
    key, null_is_absent = _own_name(operand, node)
    read = declared[1].read if declared else None

    def run(frame: Frame) -> Optional:
        found = optional_item(of(frame), key)
        if not found.present or (null_is_absent and found.value is None):
            return NONE
        frame[SPENT] += 1
        return Optional(read(found.value)) if read else found

    return Part(run, operand.cost, node.type)


def presence(operand: Part, node: Select) -> Part:
    """Compile the CEL macro ``has(operand.name)``.

    An object's field that is null counts as absent, but a map entry that is null counts as present.
    """
    declared = _declared(operand, node)
    of, cost = operand.run, operand.cost
    if declared is not None:
        key = declared[0]
        return Part(lambda frame: of(frame).get(key) is not None, cost, BOOL)
    of = operand.read().run
    name, null_is_absent = _own_name(operand, node)

    def run(frame: Frame) -> bool:
        found = of(frame)
        if type(found) is Optional:
            if not found.present:
                return False
            found = found.value
        if not isinstance(found, dict):
            raise no_such_overload()
        return name in found and not (null_is_absent and found[name] is None)

    return Part(run, cost, BOOL)
