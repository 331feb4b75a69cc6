"""The steps of a seeded run lead the stepper to the same nodes, and can be branched from."""

import pytest

from kube_actors.lab import Setup, Stepper, Trace, load_protocol, random_schedule
from kube_actors.lab.seeded.recorder import replay
from kube_actors.lab.system import Subject

SETUP = Setup(duration_s=1.0)
NAMES = ("raft", "viewstamped", "multi-paxos", "abd")


@pytest.mark.parametrize(
    ("name", "seed"),
    [
        pytest.param(
            name, seed, marks=() if seed == 0 and name in NAMES[:2] else pytest.mark.system
        )
        for name in NAMES
        for seed in range(8)
    ],
)
def test_stepper_replay_of_a_seeded_run_reaches_the_same_statuses(name: str, seed: int) -> None:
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
