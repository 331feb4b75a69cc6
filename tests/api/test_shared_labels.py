"""Equal labels are one object, and no others are."""

import sys
import tracemalloc

import pytest

from kube_actors.api import shared_labels


def test_equal_labels_are_one_object_and_others_are_not_taken_for_them() -> None:
    given = [{"a": "b", "c": "d"}, {"a": "c", "b": "d"}, {"a": "d", "c": "b"}, {"a": "b"}]
    shared = [shared_labels(each) for each in given]
    assert shared == given
    assert all(shared_labels(dict(each)) is each for each in shared)


def test_nothing_is_kept_of_a_text_that_is_known_already() -> None:
    known = sys.intern("-".join(("said", "before")))
    again = "-".join(("said", "before"))
    references = sys.getrefcount(again)
    assert shared_labels({"kept": again})["kept"] is known
    assert sys.getrefcount(again) == references


@pytest.mark.system
def test_labels_that_are_all_different_take_bounded_memory() -> None:
    tracemalloc.start()
    try:
        for number in range(60_000):
            shared_labels({"number": f"{number:063}"})
        held, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held < 15_000_000
