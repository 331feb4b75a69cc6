"""The leader deduplicates forwarded commands and limits the size of each batch."""

import pytest

from kube_actors.actor import Actor, ActorError, ActorSystem, Address, Blob, Child, Supervisor
from kube_actors.store import LeaseKeepAlive, NoQuorum, OutcomeUnknown, Put, Txn
from kube_actors.store.member.forwarding import Forwarded, forward_call
from kube_actors.store.messages import Command


def command(sequence: int, size: int = 1000) -> Command:
    return Command(2, 1, sequence, 1, Txn((), (Put(b"k", Blob(bytes(size))),)))


def test_forwarded_command_is_dropped_if_already_queued_or_applied() -> None:
    applied: list[int] = []
    forwarded = Forwarded(4, lambda _member, _incarnation, sequence: sequence in applied)
    forwarded.accept([command(1), command(2), command(1)])
    assert [queued.sequence for queued in forwarded.next_batch(10, 1 << 20)] == [1, 2]
    forwarded.accept([command(1), command(3)])
    assert [queued.sequence for queued in forwarded.commands] == [3]
    applied += [1, 2]
    forwarded.accept([command(4), command(2)])
    forwarded.accept([command(1), command(5)])
    assert [queued.sequence for queued in forwarded.commands] == [3, 4, 5]
    forwarded.clear()
    forwarded.accept([command(3), command(1)])
    assert [queued.sequence for queued in forwarded.commands] == [3]


def test_large_forwarded_commands_are_split_across_batches() -> None:
    forwarded = Forwarded(100, lambda *_: False)
    forwarded.accept([command(sequence, 600_000) for sequence in range(1, 6)])
    sizes = []
    while batch := forwarded.next_batch(512, 1 << 20):
        sizes.append(len(batch))
    assert sizes == [2, 2, 1]


@pytest.mark.anyio
@pytest.mark.parametrize(("rejects", "expected_error"), [(True, NoQuorum), (False, OutcomeUnknown)])
async def test_leader_rejection_and_timeout_reach_the_client(
    rejects: bool, expected_error: type[ActorError]
) -> None:
    async def leader(actor: Actor) -> None:
        delivery = await actor.receive()
        if rejects:
            delivery.fail(NoQuorum(1, 3))
        raise RuntimeError

    async def follower(actor: Actor) -> None:
        delivery = await actor.receive()
        await forward_call(actor, Address("leader/1"), delivery, delivery.message)

    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as client,
    ):
        supervisor.start(Child("leader/1", leader))
        supervisor.start(Child("follower/1", follower))
        with pytest.raises(expected_error):
            await client.call("follower/1", LeaseKeepAlive(7))
