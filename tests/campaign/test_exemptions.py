"""Tests of how the exemptions that a campaign used are printed and written as JSON."""

from kube_actors.campaign import Exempted, Exemption, describe_exemptions, exemptions_to_data

CLOCK, LAG = Exemption("clock", "It came from the clock."), Exemption("lag", "It caught up.")
USED = [Exempted(LAG, "db-1"), *(Exempted(CLOCK, name) for name in "edcbaa")]


def test_the_exemption_summary_lists_the_first_three_subjects_and_counts_the_rest():
    assert describe_exemptions(USED) == "exempted: clock (a, b, c and 2 more); lag (db-1)"
    assert describe_exemptions([]) == ""


def test_exemption_json_has_every_subject_and_the_reason():
    assert exemptions_to_data(USED) == [
        {"name": "clock", "reason": CLOCK.reason, "subjects": list("abcde")},
        {"name": "lag", "reason": LAG.reason, "subjects": ["db-1"]},
    ]
