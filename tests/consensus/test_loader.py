"""Loading a protocol warns of a name that looks like one of the interface's, and does nothing."""

import pytest

from kube_actors.consensus import LabError, Node, load_protocol


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("invariant", "invariants"),
        ("on_mesage", "on_message"),
        ("function", "functions"),
        ("excluded_fault", "excluded_faults"),
    ],
)
def test_a_misspelt_name_is_rejected_also_in_a_base_class(name, meant):
    with pytest.raises(LabError, match=f"Mine.{name} means nothing .* did you mean {meant}"):
        load_protocol(type("Mine", (type("Base", (Node,), {name: []}),), {}))


@pytest.mark.parametrize(
    "names", ["recover", "state", "_invariants", "on_timeout", "invariant invariants"]
)
def test_a_helper_with_a_similar_name_is_accepted(names):
    helper = type("Helper", (Node,), dict.fromkeys(names.split(), ()))
    assert load_protocol(helper).node is helper
