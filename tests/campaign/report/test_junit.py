"""Tests of the JUnit XML report."""

from xml.etree import ElementTree

from kube_actors.campaign import CampaignVerdict, RunSummary
from kube_actors.campaign.report import junit


def test_junit_counts_each_outcome_and_is_well_formed_for_any_text():
    runs = [
        RunSummary("a", details=["note"]),
        RunSummary("b\x00", failure="<&\x1b\ud800\uffff>", details=["one", "two\x07"]),
        RunSummary("c", skipped="no time"),
    ]
    verdict = CampaignVerdict("", runs, error="hung")
    root = ElementTree.fromstring(junit.render("chaos run", verdict).encode())
    counts = {"tests": "4", "failures": "1", "errors": "1", "skipped": "1"}
    assert root.attrib == {"name": "chaos run", **counts}
    assert [case[0].tag for case in root] == ["system-out", "failure", "skipped", "error"]
    assert root[1][0].get("message").startswith("<&\\x1b")
    assert root[1][0].text == root[1][0].get("message") + "\none\ntwo\\x07"
