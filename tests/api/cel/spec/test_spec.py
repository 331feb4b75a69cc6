"""The test files of github.com/google/cel-spec, from a package that carries them.

Left out is what expressions of Kubernetes cannot say: protobuf's messages and enums, names within
a container, unchecked expressions, and libraries that are not switched on there.
"""

import re
import sys
from pathlib import Path

import pytest

from kube_actors.api.cel import Environment, Refused
from kube_actors.api.cel.values import equal, kind_of
from tests.api.cel.spec.cases import Case, cases

PLACE = Path(sys.prefix) / "cel-spec"
# How many cases of each file are about what expressions of Kubernetes can say.
FILES = {
    "basic": 41,
    "comparisons": 330,
    "conversions": 109,
    "fields": 58,
    "fp_math": 30,
    "integer_math": 64,
    "lists": 39,
    "logic": 25,
    "macros": 44,
    "macros2": 46,
    "optionals": 59,
    "parse": 15,
    "plumbing": 5,
    "string": 51,
    "string_ext": 174,
    "timestamps": 75,
    "type_deduction": 20,
}
FOREIGN = re.compile(r"TestAllTypes|google\.protobuf\.(?!Timestamp\b|Duration\b)|\b\w*Value\{|\w\{")
# Where cel-go differs, or the version of its string library that Kubernetes chose.
DIFFERS = re.compile(
    "map_value_repeat_key|value_errors/indexof_out_of_range|null_assignable_to_abstract_parameter"
    "|string_ext/format.*(scientific|infinity|NaN|list support|map support|lists|maps)"
)
pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(not PLACE.is_dir(), reason="no test files: run .ci/programs"),
]


def wrong(case: Case) -> str:
    """Say in which way the case does not come out as it should; empty if it does."""
    try:
        program = Environment(case.variables, mixed=True).compile(case.expression)
    except Refused as refusal:
        return "" if case.fails or not case.checked else str(refusal)
    if case.type is not None and program.type != case.type:
        return f"is of type {program.type}, not {case.type}"
    if case.wanted is ...:
        return ""
    outcome = program.evaluate(case.bindings)
    if case.fails or outcome.error:
        return "" if case.fails and outcome.error else f"{outcome} where {case.wanted} is due"
    same = kind_of(outcome.value) == kind_of(case.wanted) and (
        equal(outcome.value, case.wanted) or (outcome.value != outcome.value != case.wanted)
    )
    return "" if same else f"{outcome.value!r} where {case.wanted!r} is due"


@pytest.mark.parametrize("name", FILES)
def test_the_specifications_cases_come_out_as_they_should(name: str) -> None:
    text = (PLACE / f"{name}.textproto").read_text(encoding="utf-8")
    found, faults = 0, []
    for case in cases(text):
        if isinstance(case, str):
            continue
        if FOREIGN.search(case.expression):
            continue
        if DIFFERS.search(f"{name}/{case.name}"):
            continue
        found += 1
        reason = wrong(case)
        if reason:
            faults.append(f"{case.name}: {case.expression}: {reason}")
    assert faults == []
    assert found >= FILES[name]
