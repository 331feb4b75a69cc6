"""A real-time run in which an external client, such as an e2e test, acts as the operator's user."""

import os
import subprocess
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from copy import copy
from functools import partial
from pathlib import Path
from typing import Any

from anyio.abc import SocketAttribute
from attrs import evolve

from kube_actors.actor.loop import run_in_thread
from kube_actors.actor.tcp import listen_tcp
from kube_actors.api import Object, StatusError
from kube_actors.api.manifest import dump_yaml
from kube_actors.apiserver import Request, decode_body
from kube_actors.apiserver.auth import kubeconfig, server_context
from kube_actors.apiserver.http import serve
from kube_actors.apiserver.objects import PREFIX, decode_value, prefix_end, split_key
from kube_actors.cluster.kind_replacement import (
    client_environment,
    hide_credentials,
    temporary_kubeconfig,
)
from kube_actors.faults import EVENTS, Traced
from kube_actors.host import exit_code, init_command
from kube_actors.operators.judge import Expectations, JudgedRecord
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.record import INVARIANTS, NOISE, Timing
from kube_actors.operators.run.operator_run import OperatorRun, Workload
from kube_actors.operators.scenario_recorder.adoption import Adoption
from kube_actors.operators.scenario_recorder.transcript import Call, Transcript
from kube_actors.serialization import ANY_FILE, write_output
from kube_actors.store.messages import Watch

_LOOPBACK = "127.0.0.1"
_LINGER_S = 2.0
"""The wait for late writes. It is short, since a person is waiting and no timing is measured."""


class ClientRun(Workload):
    """Starts the operator, takes the test's steps, and then records ``command`` in ``transcript``.

    ``exit_code`` is None until the command has ended by itself.
    """

    def __init__(
        self, test: OperatorTest, command: Sequence[str], started: Callable[[Path], None]
    ) -> None:
        test = copy(test)
        test.operator = test.operator.in_real_time()
        test.quiet_s = test.arguments.get("quiet_s", test.operator.quiet_s)
        test.settle_s = max(
            test.arguments.get("settle_s", 0), test.operator.settle_s, 2 * test.quiet_s
        )
        test.without = frozenset(INVARIANTS) - {"alive"}
        timing = Timing(test.settle_s, linger_s=_LINGER_S)
        self._run = OperatorRun(test, 1, (), Expectations.of(test), timing, workload=self)
        self._command = command
        self._started = started
        account = (test.account or "default/operator").replace("/", ":")
        self._operator_user = f"system:serviceaccount:{account}"
        self.transcript = Transcript()
        self.exit_code: int | None = None

    def execute(self) -> JudgedRecord:
        """Perform the run, and return its record with any violations filled in."""
        return Expectations.of(self._run.test).judge(self._run.execute())

    async def disturb(self) -> None:
        """Run the client command that is being recorded, once the operator is ready."""
        self._run.tasks.start_soon(self._follow_store)
        await self._run.take_steps()
        # A crash loop must not end a person's shell. The search will report it.
        self._run.test.without = frozenset(INVARIANTS)
        self._run.judge = Expectations.of(self._run.test)
        self.transcript.began = self._run.observer.revision
        self.transcript.date_s = self._run.cluster.system.clock.now() // 1
        faults = self._run.cluster.app.faults
        faults.listeners.append(self._on_event)
        faults.request_listeners.append(self._on_request)
        config = await self._serve_client()
        with temporary_kubeconfig() as path:
            self._started(write_output(path, dump_yaml(config), ANY_FILE, private=True))
            try:
                self.exit_code = await _run_client(self._command, path)
            finally:
                self.transcript.ended_s = faults.elapsed_s()

    async def _serve_client(self) -> dict[str, Any]:
        """Serve the API on a port for the client alone, and return its kubeconfig."""
        keys = self._run.cluster.keys
        authority = keys.authority.certificate_pem
        deployment = self._run.test.deployment
        own = deployment.objects if deployment else ()
        trusted = {(obj["kind"], obj["metadata"].get("name")) for obj in own if _holds_trust(obj)}
        installed = {
            key: (obj["kind"], key.name) in trusted
            for key, obj in self._run.observer.objects.items()
            if key in self._run.observer.supplied
        }
        app = Adoption(self._run.cluster.app, installed)
        listener = await listen_tcp(_LOOPBACK)

        async def serve_client() -> None:
            async with listener:
                await serve(app, listener, tls=server_context(keys.server, authority))

        self._run.tasks.start_soon(serve_client)
        url = f"https://{_LOOPBACK}:{listener.extra(SocketAttribute.local_port)}"
        return kubeconfig(url, authority, client=keys.admin)

    async def recover(self) -> None:
        """Wait until the operator is quiet, so that its last changes are recorded."""
        await self._run.waiter.quiescence()

    async def _follow_store(self) -> None:
        async with self._run.cluster.store.watch(Watch(PREFIX, prefix_end(PREFIX), 2)) as batches:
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


def _holds_trust(obj: Object) -> bool:
    """Check whether an object is a TLS Secret or a webhook configuration.

    These hold the test's certificates, which the operator's webhooks need.
    """
    is_certificate = obj["kind"] == "Secret" and "tls.key" in (obj.get("data") or ())
    return is_certificate or str(obj["kind"]).endswith("WebhookConfiguration")


async def _run_client(command: Sequence[str], config: Path) -> int:
    """Run the client command on our terminal, with its output on stderr; return its exit code.

    Any processes that the command leaves behind are ended.
    """
    with ExitStack() as stack:
        hiding = await run_in_thread(partial(hide_credentials, stack, config, keeps_files=True))
        merged = {**os.environ, **client_environment(config)}
        env = {name: value for name, value in merged.items() if value is not None}
        process = _start([*hiding.prefix, *command], env, stack)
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
