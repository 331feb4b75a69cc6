"""The audit of writes finds exactly the acknowledged ones that a store mishandled."""

from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.checkers import Write, audit_writes
from tests.support.property_examples import examples

FATES = st.tuples(st.booleans(), st.sampled_from(["once", "once", "lost", "twice", "thrice"]))
TIMES = {"lost": 0, "once": 1, "twice": 2, "thrice": 3}


@settings(max_examples=examples(100))
@given(st.lists(FATES, max_size=20), st.integers(1, 3))
def test_the_findings_are_the_acknowledged_writes_that_the_store_mishandled(fates, occurrences):
    writes, rows = [], ["another client's"] * 2
    expected = {fate: [] for fate in TIMES}
    for number, (acknowledged, fate) in enumerate(fates):
        writes.append(write := Write(f"v{number}", number, acknowledged))
        rows += [write.value] * TIMES[fate] * occurrences
        if acknowledged:
            expected[fate].append(write)
    audit = audit_writes(iter(writes), dict(Counter(rows)), occurrences)
    assert list(audit.lost) == expected["lost"]
    assert list(audit.duplicated) == sorted(
        expected["twice"] + expected["thrice"], key=writes.index
    )
    assert audit.acknowledged == sum(map(len, expected.values())) == len(fates) - audit.unknown


def test_a_write_that_is_only_partly_there_is_lost():
    write = Write("a", 0, True)
    assert audit_writes([write], {"a": 1}, occurrences=2).lost == (write,)


def test_input_that_cannot_be_judged_is_rejected():
    with pytest.raises(ValueError, match="a value of its own"):
        audit_writes([Write("a", 0, True), Write("a", 1, False)], {"a": 2})
    with pytest.raises(ValueError, match="at least 1"):
        audit_writes([], {}, occurrences=0)
