"""The door on a Unix socket: for its owner from the first moment, and never in another's place."""

import stat
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors.etcd import listen_privately

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


async def test_nobody_else_may_connect_from_the_first_moment(
    socket_directory: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def late(path: Any, mode: int) -> None:
        """What mends the mode afterwards comes too late."""

    monkeypatch.setattr(Path, "chmod", late)
    async with await listen_privately(socket_directory / "s"):
        assert stat.S_IMODE((socket_directory / "s").stat().st_mode) == 0o600


async def test_what_a_dead_process_left_is_replaced_and_nothing_else(
    socket_directory: Path,
) -> None:
    path = socket_directory / "s"
    async with await listen_privately(path):
        with pytest.raises(OSError, match="another process is listening on it"):
            await listen_privately(path)
    assert path.is_socket()
    async with await listen_privately(path), await anyio.connect_unix(path):
        pass
    path.unlink()
    path.write_text("precious")
    with pytest.raises(FileExistsError):
        await listen_privately(path)
    assert path.read_text() == "precious"
