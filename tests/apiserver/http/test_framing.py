"""What two readers of one byte stream could understand differently is refused, never guessed.

The list is that of request smuggling (RFC 9112, 11.2 and RFC 9110, 5.5): every kind twice, in one
piece and byte by byte.
"""

import anyio
import pytest

from kube_actors.apiserver.http import Limits
from kube_actors.apiserver.http.parsing import BadRequest, RequestReader
from tests.apiserver.http.loopback import converse, served
from tests.apiserver.http.test_http import App

pytestmark = pytest.mark.both_loops

GET = b"GET / HTTP/1.1\r\n"
POST = b"POST / HTTP/1.1\r\nHost: h\r\n"
CHUNKED = POST + b"Transfer-Encoding: chunked\r\n\r\n"

REFUSED: dict[str, tuple[bytes, int]] = {
    "no Host": (GET + b"\r\n", 400),
    "two Hosts": (GET + b"Host: a\r\nHost: b\r\n\r\n", 400),
    "two equal Hosts": (GET + b"Host: a\r\nHost: a\r\n\r\n", 400),
    "a Host with a user": (GET + b"Host: a@b\r\n\r\n", 400),
    "a Host with a path": (GET + b"Host: a/b\r\n\r\n", 400),
    "HTTP/0.9, simple": (b"GET /\r\n\r\n", 400),
    "HTTP/0.9, named": (b"GET / HTTP/0.9\r\nHost: h\r\n\r\n", 400),
    "HTTP/2.0": (b"GET / HTTP/2.0\r\nHost: h\r\n\r\n", 400),
    "HTTP/2 preface": (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400),
    "gzip, chunked": (POST + b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", 501),
    "gzip": (POST + b"Transfer-Encoding: gzip\r\n\r\n0\r\n\r\n", 501),
    "chunked, gzip": (POST + b"Transfer-Encoding: chunked, gzip\r\n\r\n0\r\n\r\n", 501),
    "chunked twice": (POST + b"Transfer-Encoding: chunked, chunked\r\n\r\n0\r\n\r\n", 501),
    "chunked in two fields": (
        POST + b"Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        501,
    ),
    "identity": (POST + b"Transfer-Encoding: identity\r\n\r\n", 501),
    "xchunked": (POST + b"Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n", 501),
    "chunked with a parameter": (POST + b"Transfer-Encoding: chunked;q=1\r\n\r\n0\r\n\r\n", 501),
    "a control before chunked": (POST + b"Transfer-Encoding: \x0bchunked\r\n\r\n0\r\n\r\n", 400),
    "an empty coding": (POST + b"Transfer-Encoding:\r\n\r\n0\r\n\r\n", 400),
    "a space before the colon": (POST + b"Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n", 400),
    "chunked in HTTP/1.0": (
        b"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        400,
    ),
    "length, then coding": (
        POST + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        400,
    ),
    "coding, then length": (
        POST + b"Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
        400,
    ),
    "two lengths": (POST + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", 400),
    "two equal lengths": (POST + b"Content-Length: 1\r\nContent-Length: 1\r\n\r\na", 400),
    "a list of lengths": (POST + b"Content-Length: 1, 1\r\n\r\na", 400),
    "a signed length": (POST + b"Content-Length: +1\r\n\r\na", 400),
    "a negative length": (POST + b"Content-Length: -1\r\n\r\na", 400),
    "a hexadecimal length": (POST + b"Content-Length: 0x1\r\n\r\na", 400),
    "an empty length": (POST + b"Content-Length: \r\n\r\na", 400),
    "a length of 77 bits": (POST + b"Content-Length: 99999999999999999999999\r\n\r\na", 400),
    "obs-fold": (GET + b"Host: h\r\nX: a\r\n b\r\n\r\n", 400),
    "obs-fold of a coding": (POST + b"Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n", 400),
    "a bare LF after the line": (b"GET / HTTP/1.1\nHost: h\r\n\r\n", 400),
    "a bare LF after a field": (GET + b"Host: h\nX: y\r\n\r\n", 400),
    "a bare LF at the end": (GET + b"Host: h\r\n\n", 400),
    "a bare CR in a value": (GET + b"Host: h\r\nX: a\rb\r\n\r\n", 400),
    "NUL in a value": (GET + b"Host: h\r\nX: a\0b\r\n\r\n", 400),
    "NUL in a name": (GET + b"Host: h\r\nX\0: a\r\n\r\n", 400),
    "NUL in a target": (b"GET /\0 HTTP/1.1\r\nHost: h\r\n\r\n", 400),
    "a control in a value": (GET + b"Host: h\r\nX: a\x01b\r\n\r\n", 400),
    "a space in a name": (GET + b"Host: h\r\nX y: a\r\n\r\n", 400),
    "a space before the first": (GET + b" Host: h\r\n\r\n", 400),
    "no name": (GET + b"Host: h\r\n: a\r\n\r\n", 400),
    "no colon": (GET + b"Host: h\r\nabc\r\n\r\n", 400),
    "tabs in the line": (b"GET\t/\tHTTP/1.1\r\nHost: h\r\n\r\n", 400),
    "bytes in the target": (b"GET /\xff HTTP/1.1\r\nHost: h\r\n\r\n", 400),
    "a bare LF after a size": (CHUNKED + b"1\na\r\n0\r\n\r\n", 400),
    "a bare LF after a chunk": (CHUNKED + b"1\r\na\n0\r\n\r\n", 400),
    "0x in a size": (CHUNKED + b"0x1\r\na\r\n0\r\n\r\n", 400),
    "a negative size": (CHUNKED + b"-1\r\na\r\n0\r\n\r\n", 400),
    "a space after a size": (CHUNKED + b"1 \r\na\r\n0\r\n\r\n", 400),
    "a size of 68 bits": (CHUNKED + b"fffffffffffffffff\r\na\r\n0\r\n\r\n", 400),
    "a bare LF in an extension": (CHUNKED + b"1;a\nb\r\na\r\n0\r\n\r\n", 400),
    "a chunk longer than its size": (CHUNKED + b"1\r\nab\r\n0\r\n\r\n", 400),
    "NUL in a trailer": (CHUNKED + b"0\r\nX: a\0b\r\n\r\n", 400),
    "another expectation": (POST + b"Expect: 200-ok\r\nContent-Length: 1\r\n\r\na", 417),
    "an upgrade with a body": (
        POST + b"Connection: upgrade\r\nUpgrade: h2c\r\nContent-Length: 4\r\n\r\nabcd",
        501,
    ),
}


def refusal(data: bytes, size: int, **limits: int) -> int:
    """Feed ``data`` in pieces of ``size`` bytes; return the status of its refusal, 0 for none."""
    reader = RequestReader(Limits(**limits))
    try:
        for start in range(0, len(data), size):
            reader.feed(data[start : start + size])
    except BadRequest as problem:
        return problem.status
    return 0


@pytest.mark.parametrize("kind", REFUSED)
@pytest.mark.parametrize("size", [1, 65536])
def test_what_could_be_read_in_two_ways_is_refused(kind: str, size: int) -> None:
    data, status = REFUSED[kind]
    assert refusal(data, size) == status


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_refusal_reaches_the_client_and_the_connection_closes_behind_it() -> None:
    app = App()
    hidden = b"GET /admin HTTP/1.1\r\nHost: h\r\n\r\n"
    async with served(app) as port:
        for kind, (data, status) in REFUSED.items():
            found = await converse(port, data + hidden)
            assert found.startswith(b"HTTP/1.1 %d " % status), kind
            assert found.count(b"content-length: ") == 1, kind
            assert b"connection: close" in found, kind
    # Of a broken body the head was whole; what came behind it was never a request.
    assert not [seen for seen in app.seen if "admin" in seen]


def test_what_is_merely_unusual_is_served() -> None:
    cases = {
        b"GET / HTTP/1.0\r\n\r\n": b"/",
        b"\r\nGET / HTTP/1.1\r\nHost: [::1]:6443\r\n\r\n": b"/",
        b"GET / HTTP/1.1\r\nHost:\r\n\r\n": b"/",
        b"GET https://h:1/a?b=c HTTP/1.1\r\nHost: h\r\n\r\n": b"/a?b=c",
        b"GET https://h HTTP/1.1\r\nHost: h\r\n\r\n": b"/",
        POST + b"Transfer-Encoding: CHUNKED\r\n\r\n1;a=b\r\nx\r\n0\r\n\r\n": b"/",
    }
    for data, target in cases.items():
        reader = RequestReader(Limits())
        reader.feed(data)
        assert [(each.target, each.complete) for each in reader.ready] == [(target, True)]


def test_a_trailer_is_dropped() -> None:
    reader = RequestReader(Limits())
    reader.feed(CHUNKED + b"1\r\na\r\n0\r\nAuthorization: Bearer x\r\nHost: other\r\n\r\n")
    (found,) = reader.ready
    assert found.complete
    assert [name for name, _ in found.headers] == [b"host", b"transfer-encoding"]


@pytest.mark.parametrize("size", [1, 100, 65536])
def test_trailers_and_extensions_count_in_the_limits(size: int) -> None:
    fields = CHUNKED + b"0\r\n" + b"x: y\r\n" * 20
    assert refusal(fields, size, headers_max=10) == 431
    endless = CHUNKED + b"0\r\nx: " + b"y" * 5000
    assert refusal(endless, 100, head_bytes_max=2000) == 431
    assert refusal(CHUNKED + b"1;" + b"y" * 5000, 100, head_bytes_max=2000) == 431
    # Small chunks are slow, not wrong.
    assert refusal(CHUNKED + b"1\r\na\r\n" * 5000, size, head_bytes_max=2000) == 0


def test_more_requests_than_anybody_waits_for_are_refused() -> None:
    assert refusal((GET + b"Host: h\r\n\r\n") * 9, 65536, pipelined_max=8) == 400
    assert refusal((GET + b"Host: h\r\n\r\n") * 8, 65536, pipelined_max=8) == 0


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_trailer_changes_nothing_of_what_was_asked() -> None:
    seen: list[list[bytes]] = []

    async def app(scope: dict, receive: object, send: object) -> None:  # type: ignore[type-arg]
        while (await receive())["more_body"]:  # type: ignore[operator]
            pass
        seen.append([name for name, _ in scope["headers"]])
        await App()._answer(send, b"ok")

    async with served(app) as port:
        with anyio.fail_after(10):
            found = await converse(
                port,
                POST + b"Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n",
                b"1\r\na\r\n0\r\nAuthorization: Bearer x\r\n\r\n",
            )
    assert found.startswith(b"HTTP/1.1 200")
    assert seen == [[b"host", b"connection", b"transfer-encoding"]]


def test_spaces_behind_a_value_are_no_part_of_it() -> None:
    reader = RequestReader(Limits())
    reader.feed(b"GET / HTTP/1.1\r\nHost: h \r\nImpersonate-User:  jane \t\r\n\r\n")
    assert reader.ready[0].headers == [(b"host", b"h"), (b"impersonate-user", b"jane")]
