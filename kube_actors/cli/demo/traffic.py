"""The demo's HTTP load generator: one request per connection, with every failure counted."""

import json
from collections.abc import Awaitable, Callable
from typing import Any

import anyio
import attrs

from kube_actors.net.outbound import connect_tcp


class RequestFailed(Exception):
    """The request did not get a complete 200 response."""


async def get(host: str, port: int, path: str = "/", timeout_s: float = 5.0) -> dict[str, Any]:
    """Fetch a JSON page over a new connection; raises RequestFailed."""
    try:
        with anyio.fail_after(timeout_s):
            async with await connect_tcp(host, port) as stream:
                request = f"GET {path} HTTP/1.1\r\nHost: {host}:{port}\r\nConnection: close\r\n\r\n"
                await stream.send(request.encode())
                answer = b""
                try:
                    while True:
                        answer += await stream.receive()
                except anyio.EndOfStream:
                    pass
    except (OSError, TimeoutError, anyio.BrokenResourceError) as error:
        raise RequestFailed(f"{type(error).__name__}: {error}") from None
    head, separator, body = answer.partition(b"\r\n\r\n")
    if not separator or not head.startswith(b"HTTP/1.1 200"):
        raise RequestFailed(head[:80].decode(errors="replace") or "empty answer")
    try:
        page = json.loads(body)
    except ValueError:
        raise RequestFailed("the page is not JSON: the response may have been truncated") from None
    assert isinstance(page, dict)
    return page


@attrs.define
class Tally:
    """Results of a load run: responses per version, and the reasons of failures."""

    answered: dict[str, int] = attrs.field(factory=dict)
    failures: list[str] = attrs.field(factory=list)

    @property
    def total(self) -> int:
        """How many requests were made, failed ones included."""
        return sum(self.answered.values()) + len(self.failures)


async def load(
    fetch: Callable[[], Awaitable[dict[str, Any]]], tally: Tally, *, clients: int = 4
) -> None:
    """Call ``fetch`` in a loop until cancelled, and count the results in ``tally``.

    ``clients`` is the number of concurrent requests.
    """

    async def one() -> None:
        while True:
            try:
                page = await fetch()
            except RequestFailed as failed:
                tally.failures.append(str(failed))
                continue
            version = str(page.get("version", "?"))
            tally.answered[version] = tally.answered.get(version, 0) + 1
            await anyio.sleep(0.002)

    async with anyio.create_task_group() as tasks:
        for _ in range(clients):
            tasks.start_soon(one)
