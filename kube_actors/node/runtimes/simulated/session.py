"""Simulated exec and attach sessions: scripted output, input discarded."""

from collections.abc import AsyncGenerator

import anyio


class SimulatedSession:
    """It ends with ``exit_code`` once ``said`` has ended."""

    def __init__(self, said: AsyncGenerator[bytes, None], exit_code: int) -> None:
        self._said = said
        self.exit_code = exit_code

    async def output(self) -> AsyncGenerator[tuple[str, bytes], None]:
        """Give it as stdout."""
        async for data in self._said:
            yield "stdout", data

    async def write(self, data: bytes) -> int:
        """Take it all."""
        await anyio.lowlevel.checkpoint()
        return len(data)

    def end_input(self) -> None:
        """Nobody reads it."""

    def resize(self, columns: int, rows: int) -> None:
        """There is no terminal."""


async def scripted(text: str) -> AsyncGenerator[bytes, None]:
    """Say a text at once."""
    if text:
        yield text.encode()
