"""The exit code, JUnit, JSON, the page and the terminal all follow from one verdict."""

from itertools import product
from xml.etree import ElementTree

import pytest

from kube_actors.campaign import (
    CampaignVerdict,
    Ending,
    Exempted,
    Exemption,
    Finding,
    NextCommand,
    RunSummary,
    Share,
)
from kube_actors.campaign.report import Report, closing, junit

FINDING = Finding("run", 1, "recovery", "it stayed down", 0, 1.0, replay="replay 1")
PASSED, FAILED = RunSummary("seed 0"), RunSummary("seed 1", "it stayed down")


@pytest.mark.parametrize(
    ("fields", "exit_code"),
    [
        ({}, 0),
        ({"ending": Ending.OUT_OF_TIME}, 0),
        ({"accepted": [FINDING]}, 0),
        ({"findings": [FINDING]}, 1),
        ({"runs": [PASSED, FAILED]}, 1),
        ({"findings": [FINDING], "untested": ["--fault drain"]}, 1),
        ({"untested": ["--fault drain"]}, 2),
        ({"findings": [FINDING], "error": "the tracer died"}, 2),
        ({"findings": [FINDING], "ending": Ending.INTERRUPTED}, 130),
    ],
)
def test_the_exit_code_follows_from_the_verdict(fields, exit_code):
    assert CampaignVerdict("headline", **fields).exit_code == exit_code


def test_no_output_shows_a_pass_unless_the_exit_code_is_0():
    choices = {
        "runs": ([], [PASSED], [PASSED, FAILED]),
        "findings": ([], [FINDING]),
        "ending": Ending,
        "error": ("", "the tracer died"),
        "untested": ([], ["--fault drain"]),
    }
    for values in product(*choices.values()):
        verdict = CampaignVerdict("headline", **dict(zip(choices, values, strict=True)))
        suite = ElementTree.fromstring(junit.render("suite", verdict))
        is_passed = verdict.exit_code == 0
        assert (suite.get("failures") == suite.get("errors") == "0") == is_passed, verdict
        assert closing.to_data(verdict)["passed"] == is_passed, verdict
        page = Report("title", verdict).render()
        assert ('class="pill good"' in page) == is_passed, verdict
        assert ('class="pill bad"' in page) == (verdict.exit_code == 1), verdict


def test_the_line_of_a_pass_gives_the_share_of_the_search_that_was_done():
    searched = [Share(6, 451, "scenarios"), Share(0, 0, "seeds"), Share(40, 1200, "points")]
    assert closing.verdict_line(CampaignVerdict("no finding", searched=searched)) == (
        "verdict: no finding; tried 6 of 451 scenarios, 40 of 1,200 points"
    )


def test_the_last_lines_count_the_exemptions_and_leave_the_notes_to_the_page():
    restart, bare_pod = Exemption("restart", "why"), Exemption("bare-pod", "why")
    exemptions = [Exempted(restart, "web"), Exempted(restart, "db"), Exempted(bare_pod, "a")] * 2
    verdict = CampaignVerdict("", findings=[FINDING], exemptions=exemptions, notes=["a busy CPU"])
    assert closing.last_lines(verdict, ["report: out"]) == [
        "exempted: 3 (bare-pod 1, restart 2)",
        "report: out",
        "next, replay the worst failure:",
        "  replay 1",
    ]
    assert "a busy CPU" in Report("title", verdict).render()
    assert closing.to_data(verdict)["notes"] == ["a busy CPU"]


def test_a_bug_finders_suggestion_replaces_the_replay():
    suggestion = NextCommand("search further", "search")
    assert CampaignVerdict("", findings=[FINDING], suggestion=suggestion).next_command == suggestion
