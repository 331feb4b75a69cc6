"""A probe's response must be as long as it says, and may otherwise be sloppy or endless."""

import anyio
import pytest

from kube_actors.chaos import Probe
from kube_actors.chaos.run.dialer import _get

OK = b"HTTP/1.1 200 OK\r\n"


class Server:
    def __init__(self, response):
        self.left = [response[index : index + 3] for index in range(0, len(response), 3)]

    async def send(self, request):
        assert request.startswith(b"GET / ")

    async def receive(self):
        if not self.left:
            raise anyio.EndOfStream
        return self.left.pop(0)


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (OK + b"Content-Length: 5\r\n\r\nhello", ""),
        (OK + b"content-length: 6\r\n\r\nhello", "got an incomplete response"),
        (OK + b"Transfer-Encoding: chunked\r\n\r\n", ""),
        (b"HTTP/1.0 200 OK\nContent-Length: 2\n\nok", ""),
        (b"HTTP/1.1 304 Not Modified\r\nContent-Length: 6\r\n\r\n", ""),
        (OK, ""),
        (b"HTTP/1.1 503 No\r\n\r\n", "got status 503"),
    ],
)
async def test_only_a_stated_length_is_awaited(response, reason):
    assert await _get(Server(response), Probe.parse("web:80")) == reason
