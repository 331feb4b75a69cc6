"""The stepper's API, its steps as words, and its traces."""

import json
import runpy
from pathlib import Path
from random import Random
from typing import Any

import pytest

from kube_actors._base.invariants import InvariantViolation
from kube_actors.lab import LabError, Stepper, Trace
from kube_actors.lab.stepper.steps import Step, parse_step
from kube_actors.lab.untimed import freeze

PROTOCOL = """
from kube_actors.lab import Node

class Forgetful(Node):
    def on_request(self, out, request):
        out.reply(request.id)
"""


def led_by_node_1(**settings: Any) -> Stepper:
    group = Stepper("raft", **settings)
    group.timeout(1, "election")
    group.stabilize()
    return group


def contents(group: Stepper) -> Any:
    return freeze((group.moment.state.processes, group.messages, group.replies))


def test_a_write_completes_only_with_a_majority() -> None:
    group = led_by_node_1()
    request = group.write(1, 7)
    group.stabilize(among=[1])
    assert request not in group.replies
    group.drop(1, 3)
    group.duplicate(1, 2)
    assert [(message.source, message.target) for message in group.messages] == [(1, 2), (1, 2)]
    group.stabilize(among=[1, 2], until=lambda: request in group.replies)
    read = group.read(1)
    group.stabilize()
    assert (list(group.replies), group.replies[read]) == ([request, read], 7)
    assert group.show().startswith("node/1 leader term 1 log t1:")
    group.check()


def test_partition_holds_messages_until_it_is_healed() -> None:
    group = led_by_node_1()
    group.partition([1], [2])
    assert group.moment.state.cut == {(1, 2), (2, 1)}
    group.partition([3])
    request = group.write(1, 7)
    group.stabilize()
    assert request not in group.replies
    assert "deliver 1 2" not in group.enabled()
    with pytest.raises(LabError, match="a partition separates nodes 1 and 2"):
        group.deliver(1, 2)
    group.heal()
    group.stabilize()
    assert request in Stepper.replay(group.trace).replies


def test_a_crash_loses_unfinished_writes_and_keeps_finished_writes() -> None:
    group = Stepper("raft", options={"pre_vote": False}, slow_disks=True)
    group.timeout(1, "election")
    assert group.messages == ()
    synced = group.branch()
    synced.sync(1)
    for stepper, durable_term in ((group, 0), (synced, 1)):
        stepper.crash(1)
        assert (stepper.status(1).role, stepper.status(1).term) == ("down", durable_term)
        stepper.restart(1)
    assert (group.status(1).term, synced.status(1).term) == (0, 1)


def test_leader_steps_down_on_the_check_quorum_timeout() -> None:
    group = led_by_node_1()
    group.timeout(1, "heartbeat")
    assert (group.status(1).role, len(group.messages)) == ("leader", 2)
    group.timeout(1, "check-quorum")
    assert group.status(1).role == "follower"


@pytest.mark.parametrize("name", ["raft", "multi-paxos", "viewstamped", "abd"])
def test_random_steps_can_be_undone_and_replayed(name: str, tmp_path: Path) -> None:
    random = Random(name)
    group = Stepper(name, slow_disks=True)
    past = [contents(group)]
    for _ in range(120):
        steps = group.enabled()
        weights = [10 if step.startswith(("deliver", "sync")) else 1 for step in steps]
        group.step(*random.choices(steps, weights))
        past.append(contents(group))
    group.check()
    group.trace.write(tmp_path / "trace.json")
    assert contents(Stepper.replay(tmp_path / "trace.json")) == past[-1]
    for expected in reversed(past[1:]):
        assert contents(group) == expected
        group.back()
    assert contents(group) == past[0]


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("", "is not a step"),
        ("jump 1", "unknown action 'jump'"),
        ("deliver 1", r"expected deliver SOURCE TARGET \[POSITION\]"),
        ("write 1 x", "expected write NODE VALUE"),
        ("read 1 colour=2", "expected read NODE"),
        ("read 1 clock=nan", "expected read NODE"),
        ("deliver 1 2", "no message at position 1 from 1 to 2: 0 in flight"),
        ("drop 1 2 0", "no message at position 0"),
        ("crash 0", "there is no node 0"),
        ("timeout 1 heartbeat", "has no timer 'heartbeat'; it has election"),
        ("timeout 3 election", "node 3 is down"),
        ("partition 1;2", "expected groups of nodes"),
        ("partition 1,2,3", "needs two sides"),
        ("partition 1 1,2", "named twice"),
        ("partition 4", "there is no node 4"),
        ("sync 1", "no unfinished write"),
        ("lose-records 1 1", "must be down"),
    ],
)
def test_an_impossible_step_raises_an_error_and_leaves_the_stepper_unchanged(
    step: str, message: str
) -> None:
    group = Stepper("raft")
    group.crash(3)
    before = group.moment
    with pytest.raises(LabError, match=message):
        group.step(step)
    assert group.moment is before


@pytest.mark.parametrize("seed", range(5))
def test_a_step_is_parsed_from_its_text(seed: int) -> None:
    random = Random(seed)
    for _ in range(100):
        number, timer = random.randint(1, 3), "".join(random.choices("a =\"'\\é\n#", k=seed))
        action, arguments = random.choice(
            [("timeout", (1, timer)), ("deliver", (1, 2, number)), ("cas", (1, None, -number))]
        )
        draws = random.choice([None, (random.random() / 1e9, random.getrandbits(70), 0.0)])
        step = Step(action, arguments, number - 1, None, random.choice([None, 0.0, -1.5]), draws)
        assert repr(parse_step(str(step))) == repr(step)


def test_a_test_generated_from_a_failing_trace_fails_until_the_protocol_is_fixed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(PROTOCOL)
    group = Stepper(runpy.run_path("mine.py")["Forgetful"])
    group.write(1, 5)
    group.read(2)
    Path("test_steps.py").write_text(group.trace.to_test())
    test = runpy.run_path("test_steps.py")["test_the_steps_violate_nothing"]
    with pytest.raises(InvariantViolation, match="step 2 violates linearizability"):
        test()
    Path("mine.py").write_text(PROTOCOL.replace("out.reply", "out.reject"))
    test()


def test_replaying_a_trace_file_does_not_import_the_protocol_unless_the_caller_names_it(
    tmp_path: Path,
) -> None:
    code = tmp_path / "mine.py"
    ran = tmp_path / "ran"
    path = tmp_path / "trace.yaml"
    code.write_text(f"{PROTOCOL}\nopen({str(ran)!r}, 'w').close()")
    path.write_text(f"version: 1\nprotocol: {code}:Forgetful\nnodes: 1\nsteps: [read 1]\n")
    with pytest.raises(LabError, match="name it as the protocol"):
        Stepper.replay(path)
    assert not ran.exists()
    assert Stepper.replay(path, f"{code}:Forgetful").replies == {1: None}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"version": 4}, "line 2: this release reads only versions 1 to 3"),
        ({"nodes": "3"}, "line 4: nodes"),
        ({"colour": 1}, 'unknown field "colour"'),
        ({"steps": ["crash 1", "crash 1"]}, r"line 7: step 2 \(crash 1\): node 1 is down"),
    ],
)
def test_a_bad_trace_is_reported_with_its_line(change: Any, message: str, tmp_path: Path) -> None:
    file = json.loads(Stepper("abd").trace.to_text()) | change
    (tmp_path / "trace.json").write_text(json.dumps(file, indent=2))
    with pytest.raises(LabError, match=message):
        Stepper.replay(tmp_path / "trace.json")


def test_stepper_for_a_plain_model_accepts_only_the_models_steps(tmp_path: Path) -> None:
    model = Stepper("two-phase-commit", 1)
    assert model.enabled() == ["abort", "prepare 1", "give-up 1"]
    model.step("abort")
    model.trace.write(tmp_path / "trace.json")
    assert Trace.read(tmp_path / "trace.json").steps == ("abort",)
    assert model.state[1] == "aborted"
    with pytest.raises(LabError, match="possible steps: prepare 1"):
        model.step("commit")
    with pytest.raises(LabError, match="is a plain model"):
        model.crash(1)
