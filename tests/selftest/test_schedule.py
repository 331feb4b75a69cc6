"""Fault schedules round-trip through files, and scenarios are found by their names."""

import pytest

from kube_actors.selftest import (
    UnknownScenario,
    find_scenario,
    parse_schedule,
    register,
)


def test_generated_schedule_replays_the_same_run_from_its_file() -> None:
    for name in ("raft-3", "raft-5", "raft-storage", "raft-membership", "raft-bench"):
        run = find_scenario(name).run(3)
        parsed = parse_schedule(run.schedule.to_text(), find_scenario(name), 3)
        assert find_scenario(name).run(3, schedule=parsed) == run


def test_unknown_scenario_error_lists_the_known_scenarios() -> None:
    with pytest.raises(UnknownScenario, match=r"no scenario 'raft-7'; there are .*raft-5"):
        find_scenario("raft-7")


def test_duplicate_scenario_name_is_rejected() -> None:
    class Other:
        name = "raft-5"
        summary = "another"
        run = find_scenario("raft-5").run

    with pytest.raises(ValueError, match="there is a scenario raft-5 already"):
        register(Other())
