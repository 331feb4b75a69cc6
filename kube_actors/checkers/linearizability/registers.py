"""Sequential models of a register, a compare-and-swap register and a key-value map."""

from collections.abc import Hashable, Sequence
from typing import Any

from attrs import frozen

from kube_actors.checkers.linearizability.models import (
    REFUSED,
    Act,
    IllTyped,
    Model,
    Refused,
    brief,
    same,
    scalar,
)


@frozen
class Register(Model):
    """The model of a register with ``write v`` and ``read``.

    It holds ``first`` before the first write: by default None (nil), which equals no string.
    """

    first: Hashable = None

    name = "register"
    reads = frozenset({"read"})
    writes = frozenset({"write"})

    def initial(self) -> Hashable:
        """Return ``first``, the value before any write."""
        return self.first

    def step(self, state: Any, act: Act) -> Hashable | Refused:
        """Apply a write, or refuse a read unless its result has the state's type and value."""
        if act.function == "read":
            return state if same(state, act.result) else REFUSED
        written: Hashable = act.argument
        return written

    def observed(self, act: Act, others: Sequence[Act]) -> bool:
        """Return True if a completed read saw the written value."""
        return any(
            other.known and other.function == "read" and other.result == act.argument
            for other in others
        )


@frozen
class CasRegister(Model):
    """The model of a register with ``write v``, ``read`` and ``cas [old new]``.

    A failed ``cas`` has no effect; with ``strict`` it also proves that the value was not ``old``.
    The register holds ``first`` before the first write.
    """

    strict: bool = False
    first: Hashable = None

    name = "cas-register"
    reads = frozenset({"read"})
    writes = frozenset({"write", "cas"})

    def initial(self) -> Hashable:
        """Return ``first``, the value before any write."""
        return self.first

    def observes_failure(self, function: str) -> bool:
        """Return True for a failed ``cas`` if the model is ``strict``."""
        return self.strict and function == "cas"

    def typed_write(self, function: str, value: Any) -> Any:
        """Read a scalar for ``write``, a pair (old, new) for ``cas``. Raises IllTyped."""
        if function == "write":
            return scalar(self, function, value)
        if not isinstance(value, tuple) or len(value) != 2:
            raise IllTyped(f"cas has the value {brief(value)}, expected [old new]")
        return tuple(scalar(self, function, item) for item in value)

    def step(self, state: Any, act: Act) -> Hashable | Refused:
        """Write, read, or swap if the value is the old one.

        A failed ``cas`` is refused where the value was the old one; elsewhere it changes nothing.
        """
        if act.function == "read":
            return state if same(state, act.result) else REFUSED
        if act.function == "write":
            written: Hashable = act.argument
            return written
        old, new = act.argument
        if act.known and not act.result:
            return REFUSED if same(state, old) else state
        swapped: Hashable = new
        return swapped if same(state, old) else REFUSED

    def observed(self, act: Act, others: Sequence[Act]) -> bool:
        """Return True if a read or ``cas`` may have seen the written value; any failed one may."""
        written = act.argument if act.function == "write" else act.argument[1]
        return any(
            (other.function == "read" and other.result == written)
            or (other.function == "cas" and (other.argument[0] == written or other.result is False))
            for other in others
            if other is not act
        )


@frozen
class KeyValue(Model):
    """The model of one key of a map: ``put v``, ``append text``, ``delete`` and ``get``.

    The key is absent at first and after a delete; ``get`` then returns ``first``. Appending to an
    absent key creates it.
    """

    first: Hashable = None

    name = "key-value"
    reads = frozenset({"get", "read"})
    writes = frozenset({"put", "write", "append", "delete"})
    grows = frozenset({"append"})

    def initial(self) -> Hashable:
        """An absent key, which is ``first``."""
        return self.first

    def typed_write(self, function: str, value: Any) -> Any:
        """Read text for ``append``, nothing for ``delete``, a scalar else. Raises IllTyped."""
        if function == "delete":
            return None
        if function == "append" and not isinstance(value, str):
            raise IllTyped(f"append has the value {brief(value)}, expected text")
        return scalar(self, function, value)

    def step(self, state: Any, act: Act) -> Hashable | Refused:
        """Apply a put, append or delete, or refuse a read that did not return the state."""
        if act.function in self.reads:
            return state if same(state, act.result) else REFUSED
        if act.function == "append":
            return str(act.argument) if state is None else f"{state}{act.argument}"
        if act.function == "delete":
            return self.first
        written: Hashable = act.argument
        return written

    def observed(self, act: Act, others: Sequence[Act]) -> bool:
        """Return True if a read may have seen the write, or the result of appending to it.

        What a deletion or a put left may be hidden in what was appended to it: any append counts.
        """
        read_results = [other.result for other in others if other.function in self.reads]
        if act.function == "append":
            return any(
                isinstance(result, str) and act.argument in result for result in read_results
            )
        if act.function == "delete":
            return self.first in read_results or any(other.function == "append" for other in others)
        return act.argument in read_results or any(other.function == "append" for other in others)
