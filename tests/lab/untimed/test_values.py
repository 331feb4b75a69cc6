"""A node's state is copied, compared and shown without any support from its class."""

import dataclasses
from collections import Counter, OrderedDict, defaultdict, deque
from random import Random
from typing import Any, NamedTuple

import attrs
import pytest

from kube_actors.lab import LabError, Request, Status
from kube_actors.lab.untimed.values import attributes, clone, freeze, show


class Plain:
    def __init__(self, inner: Any) -> None:
        self.inner = inner


class Slotted:
    __slots__ = ("inner", "other", "unset")

    def __init__(self, inner: Any) -> None:
        self.inner = inner
        self.other = 0


@attrs.frozen
class Frozen:
    inner: Any


@dataclasses.dataclass(frozen=True)
class Data:
    inner: Any


class Named(NamedTuple):
    inner: Any


WRAPPERS: list[Any] = [
    Plain,
    Slotted,
    Frozen,
    Data,
    Named,
    lambda inner: [inner],
    lambda inner: (1, inner),
    lambda inner: deque([inner], 5),
    lambda inner: {"a": inner, "b": 2},
    lambda inner: OrderedDict(a=inner),
    lambda inner: defaultdict(list, a=inner),
]


@pytest.mark.parametrize("seed", range(20))
def test_a_cloned_state_equals_its_original_until_either_changes(seed: int) -> None:
    random = Random(seed)
    for _ in range(20):
        core = random.choice([{1}, Counter([1]), {1: 1}])
        value: Any = core
        for wrap in random.choices(WRAPPERS, k=random.randint(1, 5)):
            value = wrap(value)
        key = freeze(value)
        copied = clone(value, {})
        assert {freeze(copied), freeze(clone(copied, {}))} == {key}
        assert show(copied) == show(value)
        core.clear()
        assert freeze(copied) == key != freeze(value)


def test_a_cloned_state_keeps_cycles_and_aliases() -> None:
    owner = Plain([])
    owner.inner += [Plain(owner), *[[]] * 2]
    copied = clone(owner, {})
    assert copied.inner[0].inner is copied is not owner
    assert copied.inner[1] is copied.inner[2]
    assert freeze(copied) == freeze(owner)


def test_freeze_ignores_dict_order_but_not_sequence_order() -> None:
    assert freeze({1: 2, 3: 4}) == freeze({3: 4, 1: 2})
    assert freeze(OrderedDict({1: 2, 3: 4})) != freeze(OrderedDict({3: 4, 1: 2}))
    assert len({freeze(value) for value in ([1, 2], [2, 1], (1, 2), Plain(1), Frozen(1))}) == 5


@pytest.mark.parametrize(
    ("value", "word"), [((n for n in ()), "generator"), ((lambda n: lambda: n)(1), "closure")]
)
def test_generators_and_closures_in_node_state_are_rejected(value: Any, word: str) -> None:
    with pytest.raises(LabError, match=f"cannot copy and compare a {word}"):
        freeze(Plain(value))


def test_show_omits_default_field_values_and_memory_addresses() -> None:
    assert show({"b": {2, 1}, 3: Request(7, "read")}) == ("{'b': {1, 2}, 3: #7 read k0}")
    assert show(Status(term=2)) == "Status(term=2)"
    assert dict(attributes(Plain(Plain([Named(1)])))) == {"inner.inner": "[Named(inner=1)]"}


@pytest.mark.parametrize("base", [list, dict, set, deque])
@pytest.mark.parametrize("body", [{}, {"__slots__": ("first",)}])
def test_clone_and_freeze_include_the_attributes_of_a_container_subclass(base, body):
    kind = type("Votes", (base,), body)
    one, same, other = kind(), kind(), kind()
    one.first, same.first, other.first = 1, 1, 2
    assert freeze(one) == freeze(same) == freeze(clone(one, {})) != freeze(other)
