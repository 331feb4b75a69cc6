"""Carries out a container's probes and lifecycle hooks: HTTP, TCP, gRPC, exec and sleep.

Messages are the kubelet's (``pkg/kubelet/prober`` and ``pkg/kubelet/lifecycle``).

A probe has one of four results:

- Success: exit code 0, HTTP status 200-299, an open port, or gRPC ``SERVING``.
- Warning: HTTP status 300-399. It counts as a success, with the event ``ProbeWarning``.
- Failure: another exit code or status, no connection, or a timeout.
- Error: the program or the named port does not exist, or the body breaks off or stalls within its
  first 10 kB. The probe is tried three times and then discarded, so it neither restarts the
  container nor changes its readiness.

``$(NAME)`` in an exec probe is replaced by the literal ``value`` in the container's ``env``. A
variable with ``valueFrom`` expands to nothing, and a variable from ``envFrom`` is left as written.
HTTP probes follow up to nine redirects on the same host. Liveness and readiness probes wait for the
startup probe, and in a terminating pod only readiness probes run.

A hook runs once, and its command is not expanded. An ``httpGet`` hook accepts any status; if an
HTTPS hook meets a plain HTTP server, it is repeated over HTTP without ``Authorization``. A
container whose ``postStart`` hook fails is stopped. The event says only ``PostStartHook failed``;
the cause is in the waiting state ``PostStartHookError``, which is visible for one second before the
container restarts.
"""

from contextlib import suppress
from functools import partial
from typing import Any

import anyio
import orjson

from kube_actors.node.backoff import format_duration
from kube_actors.node.env import expand_all
from kube_actors.node.probes.connections import (
    Connect,
    ProbeErrored,
    ProbeFailed,
    http_hook,
    http_probe,
    tcp_probe,
)
from kube_actors.node.probes.requests import request_for
from kube_actors.node.runtimes import ContainerRuntime, RunsPrograms

ATTEMPTS_MAX = 3


async def run_probe(
    probe: dict[str, Any],
    container: dict[str, Any],
    container_id: str,
    pod_ip: str,
    runtime: ContainerRuntime,
    timeout_s: float,
) -> str:
    """Run a probe against a container.

    A probe that could not be executed is tried up to three times in all. One that finds the
    container unhealthy is not repeated.

    Returns:
        A warning if the probe succeeded with one, else "".

    Raises:
        ProbeFailed: The container is unhealthy.
        ProbeErrored: The probe could not be executed in any attempt.
    """
    for _ in range(ATTEMPTS_MAX - 1):
        with suppress(ProbeErrored):
            return await _run_handler(probe, container, container_id, pod_ip, runtime, timeout_s)
    return await _run_handler(probe, container, container_id, pod_ip, runtime, timeout_s)


async def _run_handler(
    probe: dict[str, Any],
    container: dict[str, Any],
    container_id: str,
    pod_ip: str,
    runtime: ContainerRuntime,
    timeout_s: float,
) -> str:
    connect = None if "exec" in probe else _simulated(runtime, container_id)
    if (action := probe.get("httpGet")) is not None:
        request = request_for(action, *_address(action, container, pod_ip), "probe")
        return await http_probe(request, timeout_s, connect)
    if (action := probe.get("tcpSocket")) is not None:
        await tcp_probe(*_address(action, container, pod_ip), timeout_s, connect)
    elif connect and (action := probe.get("grpc")) is not None:
        await tcp_probe(pod_ip, action["port"], timeout_s, connect)
    elif (action := probe.get("grpc")) is not None:
        await _grpc(action, pod_ip, timeout_s)
    elif (action := probe.get("exec")) is not None:
        # Only literal values count: a variable with valueFrom expands to nothing.
        literal = {each["name"]: each.get("value", "") for each in container.get("env") or ()}
        argv = expand_all(action.get("command") or (), literal)
        result = await runtime.exec(container_id, argv, timeout_s)
        if result.timed_out:
            command, limit = _quoted(" ".join(argv)), format_duration(timeout_s)
            raise ProbeFailed(f"command timed out: {command} timed out after {limit}")
        if result.errored:
            raise ProbeErrored(result.output)
        if result.exit_code != 0:
            raise ProbeFailed(result.output)
    else:
        raise ProbeErrored(f"missing probe handler for {container['name']}")
    return ""


async def run_hook(
    hook: dict[str, Any],
    container: dict[str, Any],
    container_id: str,
    pod_ip: str,
    runtime: ContainerRuntime,
    timeout_s: float,
) -> str:
    """Run a ``postStart`` or ``preStop`` hook once. Its command is not expanded.

    Returns:
        A warning if an HTTPS hook fell back to HTTP, else "".

    Raises:
        ProbeFailed: The hook failed or could not be carried out.
    """
    if (action := hook.get("httpGet")) is not None:
        try:
            request = request_for(action, *_address(action, container, pod_ip), "lifecycle")
        except ProbeErrored as error:
            raise ProbeFailed(str(error)) from None
        return await http_hook(request, timeout_s, _simulated(runtime, container_id))
    if (action := hook.get("exec")) is not None:
        argv = action.get("command") or ()
        result = await runtime.exec(container_id, argv, timeout_s)
        if result.errored:
            raise ProbeFailed(result.output)
        if result.exit_code != 0:
            command = " ".join(argv)
            raise ProbeFailed(
                f"command '{command}' exited with {result.exit_code}: {result.output}"
            )
    elif (action := hook.get("sleep")) is not None:
        await anyio.sleep(float(action.get("seconds") or 0))
    else:
        # The API accepts tcpSocket in a hook, and no kubelet runs it.
        raise ProbeFailed("invalid handler: a hook is one of exec, httpGet and sleep")
    return ""


def _simulated(runtime: ContainerRuntime, container_id: str) -> Connect:
    if not runtime.uses_files and isinstance(runtime, RunsPrograms):
        return partial(runtime.connect, container_id)
    return None


def _address(action: dict[str, Any], container: dict[str, Any], pod_ip: str) -> tuple[str, int]:
    """Resolve an action's host and its port, by name or number. Raises ProbeErrored."""
    host, port = action.get("host") or pod_ip, action["port"]
    for known in container.get("ports") or ():
        if known.get("name") == port:
            return host, int(known["containerPort"])
    try:
        return host, int(port)
    except ValueError:
        raise ProbeErrored(f"strconv.Atoi: parsing {_quoted(port)}: invalid syntax") from None


def _quoted(text: str) -> str:
    return orjson.dumps(text).decode()


async def _grpc(action: dict[str, Any], pod_ip: str, timeout_s: float) -> None:
    from kube_actors.net.grpc import Endpoint, health

    endpoint, service = Endpoint(pod_ip, action["port"]), action.get("service") or ""
    if failure := await health.check(endpoint, service, timeout_s, format_duration(timeout_s)):
        raise ProbeFailed(failure)
