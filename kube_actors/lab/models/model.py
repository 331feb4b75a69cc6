"""The interface of a plain state machine that can be searched and stepped through."""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any, ClassVar


class Model:
    """Base class of a state machine to be model-checked: its states, and the steps between them.

    States are hashable and never changed in place, such as tuples, named tuples and frozensets.

    Attributes:
        defaults: The model's options with their default values.
        fields: Names for the items of a state that is a plain tuple, shown in the stepper's web UI.
        invariants: Functions of a state that describe a violation, or return None.
        sometimes: Functions of a state that must return True for at least one reachable state.
        eventually: Functions of a state that must be able to become true from every state.
    """

    defaults: ClassVar[Mapping[str, bool | int | float | str]] = {}
    fields: ClassVar[Sequence[str]] = ()
    invariants: ClassVar[Sequence[Callable[[Any], str | None]]] = ()
    sometimes: ClassVar[Sequence[Callable[[Any], bool]]] = ()
    eventually: ClassVar[Sequence[Callable[[Any], bool]]] = ()

    def __init__(self, nodes: int, options: Mapping[str, Any]) -> None:
        self.nodes = nodes
        self.options = options

    def initial(self) -> Hashable:
        """Return the first state."""
        raise NotImplementedError(f"{type(self).__name__} must define initial()")

    def steps(self, state: Any) -> Iterable[tuple[Any, Hashable]]:
        """Yield the label and the resulting state of each possible step, in a fixed order.

        A label is a string, or a tuple of words and numbers such as ``("prepare", 2)``.
        """
        raise NotImplementedError(f"{type(self).__name__} must define steps(state)")

    def representative(self, state: Any) -> Hashable:
        """Return a canonical value that is equal for states that differ only in node names.

        Only a search with symmetry calls this method.
        """
        raise NotImplementedError("symmetry needs a method representative(state) in the model")
