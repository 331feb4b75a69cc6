"""Loading a protocol warns of a name that looks like one of the interface's, and does nothing."""

import pytest

from kube_actors.consensus import SHIPPED, Node, load_protocol


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("invariant", "invariants"),
        ("on_mesage", "on_message"),
        ("function", "functions"),
        ("excluded_fault", "excluded_faults"),
    ],
)
def test_a_misspelt_name_gets_a_warning_also_in_a_base_class(name, meant, caplog):
    load_protocol(type("Mine", (type("Base", (Node,), {name: []}),), {}))
    assert caplog.messages == [
        f"warning: Mine.{name} means nothing to the lab; did you mean {meant}?"
    ]


@pytest.mark.parametrize(
    "names", ["recover", "state", "_invariants", "on_timeout", "invariant invariants"]
)
def test_a_helper_with_a_similar_name_gets_no_warning(names, caplog):
    load_protocol(type("Quiet", (Node,), dict.fromkeys(names.split(), ())))
    assert caplog.messages == []


def test_no_shipped_protocol_gets_a_warning(caplog):
    for name in SHIPPED:
        load_protocol(name)
    assert caplog.messages == []
