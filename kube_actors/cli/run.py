"""``kube-actors run``: run a command against a cluster that lasts as long as the command."""

import atexit
import gc
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, ExitStack, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import anyio
import click

from kube_actors.actor.loop import run_in_thread
from kube_actors.cli.cluster_options import ClusterOptions, run_reporting_errors
from kube_actors.cli.errors import as_failure, as_usage_error
from kube_actors.cli.output import echo
from kube_actors.cli.signals import receive_signals
from kube_actors.cli.store_verdict import judging_store, wait_for_store
from kube_actors.cluster import (
    Cluster,
    InvalidConfig,
    check_kubeconfig,
    has_one_cluster,
    in_kubeconfig,
)
from kube_actors.cluster.kind_replacement import (
    Hiding,
    command_environment,
    describe_cluster,
    hide_credentials,
    prepare_for_tests,
    require_hiding,
    temporary_kubeconfig,
    write_launcher,
    write_temporary_kubeconfig,
)
from kube_actors.host import (
    FORWARDED,
    Child,
    as_real_user,
    exit_code,
    init_command,
    is_skipping,
    runs_processes,
    skipped_time,
    skipping_status,
    start_outside,
)
from kube_actors.net.namespaces import ClusterNetwork

if TYPE_CHECKING:
    from kube_actors.cluster.stand_ins import Envtest, Kind


def run_command(
    *, command: Sequence[str], backend: str, skip_idle: bool, **options: Any
) -> NoReturn:
    """Run the command in a new cluster, and exit with its exit code; 1 if the store is broken."""
    is_provided = command[0] == "kube-actors" or command[0] == options["tool"] == "kind"
    if shutil.which(command[0]) is None and not is_provided:
        exists = bool(os.path.dirname(command[0])) and os.path.exists(command[0])
        problem = "is not executable" if exists else "was not found: check its name and $PATH"
        echo(f"error: the command {command[0]!r} {problem}", err=True)
        sys.exit(126 if exists else 127)
    with as_usage_error(InvalidConfig):
        require_hiding()
    run = _Run(command, ClusterOptions(options))
    # Collections find next to nothing during the start, and are of no use at the exit.
    atexit.register(gc.freeze)
    gc.disable()
    try:
        with _skipping() if skip_idle else nullcontext():
            hint = "set $TMPDIR to another directory" if options["tool"] else ""
            run_reporting_errors(run.main, backend, hint)
    finally:
        gc.enable()
    sys.exit(run.exit_code)


def _say(text: str) -> None:
    echo(f"kube-actors: {text}", err=True)


@contextmanager
def _skipping() -> Iterator[None]:
    with skipped_time(_say):
        yield
        for line in skipping_status().summary if is_skipping() else ():
            _say(line)


class _Run:
    """One command and its cluster. Signals cancel the start, and afterwards go to the command."""

    def __init__(self, command: Sequence[str], options: ClusterOptions) -> None:
        self._command, self._options = command, options
        self._forward: Callable[[int], object] | None = None
        self._hiding = Hiding()
        self._tool: Envtest | Kind | None = None
        if options["tool"]:
            from kube_actors.cli.stand_ins import tool_of

            self._tool = tool_of(options)
        self.exit_code = 1

    async def main(self) -> None:
        # Under nohup the command must inherit that a signal is ignored.
        numbers = [number for number in FORWARDED if signal.getsignal(number) != signal.SIG_IGN]
        with ExitStack() as stack:
            signals = stack.enter_context(receive_signals(numbers))
            kubeconfig = stack.enter_context(temporary_kubeconfig())
            self._hiding = hide_credentials(stack, kubeconfig, keeps_files=True)
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._handle_signals, signals, tasks.cancel_scope)
                if self._tool:
                    await self._run_with_stand_ins(self._tool, kubeconfig)
                else:
                    with judging_store(cluster := self._options.cluster()):
                        await self._run_in_cluster(cluster, kubeconfig)
                tasks.cancel_scope.cancel()

    async def _handle_signals(self, signals: AsyncIterator[int], start: anyio.CancelScope) -> None:
        async for number in signals:
            if self._forward is None:
                self.exit_code = exit_code(-number)
                start.cancel()
            else:
                with suppress(OSError):  # The command has just exited.
                    self._forward(number)

    async def _run_with_stand_ins(self, tool: "Envtest | Kind", kubeconfig: Path) -> None:
        from kube_actors.cluster.stand_ins import serving

        async with serving(tool, kubeconfig, _say, self._hiding) as environment:
            await self._execute(environment, None, kubeconfig.parent)
        if tool.unused:
            _say(f"not tested: {tool.unused}")
            self.exit_code = self.exit_code or 2

    async def _run_in_cluster(self, cluster: Cluster, kubeconfig: Path) -> None:
        options = self._options
        if named := options["kubeconfig"]:
            check_kubeconfig(named)
        async with cluster, AsyncExitStack() as stack:
            write_temporary_kubeconfig(kubeconfig, cluster.kubeconfig)
            if named:
                stack.enter_context(in_kubeconfig(named, cluster.kubeconfig, switch_back=True))
            lines = await options.serve_extras(cluster, (named or kubeconfig).parent, stack)
            notes = [*cluster.disk_errors, *filter(None, [cluster.wiring.address_note])]
            for line in (describe_cluster(cluster), *notes, *lines):
                echo(f"kube-actors: {line}", err=True)
            await prepare_for_tests(cluster)
            await options.apply_manifests(cluster, partial(echo, err=True))
            visible = named if named and not self._hiding.hides(named) else None
            environment = _environment(cluster, visible, kubeconfig)
            written = _content(kubeconfig)
            network = cluster.wiring.fabric if options["pod_access"] else None
            await self._execute(environment, network, kubeconfig.parent)
            if named and _content(kubeconfig) != written:
                advice = ". To change that file, pass it to kubectl with --kubeconfig"
                _say(
                    "the command changed a temporary kubeconfig; those changes are not in "
                    f"{named}{advice if visible else ''}"
                )
            forward, self._forward = self._forward, None  # A signal ends the wait.
            await wait_for_store(cluster)
            self._forward = forward

    async def _execute(
        self, environment: dict[str, str], network: ClusterNetwork | None, scratch: Path
    ) -> None:
        await anyio.lowlevel.checkpoint()
        with ExitStack() as stack:
            with as_failure(OSError, prefix=f"cannot run {self._command[0]!r}: "):
                if os.name == "posix":
                    paths = write_launcher(scratch / "launcher"), *os.get_exec_path(environment)
                    environment = environment | {"PATH": os.pathsep.join(map(str, paths))}
                if runs_processes():
                    process = self._start_below_init(environment, network, stack)
                else:
                    process = self._start_directly(environment, stack)
            gc.freeze()
            gc.enable()
            returncode = await run_in_thread(process.wait, abandon_on_cancel=True)
            self.exit_code, self._forward = exit_code(returncode), lambda number: None

    def _start_below_init(
        self, environment: dict[str, str], network: ClusterNetwork | None, stack: ExitStack
    ) -> Child:
        signals, writer = os.pipe()
        holder = network.open_channel().detach() if network else None
        own = [signals] if holder is None else [signals, holder]
        argv = init_command(self._command, signals, holder, network.routes if network else {})
        inherited = [*own, *_inheritable_descriptors()]
        prefix = self._hiding.prefix
        process: Child
        if is_skipping():  # The tracer cannot follow it out of a user namespace.
            argv = [*prefix, *as_real_user(argv)]
            process = subprocess.Popen(argv, env=environment, pass_fds=inherited)
        else:
            process = start_outside([*prefix, *argv], environment, pass_fds=inherited)
        stack.enter_context(process)
        stack.callback(os.close, writer)  # Kills a command that still runs.
        for descriptor in own:
            os.close(descriptor)
        self._forward = lambda number: os.write(writer, bytes([number]))
        return process

    def _start_directly(self, environment: dict[str, str], stack: ExitStack) -> Child:
        argv = [shutil.which(self._command[0]) or self._command[0], *self._command[1:]]
        process = stack.enter_context(subprocess.Popen(argv, env=environment))
        stack.callback(process.kill)
        gets_ctrl_c = os.name == "nt" or os.isatty(0)

        def forward(number: int) -> None:
            if number != signal.SIGINT or not gets_ctrl_c:
                process.send_signal(number)

        self._forward = forward
        return process


def _environment(cluster: Cluster, named: Path | None, temporary: Path) -> dict[str, str]:
    """Return an environment that leads to the cluster, through the named kubeconfig if it can."""
    with suppress(ValueError, OSError):
        # In a shared file, anybody may switch the context while the command runs.
        if named and has_one_cluster(named):
            return command_environment(named, cluster.kubeconfig)
    try:
        return command_environment(temporary, cluster.kubeconfig)
    except ValueError as error:
        advice = "set $TMPDIR to another directory"
        raise click.ClickException(f"the command was not started: {error}; {advice}") from None


def _content(path: Path) -> bytes:
    with suppress(OSError):
        return path.read_bytes()
    return b""


def _inheritable_descriptors() -> list[int]:
    """Return the descriptors that the shell gave this process, such as that of ``<(…)``."""
    found = []
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        with suppress(OSError):
            if descriptor > 2 and os.get_inheritable(descriptor):
                found.append(descriptor)
    return found
