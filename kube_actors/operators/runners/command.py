"""Runs an operator in any language as a child process, in real time or with idle time skipped."""

import math
import os
import re
import shlex
import signal
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing, nullcontext
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import anyio
from attrs import evolve

from kube_actors.campaign.redaction import truncated
from kube_actors.campaign.runner import CoalescingLoop
from kube_actors.cluster.kind_replacement import require_hiding
from kube_actors.host import (
    is_skipping,
    runs_processes,
    skipped_time,
    skipping_obstacle,
    skipping_status,
)
from kube_actors.host.features import NAMESPACES, NETWORK_NAMESPACES, PTRACE
from kube_actors.node.runtimes.process import (
    GroupWatch,
    ProcessGroup,
    behind_shell,
    family,
    group_members,
)
from kube_actors.operators.record.events import MachineNote
from kube_actors.operators.runners.loops import ScaledTimeLoop
from kube_actors.operators.runners.namespaces import Namespaces
from kube_actors.operators.runners.protocol import OperatorInstance, Stage, given_arguments
from kube_actors.operators.runners.refusals import watch_refusals
from kube_actors.operators.runners.sandbox import require_sandbox
from kube_actors.serialization import checked
from kube_actors.simulation.files import copy_sources

_STACK_FRAME = re.compile(
    r"(?m)^(.*\n\t\S+:\d+( \+0x\w+)?|[ \t]+at .*(\n(  .*\n)*\})?"
    r"|goroutine \d+ .*|Node\.js v.*|note: run with .*)$"
)

_IDLE_SHARE = 0.25
"""The operator is idle if clock jumps exceed this share of the time since the last check."""


@checked
class Command:
    """An operator in any language that runs as a child process.

    ``command`` is a shell command line or a list of arguments. It inherits this process's
    environment, plus ``env`` and $KUBECONFIG. In-cluster configuration works too, if Linux allows a
    mount namespace for the pod's files. Your own kubeconfigs are hidden from it; if they name a
    cluster and cannot be hidden, ValueError is raised. The cluster's clock runs ``pace`` times as
    fast as the operator's, which speeds up leases, CronJobs and back-offs.

    With ``skip_idle``, the clocks of its processes and of the cluster jump ahead together whenever
    all wait. That is the default without a pace; if skipping is impossible, the result says why.
    ``copies`` maps absolute paths to the files or directories that the operator finds there. With
    ``sandbox`` the operator has its own processes and network, and a throwaway layer over this
    machine's files. If the operator exits by itself, the files that it has added to the working
    directory are kept.
    """

    quiet_s, settle_s, linger_s = 1.0, 30.0, 0.0
    real_time = True

    def __init__(
        self,
        command: str | Sequence[str | Path],
        env: Mapping[str, str] | None = None,
        pace: float = 1.0,
        *,
        skip_idle: bool | None = None,
        copies: Mapping[str, str | Path] | None = None,
        sandbox: bool = False,
    ) -> None:
        self.arguments = given_arguments(Command, locals())
        if not runs_processes():
            raise ValueError("testing an operator as a command needs Linux: use WSL or a VM")
        if not command or not 1 <= pace <= 100:
            raise ValueError(
                "the operator's command must not be empty, and pace must be from 1 to 100"
            )
        if skip_idle and pace != 1:
            raise ValueError("pace cannot be combined with skipping idle time: leave out either")
        require_hiding()
        self._line = command if isinstance(command, str) else shlex.join(map(str, command))
        self._env = dict(env or {})
        self._copies = copies
        self._copied = read_copies(copies or {})
        if sandbox:
            require_sandbox()
        self._has_sandbox = sandbox
        self.pace = pace
        self._wants_skipping = skip_idle is not False and pace == 1
        self._notes: list[str] = []
        if NETWORK_NAMESPACES.lack():  # Tried now, so that no run and no worker has to.
            NAMESPACES.lack()
        if self.skips_idle:
            # Waiting is cheap, and an operator is silent while it awaits a timeout of 30 s.
            self.linger_s = 35.0

    @property
    def skips_idle(self) -> bool:
        """True if the clock is expected to jump over idle periods, so a run keeps a core busy."""
        return self._wants_skipping and not skipping_obstacle()

    def drive(self, main: Callable[[], Awaitable[None]], seed: int) -> None:
        """Run ``main`` in real time, on a faster clock (``pace``), or with idle time skipped."""
        self._notes.clear()
        with skipped_time(self._note_real_time) if self._wants_skipping else nullcontext():
            scaled = partial(ScaledTimeLoop, self.pace) if self.pace != 1 else None
            loop = CoalescingLoop if is_skipping() else scaled
            anyio.run(main, backend_options={"loop_factory": loop})

    def _note_real_time(self, text: str) -> None:
        lack = PTRACE.lack()
        self._notes.append(str(lack._replace(reason=text)) if lack else text)

    def cluster_options(self, seed: int) -> dict[str, Any]:
        """Return no extra ``Cluster`` options; in particular, no seed.

        The cluster listens on real sockets, so its keys must not be predictable from a seed.
        """
        return {}

    def life(self, stage: Stage) -> OperatorInstance:
        """Return a new instance of the operator: a process group that dies with this process."""
        # Clients prefer the cluster that they run in, and a test must never reach that one.
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith("KUBERNETES_")
        }
        config = {"KUBECONFIG": stage.kubeconfig(stage.cluster.url), "PYTHONUNBUFFERED": "1"}
        line = f"{self._line.rstrip()} {shlex.join(stage.args)}" if stage.args else self._line
        if self._copied:
            stage = evolve(stage, files={**self._copied, **stage.files})
        env = {**inherited, **stage.env, **self._env, **config}
        namespaces = Namespaces(stage, sandbox=self._has_sandbox)
        start = partial(namespaces.command, ("/bin/sh", "-c", line))
        return Process(namespaces, start, env, stage, self._notes)

    def in_real_time(self) -> "Command":
        """Return a copy of this operator that neither speeds up the clock nor skips idle time."""
        return Command(
            self._line, self._env, skip_idle=False, copies=self._copies, sandbox=self._has_sandbox
        )

    def lines_missed(self) -> str:
        """Return "": line coverage is left to the tools of the operator's own language."""
        return ""


def read_copies(copies: Mapping[str, str | Path]) -> dict[str, bytes]:
    """Read the files and directories to copy; return the contents by each file's target path."""
    files = {}
    for target, source in copies.items():
        if not os.path.exists(source):
            raise ValueError(f"{source} cannot be copied to {target}: it does not exist")
        if os.path.isfile(source):
            files[target] = Path(source).read_bytes()
            continue
        with TemporaryDirectory() as scratch:
            copy_sources(Path(source).absolute(), Path(scratch), without=Path(scratch))
            for path in sorted(filter(Path.is_file, Path(scratch).rglob("*"))):
                files[str(target / path.relative_to(scratch))] = path.read_bytes()
    return files


class Process:
    """The process group of one operator instance.

    ``command`` is called for the command line once the Linux namespaces are prepared.
    """

    def __init__(
        self,
        namespaces: Namespaces,
        command: Callable[[], Sequence[str]],
        env: Mapping[str, str],
        stage: Stage,
        notes: list[str],
    ) -> None:
        self._namespaces, self._command = namespaces, command
        self._env = env
        self._shares_counters = stage.real_network is not None
        self._output = stage.output
        self._note = stage.note
        self._remark = stage.remark
        self._notes = notes
        self._refused = stage.refused
        self._last_look = -math.inf, 0.0
        self._exit_code = 0
        self._tail = b""

    async def run(self) -> str:
        """Run the process and describe its exit. Raises ValueError if it cannot be executed."""
        with self._namespaces.prepared(), closing(GroupWatch()) as watch:
            env = {**self._env, **self._namespaces.environment()}
            self._group = ProcessGroup(behind_shell(self._command(), Path.cwd(), env))
            watch.admit(self._group, self._on_output, self._on_exit)
            try:
                async with anyio.create_task_group() as tasks:
                    self._scope = tasks.cancel_scope
                    tasks.start_soon(self._namespaces.serve)
                    tasks.start_soon(
                        watch_refusals, self._group.pid, self._refused, self._shares_counters
                    )
                    await watch.run()
            finally:
                self._note_skipping()
        if self._exit_code in (126, 127):  # The shell's codes for not executable and not found.
            raise ValueError(f"the operator cannot be run: {self._last_line}")
        return f"exit code {self._exit_code}: {self._last_line}".rstrip(": ")

    def _note_skipping(self) -> None:
        status = skipping_status()
        skipped = ["idle time was skipped"] if status.jumps else []
        for text in (*skipped, *status.notes):
            self._remark(MachineNote(text))
        for text in self._notes:
            self._note(text)

    def _on_output(self, stream: str, data: bytes) -> None:
        self._output.write(data)
        self._tail = (self._tail + data)[-8192:]

    @property
    def _last_line(self) -> str:
        text = _STACK_FRAME.sub("", self._tail.decode(errors="replace"))
        return truncated(text.strip().rpartition("\n")[2].replace("\t", " "), 300)

    def _on_exit(self, code: int) -> None:
        self._exit_code = code
        self._scope.cancel()

    def kill(self) -> None:
        """Kill the process group at once."""
        self._group.signal(signal.SIGKILL)

    def busy(self) -> bool:
        """Return True if any of the operator's processes is running or waiting for a CPU."""
        # The jump that has woken us may have woken the operator too, and may do so every time.
        (began_s, before_s), skipped_s = self._last_look, skipping_status().skipped_s
        self._last_look = anyio.current_time(), skipped_s
        if skipped_s - before_s > _IDLE_SHARE * (anyio.current_time() - began_s):
            return False
        # An image's init, such as tini, gives its child a process group of its own.
        return any(map(_is_runnable, {*group_members(self._group.pid), *family(self._group.pid)}))


def _is_runnable(pid: int) -> bool:
    try:
        for thread in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{thread}/stat", "rb", buffering=0) as stat:
                # It is running, or awaits a disk or the tracer.
                if stat.read(128).rpartition(b") ")[2][:1] in b"RDt":
                    return True
    except OSError:
        # It has just exited, which wakes the process that waited for it.
        return True
    return False
