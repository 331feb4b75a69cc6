"""An unmodified Python operator on virtual time."""

import os
import random
import sys
import warnings
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from functools import partial
from pathlib import Path
from typing import Any

from anyio.abc import ByteStream
from attrs import evolve

from kube_actors.actor import Clock
from kube_actors.apiserver.http import AsgiApp, serve_connection
from kube_actors.host import has_posix_processes
from kube_actors.node.runtimes import process
from kube_actors.operators.runners.command import Command, read_copies
from kube_actors.operators.runners.function import FunctionInstance, Main
from kube_actors.operators.runners.network import API_HOST, HOSTNAME, OperatorNetwork
from kube_actors.operators.runners.protocol import (
    Operator,
    OperatorInstance,
    Stage,
    environment_without,
    given_arguments,
)
from kube_actors.operators.runners.sandbox import require_sandbox, shared_directory
from kube_actors.serialization import checked
from kube_actors.simulation import determinism
from kube_actors.simulation.files import HostView
from kube_actors.simulation.in_process import epoch_of, host_guests
from kube_actors.simulation.processes import (
    GuestProcess,
    Hooks,
    Invocation,
    Unsupported,
    parse_invocation,
)

_KUBECONFIG = "/var/run/kube-actors/kubeconfig"
"""The same path in every run: clients read $KUBECONFIG when they are imported."""
_TUNNEL_SCRIPT = Path(__file__).with_stem("tunnel_init")
_NOT_INHERITED = ("KUBERNETES_", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "PYTEST_CURRENT_TEST")
_POD_ENV = {
    "HOSTNAME": HOSTNAME,
    "KUBECONFIG": _KUBECONFIG,
    "KUBERNETES_SERVICE_HOST": API_HOST,
    "KUBERNETES_SERVICE_PORT": "443",
    "KUBERNETES_SERVICE_PORT_HTTPS": "443",
    "KUBERNETES_PORT": f"tcp://{API_HOST}:443",
}


@checked
class Program:
    """A Python operator that runs on virtual time, so that the seed decides the whole run.

    The operator finds the cluster through $KUBECONFIG or in-cluster configuration, and reaches no
    real host. A file or module that only registers kopf handlers runs as under ``kopf run -A
    --standalone``.

    Args:
        source: A file, or a command line (a string or a list) of the form
            ``[PYTHON] (FILE | -m MODULE | CONSOLE_SCRIPT) [ARGUMENT…]``; it runs in a process of
            its own. An async function runs in this process, without threads or blocking sockets.
        env: Environment variables, added to those of this process.
        args: More command-line arguments.
        interpreter: The operator's Python, or its virtual environment. The default is a console
            script's own interpreter, or else the current Python.
        files: Contents that the operator finds at these absolute paths.
        workdir: The operator's working directory; by default the current directory.
        copies: Files or directories of which the operator finds a copy at these absolute paths.
        sandbox: Gives the operator its own processes, and a throwaway layer over this machine's
            files, which its runs share.

    Raises:
        ValueError: The program does not exist or cannot run on this platform.
    """

    quiet_s, settle_s, linger_s, pace = 2.0, 150.0, 65.0, 1.0
    real_time = False
    _original: "Program"

    def __init__(
        self,
        source: str | Path | Sequence[str | Path] | Main,
        env: Mapping[str, str] | None = None,
        *,
        args: Sequence[str] = (),
        interpreter: str | Path | None = None,
        files: Mapping[str, str | bytes] | None = None,
        workdir: str | Path | None = None,
        copies: Mapping[str, str | Path] | None = None,
        sandbox: bool = False,
    ) -> None:
        self.arguments = given_arguments(Program, locals())
        if not callable(source) and not has_posix_processes():
            raise ValueError(
                "testing a Python file or module needs fork(), which Windows lacks: "
                "use Linux, for example in WSL"
            )
        if callable(source) and (args or interpreter or files):
            raise ValueError(
                "args, interpreter and files apply only if the operator is a file or module, "
                "not a function"
            )
        if callable(source) and (workdir or copies):
            raise ValueError(
                "workdir and copies apply only if the operator is a file or module, not a function"
            )
        files = {**read_copies(copies or {}), **(files or {})}
        if relative := [path for path in files or () if not str(path).startswith("/")]:
            raise ValueError(f"files takes absolute paths, not {relative[0]!r}")
        self._source = source if callable(source) else parse_invocation(source, interpreter, args)
        if workdir and isinstance(self._source, Invocation):
            if not os.path.isdir(workdir):
                raise ValueError(f"the working directory {workdir} does not exist")
            self._source = evolve(self._source, directory=os.path.abspath(workdir))
            if self._source.is_module and self._source.search_path == os.getcwd():
                self._source = evolve(self._source, search_path=self._source.directory)
        self._shared: str | None = None
        if sandbox and not isinstance(self._source, Invocation):
            raise ValueError(
                "sandbox applies only if the operator is a file or module, not a function"
            )
        if sandbox and isinstance(self._source, Invocation):
            require_sandbox()
            self._shared = shared_directory(self)
            prefix = process.sandbox_prefix([self._shared], makes_namespaces=True)
            self._source = evolve(self._source, sandbox=tuple(prefix))
        self._env = dict(env or {})
        if interpreter and os.path.isdir(scripts := os.path.abspath(f"{interpreter}/bin")):
            self._env.setdefault("PATH", os.pathsep.join([scripts, *os.get_exec_path()]))
        self._files = {
            str(path): content.encode() if isinstance(content, str) else content
            for path, content in (files or {}).items()
        }
        self._lines: set[int] = set()
        self._date_s: float | None = None

    @property
    def is_function(self) -> bool:
        """True if the operator is an async function, which runs in this process."""
        return not isinstance(self._source, Invocation)

    def in_real_time(self) -> Command:
        """Return this operator as an ordinary process. Raises ValueError for a function."""
        return _ProgramAsCommand(self, skip_idle=False)

    def drive(self, main: Callable[[], Awaitable[None]], seed: int) -> None:
        """Run ``main`` on virtual time. Raises Nondeterminism if the operator cannot run there."""
        self._epoch_s = epoch_of(seed, self._date_s)
        try:
            host_guests(main, seed, self._date_s)
        except ExceptionGroup as group:
            error: BaseException | None = group.subgroup(Unsupported)
            while isinstance(error, ExceptionGroup):
                error = error.exceptions[0]
            if error is None:
                raise
            raise determinism.Nondeterminism(str(error)) from None

    def cluster_options(self, seed: int) -> dict[str, Any]:
        """Return ``Cluster`` options: no real sockets, and a start time derived from the seed."""
        return {"listen": None, "seed": seed, "clock": Clock(epoch_of(seed, self._date_s))}

    def life(self, stage: Stage) -> OperatorInstance:
        """Return a new instance of the operator."""
        if not isinstance(self._source, Invocation):
            network = _network(stage, random.random(), stage.cluster.app)
            return FunctionInstance(self._source, self._env, stage, network)

        on_line = self._lines.add if _coverage() else None
        hooks = Hooks(stage.output.write, stage.note, on_line, stage.refused)
        invocation = self._source.with_arguments(stage.args)
        inherited = environment_without(_NOT_INHERITED)
        env = {**inherited, **_POD_ENV, **stage.env, **self._env, "KUBECONFIG": _KUBECONFIG}
        files = {**_credentials(stage), **stage.files, **self._files}
        return _ProcessInstance(stage, hooks, invocation, env, files, self._epoch_s)

    def lines_missed(self) -> str:
        """Name the lines of the main file that never ran, if coverage.py is running."""
        if not (self._lines and isinstance(self._source, Invocation) and _coverage()):
            return ""
        # coverage.py warns that it has no data, since the lines ran in another process.
        with warnings.catch_warnings(action="ignore"):
            statements = _coverage().analysis2(self._source.target)[1]
        missed = sys.modules["coverage.results"].format_lines(
            statements, set(statements) - self._lines
        )
        return f"lines of {Path(self._source.target).name} that never ran: {missed or 'none'}"


def at_date(operator: Operator, date_s: float | None) -> Operator:
    """Return a copy of a ``Program`` whose runs start at the Unix time ``date_s``.

    Any other operator is returned unchanged, since only a ``Program`` has its own clock.
    """
    if date_s is None or not isinstance(operator, Program):
        return operator
    dated = copy(operator)
    dated._date_s = date_s
    dated._original = operator  # The directory of its sandbox lasts as long as that does.
    return dated


def runs_directory(operator: object) -> str | None:
    """Return the parent directory for an operator's runs; None means any directory.

    One sandbox serves all runs of a ``Program``, so their directories must lie in the directory
    that is shared with that sandbox.
    """
    return operator._shared if isinstance(operator, Program) else None


def as_command(operator: Operator) -> Operator:
    """Wrap a ``Program`` to run as an ordinary process, as real pods require.

    Any other operator is returned unchanged. Raises ValueError if the program is a function.
    """
    return (
        _ProgramAsCommand(operator, skip_idle=None) if isinstance(operator, Program) else operator
    )


def as_given(operator: Operator) -> Operator:
    """Return the ``Program`` that ``as_command`` wrapped, or any other operator unchanged."""
    return operator.program if isinstance(operator, _ProgramAsCommand) else operator


class _ProgramAsCommand(Command):
    """A ``Program`` in an ordinary process, which has the same files and reaches no real host."""

    def __init__(self, program: Program, *, skip_idle: bool | None) -> None:
        if not isinstance(source := program._source, Invocation):
            raise ValueError("a function cannot run as a process: give a file or a module")
        command = source.operator_command(_TUNNEL_SCRIPT)
        super().__init__(command, program._env, skip_idle=skip_idle, sandbox=bool(source.sandbox))
        self.program, self._files = program, program._files
        self.arguments = program.arguments

    def in_real_time(self) -> Command:
        return self.program.in_real_time()

    def life(self, stage: Stage) -> OperatorInstance:
        if stage.real_network:
            stage.note("with real pods, a Python operator runs as a command, not on virtual time")
        files, env = {**stage.files, **self._files}, {"HOSTNAME": HOSTNAME, **stage.env}
        return super().life(evolve(stage, files=files, env=env, private_network=True))


class _ProcessInstance:
    def __init__(
        self,
        stage: Stage,
        hooks: Hooks,
        invocation: Invocation,
        env: Mapping[str, str],
        contents: Mapping[str, bytes],
        epoch_s: float,
    ) -> None:
        seed = random.random()
        timers = stage.cluster.system.timers
        self._network = _network(stage, seed, self._serve_api)
        self._process = GuestProcess(
            self._network.host,
            hooks,
            seed=str(seed),
            wall_clock=lambda: epoch_s + timers.now(),
            is_operator=True,
        )
        self._run = partial(self._process.run, invocation, env)
        self._stage = stage
        self._files = dict(stage.files)
        self._view = partial(HostView, files=contents, now_s=epoch_s, for_c_code=bool(stage.files))

    async def run(self) -> str:
        directory = self._stage.directory
        with self._stage.ports.served_by(self._network.dial):
            return (await self._run(self._view(directory), directory)).description

    async def _serve_api(self, scope: Any, receive: Any, send: Any) -> None:
        # TLS is skipped, so the account's token stands in for its client certificate.
        if self._process.has_client_certificate and b"authorization" not in dict(scope["headers"]):
            bearer = b"authorization", f"Bearer {self._stage.token}".encode()
            scope = {**scope, "headers": [*scope["headers"], bearer]}
        await self._stage.cluster.app(scope, receive, send)

    def kill(self) -> None:
        self._process.kill()

    def busy(self) -> bool:
        return False

    def suspend(self) -> bool:
        # A replay would not see a volume change at the time when it did.
        return self._process.suspend() and self._stage.files == self._files

    def resume(self, directory: Path) -> bool:
        return self._process.resume(self._view(directory), directory)


def _network(stage: Stage, seed: float, app: AsgiApp) -> OperatorNetwork:
    def serve(stream: ByteStream) -> None:
        # A connection may still arrive after the run's tasks have ended.
        with suppress(RuntimeError):
            stage.tasks.start_soon(serve_connection, app, stream)

    return OperatorNetwork(stage.cluster.system.timers, random.Random(seed), serve, stage.servers)


def _coverage() -> Any:
    return sys.modules["coverage"].Coverage.current() if "coverage" in sys.modules else None


def _credentials(stage: Stage) -> dict[str, bytes]:
    config = Path(stage.kubeconfig(f"https://{API_HOST}")).read_bytes()
    paths = (_KUBECONFIG, *filter(os.path.isfile, [os.path.expanduser("~/.kube/config")]))
    return {**dict.fromkeys(paths, config), **stage.account_files()}
