"""Patches that were made to cost much, and the fast ways beside the plain ones."""

import copy
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.api import BUILTIN, Object
from kube_actors.api.errors import StatusError
from kube_actors.api.patches import json_patch, strategic_merge_patch
from kube_actors.api.patches.equality import identity, same
from kube_actors.api.patches.keyed_lists import Positions, position
from tests.support.calls import calls_of, grows_as_its_size
from tests.support.property_examples import examples


def told(work: Callable[[], Any]) -> Any:
    """Give the result, or what is said of the failure."""
    try:
        return work()
    except StatusError as error:
        return error.message


VALUES = st.recursive(
    st.sampled_from([None, True, False, 0, 1, 1.0, 2, "", "a", "1"]),
    lambda inner: st.one_of(
        st.lists(inner, max_size=3), st.dictionaries(st.sampled_from("abn"), inner, max_size=3)
    ),
    max_leaves=6,
)


@given(VALUES, VALUES)
def test_two_values_have_one_identity_exactly_if_they_are_the_same(left: Any, right: Any) -> None:
    assert (identity(left) == identity(right)) is same(left, right)
    assert identity(copy.deepcopy(left)) == identity(left)


@settings(max_examples=examples(40))
@given(st.lists(VALUES, max_size=6), VALUES, st.sampled_from(["", "n"]))
def test_positions_answer_as_a_search_does(elements: list[Any], key: Any, merge_key: str) -> None:
    found = told(lambda: Positions(elements, merge_key).of(key))
    assert found == told(lambda: position(elements, key, merge_key))


POINTERS = st.sampled_from(["", "/a", "/b", "/a/a", "/a/0", "/b/-", "/a/b/0", "/n/a", "/a/-"])
OPERATIONS = st.lists(
    st.one_of(
        st.fixed_dictionaries(
            {"op": st.sampled_from(["add", "replace"]), "path": POINTERS, "value": VALUES}
        ),
        st.fixed_dictionaries({"op": st.just("remove"), "path": POINTERS}),
        st.fixed_dictionaries(
            {"op": st.sampled_from(["copy", "move"]), "from": POINTERS, "path": POINTERS}
        ),
    ),
    max_size=6,
)


def one_by_one(doc: Any, operations: list[Any]) -> Any:
    """Apply each operation as a patch of its own to a copy that shares nothing."""
    for operation in operations:
        doc = copy.deepcopy(json_patch(copy.deepcopy(doc), [copy.deepcopy(operation)]))
    return doc


@settings(max_examples=examples(40))
@given(VALUES, OPERATIONS)
def test_a_patch_is_its_operations_one_by_one_and_changes_none_of_its_arguments(
    doc: Any, operations: list[Any]
) -> None:
    before = copy.deepcopy((doc, operations))
    found = told(lambda: json_patch(doc, operations))
    assert same(found, told(lambda: one_by_one(doc, operations)))
    assert same(told(lambda: json_patch(doc, operations)), found)
    assert same(list(before), [doc, operations])


def test_a_container_is_copied_once_however_many_operations_change_it() -> None:
    class Counted(dict[str, Any]):
        copies = 0

        def copy(self) -> dict[str, Any]:
            Counted.copies += 1
            return dict(self)

    operations = [{"op": "add", "path": f"/data/k{n}", "value": n} for n in range(1000)]
    json_patch({"data": Counted(a=1)}, operations)
    assert Counted.copies == 1


def test_copies_of_many_values_are_refused() -> None:
    doc = {"a": [0] * 1000, "b": {}}
    operations = [{"op": "copy", "from": "/a", "path": f"/b/{n}"} for n in range(200)]
    with pytest.raises(StatusError, match="exceed 100000 values"):
        json_patch(doc, operations)


def test_operations_cannot_nest_a_document_past_the_stack() -> None:
    deeper: Any = "x"
    for _ in range(190):
        deeper = {"a": deeper}
    operations: list[Any] = []
    path = ""
    for _ in range(40):
        operations.append({"op": "add", "path": path or "/a", "value": deeper})
        path = (path or "/a") + "/a" * 190
    nested = [*operations, {"op": "copy", "from": "/a", "path": "/b"}]
    with pytest.raises(StatusError, match="nested too deeply"):
        json_patch({"a": 1}, nested)


def pod(count: int) -> Object:
    env = [{"name": f"E{number}"} for number in range(count)]
    return {"spec": {"containers": [{"name": "a", "env": env}]}, "metadata": {}}


def test_keyed_lists_are_merged_in_linear_work() -> None:
    kind = BUILTIN.by_kind("v1", "Pod")
    assert kind is not None

    def merge(size: int) -> Any:
        live, patch = pod(size), pod(size * 2)
        order = [{"name": f"E{number}"} for number in range(size * 2)]
        patch["spec"]["containers"][0]["$setElementOrder/env"] = order
        return lambda: strategic_merge_patch(live, patch, kind)

    assert len(merge(20)()["spec"]["containers"][0]["env"]) == 40
    assert grows_as_its_size(merge, 100)


def test_deletions_and_sets_are_merged_in_linear_work() -> None:
    kind = BUILTIN.by_kind("v1", "Pod")
    assert kind is not None

    def delete(size: int) -> Any:
        gone = [{"name": f"E{number}", "$patch": "delete"} for number in range(size)]
        patch = {"spec": {"containers": [{"name": "a", "env": gone}]}}
        return lambda: strategic_merge_patch(pod(size), patch, kind)

    def union(size: int) -> Any:
        live = {"metadata": {"finalizers": [f"a{number}" for number in range(size)]}}
        patch = {"metadata": {"finalizers": [f"b{number}" for number in range(size)]}}
        return lambda: strategic_merge_patch(live, patch, kind)

    assert delete(5)()["spec"]["containers"][0]["env"] == []
    assert calls_of(union(10)) > 0
    assert grows_as_its_size(delete, 100)
    assert grows_as_its_size(union, 100)
