"""Sets of fields are sets: their operations are those of sets of paths."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.api.apply.fields import (
    LEAF,
    Fields,
    MalformedFields,
    Path,
    difference,
    has,
    intersection,
    only,
    paths,
    read,
    shown,
    union,
    without,
)
from tests.support.property_examples import examples

steps = st.sampled_from(["f:a", "f:b", 'k:{"name":"x"}', 'v:"y"', "i:0"])
some_paths = st.frozensets(st.lists(steps, min_size=1, max_size=4).map(tuple), max_size=8)


def made(of: frozenset[Path]) -> Fields:
    fields = LEAF
    for path in sorted(of):
        fields = union(fields, only(path))
    return fields


@settings(max_examples=examples(40))
@given(some_paths, some_paths)
def test_operations_on_trees_are_those_on_sets(
    left: frozenset[Path], right: frozenset[Path]
) -> None:
    one, other = made(left), made(right)
    assert set(paths(one)) == left
    assert set(paths(union(one, other))) == left | right
    assert set(paths(intersection(one, other))) == left & right
    assert set(paths(difference(one, other))) == left - right
    below = {path for path in left if any(path[: len(top)] == top for top in right)}
    assert set(paths(without(one, other))) == left - below
    assert all(has(one, path) == (path in left) for path in left | right)


@settings(max_examples=examples(30))
@given(some_paths)
def test_a_set_is_read_back_as_it_was_written(of: frozenset[Path]) -> None:
    assert read(made(of)) == made(of)


def test_steps_that_a_client_wrote_take_our_form() -> None:
    given = {'k:{ "b": 1, "a": "x" }': {".": {}}, "z:new": {}, "i:07": {}}
    assert read(given) == {'k:{"a":"x","b":1}': {}, "i:7": {}}


@pytest.mark.parametrize("given", [[], "f:a", {"a": {}}, {"k:{": {}}, {"k:1": {}}, {"f:a": 1}])
def test_what_is_no_set_is_refused(given: object) -> None:
    with pytest.raises(MalformedFields):
        read(given)


def test_paths_are_shown_as_upstream_shows_them() -> None:
    path = ("f:spec", 'k:{"port":80,"protocol":"TCP"}', 'v:"a"', "i:3", "f:x")
    assert shown(path) == '.spec[port=80,protocol="TCP"][="a"][3].x'
