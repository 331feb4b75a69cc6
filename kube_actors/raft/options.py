"""Tunable settings of a Raft group, used by a cluster's store and by the ``lab`` simulator."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

from attrs import fields, fields_dict, frozen

from kube_actors.raft.config import RaftConfig
from kube_actors.raft.quorum_system import QuorumSystem

_TYPE_DESCRIPTIONS: Mapping[object, str] = {
    bool: "true or false",
    int: "an integer",
    float: "a number",
    str: "a string",
}


@frozen(kw_only=True)
class RaftOptions:
    """Timing, election and quorum settings of a Raft group, with the defaults of ``Cluster``.

    Args:
        tick_s: The length of a tick in seconds.
        election_ticks: The shortest election timeout.
        election_ticks_max: The exclusive upper bound of the random election timeout; 0 means twice
            ``election_ticks``.
        heartbeat_ticks: The interval between heartbeats; less than ``election_ticks``.
        pre_vote: Run a pre-vote before each election.
        check_quorum: A leader that hears no quorum steps down, and a voter that hears a leader
            ignores candidates.
        quorum: The quorum system, as ``QuorumSystem.parse`` reads it.
        allow_unsafe_quorum: Accept quorums that do not intersect. Committed entries can be lost.

    Raises:
        ValueError: An option is invalid; the message names it.
    """

    tick_s: float = 0.05
    election_ticks: int = 10
    election_ticks_max: int = 0
    heartbeat_ticks: int = 2
    pre_vote: bool = True
    check_quorum: bool = True
    quorum: str = "majority"
    allow_unsafe_quorum: bool = False

    def __attrs_post_init__(self) -> None:
        for option in fields(RaftOptions):
            value = getattr(self, option.name)
            is_int_for_float = type(value) is int and option.type is float
            if type(value) is not option.type and not is_int_for_float:
                raise ValueError(
                    f"{option.name} must be {_TYPE_DESCRIPTIONS[option.type]}, not {value!r}"
                )
        if not 0 < self.tick_s < math.inf:
            raise ValueError(f"tick_s must be above 0, not {self.tick_s}")
        self.config(1)  # ``RaftConfig`` validates the remaining options.

    @classmethod
    def from_mapping(cls, options: Mapping[str, Any]) -> "RaftOptions":
        """Build the options from names and values. Raises ValueError, also for an unknown name."""
        for name in options:
            if name not in fields_dict(cls):
                option_names = ", ".join(fields_dict(cls))
                raise ValueError(f"unknown Raft option {name!r}; the options are {option_names}")
        return cls(**options)

    @property
    def quorum_system(self) -> QuorumSystem:
        """The ``quorum`` option, parsed into a ``QuorumSystem``."""
        return QuorumSystem.parse(self.quorum, allow_unsafe=self.allow_unsafe_quorum)

    def validate(self, voters: Sequence[int]) -> None:
        """Raise ValueError if the quorum system is impossible or unsafe with these voters."""
        self.quorum_system.validate(voters)

    def config(self, member: int) -> RaftConfig:
        """Return the configuration of one member."""
        return RaftConfig(
            id=member,
            election_ticks=self.election_ticks,
            election_ticks_max=self.election_ticks_max,
            heartbeat_ticks=self.heartbeat_ticks,
            pre_vote=self.pre_vote,
            check_quorum=self.check_quorum,
            quorum=self.quorum_system,
        )
