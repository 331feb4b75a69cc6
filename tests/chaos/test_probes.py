"""The HTTP client rejects truncated responses, and tolerates other protocol slips."""

import anyio
import pytest

from kube_actors.chaos.plan import Page, redirected_path
from kube_actors.chaos.run import exchange
from kube_actors.chaos.run.exchange import INCOMPLETE, NOT_HTTP, Exchange

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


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
        (OK + b"content-length: 6\r\n\r\nhello", INCOMPLETE),
        (OK + b"Content-Length:\t6 \r\n\r\nhello", INCOMPLETE),
        (OK + b"Content-Length: 6\r\n", INCOMPLETE),
        (b"HTTP/1.0 200 OK\nContent-Length: 3\n\nok", INCOMPLETE),
        (CHUNKED + b"a;name=value\r\n0\r\n\r\nhello\r\n1\r\n!\r\n0\r\n\r\n", ""),
        (CHUNKED, INCOMPLETE),
        (CHUNKED + b"5\r\nhel", INCOMPLETE),
        (CHUNKED + b"5\r\n0\r\n\r\n\r\n", INCOMPLETE),
        (CHUNKED + b"2\r\nok\r\nHTTP/1.1 500 Error\r\n\r\n", INCOMPLETE),
        (b"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 500 Error\r\n\r\n", "got status 500"),
        (b"HTTP/1.0 200 OK\nContent-Length: 2\n\nok", ""),
        (b"HTTP/1.1 304 Not Modified\r\nContent-Length: 6\r\n\r\n", ""),
        (OK, ""),
        (b"HTTP/1.1 503 No\r\n\r\n", "got status 503"),
    ],
)
async def test_a_response_body_shorter_than_its_headers_announce_is_a_failure(response, reason):
    assert await Exchange("GET", "/", ()).check(Server(response), Page("/").accepts) == reason


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("response", "reason", "status", "body"),
    [
        (OK + b"Content-Length: 5\r\n\r\nhello", "", 200, b"hello"),
        (OK + b"Content-Length: 6\r\n\r\nhello", INCOMPLETE, 200, b"hello"),
        (OK + b"\r\nto the end", "", 200, b"to the end"),
        (CHUNKED + b"2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n", "", 200, b"hello"),
        (CHUNKED + b"2\r\nhe\r\n", INCOMPLETE, 200, b"he"),
        (b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 503 No\r\n\r\nbusy", "", 503, b"busy"),
        (b"HTTP/1.1 204 No Content\r\nContent-Length: 6\r\n\r\n", "", 204, b""),
        (OK + b"Content-Length: many\r\n\r\nhello", NOT_HTTP, 0, b""),
        (b"-ERR unknown command\r\n", NOT_HTTP, 0, b""),
    ],
)
async def test_a_fetch_keeps_the_body_of_any_status(response, reason, status, body):
    request = Exchange("GET", "/", ())
    assert (await request.fetch(Server(response)), request.status) == (reason, status)
    assert request.body == body


@pytest.mark.anyio
async def test_a_fetch_whose_headers_are_cut_short_has_no_response():
    request = Exchange("GET", "/", ())
    with pytest.raises(anyio.EndOfStream):
        await request.fetch(Server(OK))
    assert request.status == 0


@pytest.mark.anyio
@pytest.mark.parametrize(
    "head", [OK + b"\r\n", OK + b"Content-Length: 999\r\n\r\n", CHUNKED + b"fff\r\n"]
)
async def test_a_fetch_stops_reading_a_body_that_exceeds_the_limit(head, monkeypatch):
    monkeypatch.setattr(exchange, "_BODY_BYTES_MAX", 10)
    server = Server(head + b"x" * 100)
    assert "got a response of more than" in await Exchange("GET", "/", ()).fetch(server)
    assert server.left


@pytest.mark.parametrize(
    ("location", "path"),
    [
        ("/login?next=/", "/login?next=/"),
        ("../new page#top", "/new%20page"),
        ("https://SHOP.example/login", "/login"),
        ("http://shop.example:8080", "/"),
        ("http://web.shop.svc/login", "/login"),
        ("http://shop.example:8443/", None),
        ("http://shop.example:port/", None),
        ("http://shop.example@sso.example/", None),
        ("//sso.example/login", None),
        ("mailto:shop.example", None),
    ],
)
def test_an_http_probe_follows_a_redirect_only_to_the_same_host_and_port(location, path):
    page = Page("/old/page", (("host", "shop.example"),))
    assert redirected_path(page, location, "service/shop/web", 8080) == path
