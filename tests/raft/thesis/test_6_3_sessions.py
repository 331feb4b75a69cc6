"""Thesis 6.3: linearizable semantics for clients; each request is applied once."""

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.raft import (
    AlreadyAnswered,
    BadSessions,
    ClientRequest,
    RaftError,
    SessionFull,
    Sessions,
    SessionUnknown,
)
from tests.raft.raft_group import Group


class Counter:
    """A state machine in which doing something twice shows."""

    def __init__(self) -> None:
        self.value = 0

    def add(self, command: bytes) -> bytes:
        self.value += int(command)
        return b"%d" % self.value


def test_duplicate_request_is_applied_once_and_gets_the_cached_reply() -> None:
    sessions = Sessions()
    counter = Counter()
    session_id = sessions.open(5)
    request = ClientRequest(session_id, 1, b"3")
    assert sessions.apply(6, request, counter.add) == b"3"
    assert sessions.apply(7, ClientRequest(session_id, 2, b"4"), counter.add) == b"7"
    assert sessions.apply(8, request, counter.add) == b"3"
    assert counter.value == 7


def test_session_id_is_the_index_of_its_opening_entry() -> None:
    sessions = Sessions()
    assert (sessions.open(5), sessions.open(9)) == (5, 9)
    assert 5 in sessions
    assert 6 not in sessions


def test_out_of_order_requests_are_each_applied_once() -> None:
    sessions = Sessions()
    counter = Counter()
    session_id = sessions.open(1)
    for index, sequence in enumerate((3, 1, 2, 1, 3), 2):
        sessions.apply(index, ClientRequest(session_id, sequence, b"%d" % sequence), counter.add)
    assert counter.value == 6


def test_sequence_numbers_are_per_session() -> None:
    sessions = Sessions()
    counter = Counter()
    for index, session_id in enumerate((sessions.open(1), sessions.open(2)), 3):
        sessions.apply(index, ClientRequest(session_id, 1, b"1"), counter.add)
    assert counter.value == 2


def test_request_of_an_unknown_session_is_rejected() -> None:
    sessions = Sessions()
    counter = Counter()
    with pytest.raises(SessionUnknown) as caught:
        sessions.apply(2, ClientRequest(7, 1, b"1"), counter.add)
    assert caught.value.session == 7
    assert counter.value == 0


def test_replies_are_cached_until_acknowledged() -> None:
    sessions = Sessions()
    counter = Counter()
    session_id = sessions.open(1)
    for sequence in (1, 2, 3):
        sessions.apply(sequence + 1, ClientRequest(session_id, sequence, b"1"), counter.add)
    sessions.apply(9, ClientRequest(session_id, 4, b"1", answered_below=3), counter.add)
    assert sessions.apply(10, ClientRequest(session_id, 3, b"1"), counter.add) == b"3"
    for sequence in (1, 2):
        with pytest.raises(AlreadyAnswered):
            sessions.apply(11, ClientRequest(session_id, sequence, b"1"), counter.add)
    assert counter.value == 4


def test_late_request_does_not_lower_the_acknowledged_sequence() -> None:
    sessions = Sessions()
    counter = Counter()
    session_id = sessions.open(1)
    sessions.apply(2, ClientRequest(session_id, 5, b"1", answered_below=5), counter.add)
    with pytest.raises(AlreadyAnswered):
        sessions.apply(3, ClientRequest(session_id, 1, b"1", answered_below=0), counter.add)
    assert counter.value == 1


def test_too_many_unacknowledged_replies_raise_session_full() -> None:
    sessions = Sessions(replies_max=2)
    counter = Counter()
    session_id = sessions.open(1)
    for sequence in (1, 2):
        sessions.apply(sequence + 1, ClientRequest(session_id, sequence, b"1"), counter.add)
    with pytest.raises(SessionFull):
        sessions.apply(4, ClientRequest(session_id, 3, b"1"), counter.add)
    assert sessions.apply(5, ClientRequest(session_id, 2, b"1"), counter.add) == b"2"
    sessions.apply(6, ClientRequest(session_id, 3, b"1", answered_below=2), counter.add)
    assert counter.value == 3


def test_least_recently_used_session_is_evicted_first() -> None:
    sessions = Sessions(sessions_max=2)
    counter = Counter()
    first, second = sessions.open(1), sessions.open(2)
    sessions.apply(3, ClientRequest(first, 1, b"1"), counter.add)
    third = sessions.open(4)
    assert [session_id in sessions for session_id in (first, second, third)] == [True, False, True]


def test_duplicate_request_refreshes_the_lru_position_of_its_session() -> None:
    sessions = Sessions(sessions_max=2)
    counter = Counter()
    first = sessions.open(1)
    sessions.apply(2, ClientRequest(first, 1, b"1"), counter.add)
    second = sessions.open(3)
    sessions.apply(4, ClientRequest(first, 1, b"1"), counter.add)
    sessions.open(5)
    assert (first in sessions, second in sessions) == (True, False)


def test_sessions_expire_by_the_time_in_the_log() -> None:
    sessions = Sessions()
    counter = Counter()
    first, second = sessions.open(1, time=100), sessions.open(2, time=100)
    sessions.apply(3, ClientRequest(first, 1, b"1"), counter.add, time=150)
    sessions.apply(4, ClientRequest(first, 2, b"1"), counter.add, time=90)
    assert sessions.expire(100) == ()
    assert sessions.expire(150) == (second,)
    assert first in sessions


def test_a_client_may_close_its_session() -> None:
    sessions = Sessions()
    session_id = sessions.open(1)
    assert [sessions.close(session_id), sessions.close(session_id)] == [True, False]


def test_failed_request_is_not_cached_as_applied() -> None:
    sessions = Sessions()
    session_id = sessions.open(1)
    with pytest.raises(ValueError, match="invalid literal"):
        sessions.apply(2, ClientRequest(session_id, 1, b"x"), Counter().add)
    assert sessions.apply(3, ClientRequest(session_id, 1, b"1"), Counter().add) == b"1"


# -- every member comes to the same, also from a snapshot ----------------------------------


def play(seed: int, sessions: Sessions, counter: Counter, first: int, last: int) -> list[object]:
    """Apply the entries first..last of a log made from a seed; return every outcome."""
    outcomes: list[object] = []
    for index in range(first, last):
        random = Random(seed * 1000 + index)
        if random.random() < 0.2:
            outcomes.append(sessions.open(index, time=index))
        elif random.random() < 0.05:
            outcomes.append(sessions.expire(index - 40))
        else:
            sequence = random.randint(1, 9)
            request = ClientRequest(
                random.randint(1, last), sequence, b"1", sequence - 3 if sequence > 3 else 0
            )
            try:
                outcomes.append(sessions.apply(index, request, counter.add, time=index))
            except RaftError as error:
                outcomes.append(repr(error))
    return outcomes


@given(seed=st.integers(0, 10_000), cut=st.integers(1, 199))
def test_sessions_restored_from_a_snapshot_behave_identically(seed: int, cut: int) -> None:
    reference = Sessions(sessions_max=8, replies_max=3)
    counter = Counter()
    expected = play(seed, reference, counter, 1, cut) + play(seed, reference, counter, cut, 200)
    before = Sessions(sessions_max=8, replies_max=3)
    restored = Sessions(sessions_max=8, replies_max=3)
    second_counter = Counter()
    outcomes = play(seed, before, second_counter, 1, cut)
    restored.restore(before.to_bytes())
    outcomes += play(seed, restored, second_counter, cut, 200)
    assert outcomes == expected
    assert restored.to_bytes() == reference.to_bytes()


@given(st.binary(max_size=300))
def test_random_bytes_decode_or_raise_a_typed_error(data: bytes) -> None:
    sessions = Sessions()
    sessions.open(4)
    before = sessions.to_bytes()
    try:
        sessions.restore(data)
    except BadSessions:
        assert sessions.to_bytes() == before
    else:
        assert sessions.to_bytes() == data
    try:
        request = ClientRequest.from_bytes(data)
    except BadSessions:
        return
    assert request.to_bytes() == data


@given(st.data())
def test_truncated_or_padded_session_data_is_rejected(data: st.DataObject) -> None:
    sessions = Sessions()
    for session_id in (sessions.open(1), sessions.open(2)):
        sessions.apply(3, ClientRequest(session_id, 1, b"x"), lambda command: command * 3)
    encoded = sessions.to_bytes()
    cut = data.draw(st.integers(0, len(encoded) - 1))
    for invalid in (encoded[:cut], encoded + b"\0"):
        with pytest.raises(BadSessions):
            Sessions().restore(invalid)


@pytest.mark.parametrize("number", [-1, 1 << 64])
def test_sequence_number_outside_uint64_is_rejected(number: int) -> None:
    with pytest.raises(ValueError, match="64 bits"):
        ClientRequest(1, number, b"")


# -- with Raft -----------------------------------------------------------------------------


def test_a_request_proposed_again_at_the_next_leader_is_applied_once_everywhere() -> None:
    """The first leader commits it, and is gone before the client hears of it."""
    group = Group(3)
    group.elect(1).propose(b"open")
    group.deliver()
    session_id = group.applied[1][-1].index
    request = ClientRequest(session_id, 1, b"5").to_bytes()
    group[1].propose(request)
    group.deliver()
    group.isolate(1)
    group.elect(2).propose(request)
    group.deliver()
    group.heal()
    group.tick(3)
    for member in (1, 2, 3):
        sessions = Sessions()
        counter = Counter()
        replies = []
        for entry in group.applied[member]:
            if entry.data == b"open":
                sessions.open(entry.index)
            elif entry.data:
                decoded = ClientRequest.from_bytes(entry.data)
                replies.append(sessions.apply(entry.index, decoded, counter.add))
        assert replies == [b"5", b"5"]
        assert counter.value == 5
