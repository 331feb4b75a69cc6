"""Fault sequences whose order and timing matter, each aimed at one rule of Raft.

Independent random faults would rarely produce them. Their times are randomized, and the member that
a sequence expects to lead may not be the leader.
"""

from random import Random

from kube_actors import faults as kinds
from kube_actors.faults import Entry
from kube_actors.selftest.raft.faults.generator import ISOLATE_LEADER, MUTE_LEADER, draw_fault
from kube_actors.selftest.raft.faults.targets import LEADER, stores
from kube_actors.selftest.raft.swarm import TICK_US, SwarmConfig


def _cut(source: int, target: int) -> kinds.Partition:
    return kinds.Partition([stores(source), stores(target)], one_way=True)


def _hold(source: int, target: int) -> kinds.Hold:
    return kinds.Hold(stores(source), peers=stores(target), direction="out")


def joint_partition(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Replace all voters but the leader, and isolate the outgoing ones before they learn of it.

    The outgoing voters are still needed in the joint configuration: without them there must be no
    election, commit or read, and the leader must not stay in office. They may elect their own
    leader meanwhile, since they know of no change.
    """
    leader = swarm.slow or random.choice(swarm.ids)
    outgoing = [member for member in swarm.ids if member != leader]
    incoming = swarm.every_id[swarm.members :]
    at_s = round(random.uniform(0.2, swarm.faults_s - 1.1), 3)
    add_learners = [
        Entry.at(
            round(at_s + 0.02 + 0.04 * index, 3), kinds.AddMember(stores(member), learner=True)
        )
        for index, member in enumerate(incoming)
    ]
    joint_s = round(at_s + random.uniform(0.2, 0.3), 3)
    cut_s = round(joint_s + random.choice((-0.001, 0.0, 0.001, 0.004)), 3)
    until_s = round(cut_s + random.uniform(0.4, 0.7), 3)
    changes = stores(*sorted([*outgoing, *incoming]))
    partition = Entry.at(cut_s, kinds.Partition(stores(*sorted(outgoing))), until_s)
    return [
        Entry.at(at_s, kinds.TransferLeader(stores(leader))),
        *add_learners,
        Entry.at(joint_s, kinds.JointChange(changes, random.choice((1, 2)))),
        partition,
    ]


def restart_voters(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """A leader is isolated, the others crash and restart at once, and one campaigns.

    This tests the leader's lease: each voter had just promised not to vote for another candidate,
    and must keep that promise after its restart.
    """
    at_s = round(random.uniform(0.15, swarm.faults_s - 0.6), 3)
    leader = random.choice(swarm.ids)
    others = [member for member in swarm.ids if member != leader]
    crash_s = round(at_s + 0.15 + random.choice((0.0, 0.001, 0.004)), 3)
    restart_s = round(crash_s + random.uniform(0.001, 0.01), 4)
    campaign_s = round(restart_s + random.uniform(0.001, 0.015), 4)
    return [
        Entry.at(at_s, kinds.TransferLeader(stores(leader))),
        Entry.at(round(at_s + 0.15, 3), ISOLATE_LEADER, round(at_s + 0.15 + 0.35, 3)),
        *(Entry.at(crash_s, kinds.PowerLoss(stores(member), 1.0), restart_s) for member in others),
        Entry.at(campaign_s, kinds.StartElection(stores(random.choice(others)))),
    ]


def stale_timeout_now(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Delay a TimeoutNow until its leadership transfer is aborted and another member leads."""
    leader, transferee = random.sample(swarm.ids, 2)
    timeout_s = swarm.election_ticks * TICK_US / 1e6
    at_s = round(random.uniform(0.1, max(0.11, swarm.faults_s - 0.4 - 5 * timeout_s)), 3)
    held_s = round(at_s + 0.12, 3)
    transfers = [
        Entry.at(
            round(held_s + 0.003 + 0.004 * attempt, 3), kinds.TransferLeader(stores(transferee))
        )
        for attempt in range(3)
    ]
    isolate_s = round(held_s + random.choice((0.03, timeout_s * 1.2)), 3)
    heal_s = round(isolate_s + 2.5 * timeout_s, 3)
    return [
        Entry.at(at_s, kinds.TransferLeader(stores(leader))),
        Entry.at(held_s, _hold(leader, transferee), round(heal_s + 0.05, 3)),
        *transfers,
        Entry.at(isolate_s, ISOLATE_LEADER, heal_s),
    ]


def timeout_now_in_lease(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Delay a TimeoutNow until its leadership transfer is aborted and the leader is cut off.

    The transferee wins a forced election, which breaks the old leader's lease.
    """
    leader, transferee = random.sample(swarm.ids, 2)
    timeout_s = swarm.election_ticks * TICK_US / 1e6
    at_s = round(random.uniform(0.1, max(0.11, swarm.faults_s - 0.6 - 2 * timeout_s)), 3)
    held_s = round(at_s + 0.12, 3)
    partition_s = round(held_s + 0.01 + timeout_s * random.uniform(1.2, 1.6), 3)
    until_s = round(partition_s + timeout_s, 3)
    others = [member for member in swarm.every_id if member != leader]
    links = [((other, leader), (leader, other)) for other in others if other != transferee]
    cut = [link for pair in links for link in pair] + [(transferee, leader)]
    return [
        Entry.at(at_s, kinds.TransferLeader(stores(leader))),
        Entry.at(held_s, _hold(leader, transferee), round(partition_s + 0.002, 3)),
        *(
            Entry.at(round(held_s + 0.001 * offset_ms, 3), kinds.TransferLeader(stores(transferee)))
            for offset_ms in (1, 3, 5)
        ),
        *(Entry.at(partition_s, _cut(*link), until_s) for link in cut),
    ]


def overwrite_unsynced(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Replace a follower's log entries while its slow disk is still writing them.

    The leader is cut off from all members but that follower. The others elect a new leader, which
    overwrites the old one's entries. It then transfers leadership at once to a member that already
    knows that the new entries are committed.
    """
    leader, follower, *others = random.sample(swarm.ids, len(swarm.ids))
    at_s = round(random.uniform(0.1, swarm.faults_s - 1.3), 3)
    partition_s = round(at_s + 0.15, 3)
    until_s = round(partition_s + 0.8, 3)
    disk_delay_s = random.choice((0.1, 0.2, 0.3))
    transfer_s = partition_s + random.choice((0.18, 0.22, 0.27))
    cuts = [((leader, other), (other, leader)) for other in others]
    transferees = random.sample(others, min(2, len(others)))
    return [
        Entry.at(at_s, kinds.TransferLeader(stores(leader))),
        Entry.at(
            round(partition_s - 0.005, 3), kinds.DiskSlow(stores(follower), disk_delay_s), until_s
        ),
        *(Entry.at(partition_s, _cut(*link), until_s) for pair in cuts for link in pair),
        *(
            Entry.at(
                round(transfer_s + 0.02 * attempt, 3), kinds.TransferLeader(stores(transferee))
            )
            for attempt, transferee in enumerate(transferees)
        ),
    ]


def isolated_disk_loss(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """An isolated member loses its disk and is replaced."""
    victim = stores(random.choice(swarm.ids))
    at_s = round(random.uniform(0.1, swarm.faults_s - 1.0), 3)
    lost_s = round(at_s + random.uniform(0.02, 0.3), 3)
    heal_s = round(lost_s + random.uniform(0.05, 0.4), 3)
    return [
        Entry.at(at_s, kinds.Partition(victim), heal_s),
        Entry.at(lost_s, kinds.ReplaceMember(victim)),
    ]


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
