"""Whatever is written, compiled and run: nothing but this room's errors, and never for long."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.api.cel import (
    CelError,
    CostExceeded,
    Environment,
    Outcome,
    Refused,
    Validations,
    Variable,
)
from kube_actors.api.cel.types import DYN
from tests.api.cel.test_upstream import DATA, ENVIRONMENTS, LINES
from tests.support.property_examples import examples

PIECES = [
    *("self", "self.a", "x", "1", "-1", "2u", "1.5", "'a'", "b'a'", "null", "true", "[]", "{}"),
    *(".", ",", ":", "?", "(", ")", "[", "]", "{", "}", "+", "-", "*", "/", "%", "!", "&&", "||"),
    *("==", "!=", "<", "<=", "in", "has(", ".all(x,", ".exists(x,", ".map(x,", ".size()", "if"),
    *('"', "'", "\\", "'''", "0x", "1e", "\n", "//", "é", "`a`", "optional.of(", ".?a", "[?0]"),
]
KEYS = st.sampled_from(["a", "x", "l", "m", "name", "tags", "ports", "labels", "port"])
JSON = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**63), 2**63 - 1)
    | st.floats()
    | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=4),
    max_leaves=10,
)
LOOSE = Environment({"self": Variable(DYN), "oldSelf": Variable(DYN)})
TAKEN = [(line["data"], line["expression"]) for line in LINES if "value" in line or "error" in line]


def is_well_behaved(outcome: Outcome) -> bool:
    return outcome.error is None or isinstance(outcome.error, CelError)


@given(st.lists(st.sampled_from(PIECES), max_size=12).map(" ".join) | st.text(max_size=20))
def test_any_text_is_compiled_or_refused(text: str) -> None:
    try:
        program = LOOSE.compile(text)
    except Refused:
        return
    assert is_well_behaved(program.evaluate({"self": {"a": [1, "a", None]}, "oldSelf": {}}))


@settings(max_examples=examples(50))
@given(st.sampled_from(TAKEN), JSON)
def test_any_data_gives_a_value_or_an_error(case: tuple[str, str], data: Any) -> None:
    """Data of any shape, for expressions that take it as it is and for those that declare it."""
    name, text = case
    values = {"self": data, "oldSelf": DATA[name]["self"]}
    assert is_well_behaved(ENVIRONMENTS[name].compile(text).evaluate(values))
    try:
        program = LOOSE.compile(text)
    except Refused:
        return
    assert is_well_behaved(program.evaluate(values))


@settings(max_examples=examples(50))
@given(st.sampled_from(TAKEN), st.integers(0, 60))
def test_no_evaluation_costs_more_than_it_may(case: tuple[str, str], cost_max: int) -> None:
    name, text = case
    outcome = ENVIRONMENTS[name].compile(text).evaluate(DATA[name], cost_max)
    assert outcome.cost <= cost_max or isinstance(outcome.error, CostExceeded)


TREE = "[[1]]" + ".map(x, [x, x])" * 40
TEN = "[1, 2, 3, 4, 5, 6, 7, 8, 9, 0]"
BOMBS = {
    "loops in loops": f"{TEN}.all(a, " * 9 + "true" + ")" * 9,
    "a range without end": "lists.range(9223372036854775807).size() > 0",
    "a text that doubles": "['ab']" + ".map(x, x + x)" * 40 + " == []",
    "a list that doubles": "[[1]]" + ".map(x, x + x)" * 40 + " == []",
    "a tree of few pieces": f"{TREE} == {TREE}",
    "the same, written out": f"'%s'.format([{TREE}]) == ''",
    "the same, as a result": TREE,
    "a long text, replaced": "self.replace('', self).size() > 0",
    "a long text, many times": f"'{'%s' * 200}'.format([{', '.join(['self'] * 200)}]) == ''",
    "a pattern that backtracks": "self.matches('^(a|b)*a(a|b){15}c$')",
}


@pytest.mark.parametrize("name", BOMBS)
def test_what_would_take_for_ever_is_stopped(name: str) -> None:
    growing = "".join(f"{number:b}" for number in range(20_000))
    text = growing.replace("0", "a").replace("1", "b")
    outcome = LOOSE.compile(BOMBS[name]).evaluate({"self": text})
    assert isinstance(outcome.error, CostExceeded)


@pytest.mark.parametrize(
    "text",
    [
        "(" * 1_000 + "1" + ")" * 1_000,
        "-" * 10_000 + "x",
        "1" + " + 1" * 1_000,
        "self" + ".a" * 1_000,
        "9" * 90_000,
        "1" * 200_000,
        "'" + "\\" * 10_000,
        "a" + " || a" * 1_000,
        "'%.999999999f'.format([1.0])",
    ],
    ids=lambda text: f"{text[:12]}…{len(text)}",
)
def test_a_monstrous_text_is_refused_in_a_few_words(text: str) -> None:
    with pytest.raises(Refused) as refusal:
        LOOSE.compile(text)
    assert len(str(refusal.value)) < 30_000


def test_an_objects_rules_together_have_a_budget() -> None:
    dear = {"rule": f"!self.text.matches('{'|'.join(['^b'] * 100)}')"}
    schema = {
        "type": "object",
        "x-kubernetes-validations": [dear] * 60,
        "properties": {"text": {"type": "string"}},
    }
    (cause,) = Validations.of(schema).check({"text": "a" * 30_000})
    assert "running out of cost budget, no further validation rules will be run" in str(cause)
