"""Sockets watched on trio: tasks that wait, are cancelled, or lose the socket under them."""

import os
import socket
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from kube_actors.actor.tcp.events.events import Events
from kube_actors.actor.tcp.events.running import running_events

pytestmark = pytest.mark.trio


class Tasks:
    """A nursery where anyio's task group is meant, so that its tasks can be counted."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self.nursery = nursery

    def start_soon(self, run: Callable[..., Any], *args: Any, name: object = None) -> None:
        self.nursery.start_soon(run, *args, name=str(name))

    def names(self) -> list[str]:
        return sorted(task.name for task in self.nursery.child_tasks)


def events_in(tasks: Tasks) -> Events:
    return running_events(tasks)  # type: ignore[arg-type]


@pytest.fixture
def pair() -> Iterator[tuple[socket.socket, socket.socket]]:
    local, remote = socket.socketpair()
    for sock in (local, remote):
        sock.setblocking(False)
    with local, remote:
        yield local, remote


Pair = tuple[socket.socket, socket.socket]


def fill(sock: socket.socket) -> None:
    try:
        while True:
            sock.send(bytes(65536))
    except BlockingIOError:
        pass


async def test_releasing_a_socket_ends_its_waiters_without_error(pair: Pair) -> None:
    local, remote = pair
    calls: list[str] = []
    async with trio.open_nursery() as nursery:
        tasks = Tasks(nursery)
        events = events_in(tasks)
        fill(local)
        events.watch(local, lambda: calls.append("readable"))
        events.when_writable(local, lambda: calls.append("writable"))
        await wait_all_tasks_blocked()
        assert tasks.names() == ["tcp", "tcp read", "tcp write"]
        events.unwatch(local)
        remote.send(b"late")
        await wait_all_tasks_blocked()
        assert (tasks.names(), calls) == (["tcp"], [])
        nursery.cancel_scope.cancel()


async def test_other_waiters_are_notified_when_a_socket_is_released(pair: Pair) -> None:
    local, _ = pair
    async with trio.open_nursery() as nursery:
        events = events_in(Tasks(nursery))

        async def wait() -> None:
            with pytest.raises(trio.ClosedResourceError):
                await trio.lowlevel.wait_readable(local)
            nursery.cancel_scope.cancel()

        nursery.start_soon(wait)
        await wait_all_tasks_blocked()
        events.unwatch(local)


async def test_reused_descriptor_runs_only_the_callback_of_its_new_socket(pair: Pair) -> None:
    """Two sockets become readable at once; the first callback reuses the other's descriptor."""
    calls: list[str] = []
    (old, old_peer) = socket.socketpair()
    (fresh, _) = pair
    other, other_peer = socket.socketpair()
    replacements: list[socket.socket] = []
    async with trio.open_nursery() as nursery:
        tasks = Tasks(nursery)
        events = events_in(tasks)

        def replace(readable: socket.socket, replaced: socket.socket) -> None:
            calls.append("first")
            readable.recv(9)
            events.unwatch(replaced)
            descriptor = replaced.fileno()
            replaced.close()
            replacements.append(socket.socket(fileno=os.dup2(fresh.fileno(), descriptor)))
            events.watch(replacements[0], lambda: calls.append(replacements[0].recv(9).decode()))

        events.watch(old, lambda: replace(old, other))
        events.watch(other, lambda: replace(other, old))
        await wait_all_tasks_blocked()
        old_peer.send(b"a")
        other_peer.send(b"b")
        while not replacements:
            await trio.lowlevel.checkpoint()
        for sock in (old, other):
            events.unwatch(sock)
        await wait_all_tasks_blocked()
        assert (calls, tasks.names()) == (["first"], ["tcp", "tcp read"])
        pair[1].send(b"hello")
        await wait_all_tasks_blocked()
        assert calls == ["first", "hello"]
        nursery.cancel_scope.cancel()
    for sock in (old, other, old_peer, other_peer, *replacements):
        sock.close()


async def test_data_that_races_with_cancellation_stays_in_the_socket(pair: Pair) -> None:
    local, remote = pair
    received: list[bytes] = []
    async with trio.open_nursery() as nursery:
        events_in(Tasks(nursery)).watch(local, lambda: received.append(local.recv(9)))
        await wait_all_tasks_blocked()
        remote.send(b"hello")
        nursery.cancel_scope.cancel()
    assert received == []
    assert local.recv(9) == b"hello"


async def test_sockets_already_readable_at_cancellation_are_both_read(
    pair: Pair,
) -> None:
    left, right = socket.socketpair()
    left.setblocking(False)
    received: list[bytes] = []
    with left, right:
        async with trio.open_nursery() as nursery:
            events = events_in(Tasks(nursery))

            def read(sock: socket.socket) -> None:
                received.append(sock.recv(9))
                nursery.cancel_scope.cancel()

            events.watch(pair[0], lambda: read(pair[0]))
            events.watch(left, lambda: read(left))
            await wait_all_tasks_blocked()
            pair[1].send(b"hello")
            right.send(b"world")
            await trio.sleep_forever()
        assert sorted(received) == [b"hello", b"world"], "both were ready before the first ran"


async def test_outer_deadline_cancels_all_socket_tasks(
    pair: Pair, autojump_clock: MockClock
) -> None:
    calls: list[str] = []
    with trio.move_on_after(30) as outer_scope:
        async with trio.open_nursery() as nursery:
            events = events_in(Tasks(nursery))
            events.watch(pair[0], lambda: calls.append("readable"))
            await wait_all_tasks_blocked()
            events.soon(lambda: calls.append("soon"))
    assert outer_scope.cancelled_caught
    assert calls == ["soon"]
    assert trio.current_time() == 30


async def test_callback_exception_cancels_the_tasks(pair: Pair) -> None:
    local, remote = pair

    def fail() -> None:
        raise LookupError(local.recv(9))

    with pytest.RaisesGroup(LookupError):
        async with trio.open_nursery() as nursery:
            events_in(Tasks(nursery)).watch(local, fail)
            remote.send(b"hello")
            await trio.sleep_forever()


async def test_callbacks_run_in_fifo_order() -> None:
    order: list[int] = []
    async with trio.open_nursery() as nursery:
        events = events_in(Tasks(nursery))

        def first() -> None:
            order.append(1)
            events.soon(lambda: order.append(3))

        await wait_all_tasks_blocked()
        events.soon(first)
        events.soon(lambda: order.append(2))
        await wait_all_tasks_blocked()
        assert order == [1, 2, 3]
        nursery.cancel_scope.cancel()
