"""Callbacks under plain ``asyncio.run``, where only a task tells anyio which loop runs."""

import asyncio

import anyio
import pytest

from kube_actors.actor.tcp.events.running import running_events


def test_callback_exception_cancels_the_tasks() -> None:
    def failing() -> None:
        anyio.current_time()
        raise KeyError("of the callback")

    async def main() -> None:
        async with anyio.create_task_group() as tasks:
            running_events(tasks).soon(failing)
            with anyio.fail_after(30):
                await anyio.sleep_forever()

    with pytest.RaisesGroup(KeyError):
        asyncio.run(main())
