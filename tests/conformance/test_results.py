"""A test of the suite counts as passed only if a report says that it passed."""

import pytest

from tests.conformance.results import exit_code, results_of, selected_tests, summary


def spec(name, state, message="", kind="It"):
    found = {"ContainerHierarchyTexts": None, "LeafNodeText": name, "LeafNodeType": kind}
    return found | {"State": state} | ({"Failure": {"Message": message}} if message else {})


def report(*specs):
    return [{"SpecReports": list(specs)}]


def test_a_dry_run_selects_the_tests_that_it_does_not_skip():
    setup = spec("", "passed", kind="SynchronizedBeforeSuite")
    assert selected_tests(report(spec("a", "passed"), spec("b", "skipped"), setup)) == ["a"]


def test_the_summary_names_each_test_that_did_not_pass():
    first = report(spec("a", "passed"), spec("b", "skipped"), spec("c", "skipped", "needs a GPU"))
    second = report(spec("a", "skipped"), spec("b", "timedout", "slow"), spec("d", "interrupted"))
    assert summary(results_of("abcde", [first, second])).splitlines() == [
        "not reached: d",
        "not reached: e",
        "could not run: c",
        "    needs a GPU",
        "failed: b",
        "    slow",
        "1 passed, 1 failed, 1 could not run, 2 not reached",
    ]


@pytest.mark.parametrize(
    ("specs", "code"),
    [
        ([spec("a", "passed"), spec("b", "passed")], 0),
        ([spec("a", "passed"), spec("b", "skipped", "needs a GPU")], 0),
        ([spec("a", "passed"), spec("b", "panicked")], 1),
        ([spec("a", "passed"), spec("b", "passed"), spec("", "failed", kind="AfterSuite")], 1),
        ([spec("a", "passed")], 2),
        ([spec("a", "skipped", "needs a GPU"), spec("b", "skipped", "needs a GPU")], 2),
    ],
)
def test_the_exit_code_is_zero_only_if_every_test_that_can_run_passed(specs, code):
    assert exit_code(results_of("ab", [report(*specs)])) == code
