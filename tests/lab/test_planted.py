"""The bugs of the recall benchmark are real, whatever the fault generator finds."""

import re
from importlib import import_module

import pytest

from benchmarks.lab.planted import HALVES, bugs
from benchmarks.lab.planted.script import Script


@pytest.mark.system
@pytest.mark.parametrize("number", range(15))
@pytest.mark.parametrize("half", HALVES)
def test_a_witness_breaks_the_flawed_protocol_but_not_the_correct_one(half, number) -> None:
    bug = bugs(half)[number]
    witnesses = import_module(f"benchmarks.lab.planted.{half}_witnesses")
    witness = getattr(witnesses, re.sub(r"\B([A-Z])", r"_\1", bug.__name__).lower())
    flawed, correct = Script(bug), Script(bug.__base__)
    witness(flawed)
    witness(correct)
    assert correct.stepper.violation is None
    assert flawed.stepper.violation is not None, bug.__name__
    assert flawed.stepper.violation.invariant in ("agreement", "linearizability")
