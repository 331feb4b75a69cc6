"""The client that actors and the code that embeds a cluster hold.

Besides the API's verbs it has what is made of them: pods' own subresources, ``apply``, and waiting
until an object is as wanted. Failures are those of ``Verbs``.
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager, suppress
from pathlib import Path
from subprocess import CompletedProcess

import anyio

from kube_actors.actor import Actor, Address, Metrics
from kube_actors.actor.loop import only
from kube_actors.api import BUILTIN, Kind, Kinds, Object
from kube_actors.client.apply import apply_all
from kube_actors.client.conditions import Predicate
from kube_actors.client.door import Door, status_of
from kube_actors.client.messages import ApiRefused, ApiRequest, ApiResponse
from kube_actors.client.paths import object_path
from kube_actors.client.talks import PodStream, open_stream
from kube_actors.client.verbs import Query, Verbs, delete_options, query_of
from kube_actors.client.waiting import wait_for

Objects = list[Object]


class Client(Verbs):
    """One user's way to the API through any of ``apiservers``."""

    def __init__(
        self,
        actor: Actor,
        apiservers: Sequence[Address | str],
        *,
        user: str = "system:admin",
        groups: Sequence[str] = ("system:masters",),
        kinds: Kinds = BUILTIN,
        door: Door | None = None,
        metrics: Metrics | None = None,
    ) -> None:
        addresses = tuple(Address(each) for each in apiservers)
        door = door or Door(actor, addresses, user, tuple(groups), metrics=metrics)
        super().__init__(door, kinds)

    def hurried(self, *, attempt_s: float, patience_s: float = 0.0) -> "Client":
        """The same client with less patience: for those who must know soon that it failed."""
        door = self.door.hurried(attempt_s=attempt_s, patience_s=patience_s)
        return Client(self.actor, door.apiservers, kinds=self.kinds, door=door)

    def acting_as(self, user: str, groups: Sequence[str]) -> "Client":
        """The same way to the API for another user."""
        door = self.door.acting_as(user, groups)
        return Client(self.actor, door.apiservers, kinds=self.kinds, door=door)

    async def bind(self, namespace: str, pod: str, node: str, *, uid: str = "") -> Object:
        """Give the pod to the node; refused (409) when it has one, or is not ``uid``."""
        meta = {"name": pod, "namespace": namespace, **({"uid": uid} if uid else {})}
        target = {"apiVersion": "v1", "kind": "Node", "name": node}
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": meta, "target": target}
        path = object_path(BUILTIN.find("pods"), namespace, pod, "binding")
        return await self._send("POST", path, binding)

    async def evict(
        self, namespace: str, pod: str, *, grace_period_s: int | None = None, uid: str | None = None
    ) -> Object:
        """Delete the pod unless a disruption budget forbids it now (429)."""
        eviction: Object = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod, "namespace": namespace},
        }
        if grace_period_s is not None or uid:
            eviction["deleteOptions"] = delete_options(grace_period_s, None, uid, None)
        path = object_path(BUILTIN.find("pods"), namespace, pod, "eviction")
        return await self._send("POST", path, eviction)

    async def scale(
        self, kind: Kind | str, name: str, replicas: int, namespace: str | None = None
    ) -> Object:
        """Set how many replicas are wanted; gives the ``Scale``."""
        patch = {"spec": {"replicas": replicas}}
        return await self.patch(kind, name, patch, namespace, subresource="scale")

    async def logs(
        self,
        namespace: str,
        pod: str,
        *,
        container: str = "",
        previous: bool = False,
        timestamps: bool = False,
        tail_lines: int | None = None,
        limit_bytes: int | None = None,
        since_s: int | None = None,
    ) -> str:
        """Give what the container has written so far."""
        query = query_of(
            container=container,
            previous=previous,
            timestamps=timestamps,
            tailLines=None if tail_lines is None else str(tail_lines),
            limitBytes=limit_bytes,
            sinceSeconds=since_s,
        )
        path = object_path(BUILTIN.find("pods"), namespace, pod, "log")
        response = await self.door.request(ApiRequest("GET", path, query, accept="*/*"))
        if response.status >= 400:
            raise status_of(response)
        return bytes(response.body).decode(errors="replace")

    @asynccontextmanager
    async def follow_logs(
        self, namespace: str, pod: str, *, container: str = "", timestamps: bool = False
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        """``async with`` it for what a container has written and will write, until it ends.

        A piece need not end with a line. Raises ``StatusError``, ``ActorError``.
        """
        await self.get("pods", pod, namespace)
        query = query_of(container=container, timestamps=timestamps, follow=True)
        path = object_path(BUILTIN.find("pods"), namespace, pod, "log")
        request = self.door.signed(ApiRequest("GET", path, query, accept="*/*"))
        try:
            async with (
                self.actor.stream(self.door.apiserver, request) as chunks,
                aclosing(bytes(each.data) async for each in chunks) as pieces,
            ):
                yield pieces
        except ApiRefused as refusal:
            raise status_of(ApiResponse(refusal.status, refusal.body)) from None

    async def exec(
        self,
        namespace: str,
        pod: str,
        command: Sequence[str],
        *,
        container: str = "",
        stdin: bytes = b"",
    ) -> CompletedProcess[bytes]:
        """Run a command in a container, to its end or until cancelled; it is never tried twice.

        An exit code is no error. Raises ``StatusError`` if it cannot be run or its node is lost,
        TypeError for a command that is one text.
        """
        talk = self.exec_stream(namespace, pod, command, container=container, stdin=bool(stdin))
        said: dict[str, list[bytes]] = {"stdout": [], "stderr": []}

        async def feed() -> None:
            with suppress(anyio.BrokenResourceError):
                await stream.send(stdin)
                await stream.send_eof()

        async with talk as stream:
            try:
                async with anyio.create_task_group() as tasks:
                    tasks.start_soon(feed)
                    async for data in stream:
                        said[stream.source].append(data)
                    tasks.cancel_scope.cancel()
            except ExceptionGroup as group:
                raise only(group) from None
        assert stream.exit_code is not None
        return CompletedProcess(command, stream.exit_code, *map(b"".join, said.values()))

    def exec_stream(
        self,
        namespace: str,
        pod: str,
        command: Sequence[str],
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AbstractAsyncContextManager[PodStream]:
        """``async with`` it to talk to a command while it runs: a shell, or ``tar`` to copy files.

        On a terminal all it says is stdout. Raises as ``exec``.
        """
        if isinstance(command, str):
            raise TypeError(f"a command is a list of words, as in {['sh', '-c', command]}")
        query = query_of(container=container, stdin=stdin, stdout=True, stderr=not tty, tty=tty)
        return self._talk(namespace, pod, "exec", (*query, *(("command", w) for w in command)))

    def attach(
        self,
        namespace: str,
        pod: str,
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AbstractAsyncContextManager[PodStream]:
        """``async with`` it to hear a container's own program, and with ``stdin`` to talk to it."""
        query = query_of(container=container, stdin=stdin, stdout=True, stderr=not tty, tty=tty)
        return self._talk(namespace, pod, "attach", query)

    def port_forward(
        self, namespace: str, pod: str, port: int
    ) -> AbstractAsyncContextManager[PodStream]:
        """``async with`` it for one TCP connection to a pod's port, wherever its node is."""
        return self._talk(namespace, pod, "portforward", (("ports", str(port)),))

    @asynccontextmanager
    async def _talk(
        self, namespace: str, pod: str, how: str, query: Query
    ) -> AsyncIterator[PodStream]:
        # A read may be repeated: it finds a server that answers.
        await self.get("pods", pod, namespace)
        path = object_path(BUILTIN.find("pods"), namespace, pod, how)
        async with open_stream(self.door, ApiRequest("GET", path, query)) as stream:
            yield stream

    async def apply(
        self,
        manifest: Object | Sequence[Object] | str | Path,
        *,
        namespace: str | None = None,
        force: bool = True,
    ) -> Objects:
        """Create what is not there and bring the rest to what the manifest says.

        ``manifest`` is an object, several, YAML or JSON text of many documents, or the path of a
        file or directory. Like ``kubectl apply --server-side``: fields that left the manifest since
        the last apply are removed unless others hold them, fields that others set stay. What the
        manifest states is taken from others; without ``force`` that is a 409. Fields that nobody
        knows are refused. Raises ``MalformedManifest``, and TypeError for what is no manifest.
        """
        return await apply_all(self, manifest, namespace, force=force)

    async def wait_for(
        self,
        target: str,
        condition: str | Predicate,
        *,
        timeout_s: float = 30.0,
        namespace: str | None = None,
    ) -> Object | None:
        """Wait until ``target`` is as wanted; see ``waiting.wait_for``."""
        return await wait_for(self, target, condition, timeout_s=timeout_s, namespace=namespace)
