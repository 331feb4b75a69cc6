"""A process that can get no more memory ends, and says so, instead of failing at every request.

Whatever fails for a moment recovers by itself: requests are answered with an error, actors start
again. Not every library survives that for long, and nobody is served meanwhile.
"""

import faulthandler
import signal
import sys

import anyio
import click

from kube_actors.actor.loop import RESERVE, ROOM_BYTES

LOOK_S = 1.0
PATIENCE = 5
"""Looks in a row that find nothing before the process ends."""
END_S = 20
"""How long that may take before the kernel ends the process."""


async def end_without_memory() -> None:
    """Look for room for ever. Raises ClickException when there was none for ``PATIENCE`` looks."""
    # What dies in C, for want of a check there, says at least where.
    faulthandler.enable(sys.__stderr__ or 2)
    missed = 0
    RESERVE.keep()
    while missed < PATIENCE:
        await anyio.sleep(LOOK_S)
        missed = 0 if RESERVE.keep() else missed + 1
    signal.alarm(END_S)
    raise click.ClickException(
        f"there is no more memory: {ROOM_BYTES >> 20} MiB could not be had for {PATIENCE} s"
    )
