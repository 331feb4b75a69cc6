"""Coalesced timers end together, never early, and late only within their bound."""

import math
from contextlib import closing
from random import Random

from kube_actors.campaign.runner.coalescing import CoalescingLoop, coalesced


def test_a_coalesced_timer_is_never_early_and_its_delay_is_bounded():
    random = Random(0)
    for _ in range(2000):
        now_s, length_s = random.uniform(0, 1e7), 10 ** random.uniform(-4, 4)
        late_s = coalesced(now_s + length_s, now_s) - (now_s + length_s)
        assert 0 <= late_s <= min(length_s / 4, 0.5) + 1e-8


def test_timer_coalescing_leaves_past_and_infinite_deadlines_unchanged():
    assert [coalesced(due_s, 5.1) for due_s in (0.3, 5.1, math.inf)] == [0.3, 5.1, math.inf]


def test_long_timers_due_within_one_second_need_at_most_three_wake_ups():
    with closing(CoalescingLoop()) as loop:
        timers = [loop.call_later(10 + index / 100, print) for index in range(100)]
        assert len({timer.when() for timer in timers}) <= 3
