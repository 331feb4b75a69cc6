"""Dividing among users: nobody gets everything, a newcomer gets something, all is given back."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.apiserver.endpoints.fair_shares import FairShareLimiter


def fill(shares: FairShareLimiter, user: str) -> int:
    """Take until it is refused; return how often it was given."""
    count = 0
    while count < 10_000 and shares.take(user):
        count += 1
    return count


def test_one_user_alone_may_have_three_quarters() -> None:
    assert fill(FairShareLimiter(400), "a") == 300


def test_a_flood_leaves_room_for_others_and_these_for_others_still() -> None:
    shares = FairShareLimiter(400)
    found = [fill(shares, user) for user in ("a", "b", "c")]
    assert found == [300, 75, 19]
    assert shares.held <= 400


def test_a_flood_that_ends_makes_room_for_all() -> None:
    shares = FairShareLimiter(400)
    for user in ("a", "b"):
        fill(shares, user)
    for _ in range(300):
        shares.give_back("a")
    assert fill(shares, "b") + 75 == 300
    assert fill(shares, "a") == 75


@pytest.mark.parametrize("capacity", [1, 2, 3])
def test_the_smallest_house_takes_one(capacity: int) -> None:
    assert fill(FairShareLimiter(capacity), "a") >= 1


def test_what_is_owed_or_larger_than_an_empty_house_is_given() -> None:
    shares = FairShareLimiter(10)
    assert shares.take("a", 50)
    assert not shares.take("b", 1)
    assert shares.take("b", 1, owed=True)
    shares.give_back("a", 50)
    assert not shares.take("c", 50)


@given(st.lists(st.tuples(st.sampled_from("abcd"), st.integers(0, 40)), max_size=60))
def test_what_is_held_fits_and_all_of_it_can_be_given_back(asked: list[tuple[str, int]]) -> None:
    shares, given_ = FairShareLimiter(100), []
    for user, amount in asked:
        if shares.take(user, amount):
            given_.append((user, amount))
    assert shares.held == sum(amount for _, amount in given_) <= 100
    for user, amount in given_:
        shares.give_back(user, amount)
    assert shares.held == 0
    assert shares.take("a", 75)
