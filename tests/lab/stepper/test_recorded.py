"""The steps of a seeded run lead the stepper to the same nodes, and can be branched from."""

import pytest

from kube_actors.lab import Setup, Stepper, Trace, load_protocol, random_schedule
from kube_actors.lab.randomized.recorder import replay
from kube_actors.lab.untimed import Subject

SETUP = Setup(duration_s=1.0)
NAMES = ("raft", "viewstamped", "multi-paxos", "abd")


@pytest.mark.system
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", NAMES)
def test_replaying_a_seeded_run_in_the_stepper_gives_the_same_node_statuses(
    name: str, seed: int
) -> None:
    check_replay(name, seed)


@pytest.mark.soak
@pytest.mark.parametrize("name", NAMES)
def test_the_stepper_replays_runs_with_fresh_random_seeds(name: str, first_seed: int) -> None:
    for seed in range(first_seed, first_seed + 8):
        print(f"seed {seed}")
        check_replay(name, seed)


def check_replay(name: str, seed: int) -> None:
    run = replay(load_protocol(name), seed, random_schedule(seed, SETUP), SETUP)
    group = Stepper.replay(Trace(Subject(name, slow_disks=True, recorded=True), run.steps))
    for node, expected in run.outcome.statuses.items():
        status = group.status(node)
        if status.role != "down":
            assert (status.role, status.term, status.committed, tuple(status.log)) == (
                expected.role,
                expected.term,
                expected.committed,
                expected.log,
            )
    assert len(group.replies) >= run.outcome.completed
    group.back(len(run.steps) // 2)
    group.stabilize()
    group.check()
