"""Loading a protocol rejects a name that looks like one of the interface's, and does nothing."""

import pytest

from kube_actors.consensus import LabError, Node, load_protocol
from kube_actors.lab import Model, explore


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


@pytest.mark.parametrize("name", ["invariant", "INVARIANTS"])
@pytest.mark.parametrize("base", [Node, Model])
def test_invariants_under_another_name_are_rejected_in_a_protocol_and_in_a_model(base, name):
    with pytest.raises(LabError, match="did you mean invariants"):
        explore(type("Mine", (base,), {name: [print]}))


def test_a_subclass_cannot_misspell_the_invariants_that_it_replaces():
    with pytest.raises(LabError, match="did you mean invariants"):
        load_protocol(
            type("Mine", (type("Base", (Node,), {"invariants": [all]}),), {"invariant": [any]})
        )


def test_invariants_on_an_instance_are_rejected():
    class Mine(Node):
        def on_start(self, out, records):
            self.invariants = [print]

    with pytest.raises(LabError, match=r"sets self\.invariants"):
        load_protocol(Mine)
