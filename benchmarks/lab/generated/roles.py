"""Changes what any protocol resets, and what it keeps, when a running node changes its role."""

import copy
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial, reduce
from typing import Any

from benchmarks.lab.generated.attributes import Path, differences, started
from kube_actors.faults import Entry, Schedule, Straggler
from kube_actors.lab import Effects, Node, Setup, load_protocol, random_schedule, simulate
from kube_actors.lab.untimed import clone

Transition = tuple[str, str]
"""The roles before and after a handler. A new term counts as a change, even in the same role."""


def changed_roles(node: type[Node]) -> dict[str, Callable[[], type[Node]]]:
    """List the changes for each transition and each attribute that runs without crashes show."""
    found: dict[str, Callable[[], type[Node]]] = {}

    def note(self: Node, transition: Transition, before: Node) -> None:
        roles = "from {} to {}".format(*transition)
        for path in differences(self, started(node, self, ())):
            found[f"resets {'.'.join(path)} {roles}"] = partial(_resets, node, transition, path)
        for path in differences(self, before):
            found[f"keeps {'.'.join(path)} {roles}"] = partial(_keeps, node, transition, path)

    protocol = load_protocol(_with_hook(node, lambda self: clone(self, {}), note))
    setup = Setup(duration_s=3, clients=1, think_s=lambda random: 0.1)
    if started(node, protocol.node(1, setup.ids, protocol.options), ()).status().role:
        for seed in range(4):
            cuts = random_schedule(seed, setup, ["partition"]).entries
            late = Straggler("node/*", 0.5 * (seed % 2), 0.4)  # Lets candidates compete.
            simulate(protocol, seed, Schedule([Entry(0, late, 3), *cuts]), setup)
    return found


def _with_hook(
    node: Any, save: Callable[[Any], Any], hook: Callable[[Any, Transition, Any], None]
) -> Any:
    """Return a subclass that calls ``hook`` after a change of role, with what ``save`` returned."""

    class Changed(node):
        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            self.is_handling = True  # One handler may call another.
            super().on_start(out, records)
            del self.is_handling

        def on_message(self, out: Effects, source: int, message: Any) -> None:
            self._handle(super().on_message, out, source, message)

        def on_timer(self, out: Effects, name: str) -> None:
            self._handle(super().on_timer, out, name)

        def on_durable(self, out: Effects, token: Any) -> None:
            self._handle(super().on_durable, out, token)

        def _handle(self, handler: Any, *arguments: object) -> None:
            if hasattr(self, "is_handling"):
                handler(*arguments)
                return
            old, saved = self.status(), save(self)
            self.is_handling = True
            handler(*arguments)
            del self.is_handling
            new = self.status()
            if (new.role, new.term) != (old.role, old.term):
                hook(self, (old.role, new.role), saved)

    return Changed


def _resets(node: type[Node], chosen: Transition, path: Path) -> Any:
    def reset(self: Node, transition: Transition, _: object) -> None:
        if transition == chosen:
            _assign(self, path, _read(started(node, self, ()), path))

    return _with_hook(node, lambda self: None, reset)


def _keeps(node: type[Node], chosen: Transition, path: Path) -> Any:
    def restore(self: Node, transition: Transition, earlier: object) -> None:
        if transition == chosen:
            _assign(self, path, earlier)

    return _with_hook(node, lambda self: copy.copy(_read(self, path)), restore)


def _read(node: Node, path: Path) -> Any:
    """Return an attribute, or ``...`` if the node has no such attribute in its current role."""
    return reduce(lambda owner, name: getattr(owner, name, ...), path, node)


def _assign(node: Node, path: Path, value: object) -> None:
    if value is not ...:
        with suppress(AttributeError):
            setattr(_read(node, path[:-1]), path[-1], value)
