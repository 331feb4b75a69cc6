"""Schedule files of JSON lines, in verbs, are converted to faults of the catalogue."""

import json

import pytest
from attrs import evolve

from kube_actors import faults
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest import ScheduleError, find_scenario, parse_schedule
from kube_actors.selftest.cluster import ClusterSimulation
from kube_actors.selftest.store import SwarmConfig
from kube_actors.selftest.verb_schedules import CLUSTER_RULES, RAFT_RULES, STORE_RULES

RAFT = find_scenario("raft-storage")
SEED = next(seed for seed in range(20) if RAFT.prepare(seed)[0].members == 3)


def line(at_s, verb, targets=(), until_s=None, amount=0.0) -> str:
    fields = {"at_s": at_s, "verb": verb, "targets": targets, "until_s": until_s, "amount": amount}
    return json.dumps(fields)


def read(scenario: str, *lines: str) -> Schedule:
    return parse_schedule("\n".join(lines), find_scenario(scenario), SEED)


def test_verbs_and_catalogue_faults_are_read_in_the_order_of_their_times() -> None:
    pause = Entry(1.0, faults.Pause("leader"), 1.0)
    lines = ("# mine", "", '{"schedule": 1}', line(2, "kill", ["master/1"], 1e6), pause.to_json())
    end_s = find_scenario("cluster").plan.shape.faults_s
    assert read("cluster", *lines) == Schedule([pause, Entry.at(2, faults.Kill("master/1"), end_s)])


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("crash 1", "not JSON"),
        ("[]", "expected an object, got []"),
        ("[" * 100_000, "not JSON"),
        ('{"at_s": 1}', "verb: it is missing"),
        ('{"at_s": true, "verb": "crash"}', "at_s: expected a number, got"),
        ('{"at_s": NaN, "verb": "crash"}', "not JSON: NaN is not a number"),
        (
            '{"at_s": 1, "verb": "crash", "targets": ["1", 2]}',
            "targets[1]: expected a string, got 2",
        ),
        ('{"at_s": 1, "verb": ""}', "verb: expected a word, got none"),
        ('{"at_s": -1, "verb": "crash"}', "at_s must not be negative"),
        ('{"at_s": 2, "until_s": 1, "verb": "crash"}', "until_s (1) is before at_s (2)"),
        ('{"at_s": 1, "verb": "crash", "targets": "1"}', 'targets: expected a list, got "1"'),
        (
            '{"at_s": 1, "verb": "crash", "target": ["1"]}',
            'unknown field "target", known are at_s, verb',
        ),
        ('{"at_s": 1e999, "verb": "crash"}', "at_s: expected a number, got"),
        (
            '{"at_s": 1, "verb": "crash", "at_s": 2}',
            'not JSON: the name "at_s" appears twice in one object',
        ),
        ('{"at_s": 1' + "0" * 400 + ', "verb": "crash"}', "at_s: expected a number, got"),
    ],
)
def test_malformed_fault_is_rejected_with_its_line_number(text: str, message: str) -> None:
    with pytest.raises(ScheduleError) as caught:
        read("raft-3", line(0, "lose"), text)
    assert caught.value.line == 2
    assert message in str(caught.value)


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        (line(1, "explode", ("1",)), "no such verb"),
        (line(1, "crash", ("77",)), "there is no '77'"),
        (line(1, "crash", ("1>2",)), "its targets are members, not links: '1>2' is none"),
        (line(1, "cut", ("1",)), "its targets are links, such as 1>2: '1' is none"),
        (line(1, "crash", ("1", "2")), "it takes 1 to 1 targets, not 2"),
        (line(999, "crash", ("1",)), "the faults end at "),
        (line(1, "campaign", ("1",), 2), "takes no until_s"),
        (line(1, "lose", (), 2, 7.0), "the amount must be from 0 to 1"),
    ],
)
def test_unsupported_fault_is_rejected_with_its_line_number(fault: str, message: str) -> None:
    with pytest.raises(ScheduleError) as caught:
        read(RAFT.name, line(0, "lose", (), 1, 0.5), fault)
    assert caught.value.line == 2
    assert message in str(caught.value)


@pytest.mark.system
@pytest.mark.parametrize(
    ("fault", "verbs"),
    [
        (faults.Kill("store/1"), [("crash", ("1",))]),
        (faults.Partition(["store/2", "store/3"], one_way=True), [("cut", ("2>3",))]),
        (faults.Partition("leader"), [("isolate-leader", ())]),
        (faults.Delay("leader", 0.1, direction="in"), [("clog-leader", ())]),
        (faults.Loss("store/*", 0.5), [("lose", ())]),
        (faults.CrashInWrite("store/1", torn=True), [("torn", ("1",))]),
        (faults.AddMember("store/4", learner=True), [("add-learner", ("4",))]),
        (faults.JointChange("store/1,store/4"), [("joint", ("1", "4"))]),
        (faults.Destroy("store/1"), [("crash", ("1",)), ("dead", ("1",))]),
    ],
)
def test_catalogue_fault_gives_the_same_raft_run_as_its_verbs(
    fault: faults.Fault, verbs: list
) -> None:
    end_s = None if fault.name == "destroy" else 0.375
    amount = {"delay": 0.1, "loss": 0.5, "crash-in-write": 0.5}.get(fault.name, 0.0)
    instant = ("add-learner", "joint", "dead")
    written = (
        line(0.25, verb, names, None if verb in instant else end_s, amount) for verb, names in verbs
    )
    schedules = (
        Schedule([Entry(0.25, fault, 0.125 if fault.spec.lasting else None)]),
        read(RAFT.name, *written),
        Schedule(),
    )
    typed, by_verbs, without = (RAFT.run(SEED, schedule=schedule).digest for schedule in schedules)
    assert typed == by_verbs != without


@pytest.mark.parametrize("verb", RAFT_RULES)
def test_a_raft_group_accepts_each_verb(verb: str) -> None:
    rule = RAFT_RULES[verb]
    targets = ("1>2" if rule.of_links else "2",) * rule.targets[0]
    text = line(0.1, verb, targets, None if rule.lasts is False else 0.2, min(rule.amount[1], 2))
    schedule = read(RAFT.name, text)
    assert len(schedule.entries) == 1
    assert RAFT.run(SEED, schedule=schedule).schedule == schedule


@pytest.mark.parametrize("verb", CLUSTER_RULES)
def test_a_cluster_accepts_each_verb(verb: str) -> None:
    rule = CLUSTER_RULES[verb]
    targets = ("master/1", "master/2")[: rule.targets[0]]
    schedule = read("cluster", line(1, verb, targets, 2 if rule.lasts else None, rule.amount[1]))
    assert len(schedule.entries) == 1
    ClusterSimulation(0, schedule=schedule)  # It validates the schedule.


@pytest.mark.system
@pytest.mark.parametrize("verb", STORE_RULES)
def test_a_store_survives_each_verb(verb: str) -> None:
    rule = STORE_RULES[verb]
    targets = ("store/4", "store/2") if verb.startswith("add") else ("store/1", "store/2")
    until_s, amount = 1.2 if rule.lasts else None, min(0.3, rule.amount[1])
    swarm = SwarmConfig(spare=1, faults_s=1.5, holders=0)
    scenario = evolve(
        find_scenario("store"), draw=lambda _: swarm, draw_faults=lambda *_: Schedule()
    )
    text = line(0.3, verb, targets[: rule.targets[0]], until_s, amount)
    run = scenario.run(1, schedule=parse_schedule(text, scenario, 1))
    assert (run.findings, run.withheld) == ((), ())
