"""Runs copies of the user's client file, each in its own process outside the cluster's nodes."""

import json
import os
import signal
import tempfile
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, Final

import anyio
from anyio.abc import Process, TaskGroup, TaskStatus
from anyio.streams.buffered import BufferedByteReceiveStream

from kube_actors.campaign.redaction import truncated
from kube_actors.chaos.plan import (
    SET_SIGNATURES,
    SIGNATURES,
    ClientFile,
)
from kube_actors.chaos.record import TIMED_OUT, Rejection
from kube_actors.chaos.run.logs import Logs
from kube_actors.cluster import Cluster
from kube_actors.cluster.kind_replacement import hide_credentials
from kube_actors.host import HelperDied, resolver_files

START_S: Final = 60.0
"""The timeout of a process's first call, which also imports the user's libraries."""
_STACK_S: Final = 1.0
_EXIT_S: Final = 1.0
"""How long a process that has closed its output gets to exit, so that its exit code is known."""
_DRIVER_FAILED: Final = 70  # EX_SOFTWARE
_REPLY_BYTES_MAX: Final = 64 << 20
_EXCERPT_CHARACTERS: Final = 200
_DRIVER: Final = str(Path(__file__).with_name("driver.py"))


class BrokenClient(ValueError):
    """The user's client file has an error that no behaviour of the application can explain."""


class Copy:
    """A process that runs the user's ``--client`` file.

    If a call hangs, the process is replaced, because the call might otherwise continue later.
    If the file itself exits the process, that call fails. If a signal or an error in the driver
    ends the process, ``tasks`` raises HelperDied: the calls that it misses would otherwise count
    against the application.
    """

    def __init__(
        self,
        name: str,
        file: ClientFile,
        prefix: Sequence[str],
        tasks: TaskGroup,
        logs: Logs,
        workload: str = "",
    ) -> None:
        self._name, self._file, self._tasks, self._logs = name, file, tasks, logs
        self._command = [*prefix, file.interpreter, "-B", _DRIVER, str(file.path)]
        signatures = SIGNATURES.get(workload.partition("/")[0], ()) if workload else SET_SIGNATURES
        self._command.append(json.dumps([file.settings, signatures, not workload]))
        self._process: Process | None = None
        self._has_started = self._is_dismissed = False

    async def call(
        self,
        function: str,
        arguments: Sequence[Any],
        timeout_s: float,
        *,
        reload: bool = False,
        address: str = "",
    ) -> dict[str, Any] | Rejection:
        """Call a function of the ``--client`` file in its process, and return the process's reply.

        Raises BrokenClient.

        If ``address`` has changed, the file is reloaded, and its ``connect`` gets the new address.
        """
        request = json.dumps([function, arguments, reload, address], default=list)
        process = self._process or await self._tasks.start(self._run)
        assert process.stdin is not None
        timeout_s = timeout_s if self._has_started else START_S
        try:
            with anyio.move_on_after(timeout_s):
                await process.stdin.send(request.encode() + b"\n")
                line = await self._replies.receive_until(b"\n", _REPLY_BYTES_MAX)
                self._has_started = True
                return self._outcome(json.loads(line))
            self._dismiss(process)
            late = f"{function}() had not returned after {timeout_s:g} s"
            reply = Rejection(TIMED_OUT, late, await self._stack(process))
        except anyio.DelimiterNotFound:
            problem = f"{function}() returned more than the limit of 64 MiB"
            raise BrokenClient(f"{self._file.path}: {problem}") from None
        except anyio.IncompleteRead, anyio.BrokenResourceError, anyio.ClosedResourceError:
            await _await_exit(process)
            self._scope.cancel()
            await self._ended.wait()
            last = " | ".join(self._logs.last_lines(self._name))
            reason = f"made the client file's process exit with code {process.returncode}"
            return Rejection(reason, last)
        await self.end()
        return reply

    async def end(self) -> None:
        """Kill the process that runs the ``--client`` file. The next call starts a new process."""
        if self._process:
            self._dismiss(self._process)
            self._scope.cancel()
            await self._ended.wait()

    def _dismiss(self, process: Process) -> None:
        """Note that the process is being ended on purpose, unless it has died already."""
        self._is_dismissed |= process.returncode is None

    async def _stack(self, process: Process) -> str:
        with anyio.move_on_after(_STACK_S), suppress(ProcessLookupError, ValueError):
            process.send_signal(signal.SIGUSR1)
            line = await self._replies.receive_until(b"\n", _REPLY_BYTES_MAX)
            if stack := json.loads(line).get("stack"):
                return f"The call was waiting here:\n{stack}"
        return ""

    def _outcome(self, reply: dict[str, Any]) -> dict[str, Any] | Rejection:
        if "broken" in reply:
            advice = f"\nInstall that module for {self._file.interpreter}, or name another Python "
            advice += "in the file's first line, such as #!/path/to/.venv/bin/python"
            separator = "\n" if "\n" in reply["broken"] else " "
            text = f"{separator}{reply['broken']}{advice if reply.get('module') else ''}"
            raise BrokenClient(f"the client {self._file.path} is broken:{text}")
        if "error" not in reply:
            return reply
        message = truncated(" ".join(reply["message"].split()), _EXCERPT_CHARACTERS)
        self._logs.add(self._name, self._name, f"{reply['error']}: {message}")
        return Rejection(f"raised {reply['error']}", message, reply["traceback"])

    async def _run(self, task_status: TaskStatus[Process]) -> None:
        # The machine's proxies cannot be reached from the cluster's network.
        env = {key: text for key, text in os.environ.items() if not key.lower().endswith("_proxy")}
        process = await anyio.open_process(self._command, env=env, start_new_session=True)
        assert process.stdout is not None
        assert process.stderr is not None
        self._process, self._ended, self._is_dismissed = process, anyio.Event(), False
        self._replies = BufferedByteReceiveStream(process.stdout)
        try:
            with anyio.CancelScope() as self._scope:
                task_status.started(process)
                await self._logs.follow(self._name, self._name, process.stderr)
                await _await_exit(process)
        finally:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
            with anyio.CancelScope(shield=True):
                await process.aclose()
            self._process = None
            self._ended.set()
        code = process.returncode
        if not self._is_dismissed and (code is None or code < 0 or code == _DRIVER_FAILED):
            name = f"the process of the client file {self._file.path}"
            raise HelperDied.of(name, code, *self._logs.last_lines(self._name)[-1:])


async def _await_exit(process: Process) -> None:
    with anyio.move_on_after(_EXIT_S):
        await process.wait()


MakeCopy = Callable[[str], Copy]
"""Creates a client process, given the name for its log."""


async def open_copies(
    file: ClientFile,
    workload: str,
    cluster: Cluster,
    namespace: str,
    logs: Logs,
    task_status: TaskStatus[MakeCopy],
) -> None:
    """Provide a factory of processes that run the ``--client`` file on the cluster's network.

    The factory is available until this task is cancelled.

    Raises:
        ValueError: The cluster's network cannot have such a client.
    """
    from kube_actors.node.runtimes.process import covering_prefix

    wiring = cluster.wiring
    if not wiring.name_servers:
        raise ValueError(
            "--client needs the cluster's DNS, and so real pods with --pod-network namespaces"
        )
    with ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="kube-actors-client-"))
        covers = _write_resolver_files(Path(directory), wiring.name_servers[0], namespace)
        covers |= hide_credentials(stack).covers
        async with anyio.create_task_group() as tasks:
            prefix = [*await wiring.admit_clients(tasks, cluster.client), *covering_prefix(covers)]
            task_status.started(lambda name: Copy(name, file, prefix, tasks, logs, workload))
            await anyio.sleep_forever()


def _write_resolver_files(directory: Path, server: str, namespace: str) -> dict[str, str]:
    """Write DNS resolver files like those of a pod.

    Returns the new files, keyed by the system path that each replaces.
    """
    searches = (f"{namespace}.svc.cluster.local", "svc.cluster.local", "cluster.local")
    for path, content in (files := resolver_files(server, searches)).items():
        (directory / Path(path).name).write_bytes(content)
    return {path: str(directory / Path(path).name) for path in files}
