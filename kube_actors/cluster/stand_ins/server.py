"""Writes the scripts of stand-ins, and runs a function of this process when one is started."""

import errno
import json
import os
import shlex
import socket
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol

import anyio
from anyio.abc import ByteStream, SocketListener, TaskGroup
from anyio.streams.buffered import BufferedByteReceiveStream

from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.directory import cluster_directory
from kube_actors.cluster.kind_replacement import (
    OWN_KUBECONFIG,
    Hiding,
    client_environment,
    write_temporary_kubeconfig,
)
from kube_actors.cluster.stand_ins import relay

_MESSAGE_BYTES_MAX: Final = 16 << 20
_SOCKET_PATH_MAX: Final = 100
_DISCONNECTED: Final = (anyio.BrokenResourceError, anyio.IncompleteRead, anyio.DelimiterNotFound)


class Refused(Exception):
    """A stand-in cannot do what its command line asks. The message names the argument."""


class Invocation:
    """One start of a stand-in's process.

    Attributes:
        arguments: The command line, without the program's name.
        directory: The working directory, against which relative paths are resolved.
        environment: The process's environment variables.
        stop_requested: Set when the process gets SIGTERM or SIGINT, or is killed.
        background: For tasks that outlive the process. They are cancelled after the command.
        report: Tells the user of the command something, once for each distinct text.
        hiding: How the process's view of the files differs from ours.
    """

    def __init__(
        self,
        stream: ByteStream,
        arguments: Sequence[str],
        directory: Path,
        environment: Mapping[str, str],
        background: TaskGroup,
        report: Callable[[str], object],
        hiding: Hiding,
    ) -> None:
        self.arguments, self.directory, self.environment = arguments, directory, environment
        self.background, self.report, self.hiding = background, report, hiding
        self.stop_requested = anyio.Event()
        self._stream = stream
        self._answer: str | int = errno.EINTR
        self._answered = anyio.Event()

    async def print(self, text: str, *, err: bool = False) -> None:
        """Write text and a newline to the process's standard output or standard error."""
        await self._send("stderr" if err else "stdout", f"{text}\n")

    @asynccontextmanager
    async def reading(self, name: str) -> AsyncIterator[Path]:
        """Yield a regular file with the content that the process finds at the path ``name``.

        That may be a pipe, or "-" for standard input. Raises OSError, also after a stop request.
        """
        with cluster_directory(None) as scratch:
            if not self.stop_requested.is_set():
                self._answered = anyio.Event()
                source = name if name == "-" else str(self.directory / name)
                await self._send("share", [source, str(scratch / "input")])
                await self._answered.wait()
            if isinstance(self._answer, int):
                raise OSError(self._answer, os.strerror(self._answer), name)
            yield Path(self._answer)

    async def _send(self, instruction: str, value: object) -> None:
        with suppress(*_DISCONNECTED):
            await self._stream.send(json.dumps([instruction, value]).encode() + b"\n")

    async def _listen(self, messages: BufferedByteReceiveStream) -> None:
        with suppress(*_DISCONNECTED):
            while True:
                self._answer = await _receive(messages)
                self._answered.set()
        self._answer = errno.EINTR
        self._answered.set()
        self.stop_requested.set()


Program = Callable[[Invocation], Awaitable[int]]
"""Does the work of a stand-in, and returns its exit code. It may raise ``Refused``."""


class Tool(Protocol):
    """A test tool, such as envtest, whose programs are replaced."""

    @property
    def programs(self) -> Mapping[str, Program]:
        """The stand-in for each program, by its script's path, such as ``envtest/etcd``."""

    def environment(self, scripts: Path) -> dict[str, str | None]:
        """Return the variables that lead a command to ``scripts``; None unsets a variable."""


@asynccontextmanager
async def serving(
    tool: Tool, kubeconfig: Path, report: Callable[[str], None], hiding: Hiding
) -> AsyncIterator[dict[str, str]]:
    """Serve a tool's stand-ins, and yield the whole environment for a command that uses them.

    The command's ``$KUBECONFIG`` is ``kubeconfig``, which is created without a cluster, so that the
    command cannot reach the user's clusters. The scripts and the socket are put into that file's
    directory, which must be private. ``report`` gets each distinct refusal, because test tools
    often hide the output of the programs that they start. ``hiding`` is the command's.

    Raises InvalidConfig if the scripts cannot run.
    """
    if os.name != "posix":
        raise InvalidConfig("stand-ins for a test tool's programs need Linux or macOS")
    if os.pathsep in str(kubeconfig):
        raise InvalidConfig(
            f"$KUBECONFIG cannot name {kubeconfig}, whose path has a {os.pathsep!r}: set $TMPDIR "
            "to another directory"
        )
    write_temporary_kubeconfig(kubeconfig, {"apiVersion": "v1", "kind": "Config"})
    address, scripts = kubeconfig.with_name("socket"), kubeconfig.with_name("bin")
    scripts.mkdir()
    for name in tool.programs:
        _write_script(scripts / name, address)
    reported = set[str]()

    def report_once(text: str) -> bool:
        if is_new := text not in reported:
            reported.add(text)
            report(text)
        return is_new

    async with await _listen(address) as listener, anyio.create_task_group() as tasks:
        tasks.start_soon(listener.serve, partial(_serve, tool, tasks, report_once, hiding))
        merged = {**os.environ, **client_environment(kubeconfig), **tool.environment(scripts)}
        # Go's test cache does not see the variables that TestMain reads. It would return a result
        # from one control plane for another.
        merged["GOFLAGS"] = f"-count=1 {_go_flags()}".strip()
        merged.pop(OWN_KUBECONFIG)  # The pytest plugin must not expect a cluster there.
        yield {name: value for name, value in merged.items() if value is not None}
        tasks.cancel_scope.cancel()


def _go_flags() -> str:
    """Return the user's ``$GOFLAGS``, or else the value that ``go env -w`` has saved."""
    if flags := os.environ.get("GOFLAGS"):
        return flags
    directory = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    if sys.platform == "darwin":
        directory = "~/Library/Application Support"
    with suppress(OSError):
        saved = Path(os.environ.get("GOENV") or f"{directory}/go/env").expanduser().read_bytes()
        for line in os.fsdecode(saved).splitlines():
            if line.startswith("GOFLAGS="):
                return line.removeprefix("GOFLAGS=")
    return ""


def _write_script(path: Path, address: Path) -> None:
    command = [sys.executable, "-I", "-S", relay.__file__, str(address), path.name]
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(os.fsencode(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n'))
    path.chmod(0o700)
    if not os.access(path, os.X_OK):
        raise InvalidConfig(
            f"programs in {path.parent} cannot be executed: set $TMPDIR to a directory that is not "
            "mounted with noexec"
        )


async def _listen(address: Path) -> SocketListener:
    is_too_long = len(os.fsencode(address)) > _SOCKET_PATH_MAX and sys.platform == "linux"
    directory = os.open(address.parent, os.O_RDONLY)
    try:
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(
                f"/proc/self/fd/{directory}/{address.name}" if is_too_long else str(address)
            )
            listener.listen()
            return await SocketListener.from_socket(listener.detach())
    finally:
        os.close(directory)


async def _receive(messages: BufferedByteReceiveStream) -> Any:
    return json.loads(await messages.receive_until(b"\n", _MESSAGE_BYTES_MAX))


async def _serve(
    tool: Tool,
    background: TaskGroup,
    report: Callable[[str], bool],
    hiding: Hiding,
    stream: ByteStream,
) -> None:
    async with stream, anyio.create_task_group() as tasks:
        messages = BufferedByteReceiveStream(stream)
        try:
            name, arguments, directory, environment, stderr = await _receive(messages)
        except _DISCONNECTED:
            return
        invocation = Invocation(
            stream, arguments, Path(directory), environment, background, report, hiding
        )
        tasks.start_soon(invocation._listen, messages)
        programs = {Path(path).name: program for path, program in tool.programs.items()}
        try:
            code = await programs[name](invocation)
        except Refused as refusal:
            code, text = 1, f"the stand-in for {name} refuses to run: {refusal}"
            # The report goes to the standard error of this process, which may be the same file.
            if not (report(text) and stderr == relay.identify_stderr()):
                await invocation.print(text, err=True)
        await invocation._send("exit", code)
        tasks.cancel_scope.cancel()
