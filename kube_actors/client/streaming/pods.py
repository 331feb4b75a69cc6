"""kubectl's ``proxy`` and ``run`` for ``Client``."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from urllib.parse import parse_qsl, unquote

import anyio

from kube_actors._base.blocks import block
from kube_actors.actor import ActorError, Blob
from kube_actors.api import StatusError
from kube_actors.client.messages import ApiRequest
from kube_actors.client.paths import object_path
from kube_actors.client.streaming.pod_handle import PodHandle, listening_container, wait_started
from kube_actors.client.streaming.proxied import ProxyResponse, proxied
from kube_actors.client.streaming.shielding import run_shielded
from kube_actors.client.streaming.stream import PodStream
from kube_actors.client.targets import namespace_of, split_target
from kube_actors.client.verbs import Verbs
from kube_actors.serialization import checked

_REMOVE_S = 5.0


class PodStreaming(Verbs):
    """The client's streaming methods that take no existing pod: the HTTP proxy, and a new pod."""

    @block
    @checked
    @asynccontextmanager
    async def proxy(
        self,
        target: str,
        path: str = "/",
        *,
        namespace: str | None = None,
        method: str = "GET",
        headers: Mapping[str, str] | None = None,
        body: bytes = b"",
    ) -> AsyncIterator[ProxyResponse]:
        """Send one HTTP request through the API server's proxy. Use with ``async with``.

        Args:
            target: ``pod/web``, ``service/web:80``, ``pod/https:web:8443`` or ``node/node-1``.
            path: The URL path, with its query.
            namespace: For a target that names none; defaults to the client's.
            method: The HTTP method.
            headers: The request headers.
            body: The request body.

        Yields:
            The response, whatever its status.

        Raises:
            ValueError: ``target`` is not a pod, Service or node.
        """
        named, own, name, _ = split_target(target)
        kind = await self.kind(named) if name else None
        if kind is None or kind.subresource("proxy") is None:
            raise ValueError(
                f"a target must be pod/name, service/name or node/name, not {target!r}: "
                "write proxy(target, path, namespace=…)"
            )
        path, _, query = path.partition("?")
        root = object_path(
            kind, namespace_of(target, own, namespace) or self.namespace, name, "proxy"
        )
        request = ApiRequest(
            method.upper(),
            f"{root}/{unquote(path.removeprefix('/'))}",
            tuple(parse_qsl(query, keep_blank_values=True)),
            body=Blob(body),
            accept="*/*",
            headers=tuple((headers or {}).items()),
        )
        async with proxied(self.transport, request) as response:
            yield response

    @block
    @checked
    @asynccontextmanager
    async def run_pod(
        self,
        name: str,
        image: str,
        command: Sequence[str] = (),
        *,
        namespace: str | None = None,
        tty: bool = False,
        timeout_s: float | None = 60.0,
    ) -> AsyncIterator[PodStream]:
        """Run a temporary pod and attach to it, like ``kubectl run -i --rm``. Use with ``async
        with``.

        Output from before the attach is only in the pod's log, and the exit code only in its
        status.

        Args:
            name: The name of the pod and its container.
            image: The container image.
            command: Overrides the image's command.
            namespace: Defaults to the client's.
            tty: Allocate a terminal.
            timeout_s: How long the container may take to start.

        Raises:
            TimeoutError: The container did not start in time.
            StatusError: It cannot start, has already ended, or the pod was deleted.
        """
        namespace = namespace or self.namespace
        spec = {
            "containers": [listening_container(name, image, command, tty)],
            "restartPolicy": "Never",
        }
        meta = {"name": name, "namespace": namespace, "labels": {"run": name}}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec}
        uid = ""

        async def create() -> None:
            nonlocal uid
            uid = (await self.create(pod))["metadata"]["uid"]

        try:
            await run_shielded(create, _REMOVE_S)
            handle = PodHandle(self, name, namespace)
            await wait_started(self, handle, name, timeout_s)
            async with handle.attach(container=name, stdin=True, tty=tty) as stream:
                yield stream
        finally:
            with anyio.move_on_after(_REMOVE_S, shield=True), suppress(StatusError, ActorError):
                if uid:
                    await self.delete("pods", name, namespace, uid=uid)
