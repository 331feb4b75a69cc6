"""Ongaro's thesis, §5.1: chunked snapshot transfer, including under network faults."""

from collections.abc import Sequence
from random import Random

import pytest
from attrs import evolve
from hypothesis import example, given, settings
from hypothesis import strategies as st

from kube_actors.raft import (
    BadChunk,
    ChunkRejection,
    ConfigState,
    InstallSnapshot,
    ReceivedChunk,
    SendingState,
    Snapshot,
    SnapshotBlocks,
    SnapshotChunk,
    SnapshotChunkReply,
    SnapshotMetadata,
    SnapshotReceiving,
    SnapshotSending,
)
from tests.support.property_examples import examples

DATA = bytes(range(256)) * 4
METADATA = SnapshotMetadata(9, 2, ConfigState((1, 2, 3)))


def make_sender(
    data: bytes = DATA, *, term: int = 3, attempt: int = 1, source: int = 1, **limits: int
) -> SnapshotSending:
    install = InstallSnapshot(source, 2, term, Snapshot(METADATA))
    options = {"chunk_bytes": 100, "window_bytes": 400, "resend_ticks": 2, "give_up_ticks": 20}
    blocks = SnapshotBlocks([data[start : start + 37] for start in range(0, len(data), 37)])
    return SnapshotSending(install, blocks, attempt=attempt, **{**options, **limits})


class Receiver:
    """Stores received chunks as a file would: a chunk at offset 0 starts over."""

    def __init__(self, **limits: int) -> None:
        self.receiving = SnapshotReceiving(2, **limits)
        self.term = 3
        self.commit = 0
        self.stored = b""
        self.installed: list[InstallSnapshot] = []

    def step(self, chunk: SnapshotChunk) -> list[SnapshotChunkReply]:
        reply = self.receiving.on_chunk(chunk, self.term, self.commit)
        return [reply, *self.take()]

    def take(self) -> list[SnapshotChunkReply]:
        pieces, reply = self.receiving.take()
        self.keep(pieces)
        if self.receiving.is_complete:
            self.installed.append(self.receiving.install(self.stored))
        return [] if reply is None else [reply]

    def keep(self, pieces: Sequence[ReceivedChunk]) -> None:
        for piece in pieces:
            if piece.offset == 0:
                self.stored = b""
            assert piece.offset == len(self.stored)
            self.stored += piece.data


def run(sender: SnapshotSending, receiver: Receiver) -> int:
    """Pass everything at once and in order; return how many chunks it took."""
    sent = 0
    while chunks := sender.chunks():
        sent += len(chunks)
        for chunk in chunks:
            for reply in receiver.step(chunk):
                sender.on_reply(reply)
    return sent


@pytest.mark.parametrize("size", [0, 1, 36, 37, 38, 99, 100, 101, 400, 1024])
def test_snapshot_arrives_whole_in_order_and_once(size: int) -> None:
    sender = make_sender(DATA[:size])
    receiver = Receiver()
    assert run(sender, receiver) == max(-(-size // 100), 1)
    assert sender.state is SendingState.DONE
    assert receiver.installed == [InstallSnapshot(1, 2, 3, Snapshot(METADATA, DATA[:size]))]


def test_first_chunk_probes_the_receive_window() -> None:
    sender = make_sender()
    receiver = Receiver(window_bytes=250)
    (first,) = sender.chunks()
    assert sender.chunks() == []
    (first_reply, window_update) = receiver.step(first)
    assert (first_reply.offset, first_reply.window_bytes) == (100, 150)
    assert (window_update.offset, window_update.window_bytes) == (100, 250)
    sender.on_reply(first_reply)
    assert [chunk.offset for chunk in sender.chunks()] == [100, 200]


def test_bytes_in_flight_respect_the_sender_and_receiver_windows() -> None:
    sender = make_sender(window_bytes=400)
    sender.chunks()
    sender.on_reply(SnapshotChunkReply(2, 1, 3, 1, 100, 10_000))
    assert sum(len(chunk.data) for chunk in sender.chunks()) == 400
    sender.on_reply(SnapshotChunkReply(2, 1, 3, 1, 200, 10_000))
    assert [chunk.offset for chunk in sender.chunks()] == [500]
    sender.on_reply(SnapshotChunkReply(2, 1, 3, 1, 300, 0))
    assert sender.chunks() == []


def test_zero_window_is_probed_without_loss() -> None:
    sender = make_sender()
    receiver = Receiver(window_bytes=150)
    receiving = receiver.receiving
    for _ in range(30):
        for chunk in sender.chunks():
            sender.on_reply(receiving.on_chunk(chunk, 3, 0))
        sender.tick()
    assert sender.state is SendingState.SENDING, "an answer without room is an answer"
    assert sender.acknowledged_bytes == 150
    for reply in receiver.take():
        sender.on_reply(reply)
    run(sender, receiver)
    assert receiver.installed[0].snapshot.data == DATA


def test_retransmission_resumes_at_the_acknowledged_offset() -> None:
    sender = make_sender()
    receiver = Receiver()
    for chunk in sender.chunks():
        sender.on_reply(receiver.step(chunk)[-1])
    lost, *later_chunks = sender.chunks()
    assert lost.offset == 100
    for chunk in later_chunks:
        sender.on_reply(receiver.step(chunk)[-1])
    assert sender.chunks() == []
    sender.tick()
    sender.tick()
    (resent,) = sender.chunks()
    assert resent == lost
    sender.on_reply(receiver.step(resent)[-1])
    assert sender.acknowledged_bytes == 500, "what came after the gap was kept"
    run(sender, receiver)
    assert receiver.installed[0].snapshot.data == DATA


def test_snapshot_transfer_starts_over_after_the_receiver_restarts() -> None:
    sender = make_sender()
    receiver = Receiver()
    for _ in range(2):
        for chunk in sender.chunks():
            sender.on_reply(receiver.step(chunk)[-1])
    assert sender.acknowledged_bytes == 500
    restarted = Receiver()
    for _ in range(4):
        sender.tick()
        run(sender, restarted)
    assert restarted.installed[0].snapshot.data == DATA


def test_late_reply_does_not_rewind_the_sender() -> None:
    sender = make_sender()
    receiver = Receiver()
    replies = [reply for chunk in sender.chunks() for reply in receiver.step(chunk)]
    assert [sender.on_reply(reply) for reply in replies] == [True, False]
    for chunk in sender.chunks():
        sender.on_reply(receiver.step(chunk)[-1])
    assert not sender.on_reply(replies[0])
    assert sender.acknowledged_bytes == 500


def test_sender_fails_only_after_a_silence_timeout() -> None:
    sender = make_sender(give_up_ticks=20)
    for _ in range(19):
        sender.tick()
        assert len(sender.chunks()) <= 1, "into silence it only knocks"
    assert sender.state is SendingState.SENDING
    sender.tick()
    assert (sender.state, sender.reason) == (SendingState.FAILED, "no reply for 20 ticks")
    assert sender.chunks() == []


def test_corrupted_snapshot_fails_the_checksum_and_is_not_installed() -> None:
    sender = make_sender()
    receiver = Receiver()
    while chunks := sender.chunks():
        for chunk in chunks:
            if chunk.offset == 300:
                chunk = evolve(chunk, data=b"?" + chunk.data[1:])
            for reply in receiver.step(chunk):
                sender.on_reply(reply)
    assert (sender.state, sender.reason) == (SendingState.FAILED, "refused: damaged")
    assert receiver.installed == []
    run(make_sender(attempt=2), receiver)
    assert receiver.installed[0].snapshot.data == DATA


def test_oversized_snapshot_is_rejected_at_the_first_chunk() -> None:
    sender = make_sender()
    receiver = Receiver(total_bytes_max=1000)
    assert run(sender, receiver) == 1
    assert sender.reason == "refused: too large"
    assert receiver.stored == b""


# -- what supersedes what ------------------------------------------------------------------


def test_chunks_of_a_superseded_attempt_are_rejected() -> None:
    old = make_sender()
    receiver = Receiver()
    (chunk,) = old.chunks()
    receiver.step(chunk)
    newer = make_sender(b"other" * 50, attempt=2)
    run(newer, receiver)
    assert receiver.installed[0].snapshot.data == b"other" * 50
    reply = receiver.receiving.on_chunk(chunk, 3, 0)
    assert reply.refused is ChunkRejection.SUPERSEDED
    old.on_reply(reply)
    assert old.state is SendingState.FAILED
    assert len(receiver.installed) == 1


def test_chunk_from_a_stale_leader_is_rejected_with_the_current_term() -> None:
    old = make_sender(term=3)
    receiver = Receiver()
    (chunk,) = old.chunks()
    receiver.term = 4
    (reply,) = receiver.step(chunk)
    assert (reply.refused, reply.term) == (ChunkRejection.SUPERSEDED, 4)
    old.on_reply(reply)
    assert (old.state, old.reason) == (SendingState.FAILED, "term 4 has begun")


def test_new_leader_resumes_the_transfer_of_an_identical_snapshot() -> None:
    old = make_sender(term=3)
    receiver = Receiver()
    for _ in range(2):
        for chunk in old.chunks():
            old.on_reply(receiver.step(chunk)[-1])
    new = make_sender(term=4, source=3)
    (probe,) = new.chunks()
    new.on_reply(receiver.step(probe)[-1])
    assert new.acknowledged_bytes == 500
    run(new, receiver)
    assert receiver.installed == [InstallSnapshot(3, 2, 4, Snapshot(METADATA, DATA))]


def test_already_committed_snapshot_completes_at_the_first_chunk() -> None:
    sender = make_sender()
    receiver = Receiver()
    receiver.commit = 9
    assert run(sender, receiver) == 1
    assert sender.state is SendingState.DONE
    assert [install.snapshot.metadata.index for install in receiver.installed] == [9]


def test_a_repeated_chunk_of_an_installed_snapshot_is_answered_and_not_installed_again() -> None:
    sender = make_sender(DATA[:50])
    receiver = Receiver()
    (chunk,) = sender.chunks()
    receiver.step(chunk)
    (reply,) = receiver.step(chunk)
    assert reply.offset == 50
    assert len(receiver.installed) == 1


# -- bad input -----------------------------------------------------------------------------


@pytest.mark.parametrize(
    "wrong",
    [
        {"target": 3},
        {"source": 2},
        {"offset": -1},
        {"offset": 1000},
        {"total_bytes": 50},
        {"data": b""},
        {"checksum": b"short"},
        {"term": 0},
        {"attempt": 0},
        {"metadata": SnapshotMetadata()},
        {"metadata": SnapshotMetadata(9, 4, ConfigState((1, 2, 3)))},
        {"metadata": SnapshotMetadata(9, 2)},
    ],
    ids=str,
)
def test_malformed_chunk_is_rejected_without_changing_state(wrong: dict[str, object]) -> None:
    sender = make_sender()
    receiver = Receiver()
    (chunk,) = sender.chunks()
    with pytest.raises(BadChunk):
        receiver.step(evolve(chunk, **wrong))
    assert receiver.receiving.metadata is None
    for reply in receiver.step(chunk):
        sender.on_reply(reply)
    run(sender, receiver)
    assert receiver.installed[0].snapshot.data == DATA


@pytest.mark.parametrize(
    "wrong", [{"total_bytes": 2000}, {"checksum": bytes(32)}, {"source": 3}], ids=str
)
def test_chunk_that_does_not_match_its_transfer_is_rejected(wrong: dict[str, object]) -> None:
    sender = make_sender()
    receiver = Receiver()
    (chunk,) = sender.chunks()
    receiver.step(chunk)
    with pytest.raises(BadChunk):
        receiver.step(evolve(chunk, **wrong))


@pytest.mark.parametrize("wrong", [{"offset": 1025}, {"offset": -1}, {"window_bytes": -1}], ids=str)
def test_invalid_chunk_reply_is_an_error(wrong: dict[str, int]) -> None:
    with pytest.raises(BadChunk):
        make_sender().on_reply(evolve(SnapshotChunkReply(2, 1, 3, 1, 0, 0), **wrong))


def test_out_of_order_buffer_is_bounded_by_the_window() -> None:
    receiver = Receiver(window_bytes=300)
    (chunk,) = make_sender().chunks()
    for offset in range(1, 900):
        receiver.step(evolve(chunk, offset=offset, data=DATA[offset : offset + 100]))
    transfer = receiver.receiving._transfer
    assert transfer is not None
    assert sum(map(len, transfer.out_of_order.values())) <= 300
    assert len(transfer.out_of_order) <= 300, "what lies beyond the window is not even noted"


# -- under everything that a network does --------------------------------------------------


@settings(max_examples=examples(30))
@example(size=329, chunk=111, window=109, receive_window=220, seed=24471)
@given(
    size=st.integers(0, 2000),
    chunk=st.integers(50, 300),
    window=st.integers(40, 1000),
    receive_window=st.integers(40, 1000),
    seed=st.integers(0, 1 << 32),
)
def test_snapshot_transfer_survives_loss_duplication_reordering_and_restarts(
    size: int, chunk: int, window: int, receive_window: int, seed: int
) -> None:
    random = Random(seed)
    data = random.randbytes(size)
    limits = {"chunk_bytes": chunk, "window_bytes": window, "give_up_ticks": 10_000}
    sender = make_sender(data, **limits)
    attempt = 1
    receiver = Receiver(window_bytes=receive_window)
    network: list[SnapshotChunk | SnapshotChunkReply] = []
    for step in range(2_000):
        faults_stopped = step > 200  # Later the network only reorders, so that there is an end.
        if sender.state is SendingState.DONE and faults_stopped:
            if receiver.installed:
                break
            # The final reply predates the receiver's restart, so Raft would retry.
            attempt += 1
            sender = make_sender(data, attempt=attempt, **limits)
        network += sender.chunks()
        random.shuffle(network)
        for message in [network.pop() for _ in range(min(len(network), random.randint(0, 6)))]:
            if not faults_stopped and random.random() < 0.3:
                continue
            if not faults_stopped and random.random() < 0.2:
                network.append(message)
            if isinstance(message, SnapshotChunk):
                network.append(receiver.receiving.on_chunk(message, 3, 0))
            else:
                sender.on_reply(message)
        if random.random() < 0.5:
            network += receiver.take()
        if not faults_stopped and random.random() < 0.01:
            receiver = Receiver(window_bytes=receive_window)
        sender.tick()
    assert sender.state is SendingState.DONE
    # Delayed chunks can complete an earlier attempt too; Raft ignores the second snapshot.
    assert {install.snapshot.data for install in receiver.installed} == {data}
    assert len(receiver.installed) <= attempt
