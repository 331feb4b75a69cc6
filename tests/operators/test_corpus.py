"""Each example operator's bug is found in the documented run, and its fixed version passes."""

import re
from random import Random

import pytest

from kube_actors.operators import InjectionPoint, run_once, search
from tests.operators.corpus import FOLDER, NAMES, example_test

PAGE = (FOLDER / "README.md").read_text(encoding="utf-8")
TABLE = {
    name: (fault, invariant, 0 if run == "none" else int(run))
    for name, fault, invariant, run in re.findall(
        r"\| `(\w+)` \|[^|]+\| (\S+) \| (\S+) \| ([1-9]\d*|none) \|", PAGE
    )
}


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize("name", NAMES)
def test_each_example_operators_bug_is_found_as_documented_and_its_fixed_version_passes(
    name: str,
) -> None:
    fault, invariant, run = TABLE[name]
    verdict = search(example_test(name, settle_s=10), explore=(run,) if run else ())
    (finding,) = verdict.findings
    assert (finding.invariant, finding.repeats) == (invariant, True)
    assert ([point.fault for point in finding.faults] or ["none"]) == [fault]
    fixed = example_test(name, fixed=True, schedules=5)
    fault_free = search(fixed)
    assert fault_free.passed, fault_free
    # The fixed version of this one never sends the request that the fault hit.
    faults = (
        (InjectionPoint("kill:operator", 2),) if name == "kr8s_missed_deletion" else finding.faults
    )
    injected = run_once(fixed, 0, faults, fault_free.fault_free, fault_free.mask)
    assert (injected.symptoms, len(injected.happened)) == ({}, len(faults))


@pytest.mark.soak
@pytest.mark.parametrize("name", NAMES)
def test_fixed_example_operators_pass_with_fresh_random_injection_points_and_seeds(
    name: str, first_seed: int
) -> None:
    fixed = example_test(name, fixed=True, schedules=5)
    numbers = range(1, len(search(fixed).possible) + 1)
    points = Random(first_seed).sample(numbers, min(20, len(numbers)))
    verdict = search(fixed, explore=points, seeds=range(first_seed, first_seed + 40))
    assert verdict.passed, f"SOAK_SEED={first_seed}\n{verdict}"
