"""Random walks through a state space, which reach depths that no exhaustive search does."""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from random import Random
from typing import Any, Final

from kube_actors.lab.exhaustive.space import Label, Space
from kube_actors.lab.models import Model

_WEIGHTS: Final = {
    "deliver": (1.0,),
    "sync": (0.2, 2.0),
    "timer": (0.01, 0.05, 0.3),
    "request": (0.01, 0.05, 0.2),
    "restart": (1e-6, 0.003, 0.03),
    "drop": (1e-6, 0.02, 0.2),
    "duplicate": (1e-6, 0.03),
}
"""The weights from which each walk draws one for each kind of step (swarm testing)."""
_FAIR_WEIGHTS: Final = {"deliver": 1.0, "sync": 1.0, "timer": 0.01}
_SLOW_LINK: Final = 0.002
_STRAGGLER_SHARES: Final = (0.0, 0.15, 0.3)
_REPARTITION_CHANCE: Final = 0.06
_NO_NODE: Final = 0


def successors(model: Model, state: Any) -> Iterator[tuple[Any, Hashable]]:
    """Yield each step with its state. A plain model's step is its position: labels may repeat."""
    for position, (label, successor) in enumerate(model.steps(state)):
        yield label if isinstance(model, Space) else position, successor


def walk(
    model: Model, state: Any, random: Random, *, fair: bool = False
) -> Iterator[tuple[Any, Hashable]]:
    """Yield random steps with their states, until no step is possible.

    In a protocol, a changing set of nodes is nearly cut off, and some messages straggle. A ``fair``
    walk has neither, and its timers seldom expire while messages are in flight.
    """
    if isinstance(model, Space):
        return _protocol_walk(model, state, random, fair)
    return _uniform_walk(model, state, random)


def _uniform_walk(model: Model, state: Any, random: Random) -> Iterator[tuple[Any, Hashable]]:
    while steps := list(successors(model, state)):
        position, state = random.choice(steps)
        yield position, state


def _protocol_walk(
    model: Space, state: Any, random: Random, fair: bool
) -> Iterator[tuple[Any, Hashable]]:
    weights = (
        _FAIR_WEIGHTS
        if fair
        else {kind: random.choice(choices) for kind, choices in _WEIGHTS.items()}
    )
    isolated: list[int] = []  # Redrawn now and then, in the loop below.
    straggler_share = 0.0 if fair else random.choice(_STRAGGLER_SHARES)
    is_straggler: dict[int, bool] = defaultdict(lambda: random.random() < straggler_share)

    def weight(label: Label) -> float:
        """Return a step's relative chance, which is tiny for a straggler or across the cut."""
        action, input_id = label
        node, node_input = model.transitions.inputs.values[input_id]
        if action == "local":
            input_kind = node_input[0]
            return weights[input_kind]
        source = node_input[1]
        is_slow = is_straggler[input_id] or (node in isolated) != (source in isolated)
        if is_slow and action != "drop":
            return weights[action] * _SLOW_LINK
        return weights[action]

    while True:
        if not fair and random.random() < _REPARTITION_CHANCE:
            ids = model.transitions.driver.ids
            isolated = sorted({random.choice((_NO_NODE, *ids)) for _ in range(len(ids) // 2)})
        # Sorting by exponential draws is a weighted shuffle.
        for label in sorted(model.labels(state), key=lambda step: random.expovariate(weight(step))):
            if (successor := model.apply(state, label)) is not None:
                state = successor
                yield label, state
                break
        else:
            return
