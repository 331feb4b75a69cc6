"""Run a foreground command until a signal arrives, and report failures in one line."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

import anyio
from anyio.abc import SocketAttribute

from kube_actors.actor.loop import HelperWatch, short_collections
from kube_actors.actor.tcp import listen_tcp
from kube_actors.apiserver.http import serve
from kube_actors.cli.errors import server_errors
from kube_actors.cli.memory_guard import exit_when_out_of_memory
from kube_actors.cli.output import echo
from kube_actors.cli.signals import until_signal
from kube_actors.cluster import DataDirectoryError
from kube_actors.cluster.dashboard import DashboardApp
from kube_actors.cluster.processes import PkiError

NOTICE_S = 5.0
"""Interval between the checks that report what startup is waiting for."""


def run_until_signal(run: Callable[[], Awaitable[None]], *, backend: str, hint: str) -> None:
    """Run an async function in a new event loop until it returns or SIGINT or SIGTERM arrives.

    Failures become one-line ClickExceptions. ``hint`` is advice that is appended to the message of
    an OSError, such as for an address in use.
    """

    async def main() -> None:
        with HelperWatch() as helpers:
            async with until_signal() as tasks:
                tasks.start_soon(exit_when_out_of_memory)
                helpers.interrupt(tasks)
                await run()
        echo("stopped")

    # The TCP network needs ``add_reader``, which Windows' default loop lacks.
    options = {"loop_factory": asyncio.SelectorEventLoop} if backend == "asyncio" else {}
    with server_errors(PkiError, DataDirectoryError, hint=hint), short_collections():
        anyio.run(main, backend=backend, backend_options=options)


async def wait_with_notices(
    ready: Callable[[], Awaitable[None]], missing: Callable[[], str]
) -> None:
    """Await ``ready()``, and tell the user on stderr what a slow startup is waiting for.

    The text comes from ``missing()``, and is printed again only when it changes.
    """
    async with anyio.create_task_group() as tasks:

        async def notice() -> None:
            last_notice = ""
            while True:
                await anyio.sleep(NOTICE_S)
                text = missing()
                if text and text != last_notice:
                    echo(f"waiting: {text}", err=True)
                    last_notice = text

        tasks.start_soon(notice)
        await ready()
        tasks.cancel_scope.cancel()


@asynccontextmanager
async def serve_dashboard(dashboard: DashboardApp) -> AsyncIterator[str]:
    """Serve a dashboard on a free loopback port, and yield the line that announces its URL."""
    listener = await listen_tcp("127.0.0.1")
    async with listener, anyio.create_task_group() as tasks:
        tasks.start_soon(serve, dashboard, listener)
        port = listener.extra(SocketAttribute.local_port)
        yield f"dashboard: http://127.0.0.1:{port}/#{dashboard.token}"
        tasks.cancel_scope.cancel()
