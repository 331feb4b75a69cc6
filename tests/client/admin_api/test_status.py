"""The status of a cluster survives its JSON; a silent member says nothing else."""

import json
from collections.abc import Mapping
from typing import get_args

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.client.admin_api import ClusterStatus, MemberState, StoreState
from kube_actors.serialization import Malformed
from tests.support.property_examples import examples

SILENT = {"members": {"1": {"answers": False}}, "leader": 0, "readOnly": True, "engine": False}


# Mappings as they are read, not as hypothesis would invent them.
st.register_type_strategy(Mapping, lambda kind: st.dictionaries(*map(st.from_type, get_args(kind))))


@settings(max_examples=examples(10))
@given(st.from_type(ClusterStatus))
def test_what_was_written_is_read(status: ClusterStatus) -> None:
    assert ClusterStatus.read(json.loads(json.dumps(status.plain()))) == status


def test_a_silent_member_says_nothing_but_that() -> None:
    store = StoreState({"1": MemberState(answers=False)}, 0, read_only=True, engine=False)
    plain = ClusterStatus(store, {}, {}).plain()
    assert plain.pop("health").startswith("READ-ONLY")
    assert plain == {"store": SILENT, "masters": {}, "nodes": {}}


@pytest.mark.parametrize(
    ("plain", "line"),
    [
        ({"store": SILENT, "masters": {}}, "nodes: it is missing"),
        (
            {"store": {**SILENT, "leader": "1"}, "masters": {}, "nodes": {}},
            "store.leader: expected",
        ),
        ({"store": SILENT, "masters": {"master/1": {}}, "nodes": {}}, "masters.master/1.up: it is"),
    ],
)
def test_what_is_no_status_is_refused_with_its_place(plain: object, line: str) -> None:
    with pytest.raises(Malformed, match="^" + line):
        ClusterStatus.read(plain)
