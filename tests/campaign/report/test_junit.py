"""Tests of the JUnit XML report."""

from xml.etree import ElementTree

from kube_actors.campaign.report import junit


def test_junit_counts_each_outcome_and_is_well_formed_for_any_text():
    cases = [
        junit.Case("a", details=["note"], time_s=1.5),
        junit.Case("b\x00", failure="<&\x1b\ud800\uffff>", details=["one", "two\x07"]),
        junit.Case("c", error="hung"),
        junit.Case("d", skipped="no time"),
        junit.Case("e", failure=""),
    ]
    root = ElementTree.fromstring(junit.render("chaos run", cases).encode())
    counts = {"tests": "5", "failures": "2", "errors": "1", "skipped": "1"}
    assert root.attrib == {"name": "chaos run", **counts}
    assert [case[0].tag for case in root] == [
        "system-out",
        "failure",
        "error",
        "skipped",
        "failure",
    ]
    assert root[0].get("time") == "1.500"
    assert root[1][0].get("message").startswith("<&\\x1b")
    assert root[1][0].text == root[1][0].get("message") + "\none\ntwo\\x07"
