"""Online membership changes lose no data and leave one consistent configuration."""

import logging
from collections.abc import Awaitable, Callable

import anyio
import pytest

from kube_actors.actor import ActorError
from kube_actors.store import (
    LearnerNotReady,
    MemberConfig,
    MemberInfo,
    MemberNotFound,
    MembershipRefused,
    MemoryDisk,
    OutcomeUnknown,
    Range,
)
from tests.store.groups import Group, open_group, put, write_until_it_works


async def eventually(request: Callable[[], Awaitable[object]], *errors: type[ActorError]) -> None:
    """Ask again while it is refused for a reason that passes."""
    with anyio.fail_after(60):
        while True:
            try:
                await request()
                return
            except errors:
                await anyio.sleep(0.05)


def numbers(members: tuple[MemberInfo, ...]) -> list[int]:
    return [member.id for member in members]


@pytest.mark.anyio
async def test_learner_catches_up_and_votes_after_promotion() -> None:
    async with open_group(snapshot_entries=20, keep_entries=5) as group:
        for number in range(60):
            await group.client.txn(put(b"k%d" % number))
        added = await group.client.add_member("four", ("http://4",), learner=True)
        assert added == MemberInfo(4, "four", ("http://4",), (), True)
        with pytest.raises(LearnerNotReady):
            await group.client.promote_member(4)
        group.join(4)
        await eventually(lambda: group.client.promote_member(4), LearnerNotReady)
        assert [member.learner for member in await group.client.members()] == [False] * 4
        await group.assert_equal()
        assert (await group.at(4).range(Range(b"k", b"l"))).count == 60
        # It counts: with one of four dead there is a majority, with two there is none.
        group.kill(2)
        await write_until_it_works(group.at(4), b"a", b"1")
        status = await group.status(4)
        assert (status.members, status.learner, status.read_only) == (4, False, False)


@pytest.mark.anyio
async def test_learner_does_not_count_toward_the_quorum() -> None:
    async with open_group() as group:
        await group.client.add_member(learner=True)
        group.join(4)
        await group.assert_equal()
        group.kill(2, 3)
        await anyio.sleep(1)
        assert (await group.status(1)).read_only
        assert (await group.status(4)).read_only
        with pytest.raises(ActorError):
            await group.at(1).txn(put(b"a"))


async def wait_until_voter(group: Group, number: int) -> None:
    """Wait until a member that was added to vote does."""
    with anyio.fail_after(30):
        while number in [member.id for member in await group.client.members() if member.learner]:  # noqa: ASYNC110
            await anyio.sleep(0.05)


@pytest.mark.anyio
@pytest.mark.parametrize("answers", [True, False], ids=["without quorum", "silent"])
async def test_new_member_joins_although_its_first_contact_cannot_help(answers: bool) -> None:
    async with open_group() as group:
        await group.client.add_member(learner=True)
        await group.assert_equal()
        group.isolate(1)
        group.client = group.at(2, 3)
        await write_until_it_works(group.client, b"a", b"1")
        for other in ("store/2", "store/3"):
            group.network.set_fault(other, "store/4", drop=1)
        group.join(4)
        await anyio.sleep(2)
        group.network.heal()
        for other in ("store/2", "store/3", *(() if answers else ("store/4",))):
            group.network.set_fault("store/1", other, drop=1)
            group.network.set_fault(other, "store/1", drop=1)
        await eventually(lambda: group.client.promote_member(4), LearnerNotReady)
        assert (await group.at(4).range(Range(b"a"))).count == 1


@pytest.mark.anyio
async def test_initial_members_can_be_replaced_one_by_one() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a", b"1"))
        for number in (4, 5, 6):
            added = await group.client.add_member()
            assert (added.id, added.learner) == (number, True), "it votes once it can"
            group.join(number)
            await wait_until_voter(group, number)
        group.left(1, 2, 3)
        for number in (1, 2, 3):
            await eventually(
                lambda member=number: group.client.remove_member(member), OutcomeUnknown
            )  # type: ignore[misc]
            await group.ended(number)
        await group.client.txn(put(b"a", b"2"))
        assert numbers(await group.client.members()) == [4, 5, 6]
        await group.assert_equal()
        assert (await group.client.range(Range(b"a"))).kvs[0].version == 2
        # A number is never given twice.
        assert (await group.client.add_member(learner=True)).id == 7
        assert numbers(await group.client.remove_member(7)) == [4, 5, 6]
        assert (await group.client.add_member(learner=True)).id == 8


@pytest.mark.anyio
@pytest.mark.parametrize("through_itself", [False, True])
async def test_removed_leader_logs_its_removal_and_exits(
    through_itself: bool, caplog: pytest.LogCaptureFixture
) -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        leader = await group.leader()
        others = [member for member in group.numbers if member != leader]
        contact = leader if through_itself else others[0]
        with caplog.at_level(logging.WARNING):
            await group.at(contact).remove_member(leader)
            await group.ended(leader)
        assert f"store/{leader} was removed" in caplog.text
        start_s = anyio.current_time()
        await write_until_it_works(group.at(*others), b"a", b"2")
        assert anyio.current_time() - start_s < 1.5
        assert numbers(await group.at(*others).members()) == others


@pytest.mark.anyio
async def test_member_removed_while_down_exits_after_restart() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        leader = await group.leader()
        offline = next(member for member in group.numbers if member != leader)
        group.kill(offline)
        group.left(offline)
        await group.client.remove_member(offline)
        term = (await group.status(leader)).term
        group.revive(offline)
        await group.ended(offline)
        assert (await group.status(leader)).term == term, "it disturbed nobody"
        group.crash(leader)
        await group.settled()
        await group.client.txn(put(b"a"))


@pytest.mark.anyio
async def test_change_that_would_lose_quorum_is_rejected() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        leader = await group.leader()
        dead, other = [member for member in group.numbers if member != leader]
        group.kill(dead)
        await anyio.sleep(1)
        with pytest.raises(MembershipRefused, match="only 1 of the 2 voters"):
            await group.at(leader).remove_member(other)
        # A new voter that does not answer yet would have to: two of four are no majority.
        added = await group.at(other).add_member()
        await anyio.sleep(2)
        assert [member.learner for member in await group.at(other).members()] == [False] * 3 + [
            True
        ]
        await group.at(other).remove_member(added.id)
        with pytest.raises(MemberNotFound) as missing:
            await group.at(other).remove_member(9)
        assert missing.value.id == 9
        with pytest.raises(MembershipRefused, match="votes already"):
            await group.at(leader).promote_member(other)
        assert numbers(await group.at(other).members()) == [1, 2, 3]
        # Removing the dead one makes the group healthier, not weaker.
        assert numbers(await group.at(other).remove_member(dead)) == sorted([leader, other])


@pytest.mark.anyio
async def test_last_voter_cannot_be_removed_until_another_is_added() -> None:
    async with open_group(1) as group:
        await group.client.txn(put(b"a"))
        with pytest.raises(MembershipRefused, match="last voter"):
            await group.client.remove_member(1)
        await group.client.add_member(learner=True)
        group.join(2)
        await eventually(lambda: group.client.promote_member(2), LearnerNotReady)
        await group.client.remove_member(1)
        assert numbers(await group.at(2).members()) == [2]
        await write_until_it_works(group.at(2), b"a", b"2")


@pytest.mark.anyio
async def test_member_names_and_urls_are_replicated_and_unique() -> None:
    disks = [MemoryDisk() for _ in range(3)]
    async with open_group(disks=disks, snapshot_entries=10) as group:
        await group.client.update_member(2, name="two", client_urls=("http://c2",))
        members = await group.client.update_member(2, peer_urls=("http://p2",))
        assert members[1] == MemberInfo(2, "two", ("http://p2",), ("http://c2",))
        with pytest.raises(MembershipRefused, match="called 'two'"):
            await group.client.add_member("two")
        with pytest.raises(MembershipRefused, match="peer url"):
            await group.client.add_member("three", ("http://p2",))
        with pytest.raises(MembershipRefused, match="is at store/1"):
            await group.client.add_member("three", address="store/1")
        with pytest.raises(MemberNotFound):
            await group.client.update_member(7, name="x")
        for number in range(30):
            await group.client.txn(put(b"k%d" % number))
    async with open_group(disks=disks) as group:
        for member in group.numbers:
            assert (await group.at(member).members())[1].name == "two"


@pytest.mark.anyio
async def test_move_leader_transfers_leadership_to_a_reachable_member() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        leader = await group.leader()
        target, other = [member for member in group.numbers if member != leader]
        status = await group.at(other).move_leader(target)
        assert status.leader == target
        assert (await group.at(target).move_leader(target)).leader == target
        assert await group.leader() == target
        with pytest.raises(MemberNotFound):
            await group.at(other).move_leader(9)
        group.kill(other)
        await anyio.sleep(1)
        with pytest.raises(MembershipRefused, match="does not answer"):
            await group.at(target).move_leader(other)


@pytest.mark.anyio
async def test_member_is_reached_at_its_registered_address() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a"))
        group.supervisor.kill("store/3")
        await group.at(1, 2).remove_member(3)
        added = await group.at(1, 2).add_member(learner=True, address="elsewhere/3")
        assert (added.id, added.address) == (4, "elsewhere/3")
        group.join(4, address="elsewhere/3")
        client = group.at(1, 2)
        await eventually(lambda: client.promote_member(4), LearnerNotReady)
        group.kill(1)
        await write_until_it_works(group.at(2), b"a", b"2")
        group.revive(1)


def test_joining_member_accepts_any_positive_id() -> None:
    assert MemberConfig(member=8, joining=True).founders == ()
    with pytest.raises(ValueError, match="at least 1"):
        MemberConfig(member=0, joining=True)


async def churn(group: Group, seed: int) -> None:
    """Add and remove without pause, with deaths at every moment."""
    rng = group.actor.random
    for _ in range(12):
        try:
            members = numbers(await group.client.members())
            action = rng.randrange(4)
            if action == 0 and len(members) < 6:
                added = await group.client.add_member(learner=rng.random() < 0.5)
                group.join(added.id)
                group.client = group.at(*group.numbers)
            elif action == 1 and len(members) > 3:
                await group.client.remove_member(rng.choice(members))
            elif action == 2:
                await group.client.promote_member(rng.choice(members))
            else:
                await group.client.txn(put(b"k", b"%d" % seed))
        except ActorError:
            await anyio.sleep(0.1)
        if rng.random() < 0.5:
            await anyio.sleep(rng.random())


async def crash_at_random(group: Group) -> None:
    rng = group.actor.random
    while True:
        await anyio.sleep(rng.random())
        victim = rng.choice(group.numbers)
        if not group.has_ended(victim):
            group.crash(victim)


async def cut_at_random(group: Group) -> None:
    rng = group.actor.random
    while True:
        await anyio.sleep(2 * rng.random())
        if rng.random() < 0.5:
            group.isolate(*rng.sample(group.numbers, rng.randrange(1, 3)))
        else:
            group.network.set_fault("store", "store", drop=0.2, duplicate=0.2, reorder=0.2)
        await anyio.sleep(2 * rng.random())
        group.network.heal()


async def survive_changes(
    seed: int, rounds: int, *faults: Callable[[Group], Awaitable[None]]
) -> None:
    async with open_group(seed=seed, snapshot_entries=15, keep_entries=3) as group:
        await group.client.txn(put(b"k"))
        async with anyio.create_task_group() as tasks:
            for fault in faults:
                tasks.start_soon(fault, group)
            for _ in range(rounds):
                await churn(group, seed)
            tasks.cancel_scope.cancel()
        group.network.heal()
        # Also start the members whose addition had an unknown outcome: the quorum may need them.
        for number in range(4, max(group.numbers) + 12):
            if number not in group.numbers:
                group.join(number)
        await anyio.sleep(5)
        running = [member for member in group.numbers if not group.has_ended(member)]
        # A removed member keeps running if all the members that it knows have left too.
        leaders = [member for member in running if (await group.status(member)).leader == member]
        members = await group.at(*leaders).members()
        member_ids = numbers(members)
        started = [member for member in member_ids if member in group.numbers]
        assert set(running) <= {*started, *never_joined(group, member_ids)}
        assert set(started) <= set(running), "nobody who belongs has ended"
        group.numbers = started
        group.client = group.at(*started)
        await group.assert_equal()
        for member in started:
            assert await group.at(member).members(serializable=True) == members
        await group.client.txn(put(b"k", b"end"))


def never_joined(group: Group, member_ids: list[int]) -> list[int]:
    """Return the members that were added and removed again before they could join."""
    return [member for member in group.numbers if member > 3 and member not in member_ids]


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.parametrize("seed", range(6))
async def test_changes_under_crashes_leave_one_consistent_configuration(seed: int) -> None:
    await survive_changes(seed, 1, crash_at_random)


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.parametrize("seed", range(100, 105))
async def test_membership_stays_consistent_under_crashes_partitions_and_message_loss(
    seed: int,
) -> None:
    await survive_changes(seed, 4, crash_at_random, cut_at_random)


@pytest.mark.soak
@pytest.mark.anyio
async def test_membership_stays_consistent_in_new_seeds(first_seed: int) -> None:
    for seed in range(first_seed, first_seed + 60):
        print(f"seed {seed}")
        await survive_changes(seed, 4, crash_at_random, cut_at_random)


@pytest.mark.anyio
async def test_removed_member_exits_although_all_the_peers_in_its_log_have_left() -> None:
    async with open_group(addresses={4: "store/4"}) as group:
        await group.client.txn(put(b"a"))
        group.kill(3)
        await group.at(1).remove_member(3)
        await group.at(1).add_member(learner=True)
        group.join(4)
        await eventually(lambda: group.at(1).promote_member(4), LearnerNotReady)
        await anyio.sleep(1)
        for member in (2, 1):
            await group.at(4).remove_member(member)
        await anyio.sleep(3)
        group.left(3)
        group.revive(3)
        await group.ended(3)
