"""Asking a container's probe: http, tcp, gRPC or exec. Hooks use the same actions.

The answer is a success or a text that says why not, in the words that events use.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import anyio

from kube_actors.node.probes.connections import ProbeFailed, dial, http_get
from kube_actors.node.runtimes import ContainerRuntime


async def perform(
    action: dict[str, Any],
    container: dict[str, Any],
    container_id: str,
    pod_ip: str,
    runtime: ContainerRuntime,
    timeout_s: float,
    *,
    hook: bool = False,
) -> str:
    """Carry out one ``httpGet``, ``tcpSocket``, ``grpc``, ``exec`` or ``sleep``.

    Returns what a success is to warn of, mostly nothing. Raises ProbeFailed.
    """
    if (target := action.get("httpGet")) is not None:
        host, port = target.get("host") or pod_ip, port_of(container, target["port"])
        with _within(timeout_s):
            return await http_get(host, port, target, hook=hook)
    if (target := action.get("tcpSocket")) is not None:
        host, port = target.get("host") or pod_ip, port_of(container, target["port"])
        with _within(timeout_s):
            await (await dial(host, port)).aclose()
    elif action.get("grpc") is not None:
        await _grpc(action["grpc"], pod_ip, timeout_s)
    elif action.get("exec") is not None:
        await _exec(action["exec"].get("command") or (), container_id, runtime, timeout_s)
    elif action.get("sleep") is not None:
        await anyio.sleep(float(action["sleep"].get("seconds") or 0))
    else:
        raise ProbeFailed("this kind of probe is not supported on this node")
    return ""


def port_of(container: dict[str, Any], port: int | str) -> int:
    """A number, or the container's port of that name. Raises ProbeFailed."""
    if isinstance(port, int) or port.isdigit():
        return int(port)
    for known in container.get("ports") or ():
        if known.get("name") == port:
            return int(known["containerPort"])
    raise ProbeFailed(f"couldn't find port: {port}")


@contextmanager
def _within(timeout_s: float) -> Iterator[None]:
    try:
        with anyio.fail_after(timeout_s):
            yield
    except TimeoutError:
        raise ProbeFailed("context deadline exceeded (probe timed out)") from None


async def _exec(
    argv: Sequence[str], container_id: str, runtime: ContainerRuntime, timeout_s: float
) -> None:
    result = await runtime.exec(container_id, argv, timeout_s)
    if result.timed_out:
        raise ProbeFailed(f"command timed out after {timeout_s:g}s")
    if result.exit_code != 0:
        raise ProbeFailed(result.output.strip() or f"command exited with {result.exit_code}")


async def _grpc(target: dict[str, Any], pod_ip: str, timeout_s: float) -> None:
    try:
        from kube_actors.grpc import Endpoint, health
    except ImportError:
        raise ProbeFailed("gRPC probes need an extra: pip install 'kube-actors[grpc]'") from None
    endpoint = Endpoint(pod_ip, target["port"])
    if trouble := await health.check(endpoint, target.get("service", ""), timeout_s):
        raise ProbeFailed(trouble)
