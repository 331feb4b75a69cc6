"""asyncio keeps its documented types and order of callbacks, as its own loop shows them."""

import asyncio
import socket
from contextvars import Context, ContextVar
from typing import Any

import pytest

import kube_actors


async def callbacks_and_starts() -> Any:
    loop = asyncio.get_running_loop()
    log = []

    async def worker(number: int) -> None:
        log.append(number)
        loop.call_soon(log.append, f"callback {number}")
        await asyncio.sleep(0)
        log.append(f"resumed {number}")

    await asyncio.gather(*map(worker, range(6)))
    return log


async def results_of_wait() -> Any:
    tasks = {asyncio.create_task(asyncio.sleep(delay_s)) for delay_s in (0, 1000)}
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    future = asyncio.get_running_loop().create_future()
    mixed = (await asyncio.wait([future, *pending], timeout=0))[1]
    return type(done), done | pending == tasks, mixed - pending == {future}


@pytest.mark.parametrize("main", [callbacks_and_starts, results_of_wait])
def test_simulated_loop_matches_the_standard_asyncio_loop(main: Any) -> None:
    for seed in range(3):
        assert kube_actors.run(main, virtual_time=True, seed=seed) == asyncio.run(main())


def test_the_seed_orders_tasks_that_wake_together() -> None:
    async def main() -> Any:
        tasks = {asyncio.create_task(asyncio.sleep(1, number)) for number in range(9)}
        finished = [await task for task in asyncio.as_completed(tasks)]
        return finished, [task.get_name() for task in tasks]

    first, same_seed, other_seed = (
        kube_actors.run(main, virtual_time=True, seed=seed) for seed in (1, 1, 2)
    )
    assert first == same_seed != other_seed


def test_a_socket_callback_runs_in_the_context_that_python_3_15_passes() -> None:
    variable = ContextVar("variable", default="other")
    context = Context()
    context.run(variable.set, "given")

    async def main() -> list[str]:
        loop: Any = asyncio.get_running_loop()
        seen = []

        def on_ready(remove: Any) -> None:
            remove(sock)
            seen.append(variable.get())

        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.bind(("127.0.0.1", 80))
            sock.sendto(b"x", ("127.0.0.1", 80))
            loop._add_reader(sock, on_ready, loop.remove_reader, context=context)
            loop._add_writer(sock, on_ready, loop.remove_writer, context=context)
            await asyncio.sleep(1)
        return seen

    assert kube_actors.run(main, virtual_time=True) == ["given", "given"]
