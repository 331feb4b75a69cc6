"""Generates a random ``Policy`` for fault injection, without side effects.

The policy is for a run that repeats an earlier run up to some time, and then gets new faults, or
for a short extra run that gets faults from its start.
"""

from random import Random
from typing import Final

from attrs import evolve

from kube_actors.lab.randomized.mix import Policy
from kube_actors.lab.randomized.swarm import Swarm
from kube_actors.simulation.protocol import MEMBERSHIP

_SHAPES: Final = ("subject", "leader", "rotate", "split", "any", "links", "heal")


def draw_policy(random: Random, swarm: Swarm, members_share: float) -> Policy:
    """Generate a fault policy: general, or focused on membership, restarts or flapping links.

    Args:
        random: The source of all choices.
        swarm: The protocol's traits, and the faults that are enabled.
        members_share: The probability of a policy with membership changes, if the protocol supports
            them.
    """
    pick = random.choice
    policy = _draw_general(random, swarm)
    names, elects, recovers = policy.faults, swarm.profile.elects, swarm.node.recovers
    # A protocol that some crashes stop for good keeps state in memory, which restarts test.
    restarts_share = 0.2 if recovers else 0.6
    flaps_share = 0.3 if elects and recovers else 0.1
    if {*names} & {*MEMBERSHIP} and random.random() < members_share:
        shapes = pick((policy.shapes, ("subject", "split"), ("subject", *["split"] * 4)))
        actions = pick(({**policy.actions, "members": 0.5}, *[{"cut": 0.9, "members": 0.9}] * 2))
        return evolve(policy, shapes=shapes, actions=actions)
    if "hold" in names and random.random() < flaps_share:
        # Links flap faster than any timer notices, which reorders whole bursts of messages.
        dwell_s = pick((0.08, 0.15)) * swarm.profile.timeout_s
        flapping = evolve(policy, shapes=("links",), actions={"cut": 1}, slow_kind="")
        return evolve(flapping, dwell_s=dwell_s, holds=0.8, density=0.02)
    if {"kill", "postpone"} <= {*names} and random.random() < restarts_share:
        actions = {"cut": 0.2, "restart": 0.7, "release": 0.4}
        return evolve(policy, actions=actions, shapes=policy.shapes if recovers else ("any",))
    return policy


def _draw_general(random: Random, swarm: Swarm) -> Policy:
    pick, profile = random.choice, swarm.profile
    names = {*swarm.names} - ({"postpone"} if swarm.setup.ordered else set())
    actions = {"cut": pick((0.3, 0.6, 0.9))}
    if "postpone" in names:
        actions |= {"postpone": pick((0, 0.3, 0.6)), "release": pick((0.2, 0.5))}
    if "kill" in names:
        actions["restart"] = pick((0, 0, 0.2, 0.5))
    return Policy(
        seed=random.getrandbits(32),
        density=pick((0.02, 0.06, 0.2) if profile.elects else (0.1, 0.25, 0.5)),
        actions=actions,
        holds=pick((0, 0, 0.3, 0.8)) if "hold" in names else 0,
        dwell_s=profile.timeout_s * pick((1, 1.5, 2)),
        faults=frozenset(names),
        shapes=pick((("subject",), ("subject", "rotate"), ("leader", "rotate"), _SHAPES)),
        slow_kind=swarm.draw_slow_kind(random),
    )
