"""An operator in Python as it ships, inside the simulated world: kopf, or any asyncio program."""

import asyncio
import contextvars
import io
import logging
import os
import sys
import traceback
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest import mock

from anyio.abc import ByteStream

from kube_actors.actor import Clock
from kube_actors.apiserver.http import serve_connection
from kube_actors.operators.runners.protocol import Life, Output, Stage
from kube_actors.simulation.guest import GuestLoop, epoch_of, host_guests
from kube_actors.simulation.harness import describe_exception

_ADDRESS = ("10.0.0.1", 80)
Main = Callable[[], Awaitable[object]]


class Program:
    """A file that ``python`` or ``kopf run -A --standalone`` would run, or an async function.

    The file, and what it imports from its own folder, is read anew for each life; it runs up to its
    ``asyncio.run`` or ``anyio.run``. ``env`` is added to ours, and so is $KUBECONFIG. Raises
    ValueError for what is neither, and without ``kube-actors[operators]``.
    """

    quiet_s, settle_s, linger_s, pace = 2.0, 150.0, 65.0, 1.0

    def __init__(self, source: str | Path | Main, env: Mapping[str, str] | None = None) -> None:
        if find_spec("time_machine") is None:
            raise ValueError("operators on virtual time need the extra kube-actors[operators]")
        if not callable(source) and not os.path.isfile(str(source)):
            raise ValueError(f"an operator is a Python file or an async function, not {source!r}")
        self._source = source if callable(source) else Path(source).resolve()
        self._env = dict(env or {})

    def drive(self, main: Callable[[], Awaitable[None]], seed: int) -> None:
        """Run ``main`` so that the seed decides everything."""

        async def hosting(before_turn: Callable[[], None]) -> None:
            self._before_turn = before_turn
            await main()

        host_guests(hosting, seed)

    def cluster_options(self, seed: int) -> dict[str, Any]:
        """No socket, and nothing of the machine's."""
        return {"listen": None, "seed": seed, "clock": Clock(epoch_of(seed))}

    def life(self, stage: Stage) -> Life:
        """Make an event loop of its own."""
        source = self._source
        main = partial(_run_file, source) if isinstance(source, Path) else source
        return _Guest(main, self._env, stage, self._before_turn)

    def lines_missed(self) -> str:
        """Ask coverage.py, if it runs."""
        counter = "coverage" in sys.modules and sys.modules["coverage"].Coverage.current()
        if not counter or not isinstance(self._source, Path):
            return ""
        missed = counter.analysis2(str(self._source))[-1]
        return f"lines of {self._source.name} that never ran: {missed or 'none'}"


class _Guest:
    def __init__(
        self, main: Main, env: dict[str, str], stage: Stage, before_turn: Callable[[], None]
    ) -> None:
        self._main, self._env, self._stage = main, env, stage
        self._dialled: asyncio.Queue[ByteStream | None] = asyncio.Queue()
        self._loop = GuestLoop(_ADDRESS, self._dialled.put_nowait, before_turn, stage.note)
        self._how = "it has exited"

    async def run(self) -> str:
        config = self._stage.kubeconfig(f"http://{_ADDRESS[0]}")
        # The address exists in the guest's loop only, so no proxy of the machine leads to it.
        env = {"KUBECONFIG": config, "NO_PROXY": _ADDRESS[0], "no_proxy": _ADDRESS[0]}
        with _as_a_process(self._env | env, self._stage.output):
            task = self._loop.create_task(self._live(), context=contextvars.Context())
            task.add_done_callback(lambda _: self._dialled.put_nowait(None))
            try:
                while stream := await self._dialled.get():
                    # What the server has begun goes on when its client is dead.
                    self._stage.tasks.start_soon(serve_connection, self._stage.cluster.app, stream)
            finally:
                self._stage.output.deaf = True
                await self._loop.end()
                self._stage.output.deaf = False
        return self._how

    async def _live(self) -> None:
        try:
            await self._main()
        except (Exception, SystemExit) as error:
            if not self._loop.cut_off:
                self._how = describe_exception(error)
                traceback.print_exc()

    def kill(self) -> None:
        self._loop.cut()
        self._dialled.put_nowait(None)

    def busy(self) -> bool:
        return False


@contextmanager
def _as_a_process(env: Mapping[str, str], output: Output) -> Iterator[None]:
    foreign = ("KUBERNETES_", "HTTP_PROXY", "ALL_PROXY")
    ours = {name: text for name, text in os.environ.items() if not name.upper().startswith(foreign)}
    text = io.TextIOWrapper(output, "utf-8", "replace", write_through=True)
    root = logging.getLogger()
    level, handlers, root.handlers = root.level, root.handlers, []
    try:
        with (
            mock.patch.dict(os.environ, {**ours, **env}, clear=True),
            mock.patch.multiple(
                sys, stdout=text, stderr=text, argv=["operator"], path=list(sys.path)
            ),
        ):
            _tell_clients()
            yield
    finally:
        root.handlers = handlers
        root.setLevel(level)
        _tell_clients()


def _tell_clients() -> None:
    """The official clients look at $KUBECONFIG once, when they are imported."""
    path = os.environ.get("KUBECONFIG", "~/.kube/config")
    for package in ("kubernetes", "kubernetes.aio", "kubernetes_asyncio"):
        for name in sys.modules.keys() & {f"{package}.config", f"{package}.config.kube_config"}:
            vars(sys.modules[name])["KUBE_CONFIG_DEFAULT_LOCATION"] = path


class _Begun(BaseException):
    """The file has come to where it would start an event loop."""


def _begun(main: Any, *args: Any, **_: Any) -> None:
    raise _Begun(main(*args) if callable(main) else main)


async def _run_file(path: Path) -> None:
    imported, ours = set(sys.modules), sys.modules["__main__"]
    sys.path.insert(0, str(path.parent))
    try:
        await _loaded(path)
    finally:
        sys.modules["__main__"] = ours
        for name in sys.modules.keys() - imported:
            own = path.parent / name.partition(".")[0]
            if str(vars(sys.modules[name]).get("__file__")).startswith(str(own)):
                del sys.modules[name]


def _loaded(path: Path) -> Any:
    module = sys.modules["__main__"] = ModuleType("__main__")
    module.__file__ = str(path)
    if kopf := sys.modules.get("kopf"):
        kopf.set_default_registry(type(kopf.get_default_registry())())
    try:
        with (
            mock.patch("asyncio.run", _begun),
            mock.patch("anyio.run", _begun),
            mock.patch("asyncio.BaseEventLoop.run_until_complete", staticmethod(_begun)),
        ):
            exec(compile(path.read_bytes(), path, "exec"), vars(module))
    except _Begun as begun:
        return begun.args[0]
    kopf = sys.modules.get("kopf")
    if kopf is None:
        raise SystemExit(f"{path.name} has no handlers of kopf and does not call asyncio.run")
    logging.basicConfig(level=logging.INFO)
    return kopf.operator(clusterwide=True, standalone=True, identity="operator")
