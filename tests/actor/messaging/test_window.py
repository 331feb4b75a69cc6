"""Both ends of a stream against a network that loses, repeats and swaps as it likes."""

from hypothesis import given
from hypothesis import strategies as st

from kube_actors.actor.messaging.window import ReceiveWindow, SendWindow

STEPS = st.tuples(
    st.sampled_from(["write", "write", "read", "ask", "bring", "bring", "repeat", "lose"]),
    st.integers(0, 20),
)


class Ends:
    def __init__(self, credit: int) -> None:
        self.writer: SendWindow[int] = SendWindow(credit)
        self.reader: ReceiveWindow[int] = ReceiveWindow(credit)
        self.in_flight: list[tuple[str, int, int]] = []
        self.read: list[int] = []

    def step(self, action: str, choice: int) -> None:
        writer, reader, packets = self.writer, self.reader, self.in_flight
        if action == "write" and writer.sent < writer.limit:
            item = -writer.sent
            packets.append(("item", writer.add(item, 1), item))
        elif action == "read" and reader.items:
            self.read.append(reader.take())
            if reader.is_due:
                packets.append(("credit", reader.move(), 0))
        elif action == "ask":
            packets += [("ack", reader.received, 0), ("credit", reader.move(), 0)]
        elif action in ("bring", "repeat", "lose") and packets:
            index = choice % len(packets)
            kind, amount, item = packets[index] if action == "repeat" else packets.pop(index)
            if action != "lose":
                self.arrive(kind, amount, item)

    def arrive(self, kind: str, amount: int, item: int) -> None:
        if kind == "item":
            self.reader.accept(amount, item)
        elif kind == "credit":
            self.writer.allow(amount)
        else:
            self.in_flight += [("item", *resent) for resent in self.writer.confirm(amount)]


@given(st.integers(1, 6), st.lists(STEPS, min_size=30, max_size=200))
def test_window_delivers_once_in_order_and_recovers_in_one_lossless_round(
    credit: int, steps: list[tuple[str, int]]
) -> None:
    ends = Ends(credit)
    writer, reader = ends.writer, ends.reader
    for step in steps:
        ends.step(*step)
        assert ends.read + reader.items == [-number for number in range(reader.received)]
        assert writer.sent <= len(ends.read) + credit
        assert set(range(reader.received + 1, writer.sent + 1)) <= set(writer.kept)
        assert len(writer.kept) <= credit
    ends.step("ask", 0)
    while ends.in_flight:
        ends.step("bring", 0)
    assert (reader.received, writer.limit) == (writer.sent, len(ends.read) + credit)
    assert writer.confirm(reader.received) == []


def test_retransmission_of_a_large_window_uses_slow_start() -> None:
    writer: SendWindow[int] = SendWindow(1000)
    for item in range(1000):
        writer.add(item, 1)
    assert len(writer.confirm(0)) == 1000
    received = 0
    rounds = []
    while resent := writer.confirm(received):
        assert resent[0][0] == received + 1
        received = resent[-1][0]
        rounds.append(len(resent))
    assert rounds == [8, 24, 56, 120, 248, 504, 40]
