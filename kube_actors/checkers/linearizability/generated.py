"""Generates random histories: linearizable ones, and copies with one read's result falsified.

Clients take steps in random order: invoke, take effect, return. An operation of unknown outcome
took effect or not; its client goes on under a new process number, as Jepsen's do.
"""

from collections.abc import Callable, Hashable
from random import Random
from typing import Any

from attrs import define, evolve, field

from kube_actors.checkers.linearizability.history import Event, Operation
from kube_actors.checkers.linearizability.models import REFUSED, Model

Draw = Callable[[Random, int], tuple[str, Any]]


def _draw_register(random: Random, number: int) -> tuple[str, Any]:
    return ("read", None) if random.random() < 0.5 else ("write", random.randrange(5))


def _draw_cas_register(random: Random, number: int) -> tuple[str, Any]:
    chance = random.random()
    if chance < 0.4:
        return "read", None
    if chance < 0.7:
        return "write", random.randrange(5)
    return "cas", (random.randrange(5), random.randrange(5))


def _draw_key_value(random: Random, number: int) -> tuple[str, Any]:
    chance = random.random()
    if chance < 0.5:
        return "get", None
    if chance < 0.75:
        return "put", f"{number};"
    return ("append", f"{number};") if chance < 0.95 else ("delete", None)


def _draw_set(random: Random, number: int) -> tuple[str, Any]:
    return ("read", None) if random.random() < 0.4 else ("add", number)


def _draw_append(random: Random, number: int) -> tuple[str, Any]:
    chance = random.random()
    if chance < 0.15:
        micro_operations = [("append", number), ("r", None), ("append", -number - 1)]
        return "txn", tuple(random.sample(micro_operations, 2))
    return ("read", None) if chance < 0.5 else ("append", number)


def _draw_lock(random: Random, number: int) -> tuple[str, Any]:
    return random.choice(("acquire", "release")), random.choice((None, 1, 2))


DRAWS: dict[str, Draw] = {
    "register": _draw_register,
    "cas-register": _draw_cas_register,
    "key-value": _draw_key_value,
    "set": _draw_set,
    "append": _draw_append,
    "lock": _draw_lock,
}


@define
class _Client:
    process: int
    running: Operation | None = None
    took_effect: bool = False
    result_value: Any = None
    failed: bool = False


@define
class _Generator:
    model: Model
    random: Random
    keys: int
    unknown: float
    states: dict[Hashable, Any] = field(factory=dict)
    events: list[Event] = field(factory=list)
    next_process: int = 0

    def invoke(self, client: _Client, number: int) -> None:
        function, value = DRAWS[self.model.name](self.random, number)
        key = self.random.randrange(self.keys) if self.keys > 1 else None
        client.running = Operation(client.process, function, value, None, 0, 1, key)
        client.took_effect = client.failed = False
        self._record_event(client, "invoke", value)

    def apply(self, client: _Client) -> None:
        """Make the client's operation take effect now: this is its linearization point."""
        operation = client.running
        assert operation is not None
        state = self.states.get(operation.key, self.model.initial())
        client.took_effect = True
        if self.model.is_read(operation.function):
            client.result_value = state
            return
        if operation.function == "txn":
            results = []
            for name, value in operation.argument:
                if name == "append":
                    state = (*state, value)
                    results.append((name, value))
                else:
                    results.append((name, state))
            client.result_value = tuple(results)
            self.states[operation.key] = state
            return
        client.result_value = operation.argument
        next_state = self.model.step(state, evolve(operation, result=True))
        if next_state is REFUSED:
            client.failed = True
        else:
            self.states[operation.key] = next_state

    def finish(self, client: _Client) -> None:
        """Record the result of the client's operation or, at random, an unknown outcome."""
        unknown = self.random.random() < self.unknown
        if not unknown and not client.took_effect:
            self.apply(client)
        if unknown:
            self._record_event(client, "info", None)
            client.process = self.next_process
            self.next_process += 1
        else:
            self._record_event(client, "fail" if client.failed else "ok", client.result_value)
        client.running = None

    def _record_event(self, client: _Client, kind: str, value: Any) -> None:
        operation = client.running
        assert operation is not None
        where = f"line {len(self.events) + 1}"
        self.events.append(
            Event(client.process, kind, operation.function, value, operation.key, where)
        )


def linearizable_history(
    model: Model,
    random: Random,
    *,
    clients: int,
    operations: int,
    keys: int = 1,
    unknown: float = 0.0,
) -> list[Event]:
    """Draw a linearizable history; ``unknown`` is the share of operations that time out."""
    generator = _Generator(model, random, keys, unknown, next_process=clients)
    all_clients = [_Client(process) for process in range(clients)]
    invoked = 0
    while invoked < operations or any(client.running for client in all_clients):
        client = random.choice(all_clients)
        if client.running is None:
            if invoked < operations:
                generator.invoke(client, invoked)
                invoked += 1
        elif not client.took_effect and random.random() < 0.7:
            generator.apply(client)
        else:
            generator.finish(client)
    return generator.events


def with_altered_read(model: Model, random: Random, events: list[Event]) -> list[Event]:
    """Give one completed read the result of another; it may still be correct by chance."""
    if model.name == "lock":  # It has no reads, so a failed operation succeeds instead.
        failed = [event for event in events if event.type == "fail"]
        chosen = random.choice(failed) if failed else None
        return [evolve(event, type="ok") if event is chosen else event for event in events]
    reads = [
        index
        for index, event in enumerate(events)
        if event.type == "ok" and model.is_read(event.function)
    ]
    if len(reads) < 2:
        return events
    falsified_index, source_index = random.sample(reads, 2)
    return [
        evolve(event, value=events[source_index].value) if index == falsified_index else event
        for index, event in enumerate(events)
    ]
