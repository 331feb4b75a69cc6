"""A run in real time in which another program is the operator's user."""

import os
import subprocess
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from copy import copy
from pathlib import Path

from attrs import evolve

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import StatusError
from kube_actors.apiserver import Request, decode_body
from kube_actors.apiserver.objects import PREFIX, decode_value, prefix_end, split_key
from kube_actors.cluster.kind_replacement import temporary_kubeconfig
from kube_actors.faults import EVENTS, Traced
from kube_actors.host import exit_code, init_command
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record import INVARIANTS, NOISE, Key, Timing
from kube_actors.operators.run import OperatorRun
from kube_actors.operators.scenario_recorder.credentials import confine_to
from kube_actors.operators.scenario_recorder.transcript import Call, Transcript
from kube_actors.operators.search import Expectations
from kube_actors.store.messages import Watch

_LINGER_S = 2.0
"""This run learns no timing, so a person need not wait for late writes."""


class ClientRun(OperatorRun):
    """Starts the operator, takes the test's steps, and then records ``command`` in ``transcript``.

    ``exit_code`` is None until the command has ended by itself.
    """

    def __init__(
        self, test: OperatorTest, command: Sequence[str], started: Callable[[Path], None]
    ) -> None:
        test = copy(test)
        test.operator = test.operator.in_real_time()
        test.quiet_s, test.settle_s = test.operator.quiet_s, test.operator.settle_s
        test.without = frozenset(INVARIANTS) - {"alive"}
        super().__init__(
            test, 1, (), Expectations.of(test), Timing(test.settle_s, linger_s=_LINGER_S)
        )
        self._command = command
        self._started = started
        account = (test.account or "default/operator").replace("/", ":")
        self._operator_user = f"system:serviceaccount:{account}"
        self.transcript = Transcript()
        self.exit_code: int | None = None

    async def disturb(self) -> None:
        """Run the command once the operator is ready for it."""
        self.tasks.start_soon(self._follow_store)
        await super().disturb()
        # A crash loop must not end a person's shell. The search will report it.
        self._test.without = frozenset(INVARIANTS)
        self.transcript.began = self._observer.revision
        self.cluster.app.faults.listeners.append(self._on_event)
        self.cluster.app.faults.request_listeners.append(self._on_request)
        with temporary_kubeconfig() as kubeconfig:
            self._started(self.cluster.write_kubeconfig(kubeconfig))
            self.exit_code = await _run_client(self._command, kubeconfig)

    async def recover(self) -> None:
        """Let the last changes arrive."""
        await self._waiter.quiescence()

    async def _follow_store(self) -> None:
        async with self.cluster.store.watch(Watch(PREFIX, prefix_end(PREFIX), 2)) as batches:
            async for batch in batches:
                for kv in (event.kv for event in batch.events):
                    if (parts := split_key(kv.key)) and Key(*parts).resource not in NOISE:
                        version = kv.mod_revision, decode_value(kv.value, 0) if kv.value else None
                        self.transcript.versions.setdefault(Key(*parts), []).append(version)

    def _on_event(self, line: Traced) -> None:
        if line.event in EVENTS and line.user != self._operator_user:
            self.transcript.calls.append(Call(line, line.version))

    def _on_request(self, line: Traced, request: Request, revision: int) -> None:
        if line.user == self._operator_user or request.query.has("dryRun"):
            return
        if "apply-patch" in request.content_type:
            request = evolve(request, content_type="application/yaml")
        body = None
        with suppress(StatusError):  # Other patches are known by their effect.
            body = decode_body(request).value if request.body else None
        body = body if isinstance(body, dict) else None
        if not (line.verb.startswith("delete") and body and body.get("dryRun")):
            labels = request.query.get("labelSelector")
            self.transcript.calls.append(Call(line, revision, body, labels))


async def _run_client(command: Sequence[str], kubeconfig: Path) -> int:
    """Run a command on our terminal, with its output on stderr. Nothing of it outlives the call."""
    with ExitStack() as stack:
        prefix, env = await run_in_thread(confine_to, kubeconfig, stack)
        process = _start([*prefix, *command], env, stack)
        return exit_code(await run_in_thread(process.wait, abandon_on_cancel=True))


def _start(
    command: Sequence[str], env: dict[str, str], stack: ExitStack
) -> "subprocess.Popen[bytes]":
    signals, writer = os.pipe()
    stack.callback(os.close, signals)
    try:
        argv = init_command(command, signals, None, {})
        return stack.enter_context(subprocess.Popen(argv, env=env, pass_fds=[signals], stdout=2))
    finally:
        stack.callback(os.close, writer)  # Kills a command that still runs.
