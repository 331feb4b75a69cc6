"""Stored entries are short, and come back byte for byte."""

from typing import Any

import orjson
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.api.apply import packed, unpacked
from tests.support.property_examples import examples

text = st.text(min_size=1, max_size=12)
trees = st.recursive(st.just({}), lambda below: st.dictionaries(text, below, max_size=3))
entries = st.builds(
    lambda manager, time, fields, subresource: {
        "manager": manager,
        "operation": "Update",
        "apiVersion": "v1",
        **({"time": time} if time else {}),
        "fieldsType": "FieldsV1",
        "fieldsV1": fields,
        **({"subresource": subresource} if subresource else {}),
    },
    st.sampled_from(['a"."]],', "\\", "kubectl", "]]"]) | text,
    st.sampled_from(["", "2026-01-01T00:00:00Z"]),
    trees,
    st.sampled_from(["", "status"]),
)


def stored(managed: Any, spec: Any, name: str = "a") -> bytes:
    obj = {"metadata": {"name": name, "managedFields": packed(managed)}, "spec": spec}
    return orjson.dumps(obj, option=orjson.OPT_APPEND_NEWLINE)


@settings(max_examples=examples(25))
@given(managed=st.lists(entries, min_size=1, max_size=3), name=text)
def test_what_is_packed_comes_back(managed: Any, name: str) -> None:
    spec = {"managedFields": [["x", "."]], "more": '"managedFields":[["'}
    whole = {"metadata": {"name": name, "managedFields": managed}, "spec": spec}
    assert unpacked(stored(managed, spec, name)) == orjson.dumps(whole)


def test_a_value_that_is_not_packed_is_left_alone() -> None:
    value = b'{"metadata":{},"spec":{"managedFields":[["a","."]]}}'
    assert unpacked(value) is value


@pytest.mark.parametrize(("names", "packs"), [(30, True), (600, False)])
def test_only_large_sets_are_stored_as_they_are(names: int, packs: bool) -> None:
    fields = {"f:data": {f"f:{number}": {} for number in range(names)}}
    entry = {"manager": "m", "operation": "Apply", "apiVersion": "v1", "fieldsV1": fields}
    assert (packed([entry]) is not None) == packs


def test_the_typical_fields_of_a_pod_take_a_third() -> None:
    containers = {'k:{"name":"web"}': {".": {}, "f:image": {}, "f:name": {}, "f:resources": {}}}
    spec = {"f:containers": containers, "f:dnsPolicy": {}, "f:restartPolicy": {}}
    fields = {"f:metadata": {"f:generateName": {}, "f:labels": {".": {}, "f:app": {}}}}
    entry = {
        "manager": "",
        "operation": "",
        "apiVersion": "",
        "fieldsV1": fields | {"f:spec": spec},
    }
    (short,) = packed([entry]) or [[""]]
    assert len(short[-1]) < len(orjson.dumps(entry["fieldsV1"])) / 3


def test_what_was_stored_once_is_read_for_ever() -> None:
    """The typical sets are part of the format: this was written with the first of them."""
    value = (
        b'{"metadata":{"managedFields":[["m","Apply","v1","","","qhy)`y>EbP(4WL64ZIlx0RR."]]}}\n'
    )
    (entry,) = orjson.loads(unpacked(value))["metadata"]["managedFields"]
    container = {".": {}, "f:image": {}}
    template = {"f:spec": {"f:containers": {'k:{"name":"web"}': container}}}
    assert entry["fieldsV1"] == {
        "f:metadata": {"f:labels": {".": {}, "f:app": {}}},
        "f:spec": {"f:replicas": {}, "f:template": template},
    }
