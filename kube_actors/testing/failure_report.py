"""The section of a failed test's report with the Warning events and the logs of failing pods."""

import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import NamedTuple
from urllib import request
from urllib.error import HTTPError

import anyio

from kube_actors.actor import ActorError, Clock
from kube_actors.api import Object, StatusError
from kube_actors.campaign.redaction import Redactor
from kube_actors.client import Client
from kube_actors.client.kubeconfig import Credentials, load_config
from kube_actors.serialization import printable

EVENTS_MAX, CONTAINERS_MAX, LOG_LINES, LINE_CHARACTERS = 30, 8, 20, 500
TIMEOUT_S = 10
REMOTE_LAG_S = 2
"""How far the clock of a cluster in another process may lag behind the machine's clock."""
_HISTORY_S = 0.2
"""How long a watch is given to send the past changes, whose end it does not mark."""
_OLDEST = re.compile(r"too old resource version: \d+ \((\d+)\)")


class FailingContainer(NamedTuple):
    """A container whose log is worth showing. ``restarted`` means that it has a previous one."""

    namespace: str
    pod: str
    name: str
    problem: str
    restarted: bool


class _Remote:
    """The reads that a report needs, over blocking HTTPS and with no extra."""

    def __init__(self, kubeconfig: str) -> None:
        config = load_config(kubeconfig)
        self._server = config.server
        https = request.HTTPSHandler(context=Credentials(config).tls)
        self._opener = request.build_opener(request.ProxyHandler({}), https)

    async def items(self, kind: str) -> list[Object]:
        return list(json.loads(self._get(kind))["items"])

    async def changes(self, kind: str, since: str) -> list[Object]:
        text = self._get(f"{kind}?watch=true&resourceVersion={since}&timeoutSeconds=1")
        return [json.loads(line)["object"] for line in text.split("\n") if line]

    async def logs(
        self, namespace: str, pod: str, *, container: str, previous: bool, tail_lines: int
    ) -> str:
        query = f"container={container}&previous={json.dumps(previous)}&tailLines={tail_lines}"
        try:
            return self._get(f"namespaces/{namespace}/pods/{pod}/log?{query}")
        except HTTPError as rejected:
            rejected.close()
            return ""

    def _get(self, path: str) -> str:
        with self._opener.open(f"{self._server}/api/v1/{path}", timeout=TIMEOUT_S) as response:
            return str(response.read(), errors="replace")


def failing_containers(pod: Object) -> Iterator[FailingContainer]:
    """Yield a pod's containers that have failed, cannot start, are not ready or have restarted."""
    status, metadata = pod.get("status") or {}, pod["metadata"]
    for container in (
        *(status.get("initContainerStatuses") or ()),
        *(status.get("containerStatuses") or ()),
    ):
        state, restarts = container.get("state") or {}, container.get("restartCount")
        if ended := state.get("terminated"):
            problem = f"exited with code {ended['exitCode']}" if ended["exitCode"] else ""
        elif waiting := state.get("waiting"):
            reason = waiting.get("reason", "")
            problem = "" if reason == "PodInitializing" else f"is waiting: {reason}"
        elif not container.get("ready"):
            problem = "is not ready"
        else:
            problem = f"has restarted ({restarts}x)" if restarts else ""
        if problem:
            where = metadata["namespace"], metadata["name"], container["name"]
            yield FailingContainer(*where, problem, bool(restarts) and "running" in state)


def warning_lines(events: list[Object], since_s: float) -> list[str]:
    """Describe the latest Warning events that occurred at or after the Unix time ``since_s``."""
    warnings = [e for e in events if e.get("type") == "Warning" and _time(e) >= int(since_s)]
    warnings.sort(key=_time)
    lines = ["Warning events:"] if warnings else []
    if len(warnings) > EVENTS_MAX:
        lines.append(f"  ({len(warnings) - EVENTS_MAX} earlier ones are left out)")
    for event in warnings[-EVENTS_MAX:]:
        about = event.get("involvedObject") or {}
        name = "/".join(filter(None, (about.get("namespace"), about.get("name"))))
        count = f" ({event['count']}x)" if event.get("count", 1) > 1 else ""
        text = f"{event.get('reason', '')}{count}: {event.get('message', '')}"
        lines.append(f"  {about.get('kind', '')} {name}: {text}")
    return lines


def _time(event: Object) -> float:
    last = (event.get("series") or {}).get("lastObservedTime") or event.get("lastTimestamp")
    return datetime.fromisoformat(last or event["metadata"]["creationTimestamp"]).timestamp()


async def describe_failures(client: Client | _Remote, since_s: float = 0) -> str:
    """Return the section's text, or "" if nothing is wrong. A broken cluster is no error.

    ``since_s`` is a Unix time by the cluster's clock, which dates the events.
    """
    lines: list[str] = []
    redactor = Redactor()
    try:
        with anyio.fail_after(TIMEOUT_S):
            warnings = warning_lines(await client.items("events"), since_s)
            pods = await client.items("pods")
            pods.sort(key=lambda pod: pod["metadata"]["creationTimestamp"], reverse=True)
            failing = [container for pod in pods for container in failing_containers(pod)]
            if warnings or failing:
                redactor = Redactor.of(await _secrets(client), pods)
            lines += warnings
            for container in failing[:CONTAINERS_MAX]:
                lines += await _log_lines(client, container, redactor)
            if len(failing) > CONTAINERS_MAX:
                lines.append(f"({len(failing) - CONTAINERS_MAX} more containers are left out)")
    except (StatusError, ActorError, OSError) as error:
        lines.append(f"The cluster does not respond: {str(error) or 'timed out'}")
    return "\n".join(
        printable(each.expandtabs()[:LINE_CHARACTERS]) for each in redactor.data(lines)
    )


async def _secrets(client: Client | _Remote) -> list[Object]:
    """Return the Secrets, and the earlier versions that the API server's watch cache still has."""
    secrets = await client.items("secrets")
    read = client.changes if isinstance(client, _Remote) else partial(_changes, client)
    changes = await read("secrets", "1")
    if changes and (oldest := _OLDEST.fullmatch(changes[0].get("message", ""))):
        changes = await read("secrets", oldest[1])
    return [{"kind": "Secret"} | each for each in (*secrets, *changes)]


async def _changes(client: Client, kind: str, since: str) -> list[Object]:
    """Return an object for each change after a resourceVersion, or the Status of an error."""
    objects: list[Object] = []
    try:
        async with client.watch(kind, resource_version=since) as events:
            with anyio.move_on_after(_HISTORY_S):
                async for event in events:
                    objects.append(event.decode())  # noqa: PERF401 - it is cancelled
    except StatusError as error:
        objects.append({"kind": "Status", "message": error.message})
    return objects


async def _log_lines(
    client: Client | _Remote, failing: FailingContainer, redactor: Redactor
) -> list[str]:
    namespace, pod, name, problem, restarted = failing
    lines = [f"Pod {namespace}/{pod}: container {name} {problem}"]
    for previous in (True, False) if restarted else (False,):
        with suppress(StatusError):  # It has not run, or has just been deleted.
            read = (
                partial(client.logs, namespace, pod)
                if isinstance(client, _Remote)
                else client.pod(pod, namespace).logs
            )
            log = await read(container=name, previous=previous, tail_lines=LOG_LINES)
            prefix = "  previous | " if previous else "  | "
            lines += (prefix + line for line in redactor.text(log).splitlines())
    return lines


async def describe_local_failures(client: Client, started_s: float) -> str:
    """Like ``describe_failures``, for a test that began at ``started_s`` by the machine's clock."""
    cluster_now_s = client.actor.clock.now()
    elapsed_s = Clock.of_machine().now() - started_s
    return await describe_failures(client, cluster_now_s - elapsed_s)


def describe_remote_failures(kubeconfig: str, started_s: float) -> str:
    """Like ``describe_local_failures``, for the cluster of ``kube-actors run``."""
    since_s = started_s - REMOTE_LAG_S
    # In another thread, because a new event loop would replace the suite's current one.
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(anyio.run, describe_failures, _Remote(kubeconfig), since_s).result()
