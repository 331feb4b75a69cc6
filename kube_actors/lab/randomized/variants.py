"""Variants: runs that repeat an earlier one up to a moment, and go on with other faults. Pure."""

from random import Random
from typing import Final

from attrs import evolve, frozen

from kube_actors.faults import Entry, Loss, Schedule
from kube_actors.lab.randomized.adversary import CONTROLLED, is_postponement
from kube_actors.lab.randomized.mix import Mix
from kube_actors.lab.randomized.overrides import faults_of
from kube_actors.lab.randomized.swarm import Swarm
from kube_actors.lab.randomized.timeline import time_digits
from kube_actors.simulation.protocol import MEMBERSHIP

_TIMEOUTS: Final = (2, 3, 5)
"""The lengths of a variant's own faulty phase."""


@frozen
class Branch:
    """A moment of a finished run, at which it reached a state."""

    seed: int
    mix: Mix
    schedule: Schedule
    time_s: float


def draw_variant(random: Random, branch: Branch, swarm: Swarm) -> Mix:
    """Draw a mix that, with the branch's seed, leaves its run at the branch or shortly before."""
    parent = branch.mix
    unit_s = parent.timeout_s
    digits = time_digits(unit_s)
    start_s = branch.time_s
    mutation = random.random()
    if mutation < 0.1:
        start_s = max(start_s - unit_s * random.random() ** 2, 0)
    overrides, end_s = parent.overrides, parent.faults_end_s
    if swarm.has_short_runs:
        timeouts = random.choice(_TIMEOUTS) + 2 * (not swarm.profile.elects)
        end_s = round(start_s + timeouts * swarm.scale_s, digits)
        overrides = evolve(overrides, duration_s=round(end_s + swarm.tail_s, digits))
    keeps_background = random.random() < 0.5
    prefix = []
    for entry in faults_of(branch.schedule):
        if entry.at_s > start_s:
            break
        if entry.for_s and entry.end_s > start_s:
            until_s = min(entry.end_s, end_s)
            if entry.fault.name in CONTROLLED or (keeps_background and not entry.at_s):
                until_s = end_s
            elif not entry.at_s:
                until_s = min(round(start_s + 10.0**-digits, digits), end_s)
            entry = Entry(entry.at_s, entry.fault, round(until_s - entry.at_s, digits + 2))
        prefix.append(entry)
    if mutation > 0.75 and "loss" in swarm.names:
        # The same events may then happen with one witness fewer.
        at_s = round(max(start_s - 0.3 * unit_s * random.random() ** 2, 10.0**-digits), digits)
        node = f"node/{random.randint(1, overrides.nodes or swarm.setup.nodes)}"
        for_s = round(min(unit_s * random.uniform(0.3, 1.2), end_s - at_s), digits)
        if for_s > 0 and at_s <= start_s:
            prefix.append(Entry(at_s, Loss(node, 1.0, direction="in"), for_s))
    policy = parent.policy
    if policy is None or random.random() < 0.65:
        has_changed = any(entry.fault.name in MEMBERSHIP for entry in prefix)
        policy = swarm.draw_policy(random, members_share=0.75 if has_changed else 0.15)
    if swarm.profile.elects:  # An election needs a network that stays as it is.
        policy = evolve(policy, changes=random.choice((1, 2, 3, 100, 100)))
    has_late = any(is_postponement(entry.fault) and entry.end_s > start_s for entry in prefix)
    if has_late and random.random() < (0.4 if swarm.node.recovers else 0.7):
        # Little happens but the arrival of the late messages.
        actions = {"cut": 0.9, "release": 1}
        policy = evolve(policy, density=0, actions=actions, slow_kind="", dwell_s=4 * unit_s)
        policy = evolve(policy, shapes=("subject",))
    return Mix(
        overrides,
        background=(),
        rules=swarm.draw_transient_rules(random),
        rotation=None,
        timeout_s=unit_s,
        faults_end_s=end_s,
        policy=policy,
        ends_with_cut=swarm.draw_ends_with_cut(random),
        prefix=Schedule(prefix).entries,
        start_s=start_s,
        variant=random.randrange(1, 2**32),
    )
