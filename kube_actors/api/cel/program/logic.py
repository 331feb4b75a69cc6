"""Compilation of CEL's short-circuit operators ``&&``, ``||`` and ``?:``.

The first two are commutative: an error on one side is dropped if the other side decides the result.
"""

from collections.abc import Sequence
from typing import Any

from attrs import evolve

from kube_actors.api.cel.errors import EvaluationError, no_such_overload
from kube_actors.api.cel.nodes import Call
from kube_actors.api.cel.program.parts import Frame, Part, Run, entered
from kube_actors.api.cel.types import BOOL


def truth(part: Part) -> Run:
    """Return a function that evaluates a CEL subexpression and requires a bool result."""
    run = part.run
    if part.type == BOOL:
        return run

    def checked(frame: Frame) -> bool:
        value = run(frame)
        if type(value) is not bool:
            raise no_such_overload()
        return value

    return checked


def _counted(part: Part) -> Run:
    return entered(Part(truth(part), part.cost, BOOL))


def logic(node: Call, parts: Sequence[Part]) -> Part:
    """Compile a chain of CEL ``&&`` or ``||`` operators; ``parts`` are the compiled operands."""
    decisive = node.function == "_||_"
    parts = [part.read() for part in parts]
    first, *rest = [truth(parts[0]), *map(_counted, parts[1:])]

    if len(rest) == 1:
        return _pair(first, rest[0], parts[0].cost, decisive=decisive)
    return _chain(first, rest, parts[0].cost, decisive=decisive)


def _pair(first: Run, second: Run, cost: int, *, decisive: bool) -> Part:
    def run(frame: Frame) -> Any:
        try:
            if first(frame) is decisive:
                return decisive
        except EvaluationError as error:
            return _decided_by((second,), frame, error, decisive=decisive)
        return second(frame)

    return Part(run, cost, BOOL)


def _chain(first: Run, rest: Sequence[Run], cost: int, *, decisive: bool) -> Part:
    operands = (first, *rest)

    def run(frame: Frame) -> Any:
        for index, operand in enumerate(operands):
            try:
                if operand(frame) is decisive:
                    return decisive
            except EvaluationError as error:
                return _decided_by(operands[index + 1 :], frame, error, decisive=decisive)
        return not decisive

    return Part(run, cost, BOOL)


def _decided_by(
    operands: Sequence[Run], frame: Frame, failure: EvaluationError, *, decisive: bool
) -> Any:
    for operand in operands:
        try:
            if operand(frame) is decisive:
                return decisive
        except EvaluationError:
            continue
    raise failure


def choice(node: Call, parts: Sequence[Part]) -> Part:
    """Compile CEL's conditional ``condition ? yes : no``; ``parts`` are the compiled operands."""
    condition, yes, no = (_chosen(part).read() for part in parts)
    asks, then, otherwise = truth(condition), entered(yes), entered(no)

    def run(frame: Frame) -> Any:
        return then(frame) if asks(frame) else otherwise(frame)

    return Part(run, parts[0].cost, node.type)


def _chosen(part: Part) -> Part:
    """Discount a variable path by one: upstream counts it as part of the conditional."""
    return part if part.path is None else evolve(part, cost=part.cost - 1)
