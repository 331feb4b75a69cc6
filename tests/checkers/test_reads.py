"""Reads of a growing set: stale values, and values that were read and are gone."""

from random import Random

import pytest

from kube_actors.checkers import SetRead, audit_reads


@pytest.mark.parametrize(
    ("reads", "acknowledged_s", "stale_s", "vanished"),
    [
        ([SetRead(3, 4, "")], {"a": 1}, {"a": 2}, ()),
        ([SetRead(0.5, 4, "")], {"a": 1}, {}, ()),
        ([SetRead(1, 2, "a"), SetRead(5, 6, "")], {}, {"a": 3}, ()),
        ([SetRead(1, 9, "a"), SetRead(5, 6, "")], {}, {}, ()),
        ([SetRead(3, 4, "", asked="b")], {"a": 1}, {}, ()),
        ([SetRead(3, 4, "", asked="a")], {"a": 1}, {"a": 2}, ()),
        ([SetRead(1, 2, "ax"), SetRead(5, 6, "a")], {}, {}, ("x",)),
    ],
)
def test_a_value_is_known_from_its_acknowledgement_or_its_first_read(
    reads, acknowledged_s, stale_s, vanished
):
    assert audit_reads(reads, acknowledged_s, {"a"}) == (stale_s, vanished)


@pytest.mark.parametrize("lag_s", [0, 3])
def test_only_a_lagging_set_is_stale_and_by_no_more_than_its_lag(lag_s):
    longest_s = 0
    for seed in range(100):
        random = Random(seed)
        applied_s = {str(number): random.uniform(0, 20) for number in range(20)}
        acknowledged_s = {v: at_s + random.random() for v, at_s in applied_s.items() if int(v) % 3}
        reads = []
        for at_s in (random.uniform(0, 25) for _ in range(20)):
            behind_s = at_s - random.uniform(0, lag_s)
            values = {value for value, since_s in applied_s.items() if since_s <= behind_s}
            reads.append(SetRead(at_s - random.random(), at_s + random.random(), values))
        audit = audit_reads(reads, acknowledged_s, applied_s)
        assert audit.vanished == ()
        longest_s = max([longest_s, *audit.stale_s.values()])
    assert lag_s / 2 <= longest_s <= lag_s
