"""Changes what any protocol writes, when it trusts a write, and what it restores after a crash."""

from collections.abc import Callable, Sequence
from functools import partial, reduce
from typing import Any

from benchmarks.lab.generated.attributes import differences, started
from kube_actors.lab import Effects, Node, Setup, load_protocol, random_schedule, simulate
from kube_actors.simulation.protocol import message_kind

_MARK = "changed"


def changed_durability(node: type[Node]) -> dict[str, Callable[[], type[Node]]]:
    """List the changes for each cause of a write and each restored attribute that runs show."""
    causes: set[str] = set()
    paths: set[tuple[str, ...]] = set()

    def note_write(self: Node, out: Effects, cause: str, position: int) -> None:
        causes.add(cause)

    class Watched(_with_hook(node, note_write)):
        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            super().on_start(out, records)
            paths.update(differences(started(node, self, records), started(node, self, ())))

    protocol, setup = load_protocol(Watched), Setup(duration_s=2, clients=2)
    for seed in range(3):
        simulate(protocol, seed, random_schedule(seed, setup, ["kill", "partition"]), setup)
    return {
        **{f"drops the write on {cause}": partial(_drops, node, cause) for cause in causes},
        **{f"sends before the sync on {cause}": partial(_hurries, node, cause) for cause in causes},
        **{f"does not restore {'.'.join(path)}": partial(_forgets, node, path) for path in paths},
        "does not restore the last record": partial(_skips_last, node),
    }


def _with_hook(node: Any, hook: Callable[[Any, Effects, str, int], None]) -> Any:
    """Return a subclass that calls ``hook`` for each write, with its cause and its position."""

    class Changed(node):
        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            kept = [record for record in records if record != _MARK]
            self._handle(out, "start", super().on_start, kept)

        def on_message(self, out: Effects, source: int, message: Any) -> None:
            self._handle(out, message_kind(message), super().on_message, source, message)

        def on_timer(self, out: Effects, name: str) -> None:
            self._handle(out, "a timer", super().on_timer, name)

        def on_request(self, out: Effects, request: Any) -> None:
            self._handle(out, "a request", super().on_request, request)

        def on_durable(self, out: Effects, token: Any) -> None:
            if token != _MARK:
                super().on_durable(out, token)

        def _handle(self, out: Effects, cause: str, handler: Any, *arguments: object) -> None:
            first = len(out.writes)  # One handler may call another.
            handler(out, *arguments)
            for position in range(first, len(out.writes)):
                hook(self, out, cause, position)

    return Changed


def _drops(node: type[Node], chosen: str) -> Any:
    def drop(self: Node, out: Effects, cause: str, position: int) -> None:
        if cause == chosen:
            out.writes[position] = (_MARK, out.writes[position][1])

    return _with_hook(node, drop)


def _hurries(node: type[Node], chosen: str) -> Any:
    def hurry(self: Node, out: Effects, cause: str, position: int) -> None:
        if cause == chosen:
            record, token = out.writes[position]
            out.writes[position] = (record, _MARK)
            node.on_durable(self, out, token)

    return _with_hook(node, hurry)


def _forgets(node: Any, path: tuple[str, ...]) -> Any:
    class Changed(node):
        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            super().on_start(out, records)
            initial = reduce(getattr, path, started(node, self, ()))
            setattr(reduce(getattr, path[:-1], self), path[-1], initial)

    return Changed


def _skips_last(node: Any) -> Any:
    class Changed(node):
        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            super().on_start(out, records[:-1])

    return Changed
