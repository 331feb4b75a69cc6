"""The GC scans only new objects, and frozen garbage is collected eventually."""

import gc
import sys
import weakref
from contextlib import ExitStack

import pytest

from kube_actors.actor.loop import collector, short_collections


class Cycle:
    """A reference cycle, which only the garbage collector can free."""

    def __init__(self) -> None:
        self.self = self


@pytest.fixture
def really_unfreezes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Undo what the suite's conftest does for speed."""
    monkeypatch.setattr(collector, "gc", gc)


@pytest.mark.usefixtures("really_unfreezes")
def test_gc_survivors_are_not_scanned_again() -> None:
    old = Cycle()
    with short_collections():
        gc.collect()
        new = Cycle()
        tracked = [obj for obj in gc.get_objects() if type(obj) is Cycle]
        assert tracked == [new]
    assert any(obj is old for obj in gc.get_objects())


@pytest.mark.system
@pytest.mark.usefixtures("really_unfreezes")
def test_frozen_garbage_is_collected_when_the_heap_doubles(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(collector, "BLOCKS_MIN", 1)
    with short_collections():
        cycle = Cycle()
        reference = weakref.ref(cycle)
        gc.collect()
        del cycle
        gc.collect()
        assert reference() is not None, "it was looked at again"
        ballast = [[[]] for _ in range(sys.getallocatedblocks())]
        gc.collect()
        gc.collect()
        assert reference() is None
        assert ballast


@pytest.mark.usefixtures("really_unfreezes")
def test_young_gc_collections_are_skipped_only_after_one_that_freed_few_objects() -> None:
    def frees_cycles(count):
        references = [weakref.ref(Cycle()) for _ in range(count)]
        gc.collect(0)
        return references[0]() is None

    with short_collections():
        assert [frees_cycles(500) for _ in range(3)] == [True] * 3
        assert [frees_cycles(1) for _ in range(9)] == [True, *[False] * 7, True]


def test_gc_threshold_is_restored_in_any_exit_order() -> None:
    original = gc.get_threshold()
    first = ExitStack()
    second = ExitStack()
    with first, second:
        first.enter_context(collector.serving())
        assert gc.get_threshold()[0] == 5_000
        second.enter_context(collector.growing())
        first.close()
        assert gc.get_threshold()[0] == 200_000
    with short_collections(), collector.serving():
        assert gc.get_threshold()[:2] == (10_000, 0)
    assert gc.get_threshold() == original


def test_gc_threshold_grows_with_allocation_bursts() -> None:
    with collector.serving(at_once=100):
        assert gc.get_threshold()[0] == 30_000
