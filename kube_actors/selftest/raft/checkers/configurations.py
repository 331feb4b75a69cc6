"""Checks membership against the committed log.

A member must follow the configuration in force at its commit index and count votes by the newest
one in its own log. A snapshot must name the one in force at its index, since a newer one may never
commit.
"""

from collections.abc import Sequence

from kube_actors.raft import ConfigState, EntryType, RaftState, SnapshotMetadata, decode_config
from kube_actors.selftest.coverage import Coverage
from kube_actors.selftest.raft.checkers.properties import violated


class Configurations:
    """The committed configurations; ``chosen`` lists (index, configuration) from index 0."""

    def __init__(self, founders: Sequence[int], coverage: Coverage) -> None:
        self.chosen: list[tuple[int, ConfigState]] = [(0, ConfigState(tuple(founders)))]
        self.coverage = coverage
        self._newest: dict[int, tuple[int, ConfigState]] = {}

    def chose(self, state: RaftState, index: int) -> None:
        """Record a newly committed entry, if it is a configuration."""
        log = state.log
        if index <= log.offset:
            return
        entry = log.entries[index - log.offset - 1]
        if entry.type is EntryType.NORMAL:
            return
        config, _ = decode_config(entry.data)
        self._count_coverage(self.chosen[-1][1], config)
        self.chosen.append((index, config))

    def _count_coverage(self, before: ConfigState, after: ConfigState) -> None:
        """Count the kinds of membership change between two consecutive committed configurations."""
        coverage = self.coverage
        if after.voters_outgoing:
            coverage["joint configuration chosen"] += 1
        elif before.voters_outgoing:
            coverage["joint configuration left"] += 1
        added = {*after.voters} - {*before.voters}
        coverage["voter added"] += len(added)
        coverage["voter removed"] += len({*before.voters} - {*after.voters})
        coverage["learner added"] += len({*after.learners} - {*before.learners})
        coverage["learner promoted"] += len(added & {*before.learners})

    def as_of(self, index: int) -> ConfigState:
        """Return the membership configuration in force at a committed log index."""
        return next(
            config for config_index, config in reversed(self.chosen) if config_index <= index
        )

    def check_commit(self, state: RaftState, commit: int) -> None:
        """Require that a member's configuration at its commit index is the committed one."""
        for config_index, config in reversed(state.configs):
            if config_index <= commit:
                if config.voters and config != self.as_of(commit):
                    raise violated(
                        "the log says who belongs",
                        f"member {state.id} uses the configuration {config} at index {commit}, "
                        f"but {self.as_of(commit)} was committed",
                    )
                return

    def check_newest(self, state: RaftState) -> None:
        """Require that a member computes quorums from the newest configuration in its log."""
        newest = state.configs[-1]
        previous = self._newest.get(state.id)
        if previous == newest:
            return
        self._newest[state.id] = newest
        if previous is not None and previous[0] >= newest[0] and previous[0] > state.log.committed:
            self.coverage["configuration undone"] += 1
        config_index, config = newest
        log = state.log
        quorum = state.quorum
        expected_voters = (tuple(sorted(config.voters)), tuple(sorted(config.voters_outgoing)))
        in_log = [
            (entry.index, decode_config(entry.data)[0])
            for entry in log.entries[max(config_index - log.offset - 1, 0) :]
            if entry.type is EntryType.CONFIG
        ]
        matches_log = in_log[-1] == newest if in_log else config_index <= log.offset
        if (
            not matches_log
            or (quorum.voters, quorum.outgoing) != expected_voters
            or state.config_state != config
        ):
            raise violated(
                "the log says who belongs",
                f"{state.id} counts by {quorum} and follows {newest}, its log says {in_log}",
            )

    def forget(self, member: int) -> None:
        """Forget the configuration of a member that restarts."""
        self._newest.pop(member, None)

    def check_snapshot(self, member: int, metadata: SnapshotMetadata) -> None:
        """Require that a snapshot names the configuration in force at its index."""
        if metadata.config != self.as_of(metadata.index):
            raise violated(
                "snapshot names its configuration",
                f"the snapshot of member {member} has the configuration {metadata.config} at "
                f"index {metadata.index}, but {self.as_of(metadata.index)} was committed",
            )
