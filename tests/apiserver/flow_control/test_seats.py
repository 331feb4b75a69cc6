"""Who is served next: levels keep and lend their seats, flows of a level take turns."""

from collections import Counter

import attrs
import pytest

from kube_actors.apiserver.flow_control.schemas import Flow, shuffle_shard
from kube_actors.apiserver.flow_control.seats import Limits, Seats

QUEUE = 50


class House:
    """Seats with a clock that is set by hand; every request is known by its flow's name."""

    def __init__(self, **levels: Limits) -> None:
        self.now_s = 0.0
        self.seats = Seats(lambda: self.now_s)
        self.seats.configure(levels)
        self.served: list[str] = []
        self.held: dict[str, list[object]] = {}
        self.order: list[str] = []

    def come(self, flow: Flow, count: int = 1, width: int = 1) -> int:
        """Let requests come and return how many were refused."""
        refused = 0
        for _ in range(count):
            turn = self.seats.enter(flow, width)
            if turn is None:
                refused += 1
            elif turn.seated:
                self._seated(flow.schema, turn)
            else:
                turn.called = lambda turn=turn: self._called(flow.schema, turn)
        return refused

    def _called(self, name: str, turn: object) -> None:
        self.served.append(name)
        self._seated(name, turn)

    def _seated(self, name: str, turn: object) -> None:
        self.order.append(name)
        self.held.setdefault(name, []).append(turn)

    def go(self, name: str, count: int = 1) -> None:
        for _ in range(count):
            self.order.remove(name)
            self.seats.leave(self.held[name].pop(0))  # type: ignore[arg-type]

    def used(self, *levels: str) -> list[int]:
        return [self.seats.held(level)[0] for level in levels]


def flow(name: str, level: str = "a", *hand: int) -> Flow:
    return Flow(name, level, hand or (0,))


def limits(nominal: int, least: int, most: int = 1000, **more: int | bool) -> Limits:
    return attrs.evolve(Limits(nominal, least, most, widest=4, length=QUEUE), **more)


def test_a_level_lends_what_it_can_spare_and_no_more() -> None:
    house = House(a=limits(10, 6), b=limits(10, 4))
    house.come(flow("a"), 30)
    assert house.used("a") == [16]
    assert house.come(flow("b", "b"), 4) == 0
    assert house.used("a", "b") == [16, 4]


def test_a_lender_is_served_before_any_borrower() -> None:
    house = House(a=limits(10, 6), b=limits(10, 4))
    house.come(flow("a"), 30)
    house.come(flow("b", "b"), 12)
    house.go("a", 6)
    assert house.served == ["b"] * 6
    house.go("a", 6)
    assert house.used("a", "b") == [10, 10]


def test_a_borrower_takes_no_seat_that_is_owed_to_somebody_who_needs_several() -> None:
    house = House(a=limits(4, 0), b=limits(4, 0))
    house.come(flow("a"), 8)
    house.come(flow("b", "b"), 1, width=3)
    house.go("a", 2)
    assert house.used("a", "b") == [6, 0]
    house.come(flow("a"), 1)
    assert house.used("a", "b") == [6, 0]
    house.go("a")
    assert house.used("a", "b") == [5, 3]


def test_nobody_borrows_beyond_his_limit() -> None:
    house = House(a=limits(10, 0, 12), b=limits(10, 0))
    house.come(flow("a"), 30)
    assert house.used("a") == [12]


def test_who_is_exempt_is_never_refused_and_what_he_takes_is_not_lent() -> None:
    house = House(free=limits(0, 0, exempt=True, length=0), a=limits(4, 2), b=limits(4, 2))
    assert house.come(flow("root", "free"), 100) == 0
    house.come(flow("a"), 8)
    assert house.used("free", "a") == [100, 2]


def test_where_nobody_may_wait_what_is_too_much_is_refused() -> None:
    house = House(a=limits(3, 3, 3, length=0))
    assert house.come(flow("a"), 5) == 2
    house.go("a")
    assert house.come(flow("a"), 2) == 1


def test_a_full_queue_refuses_and_others_do_not() -> None:
    house = House(a=limits(1, 1, 1))
    assert house.come(flow("greedy", "a", 0), 1 + QUEUE + 7) == 7
    assert house.come(flow("modest", "a", 0, 1)) == 0


@pytest.mark.parametrize("held_s", [0.0, 0.003, 1.0])
def test_flows_of_a_level_take_turns_however_much_one_asks_for(held_s: float) -> None:
    house = House(a=limits(2, 2, 2))
    house.come(flow("greedy", "a", 0), 40)
    house.come(flow("modest", "a", 1), 10)
    for _ in range(20):
        house.now_s += held_s
        house.go(house.order[0])
    served = Counter(house.served[:20])
    assert abs(served["greedy"] - served["modest"]) <= 2


def test_who_keeps_his_seats_for_long_has_fewer_turns() -> None:
    house = House(a=limits(1, 1, 1))
    house.come(flow("slow", "a", 0), 40)
    house.come(flow("quick", "a", 1), 40)
    for _ in range(44):
        name = house.order[0]
        house.now_s += 0.1 if name == "slow" else 0.01
        house.go(name)
    served = Counter(house.served)
    assert served["quick"] >= 8 * served["slow"]


def test_who_was_away_has_saved_nothing_up() -> None:
    house = House(a=limits(1, 1, 1))
    house.come(flow("early", "a", 0), 40)
    house.now_s += 0.01
    house.go("early", 1)
    for _ in range(20):
        house.now_s += 0.01
        house.go("early")
    house.come(flow("late", "a", 1), 20)
    del house.served[:]
    for _ in range(8):
        house.now_s += 0.01
        house.go(house.order[0])
    assert Counter(house.served)["early"] >= 3


def test_who_gives_up_leaves_his_place_to_others() -> None:
    house = House(a=limits(1, 1, 1))
    house.come(flow("x"))
    waiting = house.seats.enter(flow("y"))
    assert waiting is not None
    house.come(flow("z"))
    house.seats.leave(waiting)
    house.go("x")
    assert house.served == ["z"]
    house.go("z")
    assert house.seats.held("a") == (0, 0)


def test_a_level_that_is_gone_serves_those_who_came_before() -> None:
    house = House(a=limits(1, 1, 1), b=limits(3, 1))
    house.come(flow("a"), 2)
    house.seats.configure({"b": limits(3, 1)})
    assert house.served == ["a"]
    house.go("a", 2)
    house.seats.configure({"b": limits(3, 1)})
    with pytest.raises(KeyError):
        house.seats.held("a")


@pytest.mark.parametrize(("queues", "size"), [(1, 1), (16, 4), (128, 6), (10_000_000, 2), (8, 8)])
def test_a_hand_has_different_cards_and_is_dealt_alike(queues: int, size: int) -> None:
    hands = {shuffle_shard("schema", str(name), queues, size) for name in range(200)}
    for hand in hands:
        assert len(set(hand)) == size
        assert all(0 <= card < queues for card in hand)
    assert shuffle_shard("schema", "5", queues, size) in hands
    if queues > size:
        assert len(hands) > 5
        assert len({card for hand in hands for card in hand}) > min(queues, 200) * 0.6
