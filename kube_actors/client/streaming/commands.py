"""Run a command in a pod to completion: ordinary commands, and ``tar`` to copy files."""

import tempfile
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, closing, suppress
from pathlib import Path, PurePosixPath
from subprocess import CalledProcessError, CompletedProcess

import anyio

from kube_actors.actor.loop import run_in_thread, unwrap_single
from kube_actors.client.streaming.archives import PIECE_BYTES, packed, unpack
from kube_actors.client.streaming.shielding import run_shielded
from kube_actors.client.streaming.stream import PodStream

Begin = Callable[[Sequence[str], bool], AbstractAsyncContextManager[PodStream]]
"""Begins a command, with stdin or without."""

_COMPLAINT_BYTES_MAX = 4096


async def run_to_completion(
    begin: Begin, command: Sequence[str], stdin: bytes
) -> CompletedProcess[bytes]:
    """Run a command and capture its stdout and stderr."""
    output: dict[str, list[bytes]] = {"stdout": [], "stderr": []}

    async def on_output(source: str, data: bytes) -> None:
        output[source].append(data)

    async with begin(command, bool(stdin)) as stream:
        code = await _run_until_exit(stream, lambda: stream.send(stdin), on_output)
    return CompletedProcess(command, code, *map(b"".join, output.values()))


async def copy_in(begin: Begin, source: Path, target: str) -> None:
    """Copy a local file or directory into a container through ``tar``, like ``kubectl cp``.

    ``begin`` is a function that starts a command in the container. See ``PodHandle.copy_to``.
    """
    directory, name = _split(target + source.name if target.endswith("/") else target)
    with closing(packed(source, name)) as pieces:
        first = await run_shielded(lambda: run_in_thread(next, pieces, b""))

        async def feed(stream: PodStream) -> None:
            piece = first
            while piece:
                await stream.send(piece)
                piece = await run_in_thread(next, pieces, b"")

        await _tar(begin, ["-xomf", "-", "-C", directory], feed=feed)


async def copy_out(begin: Begin, source: str, target: Path) -> None:
    """Copy a file or directory out of a container through ``tar``, like ``kubectl cp``.

    ``begin`` is a function that starts a command in the container. See ``PodHandle.copy_from``.
    """
    directory, name = _split(source)
    beside = target if await run_in_thread(target.is_dir) else target.parent
    gathered = bytearray()
    # Kept whole until tar has ended well: a copy that breaks off leaves nothing behind.
    with await run_in_thread(lambda: tempfile.TemporaryFile(dir=beside)) as archive:

        async def keep(data: bytes) -> None:
            gathered.extend(data)
            if len(gathered) >= PIECE_BYTES or not data:
                await run_in_thread(archive.write, gathered)
                gathered.clear()

        await _tar(begin, ["-chf", "-", "-C", directory, f"./{name}"], keep=keep)
        await keep(b"")
        await run_shielded(lambda: run_in_thread(unpack, archive, name, target))


def _split(path: str) -> tuple[str, str]:
    whole = PurePosixPath(path)
    if whole.name in ("", ".."):
        raise ValueError(f"the path {path!r} in the pod must end with a name, as in '/data/a'")
    return str(whole.parent), whole.name


async def _tar(
    begin: Begin,
    words: list[str],
    *,
    feed: Callable[[PodStream], Awaitable[None]] | None = None,
    keep: Callable[[bytes], Awaitable[None]] | None = None,
) -> None:
    command, complaint = ["tar", *words], bytearray()

    async def on_output(source: str, data: bytes) -> None:
        if source == "stdout" and keep is not None:
            await keep(data)
        else:
            complaint.extend(data[: _COMPLAINT_BYTES_MAX - len(complaint)])

    async with begin(command, feed is not None) as stream:
        code = await _run_until_exit(
            stream, lambda: feed(stream) if feed else stream.send(b""), on_output
        )
    if code:
        failure = CalledProcessError(code, command, stderr=bytes(complaint))
        failure.add_note(complaint.decode(errors="replace").strip())
        raise failure


async def _run_until_exit(
    stream: PodStream,
    feed: Callable[[], Awaitable[None]],
    on_output: Callable[[str, bytes], Awaitable[None]],
) -> int:
    """Run until the command exits and return its exit code; it need not read all its input."""

    async def fed() -> None:
        with suppress(anyio.BrokenResourceError):
            await feed()
            await stream.send_eof()

    try:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(fed)
            with suppress(anyio.EndOfStream):
                while True:
                    data = await stream.receive(PIECE_BYTES)
                    await on_output(stream.source, data)
            tasks.cancel_scope.cancel()
    except ExceptionGroup as group:
        raise unwrap_single(group) from None
    assert stream.exit_code is not None
    return stream.exit_code
