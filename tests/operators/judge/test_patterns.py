"""A pattern of ``ignore`` that matches nothing is named, with the one that was likely meant."""

import pytest
from attrs import evolve

from kube_actors.operators import Mask, OperatorTest, Verdict
from tests.operators.never_run import never_run
from tests.operators.records import data, status, writing


def verdict_with(pattern: str) -> Verdict:
    ready = [{"type": "Ready", "status": "True"}]
    record = writing(data(early="1"), data(size="1"), status(conditions=ready, zones=["a"]))
    test = OperatorTest(never_run(), steps="wait 1s", ignore=pattern)
    return Verdict(evolve(record, files={"/data/cache/a": "#1"}), Mask(test.ignore), test=test)


@pytest.mark.parametrize(
    ("pattern", "meant"),
    [
        ("configmaps.data", "configmaps.data.*"),
        ("configmaps.data.sise", "configmaps.data.size"),
        ("widgets.status.zones", "widgets.status.zones[[]*"),
        ("widgets.status.conditions[Ready].status", "widgets.status.conditions[[]Ready].status"),
        ("volume-files/data/cache", "volume-files/data/cache/*"),
    ],
)
def test_an_ignore_pattern_that_matches_nothing_gets_a_did_you_mean_suggestion(
    pattern: str, meant: str
) -> None:
    verdict = verdict_with(pattern)
    assert verdict.unmatched_patterns == {pattern: meant}
    assert repr(meant) in verdict.untested[0]
    assert not verdict_with(meant).unmatched_patterns


@pytest.mark.parametrize("pattern", ["configmaps.data.early", "*.size"])
def test_an_ignore_pattern_that_matches_at_any_time_in_a_run_is_not_listed(
    pattern: str,
) -> None:
    assert not verdict_with(pattern).unmatched_patterns


def test_an_ignore_pattern_may_match_a_field_that_appears_only_under_a_fault() -> None:
    verdict = verdict_with("widgets.status.attempts")
    assert verdict.unmatched_patterns == {"widgets.status.attempts": ""}
    assert (verdict.passed, evolve(verdict, is_complete=True).passed) == (True, False)
    verdict.match_patterns(writing(status(attempts=2)))
    assert not verdict.unmatched_patterns
