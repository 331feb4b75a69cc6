"""Our ``frozen`` makes the same classes as ``attrs.frozen``, but runs attrs only on demand."""

import copy
import inspect
import subprocess
import sys
import weakref
from collections.abc import Callable, Hashable
from functools import cached_property
from typing import Any, ClassVar
from unittest.mock import patch

import attrs
import pytest

from kube_actors._base.frozen import define, frozen

Decorator = Callable[..., Any]


def plain(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int
        b: str = "b"

    return Sample


def with_fields(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int = attrs.field(converter=abs, eq=False)
        b: tuple[int, ...] = attrs.Factory(tuple)
        _c: int = attrs.field(default=1, repr=False)

    return Sample


def with_hook(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int
        b: object = None

        def __attrs_post_init__(self) -> None:
            object.__setattr__(self, "b", self.a)

    return Sample


def inheriting(decorate: Decorator) -> Any:
    @decorate
    class Base:
        a: int = attrs.field(eq=False)

    @decorate
    class Sample(Base):
        b: str = "b"

    return Sample


def inheriting_a_converter(decorate: Decorator) -> Any:
    base = with_fields(decorate)

    @decorate
    class Sample(base):
        d: int = 4

    return Sample


def overriding(decorate: Decorator) -> Any:
    base = plain(decorate)

    @decorate
    class Sample(base):
        b: str = "other"

    return Sample


def unusual(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int
        b: ClassVar = 7

    return Sample


def caching(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int

        @cached_property
        def b(self) -> int:
            return self.a + 1

    return Sample


def with_own_repr(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int
        b: int = 0

        def __repr__(self) -> str:
            return "own"

    return Sample


def with_super(decorate: Decorator) -> Any:
    @decorate
    class Sample:
        a: int

        @property
        def b(self) -> bool:
            return super().__sizeof__() > 0

    return Sample


def observe(cls: Any) -> list[object]:
    """Use a class in every way that attrs supports, and return what could be seen."""
    one, same, other = cls(a=-1), cls(a=-1), cls(a=2)
    seen: list[object] = [one.a, one.b, repr(one), one == same, one != other, len({one, same})]
    seen += [str(inspect.signature(cls)), cls.__slots__, cls.__match_args__, cls.__qualname__]
    seen += [attrs.asdict(attrs.evolve(one, a=5)), attrs.astuple(copy.copy(one))]
    seen += [weakref.ref(one)() is one, sorted(dir(cls))]
    for use in (lambda: setattr(one, "a", 3), cls, lambda: one < other):
        try:
            seen.append(use())
        except (AttributeError, TypeError) as error:
            seen.append((type(error), str(error)))
    return seen


@pytest.mark.parametrize(
    "options",
    [{}, {"eq": False}, {"order": True}, {"kw_only": True}, {"cache_hash": True}],
    ids=str,
)
@pytest.mark.parametrize(
    "define",
    [
        plain,
        with_fields,
        with_hook,
        inheriting,
        inheriting_a_converter,
        overriding,
        unusual,
        caching,
        with_own_repr,
        with_super,
    ],
)
def test_a_class_behaves_as_if_attrs_had_made_it(
    define: Callable[[Decorator], Any], options: dict[str, Any]
) -> None:
    assert observe(define(frozen(**options))) == observe(define(attrs.frozen(**options)))


@pytest.mark.parametrize("options", [{}, {"eq": False}, {"unsafe_hash": True}], ids=str)
@pytest.mark.parametrize("make", [plain, with_fields, with_hook, inheriting, caching])
def test_a_mutable_class_behaves_as_if_attrs_had_made_it(
    make: Callable[[Decorator], Any], options: dict[str, Any]
) -> None:
    def use(cls: Any) -> list[object]:
        one = cls(a=1)
        seen: list[object] = [isinstance(one, Hashable), one == cls(a=1)]
        one.a = -3
        return [*seen, repr(one), one == cls(a=1), cls.__slots__, sorted(dir(cls))]

    assert use(make(define(**options))) == use(make(attrs.define(**options)))


def test_attrs_runs_only_for_methods_that_are_needed() -> None:
    plain(frozen)
    with patch.object(attrs, "frozen", wraps=attrs.frozen) as spy:
        cls = plain(frozen)
        assert spy.call_count == 0
        one = cls(1)
        assert (one.b, spy.call_count) == ("b", 0)
        assert (len(attrs.fields(cls)), spy.call_count) == (2, 1)
        assert spy.call_args.kwargs == {"repr": False, "eq": False}
        assert (one == cls(1), hash(one) == hash(cls(1)), spy.call_count) == (True, True, 2)
        assert spy.call_args.kwargs == {"repr": False}


def test_a_patched_method_is_not_overwritten_and_is_restored() -> None:
    cls = plain(frozen)
    with patch.object(cls, "__repr__", lambda _: "patched"):
        assert cls(1) == cls(1)
        assert repr(cls(1)) == "patched"
    assert repr(cls(1)) == "Sample(a=1, b='b')"


def test_attrs_accepts_every_class_of_a_cluster_and_agrees_on_its_parameters() -> None:
    import kube_actors.cluster  # noqa: F401

    classes = {
        value
        for name, module in list(sys.modules.items())
        if name.startswith("kube_actors.") and vars(module).get("frozen") is frozen
        for value in vars(module).values()
        if isinstance(value, type) and value.__module__ == name and "__attrs_attrs__" in vars(value)
    }
    assert len(classes) > 300
    for cls in classes:
        fields = [field.alias for field in attrs.fields(cls) if field.init]
        assert set(inspect.signature(cls).parameters) == set(fields), cls


FALLBACK = """
import attrs
astuple, attrs.astuple = attrs.astuple, None  # The self-test fails.
from kube_actors._base.frozen import frozen
attrs.astuple = astuple
from kube_actors.actor import decode, encode
from kube_actors.store import Put
assert frozen is attrs.frozen
assert decode(encode(Put(b"k", b"v"))) == Put(b"k", b"v")
"""


@pytest.mark.system
def test_plain_attrs_is_used_if_the_self_test_fails():
    done = subprocess.run([sys.executable, "-c", FALLBACK], capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, b"")
