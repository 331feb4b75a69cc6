"""Lets a real Helm process work on a cluster that runs on virtual time.

The clock stands still while Helm works. Its requests are passed to the cluster one at a time, and
the clock runs on only while Helm waits for something in the cluster. So the speed of the machine
does not show in the run.
"""

import json
import math
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import anyio

from kube_actors.cluster import Cluster
from kube_actors.host import ChildRequest, HttpChild
from kube_actors.serialization import write_private

_SILENCE_S: Final = 1.5
"""The real time without a request after which Helm may be waiting. Helm 3 polls every 2 s."""
_WRITE_S: Final = 0.01
"""The virtual time in which the controllers react to a write, before Helm's next request."""
_STEP_S: Final = 0.25
_DELETION: Final = b'{"type":"DELETED"'
_REACTION_S: Final = 5.0
"""The real time that Helm gets to see that a hook has ended, before it learns of its deletion."""


async def run_on_virtual_time(
    cluster: Cluster,
    command: Sequence[str],
    env: Mapping[str, str],
    awaited: Callable[[], Awaitable[str]],
    timeout_s: float,
) -> tuple[int, bytes]:
    """Run Helm, and return its exit code and its error output.

    ``awaited`` names the hook that is running, or returns "".

    Raises:
        TimeoutError: Helm has waited for ``timeout_s`` of virtual time. The message is that name.
        OSError: Helm cannot be started.
    """
    overdue, has_written, is_watching = "", False, False
    with HttpChild() as helm:
        config = cluster.kubeconfig
        config["clusters"][0]["cluster"] = {"server": helm.url}
        write_private(Path(env["KUBECONFIG"]), json.dumps(config).encode())
        helm.start(command, env)
        async with anyio.create_task_group() as watches:
            while (result := helm.result()) is None:
                requests = helm.requests(_SILENCE_S)
                for request in requests:
                    if b"watch=true" in request.target:
                        is_watching = True
                        watches.start_soon(_forward, cluster, request, awaited)
                        await anyio.sleep(_WRITE_S)
                        continue
                    await _forward(cluster, request, awaited)
                    if request.method != b"GET":
                        has_written, is_watching = True, False
                        await anyio.sleep(_WRITE_S)
                hook = "" if overdue else await awaited()
                # Helm must watch a hook before it ends, since a finished Job may vanish at once.
                if hook and is_watching:
                    if overdue := await _outlast(awaited, timeout_s):
                        helm.terminate()  # Helm then marks the release as failed.
                    await anyio.sleep(_WRITE_S)
                elif has_written and not (hook or requests or helm.result()):
                    await anyio.sleep(_SILENCE_S)  # Helm may be waiting for a deletion.
            watches.cancel_scope.cancel()
    # The number of Helm's watches varies, which must not shift the rest of the run.
    await anyio.sleep_until(math.floor(anyio.current_time()) + 1)
    if overdue:
        raise TimeoutError(overdue)
    assert result is not None
    code, errors = result
    # The exit code is lost, and reads as 0, if this process ignores SIGCHLD.
    return code or int(b"\nError: " in b"\n" + errors), errors


async def _outlast(awaited: Callable[[], Awaitable[str]], timeout_s: float) -> str:
    """Let time pass until nothing is awaited. Returns what still is after ``timeout_s``, or ""."""
    for _ in range(math.ceil(timeout_s / _STEP_S)):
        if not await awaited():
            break
        await anyio.sleep(_STEP_S)
    return await awaited()


async def _forward(
    cluster: Cluster, request: ChildRequest, awaited: Callable[[], Awaitable[str]]
) -> None:
    """Pass on a request as the administrator, since Helm sends no credentials without TLS."""
    # With HTTP/1.0 the response has no chunks, so Helm can read any part of it at once.
    head = b"%s %s HTTP/1.0\r\nConnection: close\r\n" % (request.method, request.target)
    head += f"Authorization: Bearer {cluster.keys.admin_token}\r\n".encode()
    with suppress(OSError, anyio.BrokenResourceError):  # Helm sees a connection that breaks.
        async with await anyio.connect_tcp("127.0.0.1", urlsplit(cluster.url).port or 0) as stream:
            await stream.send(head + request.rest)
            async for data in stream:
                before, deletion, after = data.partition(_DELETION)
                request.respond(before)
                # Helm 4 fails a hook whose Job is deleted in the instant in which it completes.
                if deletion and not await awaited():
                    request.await_hang_up(_REACTION_S)
                request.respond(deletion + after)
    request.close()
