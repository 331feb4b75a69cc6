"""What a cluster offers of its client's talks with pods, under the same names."""

from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager
from subprocess import CompletedProcess
from typing import Any

from kube_actors.client import Client, PodStream


class Talking:
    """Each takes, gives and raises what the method of ``Client`` does."""

    client: Client

    async def exec(
        self, namespace: str, pod: str, command: Sequence[str], **options: Any
    ) -> CompletedProcess[bytes]:
        """Run a command in a container, to its end."""
        return await self.client.exec(namespace, pod, command, **options)

    async def logs(self, namespace: str, pod: str, **options: Any) -> str:
        """Give what a container has written so far."""
        return await self.client.logs(namespace, pod, **options)

    def exec_stream(
        self, namespace: str, pod: str, command: Sequence[str], **options: Any
    ) -> AbstractAsyncContextManager[PodStream]:
        """``async with`` it to talk to a command while it runs, on a terminal if asked."""
        return self.client.exec_stream(namespace, pod, command, **options)

    def follow_logs(
        self, namespace: str, pod: str, **options: Any
    ) -> AbstractAsyncContextManager[AsyncIterator[bytes]]:
        """``async with`` it for what a container writes, until it ends."""
        return self.client.follow_logs(namespace, pod, **options)

    def attach(
        self, namespace: str, pod: str, **options: Any
    ) -> AbstractAsyncContextManager[PodStream]:
        """``async with`` it to hear a container's own program."""
        return self.client.attach(namespace, pod, **options)

    def port_forward(
        self, namespace: str, pod: str, port: int
    ) -> AbstractAsyncContextManager[PodStream]:
        """``async with`` it for one TCP connection to a pod's port."""
        return self.client.port_forward(namespace, pod, port)
