"""Fault sequences against leadership, reads and membership changes.

Each function generates one sequence that exposes the absence of one rule of Raft. Independent
random faults almost never come in that order.
"""

from random import Random

from kube_actors import faults as kinds
from kube_actors.faults import Entry
from kube_actors.selftest.raft.faults.generator import ISOLATE_LEADER, MUTE_LEADER, draw_fault
from kube_actors.selftest.raft.faults.targets import LEADER, stores
from kube_actors.selftest.raft.swarm import TICK_US, SwarmConfig


def transfer_and_isolate(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Move leadership to another member, and isolate the old leader at that moment."""
    leader_change = draw_fault(random, swarm, random.choice(("transfer", "transfer", "campaign")))
    at_s = round(leader_change.at_s + random.choice((0.001, 0.002, 0.005)), 4)
    until_s = round(min(at_s + random.uniform(0.05, 0.3), swarm.faults_s), 3)
    return [leader_change, Entry.at(at_s, ISOLATE_LEADER, until_s)]


def isolate_slow_leader(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """A leader whose clock is as slow as allowed is isolated."""
    at_s = round(random.uniform(0.15, swarm.faults_s - 0.6), 3)
    cut_s = round(at_s + 0.15, 3)
    return [
        Entry.at(at_s, kinds.TransferLeader(stores(swarm.slow or random.choice(swarm.ids)))),
        Entry.at(cut_s, ISOLATE_LEADER, round(cut_s + random.uniform(0.3, 0.4), 3)),
    ]


def delayed_responses(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Drop a leader's outgoing messages while it still gets responses to earlier ones.

    The responses' delay grows in steps; otherwise the leader would take the sudden silence for a
    lost quorum.
    """
    delay_s = round(0.8 * swarm.election_ticks * TICK_US / 1e6, 3)
    steps = random.choice((1, 2, 3, 3))
    at_s = round(random.uniform(0.15, swarm.faults_s - 0.9), 3)
    mute_s = round(at_s + delay_s * (steps + random.uniform(0.2, 1)), 3)
    until_s = round(min(mute_s + delay_s * (steps + random.uniform(1, 3)), swarm.faults_s), 3)
    delays = [
        Entry.at(
            round(at_s + delay_s * step, 3), kinds.Delay(LEADER, delay_s, direction="in"), until_s
        )
        for step in range(steps)
    ]
    return [*delays, Entry.at(min(mute_s, until_s), MUTE_LEADER, until_s)]


def crash_loop(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """A member crashes repeatedly, and each time receives responses to its earlier requests."""
    victim = random.choice(swarm.ids)
    at_s = round(random.uniform(0.1, swarm.faults_s - 1), 3)
    delay_s = random.choice((0.04, 0.08))
    faults = [
        Entry.at(
            at_s,
            kinds.Delay(stores(other), delay_s, peers=stores(victim), direction="out"),
            round(at_s + 0.8, 3),
        )
        for other in swarm.every_id
        if other != victim
    ]
    for attempt in range(6):
        crash_s = round(at_s + 0.1 + 0.1 * attempt + random.uniform(0, 0.03), 3)
        faults.append(Entry.at(crash_s, kinds.Kill(stores(victim)), round(crash_s + 0.005, 3)))
    return faults


def forget_leader(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """All followers forget a leader that keeps leading."""
    at_s = round(random.uniform(0.1, swarm.faults_s - 0.5), 3)
    faults = [Entry.at(at_s, ISOLATE_LEADER, round(at_s + random.uniform(0.1, 0.3), 3))]
    faults += [Entry.at(at_s, kinds.ForgetLeader(stores(member))) for member in swarm.ids]
    return [
        *faults,
        Entry.at(round(at_s + 0.002, 3), kinds.StartElection(stores(random.choice(swarm.ids)))),
    ]


def unreplicated_change(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """A leader removes a member, perhaps itself, and stops before the others learn of it."""
    change = draw_fault(random, swarm, random.choice(("remove", "remove", "demote", "joint")))
    at_s = round(change.at_s + random.choice((0.0, 0.001, 0.005)), 4)
    until_s = round(min(at_s + random.uniform(0.05, 0.3), swarm.faults_s), 3)
    choice = random.random()
    if choice < 0.4:
        assert isinstance(change.fault, kinds.TargetedFault)
        changed_member = change.fault.targets[0].partition(",")[0]
        return [change, Entry.at(at_s, kinds.PowerLoss(changed_member, 1.0), until_s)]
    if choice < 0.7:
        partition = draw_fault(random, swarm, "partition")
        return [change, Entry.at(at_s, partition.fault, until_s)]
    return [change, Entry.at(at_s, ISOLATE_LEADER, until_s)]


def concurrent_changes(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Two leaders change one voter each, and neither learns of the other's change.

    The second leader gets its change as soon as it is elected. The group is then partitioned into
    halves, each a majority of the configuration that it knows (Ongaro, raft-dev, July 2015). This
    needs an even number of members.
    """
    at_s = round(random.uniform(0.3, swarm.faults_s - 1), 3)
    ids = random.sample(swarm.ids, len(swarm.ids))
    half = len(ids) // 2
    side = ids[:half]
    others = ids[half:]
    partition_s = round(at_s + random.uniform(0.15, 0.23), 3)
    heal_s = round(partition_s + 0.6, 3)
    first_change = Entry.at(at_s, kinds.RemoveMember(stores(others[0])))
    isolation = Entry.at(at_s, ISOLATE_LEADER, partition_s)
    second_change_attempts = [
        Entry.at(round(at_s + 0.1 + 0.005 * attempt, 3), kinds.RemoveMember(stores(side[0])))
        for attempt in range(50)
    ]
    partition = Entry.at(partition_s, kinds.Partition(stores(*sorted(side))), heal_s)
    return [first_change, isolation, *second_change_attempts, partition]
