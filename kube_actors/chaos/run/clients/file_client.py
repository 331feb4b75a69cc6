"""The client of ``--client``: copies of the user's file, in processes outside every node."""

import json
import os
import signal
import tempfile
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import anyio
from anyio.abc import Process, TaskGroup, TaskStatus
from anyio.streams.buffered import BufferedByteReceiveStream

from kube_actors.chaos.plan import (
    READY,
    REQUEST_S,
    ClientFile,
    Objects,
    name_of,
    pods_by_workload,
    state_of,
)
from kube_actors.chaos.record import TIMED_OUT, Rejection
from kube_actors.chaos.run.clients.writer import READ_S, WRITE_S
from kube_actors.chaos.run.logs import Logs
from kube_actors.cluster import Cluster
from kube_actors.host import resolver_files

_WRITERS: Final = 5
_START_S: Final = 60.0
"""The time of a copy's first call, which imports the user's libraries."""
_STACK_S: Final = 1.0
_REPLY_BYTES_MAX: Final = 64 << 20
_EXCERPT_CHARACTERS: Final = 200
_DRIVER: Final = str(Path(__file__).with_name("driver.py"))


class BrokenClient(ValueError):
    """The user's client file is wrong, whatever the application does."""


class _Copy:
    """One process with the file. It is replaced when a call hangs, since that may yet go on."""

    def __init__(
        self, name: str, file: ClientFile, prefix: Sequence[str], tasks: TaskGroup, logs: Logs
    ) -> None:
        self._name, self._file, self._tasks, self._logs = name, file, tasks, logs
        self._command = [*prefix, file.interpreter, "-B", _DRIVER, str(file.path)]
        self._command.append(json.dumps(file.settings))
        self._process: Process | None = None
        self._has_started = False

    async def call(
        self, function: str, argument: str | None, timeout_s: float, *, reload: bool = False
    ) -> dict[str, Any] | Rejection:
        """Call a function of the file, and return the driver's reply. Raises BrokenClient."""
        process = self._process or await self._tasks.start(self._run)
        assert process.stdin is not None
        timeout_s = timeout_s if self._has_started else _START_S
        try:
            with anyio.move_on_after(timeout_s):
                await process.stdin.send(json.dumps([function, argument, reload]).encode() + b"\n")
                line = await self._replies.receive_until(b"\n", _REPLY_BYTES_MAX)
                self._has_started = True
                return self._outcome(json.loads(line))
            late = f"{function}() had not returned after {timeout_s:g} s"
            reply = Rejection(TIMED_OUT, late, await self._stack(process))
        except anyio.DelimiterNotFound:
            raise BrokenClient(f"{self._file.path}: it read more than 64 MiB") from None
        except (anyio.IncompleteRead, anyio.BrokenResourceError, anyio.ClosedResourceError):
            await self._ended.wait()
            last = " | ".join(self._logs.last_lines(self._name))
            reply = Rejection(f"ended the client with code {process.returncode}", last)
        await self.end()
        return reply

    async def end(self) -> None:
        """Kill the process, so that the next call has a new one."""
        if self._process:
            self._scope.cancel()
            await self._ended.wait()

    async def _stack(self, process: Process) -> str:
        with anyio.move_on_after(_STACK_S), suppress(ProcessLookupError, ValueError):
            process.send_signal(signal.SIGUSR1)
            line = await self._replies.receive_until(b"\n", _REPLY_BYTES_MAX)
            if stack := json.loads(line).get("stack"):
                return f"It was waiting here:\n{stack}"
        return ""

    def _outcome(self, reply: dict[str, Any]) -> dict[str, Any] | Rejection:
        if "broken" in reply:
            advice = f"\nInstall it for {self._file.interpreter}, or name another Python in a "
            advice += "first line such as #!/path/to/.venv/bin/python"
            separator = "\n" if "\n" in reply["broken"] else " "
            text = f"{separator}{reply['broken']}{advice * reply.get('module', False)}"
            raise BrokenClient(f"the client {self._file.path} is broken:{text}")
        if "error" not in reply:
            return reply
        message = " ".join(reply["message"].split())[:_EXCERPT_CHARACTERS]
        self._logs.add(self._name, self._name, f"{reply['error']}: {message}")
        return Rejection(f"raised {reply['error']}", message, reply["traceback"])

    async def _run(self, task_status: TaskStatus[Process]) -> None:
        # The machine's proxies cannot be reached from the cluster's network.
        env = {key: text for key, text in os.environ.items() if not key.lower().endswith("_proxy")}
        process = await anyio.open_process(self._command, env=env, start_new_session=True)
        assert process.stdout is not None
        assert process.stderr is not None
        self._process, self._ended = process, anyio.Event()
        self._replies = BufferedByteReceiveStream(process.stdout)
        try:
            with anyio.CancelScope() as self._scope:
                task_status.started(process)
                await self._logs.follow(self._name, self._name, process.stderr)
        finally:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
            with anyio.CancelScope(shield=True):
                await process.aclose()
            self._process = None
            self._ended.set()


class FileClient:
    """Several copies write in turn and keep their connections. One more makes the reads."""

    reads_all = True

    def __init__(self, make_copy: Callable[[str], _Copy], objects: Callable[[], Objects]) -> None:
        self._idle = deque(make_copy(f"client/{number}") for number in range(1, _WRITERS + 1))
        self._free = anyio.Semaphore(_WRITERS)
        self._reader, self._objects = make_copy("client/reader"), objects
        self._has_written = False
        self._stores: set[str] = set()
        """The workloads of which ``read_member`` can read a pod."""

    async def prepare(self) -> Rejection | None:
        """Call ``setup``."""
        reply = await self._reader.call("setup", None, _START_S)
        return reply if isinstance(reply, Rejection) else None

    async def find_replicas(self) -> dict[str, Rejection]:
        """Try ``read_member`` on each workload that has not answered it yet."""
        unread: dict[str, Rejection] = {}
        for workload, pods in pods_by_workload(self._objects()).items():
            for address in filter(None, (pod["status"].get("podIP") for pod in pods)):
                if workload in self._stores:
                    break
                reply = await self._reader.call("read_member", address, READ_S)
                if isinstance(reply, Rejection):
                    unread[workload] = reply
                elif reply.get("missing"):
                    return {}
                else:
                    self._stores.add(workload)
        return {name: why for name, why in unread.items() if name not in self._stores}

    async def write(self, value: str) -> Rejection | None:
        """Let the copy that has waited longest write a value."""
        with anyio.move_on_after(REQUEST_S) as waiting:
            await self._free.acquire()
        if waiting.cancelled_caught:
            return Rejection(TIMED_OUT, "all copies of the client were waiting")
        copy, self._has_written = self._idle.popleft(), True
        try:
            reply = await copy.call("write", value, WRITE_S)
        finally:
            self._idle.append(copy)
            self._free.release()
        return reply if isinstance(reply, Rejection) else None

    def replicas(self) -> list[str]:
        """Return "" for ``read``, and each ready pod for ``read_member``."""
        return ["", *self._addresses()]

    def _addresses(self) -> dict[str, str]:
        grouped = pods_by_workload(self._objects())
        pods = (pod for name in sorted(self._stores) for pod in grouped.get(name, ()))
        return {name_of(p): p["status"]["podIP"] for p in pods if state_of(p).state == READY}

    async def read(self, replica: str, values: Sequence[str], *, anew: bool) -> bytes | Rejection:
        """Read all values. ``anew`` loads the file again, for new connections."""
        address = self._addresses().get(replica)
        if replica and not address:
            return Rejection("found its pod not ready")
        if anew and self._has_written:  # A library may keep connections beyond the file's life.
            self._has_written = False
            await self._reader.end()
        function = "read_member" if replica else "read"
        reply = await self._reader.call(function, address, READ_S, reload=anew and not replica)
        if isinstance(reply, Rejection):
            return reply
        return "\n".join(reply["values"]).encode(errors="replace")


async def open_file_client(
    file: ClientFile,
    cluster: Cluster,
    namespace: str,
    objects: Callable[[], Objects],
    logs: Logs,
    task_status: TaskStatus[FileClient],
) -> None:
    """Start a client that has the cluster's DNS and Services, and keep it until cancelled.

    Raises:
        ValueError: The cluster's network cannot have such a client.
    """
    from kube_actors.node.runtimes.process import covering_prefix

    wiring = cluster.wiring
    if not wiring.name_servers:
        raise ValueError(
            "--client needs the cluster's DNS, and so real pods with --pod-network namespaces"
        )
    with tempfile.TemporaryDirectory(prefix="kube-actors-client-") as directory:
        covers = _write_resolver_files(Path(directory), wiring.name_servers[0], namespace)
        async with anyio.create_task_group() as tasks:
            prefix = [*await wiring.admit_clients(tasks, cluster.client), *covering_prefix(covers)]
            task_status.started(
                FileClient(lambda name: _Copy(name, file, prefix, tasks, logs), objects)
            )
            await anyio.sleep_forever()


def _write_resolver_files(directory: Path, server: str, namespace: str) -> dict[str, str]:
    """Write files with which names resolve as in a pod. Returns them by the path to cover."""
    searches = (f"{namespace}.svc.cluster.local", "svc.cluster.local", "cluster.local")
    for path, content in (files := resolver_files(server, searches)).items():
        (directory / Path(path).name).write_bytes(content)
    return {path: str(directory / Path(path).name) for path in files}
