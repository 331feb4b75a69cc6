"""Invalid input causes at most a typed error, never an endless loop or a violated invariant."""

from random import Random
from typing import Any, get_args, get_origin, get_type_hints

import pytest
from attrs import evolve, fields
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.raft import (
    MESSAGE_TYPES,
    Append,
    ChangeType,
    ConfigChange,
    ConfigState,
    Entry,
    EntryType,
    HardState,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    InvalidChange,
    LogUnavailable,
    MemberChange,
    Message,
    PreVote,
    Propose,
    Raft,
    RaftConfig,
    RaftError,
    Ready,
    SafetyViolation,
    Snapshot,
    SnapshotMetadata,
    Transition,
    UnknownMessage,
    decode_config,
)
from kube_actors.raft.rules.membership import encode_config
from tests.raft.raft_group import Group
from tests.support.property_examples import examples

NUMBERS = st.one_of(
    st.integers(0, 12), st.sampled_from([-1, 1 << 31, (1 << 63) - 1, 1 << 63, 1 << 80])
)
MEMBERS = st.one_of(st.integers(1, 5), NUMBERS)
CONFIGS = st.builds(ConfigState, *[st.lists(MEMBERS, max_size=3).map(tuple)] * 4, st.booleans())
CONFIG_DATA = CONFIGS.filter(
    lambda config: all(
        0 <= member < 1 << 64
        for group in (config.voters, config.voters_outgoing, config.learners, config.learners_next)
        for member in group
    )
).map(lambda config: encode_config(config, b""))
ENTRIES = st.builds(
    Entry,
    NUMBERS,
    NUMBERS,
    st.one_of(st.binary(max_size=30), CONFIG_DATA),
    st.sampled_from(EntryType),
)
RUNS = st.builds(
    lambda first, terms, data: tuple(
        Entry(first + offset, term, data) for offset, term in enumerate(sorted(terms))
    ),
    st.integers(0, 8), st.lists(st.integers(0, 9), max_size=4), st.binary(max_size=5),
)  # fmt: skip
BY_TYPE: dict[Any, st.SearchStrategy[Any]] = {
    int: NUMBERS,
    bool: st.booleans(),
    EntryType: st.sampled_from(EntryType),
    Snapshot: st.builds(
        Snapshot, st.builds(SnapshotMetadata, NUMBERS, NUMBERS, CONFIGS), st.binary(max_size=5)
    ),
    tuple[Entry, ...]: st.one_of(RUNS, st.lists(ENTRIES, max_size=4).map(tuple)),
    tuple[bytes, ...]: st.lists(st.binary(max_size=20), max_size=3).map(tuple),
}


def messages() -> st.SearchStrategy[Message]:
    """Any message with any values in its fields, of their types."""
    kinds = []
    for kind in MESSAGE_TYPES:
        hints = get_type_hints(kind)
        values = {field.name: BY_TYPE[hints[field.name]] for field in fields(kind)}
        values |= {"source": MEMBERS, "target": st.one_of(st.just(1), MEMBERS)}
        kinds.append(st.builds(kind, **values))
    return st.one_of(kinds)


def drain(raft: Raft, limit: int = 50) -> list[Ready]:
    """Process all Readys, and assert that their number is bounded."""
    readies: list[Ready] = []
    while raft.has_ready():
        readies.append(raft.ready())
        raft.advance(readies[-1])
        assert len(readies) <= limit, "it never comes to rest"
    return readies


def check_log(raft: Raft) -> None:
    index, term = raft.log.offset, raft.log.offset_term
    for entry in raft.log.entries:
        index += 1
        assert entry.index == index
        assert term <= entry.term <= raft.term
        term = entry.term
    assert index == raft.last_index
    assert raft.term < 1 << 63


def check_invariants(raft: Raft, before: HardState) -> HardState:
    """Assert the invariants that hold for any input, and return the hard state."""
    status = raft.status()
    assert status.term >= before.term
    assert status.commit_index >= before.commit
    assert status.applied_index <= status.commit_index <= status.last_index
    check_log(raft)
    if status.term == before.term and before.vote:
        assert status.vote == before.vote
    return HardState(status.term, status.vote, status.commit_index)


CONFIG = EntryType.CONFIG
GOOD = encode_config(ConfigState((1, 2, 3)), b"")


@pytest.mark.parametrize(
    "entries",
    [
        (Entry(3, 1),),
        (Entry(1, 1),),
        (Entry(2, 1), Entry(4, 1)),
        (Entry(2, 1), Entry(2, 1)),
        (Entry(2, 0),),
        (Entry(2, 2), Entry(3, 1)),
        (Entry(2, 3),),
        (Entry(2, 1, b"not a configuration", CONFIG),),
        (Entry(2, 1, GOOD[:-1], CONFIG),),
        (Entry(2, 1, b"\2" + GOOD[1:], CONFIG),),
    ],
    ids=str,
)
def test_invalid_entries_are_not_appended(entries: tuple[Entry, ...]) -> None:
    group = Group(3)
    group.elect(1)
    before = group[2].status()
    with pytest.raises(UnknownMessage):
        group[2].step(Append(1, 2, 2 if entries[0].term == 2 else 1, 1, 1, entries, 1))
    assert group[2].last_index == before.last_index
    check_log(group[2])


@pytest.mark.parametrize(
    "metadata",
    [SnapshotMetadata(9, 2, ConfigState((1, 2, 3))), SnapshotMetadata(9, 1, ConfigState())],
    ids=str,
)
def test_invalid_snapshot_is_not_installed(metadata: SnapshotMetadata) -> None:
    group = Group(3)
    group.elect(1)
    before = group[2].status()
    with pytest.raises(UnknownMessage):
        group[2].step(InstallSnapshot(1, 2, 1, Snapshot(metadata)))
    assert group[2].status() == before


EMPTY = encode_config(ConfigState(), b"")


@pytest.mark.parametrize(
    ("data", "kind"),
    [
        ((), EntryType.NORMAL),
        ((), CONFIG),
        ((b"",), CONFIG),
        ((b"\0\0",), CONFIG),
        ((EMPTY,), CONFIG),
        ((ConfigChange().to_bytes(), ConfigChange().to_bytes()), CONFIG),
    ],
    ids=str,
)
def test_invalid_forwarded_proposal_does_not_crash_the_leader(
    data: tuple[bytes, ...], kind: EntryType
) -> None:
    group = Group(3)
    leader = group.elect(1)
    before = leader.status()
    try:
        leader.step(Propose(2, 1, 1, data, kind))
    except UnknownMessage:
        assert len(data) != 1
    assert leader.status() == before
    assert leader.propose(b"and it goes on") == before.last_index + 1


def test_a_configuration_without_voters_does_not_get_into_the_log() -> None:
    group = Group(3)
    group.elect(1)
    before = group[2].status()
    with pytest.raises(UnknownMessage, match="without voters"):
        group[2].step(Append(1, 2, 1, 1, 1, (Entry(2, 1, EMPTY, CONFIG),), 1))
    assert group[2].status() == before


@pytest.mark.parametrize("member", [1, 2])
def test_empty_proposal_is_rejected_locally(member: int) -> None:
    group = Group(3)
    group.elect(1)
    group.sent.clear()
    with pytest.raises(ValueError, match="at least one"):
        group[member].propose_many([])
    group.deliver()
    assert not [message for message in group.sent if isinstance(message, Propose)]


def test_rejected_compaction_keeps_past_configurations() -> None:
    group = Group(3)
    leader = group.elect(1)
    leader.propose_change(ConfigChange((MemberChange(ChangeType.ADD_LEARNER, 4),)))
    group.deliver()
    with_learner = leader.config_state
    early = Snapshot(SnapshotMetadata(leader.applied_index + 5, 1, with_learner))
    with pytest.raises(LogUnavailable):
        leader.compact(early)
    assert leader.config_as_of(1).learners == ()
    assert leader.config_as_of(leader.applied_index) == with_learner
    assert leader.compact(Snapshot(leader.snapshot_metadata()), keep_entries=10)
    assert leader.config_as_of(leader.applied_index) == with_learner


def test_messages_from_non_members_leave_no_state() -> None:
    group = Group(3)
    group.elect(1)
    for non_member in range(10, 1000):
        group[1].step(HeartbeatReply(non_member, 1, 1, 0))
        group[2].step(Heartbeat(1, 2, 1, 0, 0))
        group[2].step(PreVote(non_member, 2, 2, 9, 9))
    group.deliver()
    assert len(group[1]._state.heard) + len(group[2]._state.heard) <= 6


@pytest.mark.parametrize("role", ["follower", "leader"])
@settings(max_examples=examples(50))
@given(random_messages=st.lists(messages(), min_size=1, max_size=12))
def test_random_messages_do_not_crash_a_member(role: str, random_messages: list[Message]) -> None:
    group = Group(3, forward_proposals=False)
    if role == "leader":
        group.elect(1).propose_many([b"a", b"b"])
        group.deliver()
    raft = group[1]
    hard_state = check_invariants(raft, HardState())
    for message in random_messages:
        try:
            raft.step(message)
            drain(raft)
            raft.tick()
            drain(raft)
        except SafetyViolation:
            return  # The member is to be stopped.
        except RaftError:
            drain(raft)  # Refused, and it goes on.
        hard_state = check_invariants(raft, hard_state)


@settings(max_examples=examples(30))
@given(data=st.data(), seed=st.integers(0, 1 << 20))
def test_corrupted_message_field_raises_a_raft_error_or_keeps_invariants(
    data: st.DataObject, seed: int
) -> None:
    """One field of one message in a running group is changed; the receiver may stop, not loop."""
    group = Group(3, seed=seed, check_quorum=False)
    group.elect(1).propose_many([b"a", b"b", b"c"])
    group.deliver()
    message = data.draw(
        st.sampled_from([sent for sent in group.sent if sent.target != 1 or sent.source != 1])
    )
    names = [
        field.name for field in fields(type(message)) if field.name not in ("source", "target")
    ]
    name = data.draw(st.sampled_from(names))
    corrupted = evolve(message, **{name: data.draw(BY_TYPE[get_type_hints(type(message))[name]])})
    raft = group[corrupted.target]
    hard_state = check_invariants(raft, HardState())
    try:
        raft.step(corrupted)
        drain(raft)
    except RaftError:
        return
    check_invariants(raft, hard_state)


@settings(max_examples=examples(30))
@given(seed=st.integers(0, 1 << 20), picks=st.lists(st.integers(0, 1 << 16), max_size=60))
def test_replayed_messages_violate_no_invariant(seed: int, picks: list[int]) -> None:
    """Everything that was ever sent may come again, in any order, and the group stays right."""
    group = Group(3, seed=seed)
    random = Random(seed)
    for _ in range(4):
        leader = group.elect(random.choice((1, 2, 3)))
        leader.propose_many([b"%d" % random.getrandbits(16) for _ in range(3)])
        group.deliver()
        group.isolate(random.choice((1, 2, 3)))
        group.tick(3)
        group.heal()
    applied = {member: list(group.applied[member]) for member in group.members}
    history = list(group.sent)
    for pick in picks:
        replayed = history[pick % len(history)]
        hard_state = check_invariants(group[replayed.target], HardState())
        group[replayed.target].step(replayed)
        group.deliver()
        check_invariants(group[replayed.target], hard_state)
    group.tick(40)
    logs = [group.applied[member] for member in (1, 2, 3)]
    longest = max(logs, key=len)
    for member, log in enumerate(logs, 1):
        assert log == longest[: len(log)]
        assert log[: len(applied[member])] == applied[member]
    leaders = {
        (message.term, message.source)
        for message in group.sent
        if type(message).__name__ == "Append"
    }
    assert len({term for term, _ in leaders}) == len(leaders), "one leader per term"


# -- configurations and changes ------------------------------------------------------------


@given(st.binary(max_size=80))
def test_decode_config_round_trips_or_raises_invalid_change(data: bytes) -> None:
    try:
        config, context = decode_config(data)
    except InvalidChange:
        return
    assert encode_config(config, context) == data


@given(st.binary(max_size=80))
def test_config_change_decoding_round_trips_or_raises_invalid_change(data: bytes) -> None:
    try:
        change = ConfigChange.from_bytes(data)
    except InvalidChange:
        return
    assert change.to_bytes() == data


@given(
    st.lists(st.tuples(st.sampled_from(ChangeType), NUMBERS), max_size=6),
    st.sampled_from(Transition),
)
def test_random_config_change_is_accepted_or_raises_a_raft_error(
    changes: list[tuple[ChangeType, int]], transition: Transition
) -> None:
    group = Group(3)
    leader = group.elect(1)
    before = leader.config_state
    change = ConfigChange(tuple(MemberChange(kind, member) for kind, member in changes), transition)
    try:
        leader.propose_change(change)
    except RaftError:
        assert leader.config_state == before
        return
    group.deliver()
    assert leader.config_state.voters


@pytest.mark.parametrize(
    "wrong",
    [
        {"id": 0},
        {"election_ticks": 0},
        {"heartbeat_ticks": 10},
        {"message_bytes_max": 0},
        {"inflight_messages_max": -1},
        {"snapshot_resend_ticks": -1},
    ],
    ids=str,
)
def test_config_error_names_the_invalid_setting(wrong: dict[str, int]) -> None:
    (name,) = wrong
    with pytest.raises(ValueError, match=name):
        RaftConfig(**{"id": 1, **wrong})


def test_every_field_of_every_message_is_fuzzed() -> None:
    for kind in MESSAGE_TYPES:
        for hint in get_type_hints(kind).values():
            assert hint in BY_TYPE, (kind, hint, get_origin(hint), get_args(hint))
