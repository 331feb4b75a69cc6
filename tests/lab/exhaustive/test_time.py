"""The search of a protocol that reads its clock accuses wrong leases, and only those."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, ClassVar

import pytest

from kube_actors.consensus.protocols import RaftNode
from kube_actors.lab import Bounds, Effects, Exploration, Limits, Node, Request, Stepper, explore
from tests.lab.leases import Caches, Majority, Standby

STALE_READ = Bounds(timeouts=1, requests=3, clients=1, ordered=True)
WRONG_LEASES = ("no margin", "starts at the answer", "never expires")


def assert_is_possible(result: Exploration, source: type[Node]) -> None:
    """Replay a counterexample, and check its clocks and timers without the code that set them."""
    assert result.counterexample
    assert result.violation
    group = Stepper.replay(result.counterexample, source)
    assert group.violation == result.violation
    for before, after in pairwise(group.moment.path()):
        pairs = list(zip(before.state.processes, after.state.processes, strict=True))
        elapsed = [new.now_s - old.now_s for old, new in pairs]
        assert max(elapsed) / 1.1 <= min(elapsed) / 0.9 + 1e-9
        assert min(elapsed) >= 0
        for old, new in pairs:
            for timer, deadline_s in zip(old.timers, old.deadlines_s, strict=True):
                assert new.now_s <= deadline_s
                if after.step.split()[:3] == ["timeout", str(old.id), timer]:
                    assert new.now_s == deadline_s


@pytest.mark.parametrize("bug", WRONG_LEASES)
@pytest.mark.parametrize("source", [Caches, Standby])
def test_the_search_finds_a_wrong_lease(source: type[Node], bug: str) -> None:
    assert_is_possible(explore(source, 2, {"bug": bug}, bounds=STALE_READ), source)


def test_the_search_finds_a_promise_that_is_forgotten_in_a_restart() -> None:
    bounds = Bounds(timeouts=0, requests=3, crashes=1)
    assert_is_possible(explore(Caches, 2, {"bug": "forgets in a restart"}, bounds=bounds), Caches)


@pytest.mark.parametrize("bug", WRONG_LEASES)
def test_random_walks_find_a_wrong_lease_that_has_no_timers(bug: str) -> None:
    assert_is_possible(explore(Majority, 3, {"bug": bug}, walks=500), Majority)


@pytest.mark.parametrize("source", [Caches, Standby])
def test_a_lease_with_exactly_the_required_margin_passes(source: type[Node]) -> None:
    result = explore(source, 2, bounds=STALE_READ)
    assert result.passed
    assert "10 %" in result.caveats[0]
    assert explore(source, 2, walks=10).passed


@pytest.mark.parametrize("fault", ["clock", "clock-drift"])
def test_a_lease_needs_no_margin_if_drift_is_excluded(fault: str) -> None:
    class Steady(Caches):
        excluded_faults = (fault,)

        def lease_end_s(self, out: Effects, asked_s: float) -> float:
            return super().lease_end_s(out, asked_s) + 1e-15  # A rounding error.

    assert explore(Steady, 2, {"bug": "no margin"}, bounds=STALE_READ).passed
    assert explore(Steady, 2, {"bug": "no margin"}, walks=10).passed
    assert explore(Steady, 2, {"share": 1.01}, bounds=STALE_READ).violation


def test_symmetry_reduces_the_states_of_a_protocol_that_reads_its_clock() -> None:
    bounds = Bounds(timeouts=1, requests=1)
    full, reduced = (explore(Majority, bounds=bounds, symmetry=each) for each in (False, True))
    assert full.passed
    assert reduced.passed
    assert reduced.states < full.states / 3


class Alarms(Node):
    """Fails if the long timer expires before the short one. Only a request reads the clock."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.beats = 0
        out.set_timer("beat", 1)
        out.set_timer("alarm", 10.5)

    def on_timer(self, out: Effects, name: str) -> None:
        if name == "beat":
            self.beats += 1
            out.set_timer("beat", 1)
        elif self.beats < 10:
            raise RuntimeError("the alarm is early")

    def on_request(self, out: Effects, request: Request) -> None:
        self.stamp_s = out.now_s
        out.reject(request.id)


@pytest.mark.parametrize(("beats", "has_note"), [(0, True), (1, False)])
def test_a_violation_has_a_note_only_if_its_timers_expire_out_of_order(
    beats: int, has_note: bool
) -> None:
    class NeverReadsClock(Node):
        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            self.beats = 0
            out.set_timer("beat", 1)
            out.set_timer("alarm", 2)

        def on_timer(self, out: Effects, name: str) -> None:
            self.beats += name == "beat"
            if name == "alarm" and self.beats == beats:
                raise RuntimeError("the alarm has rung")

    result = explore(NeverReadsClock, 1, bounds=Bounds(timeouts=2, requests=0))
    assert result.violation
    assert any("timers' durations" in note for note in result.caveats) == has_note


class DistantAlarm(Node):
    """An alarm rings after the number of heartbeats in the option ``beats``, and may fail."""

    defaults: ClassVar[Mapping[str, Any]] = {"beats": 0, "fails": True}

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.started_s, self.has_rung = out.now_s, False
        out.set_timer("beat", 1)
        out.set_timer("alarm", self.options["beats"] + 0.5)

    def on_timer(self, out: Effects, name: str) -> None:
        if name == "beat":
            out.set_timer("beat", 1)
        elif self.options["fails"]:
            raise RuntimeError("the alarm has rung")
        else:
            self.has_rung = True


def test_a_failure_behind_a_distant_timer_is_found_or_else_unknown() -> None:
    bounds = Bounds(timeouts=1, requests=0)
    assert explore(DistantAlarm, 1, {"beats": 300}, bounds=bounds).violation
    result = explore(DistantAlarm, 1, {"beats": 100_000}, bounds=bounds)
    assert "unknown whether exception can be violated" in result.incomplete


def test_a_harmless_distant_timer_passes_with_a_note() -> None:
    options = {"beats": 100_000, "fails": False}
    result = explore(DistantAlarm, 1, options, bounds=Bounds(timeouts=1, requests=0))
    assert result.passed
    assert any("a long lease may not have ended" in note for note in result.caveats)


def alarm_has_rung(nodes: Sequence[Any]) -> bool:
    return bool(nodes[0].has_rung)


@pytest.mark.parametrize("kind", ["sometimes", "eventually"])
def test_explore_passes_a_property_that_holds_only_after_a_very_long_timer(kind: str) -> None:
    protocol = type("Hopes", (DistantAlarm,), {kind: (alarm_has_rung,)})
    options = {"beats": 100_000, "fails": False}
    assert explore(protocol, 1, options, bounds=Bounds(timeouts=1, requests=0)).passed


@pytest.mark.parametrize("walks", [None, 3])
def test_a_search_in_which_time_never_advanced_does_not_pass(walks: int | None) -> None:
    result = explore(DistantAlarm, 1, bounds=Bounds(timeouts=0, requests=0), walks=walks)
    assert (result.verdict.exit_code, "stayed at 0" in result.verdict.untested[0]) == (2, True)


def test_a_raft_that_reads_its_clock_does_not_pass_a_search_without_time() -> None:
    result = explore(Stamps, 1, bounds=Bounds(2, 0), limits=Limits(depth=3))
    assert "stays 0" in result.verdict.untested[-1]


def ten_beats(nodes: Sequence[Any]) -> bool:
    return bool(nodes[0].beats >= 10)


def never(nodes: Sequence[Any]) -> bool:
    return False


@pytest.mark.parametrize("requests", [0, 1])
def test_the_search_starts_again_with_time_if_a_rare_handler_reads_the_clock(requests: int) -> None:
    result = explore(Alarms, 1, bounds=Bounds(requests=requests, slow_disks=True))
    assert result.complete


def test_timers_that_expire_on_the_way_do_not_count_as_timeouts() -> None:
    class Beats(Alarms):
        sometimes = (ten_beats,)

    assert explore(Beats, 1, bounds=Bounds(timeouts=1)).examples["ten_beats"]


@pytest.mark.parametrize("kind", ["sometimes", "eventually"])
def test_a_property_that_other_timings_might_reach_is_unknown(kind: str) -> None:
    result = explore(type("Hopes", (Alarms,), {kind: (never,)}), 1, bounds=Bounds())
    assert f"unknown whether {kind} never holds" in result.incomplete
    assert not any([result.passed, result.violation, result.unreachable])


def test_a_property_is_unknown_if_the_bounds_reach_no_handler_that_reads_the_clock() -> None:
    result = explore(type("Hopes", (Alarms,), {"sometimes": (ten_beats,)}), 1, bounds=Bounds(0, 0))
    assert "unknown whether sometimes ten_beats holds" in result.incomplete


def test_requests_without_any_reply_are_unknown() -> None:
    result = explore(Alarms, 1)
    assert "unknown whether any read gets a reply" in result.incomplete
    assert not any([result.passed, result.unanswered])


def test_a_run_that_ends_without_an_eventually_property_is_a_violation() -> None:
    class Ends(Node):
        eventually = (never,)

        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            self.started_s = out.now_s

    assert explore(Ends, 1).violation


class Stamps(RaftNode):
    """A Raft that fails once it leads, if its clock is below the option ``after_s``."""

    defaults: ClassVar[Mapping[str, Any]] = {**RaftNode.defaults, "after_s": 0.0}

    def on_timer(self, out: Effects, name: str) -> None:
        super().on_timer(out, name)
        if self.status().role == "leader" and out.now_s < self.options["after_s"]:
            raise RuntimeError("it leads too soon")


def test_a_violation_of_a_raft_that_reads_its_clock_is_confirmed_with_time() -> None:
    assert_is_possible(explore(Stamps, 1, {"after_s": 1e6}, bounds=Bounds(2, 0)), Stamps)


def test_a_violation_of_raft_that_needs_an_early_timer_is_unknown() -> None:
    result = explore(Stamps, 1, {"after_s": 0.001}, bounds=Bounds(2, 0), limits=Limits(depth=3))
    assert result.violation is None
    assert "unknown whether exception can be violated" in result.incomplete
