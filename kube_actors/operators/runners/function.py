"""An async function as the operator: it runs in this process, in an event loop of its own."""

import asyncio
import io
import logging
import os
import sys
import traceback
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any
from unittest import mock

from kube_actors.campaign import describe_exception
from kube_actors.operators.runners.network import API_HOST, OperatorNetwork
from kube_actors.operators.runners.protocol import Output, Stage, environment_without
from kube_actors.simulation.in_process import GuestLoop

Main = Callable[[], Awaitable[object]]


class _Loop(GuestLoop):
    """An event loop that records the operator's failed DNS lookups and connections."""

    def __init__(self, network: OperatorNetwork, stage: Stage) -> None:
        super().__init__(network.host, stage.note)
        self._refused = stage.refused

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        try:
            return await super().getaddrinfo(host, port, **options)
        except OSError:
            self._refused(host.decode() if isinstance(host, bytes) else str(host))
            raise

    async def sock_connect(self, sock: Any, address: Any) -> None:
        try:
            await super().sock_connect(sock, address)
        except OSError:
            if not self.cut_off:
                self._refused(f"{address[0]}:{address[1]}")
            raise


def is_in_operator() -> bool:
    """Check whether the caller runs in the event loop of an operator that is a function."""
    try:
        return isinstance(asyncio.get_running_loop(), _Loop)
    except RuntimeError:
        return False


class FunctionInstance:
    """One instance of an operator that is the async function ``main``.

    The function can neither make blocking calls nor listen on a port.
    """

    def __init__(
        self, main: Main, env: dict[str, str], stage: Stage, network: OperatorNetwork
    ) -> None:
        self._main = main
        self._env = env
        self._stage = stage
        self._ended = asyncio.Event()
        self._loop = _Loop(network, stage)
        self._exit_reason = "it has exited"

    async def run(self) -> str:
        """Run the operator's function, and return a description of how it ended."""
        config = self._stage.kubeconfig(f"http://{API_HOST}")
        # The address exists in the simulation only, so no proxy of the machine leads to it.
        env = {"KUBECONFIG": config, "NO_PROXY": API_HOST, "no_proxy": API_HOST}
        with _as_a_process({**self._env, **self._stage.env, **env}, self._stage.output):
            task = self._loop.start(self._run_main())
            task.add_done_callback(lambda _: self._ended.set())
            try:
                await self._ended.wait()
            finally:
                self._stage.output.muted = True
                await self._loop.end()
                self._stage.output.muted = False
        return self._exit_reason

    async def _run_main(self) -> None:
        try:
            await self._main()
        except (Exception, SystemExit) as error:
            if not self._loop.cut_off:
                self._exit_reason = describe_exception(error)
                traceback.print_exc()

    def kill(self) -> None:
        """Cut the operator's connections and end its event loop."""
        self._loop.cut()
        self._ended.set()

    def busy(self) -> bool:
        """Return False: on virtual time, the operator's computations take no time."""
        return False


@contextmanager
def _as_a_process(env: Mapping[str, str], output: Output) -> Iterator[None]:
    """Give the operator its own environment, standard streams and logging inside the block."""
    inherited = environment_without(("KUBERNETES_", "HTTP_PROXY", "ALL_PROXY"))
    text = io.TextIOWrapper(output, "utf-8", "replace", write_through=True)
    root = logging.getLogger()
    level = root.level
    handlers = root.handlers
    root.handlers = []
    try:
        with (
            mock.patch.dict(os.environ, {**inherited, **env}, clear=True),
            mock.patch.multiple(
                sys, stdout=text, stderr=text, argv=["operator"], path=list(sys.path)
            ),
        ):
            _update_client_defaults()
            yield
    finally:
        root.handlers = handlers
        root.setLevel(level)
        _update_client_defaults()


def _update_client_defaults() -> None:
    """Update the official clients' default kubeconfig path, which they read only at import."""
    path = os.environ.get("KUBECONFIG", "~/.kube/config")
    for package in ("kubernetes", "kubernetes.aio", "kubernetes_asyncio"):
        for name in sys.modules.keys() & {f"{package}.config", f"{package}.config.kube_config"}:
            vars(sys.modules[name])["KUBE_CONFIG_DEFAULT_LOCATION"] = path
