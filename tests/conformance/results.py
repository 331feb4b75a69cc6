"""Turns Ginkgo's JSON reports into one result for each selected test."""

from collections import Counter
from enum import StrEnum
from typing import NamedTuple


class Outcome(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    COULD_NOT_RUN = "could not run"
    NOT_REACHED = "not reached"


class Result(NamedTuple):
    outcome: Outcome
    reason: str = ""


_FAILED = ("failed", "panicked", "timedout", "aborted")


def _name(spec):
    parts = (*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"])
    return " ".join(filter(None, parts)) or spec["LeafNodeType"]


def _result(spec):
    state, message = spec["State"], spec.get("Failure", {}).get("Message", "")
    if state == "passed":
        return Result(Outcome.PASSED)
    if state in _FAILED:
        return Result(Outcome.FAILED, message)
    # A test that skips itself says why. One that Ginkgo filters out or never starts has no message.
    if state == "skipped" and message:
        return Result(Outcome.COULD_NOT_RUN, message)
    return Result(Outcome.NOT_REACHED)


def _specs(report):
    return [spec for suite in report for spec in suite["SpecReports"] or ()]


def selected_tests(dry_run):
    """Return the names of the tests that the report of a dry run has selected."""
    tests = (each for each in _specs(dry_run) if each["LeafNodeType"] == "It")
    return sorted(_name(each) for each in tests if each["State"] == "passed")


def results_of(selected, reports):
    """Return the result of each selected test by name, and any failure of the suite's own setup."""
    results = dict.fromkeys(selected, Result(Outcome.NOT_REACHED))
    for spec in (each for report in reports for each in _specs(report)):
        name, result = _name(spec), _result(spec)
        is_news = name in results and result.outcome is not Outcome.NOT_REACHED
        if is_news or result.outcome is Outcome.FAILED:
            results[name] = result
    return results


def exit_code(results):
    """Return 1 if a test failed, 2 if one was not reached or none passed, and otherwise 0."""
    outcomes = {each.outcome for each in results.values()}
    if Outcome.FAILED in outcomes:
        return 1
    return 2 if Outcome.NOT_REACHED in outcomes or Outcome.PASSED not in outcomes else 0


def summary(results):
    """List each test that did not pass, with the start of its reason, and then the counts."""
    lines = []
    for outcome in (Outcome.NOT_REACHED, Outcome.COULD_NOT_RUN, Outcome.FAILED):
        for name, result in results.items():
            if result.outcome is outcome:
                lines.append(f"{outcome}: {name}")
                lines.extend(f"    {each[:300]}" for each in result.reason.splitlines()[:5])
    counts = Counter(each.outcome for each in results.values())
    return "\n".join([*lines, ", ".join(f"{counts[each]} {each}" for each in Outcome)])
