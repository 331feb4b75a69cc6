"""Responses are read as Go's net/http reads them, however the bytes are split."""

from collections.abc import Coroutine
from typing import Any

import anyio
import pytest
from anyio.abc import ByteStream
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.net.outbound import HttpConnection, MalformedResponse, StaleConnection

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


class Canned(ByteStream):
    """Delivers ``data`` in pieces of at most ``size`` bytes, and never waits."""

    def __init__(self, data: bytes, size: int) -> None:
        self.data, self.size = data, size

    async def receive(self, max_bytes: int = 65536) -> bytes:
        count = min(self.size, max_bytes)
        piece, self.data = self.data[:count], self.data[count:]
        if not piece:
            raise anyio.EndOfStream
        return piece

    async def send(self, item: bytes) -> None: ...

    async def send_eof(self) -> None: ...

    async def aclose(self) -> None: ...


def finish(coroutine: Coroutine[Any, Any, Any]) -> Any:
    with pytest.raises(StopIteration) as done:
        coroutine.send(None)
    return done.value.value


def fetch(data: bytes, size: int = 999, method: bytes = b"GET") -> tuple[HttpConnection, bytes]:
    connection = HttpConnection(Canned(data, size))
    finish(connection.request(method + b" / HTTP/1.1\r\n\r\n", 500))
    return connection, b"".join(iter(lambda: finish(connection.read()), b""))


@pytest.mark.parametrize(
    ("data", "status", "body", "reusable"),
    [
        (OK + b"Content-Length: 2\r\n\r\nok", 200, b"ok", True),
        (OK + b"Content-Length: 0\r\n\r\n", 200, b"", True),
        (OK + b"Content-Length: 2\r\n\r\nok and more", 200, b"ok", False),
        (OK + b"Content-Length: 2\r\nConnection: Close\r\n\r\nok", 200, b"ok", False),
        (OK + b"\r\nuntil EOF", 200, b"until EOF", False),
        (OK + b"Content-Length : 1\r\n\r\nok", 200, b"ok", False),
        (b"HTTP/1.0 200\nContent-Length: 2\n\nok", 200, b"ok", False),
        (b"HTTP/1.0 200 OK\nContent-Length: 2\nConnection: keep-alive\n\nok", 200, b"ok", True),
        (b"HTTP/1.1 204 No Content\r\nContent-Length: 7\r\n\r\n", 204, b"", True),
        (b"HTTP/1.1 103 Hints\r\nContent-Length: 1\r\n\r\n" + OK + b"\r\nok", 200, b"ok", False),
        (b"HTTP/1.1 101 Switching\r\nContent-Length: 0\r\n\r\nraw", 101, b"raw", False),
        (CHUNKED + b"1;x=y\r\no\r\n1 \r\nk\r\n0\r\nTrailer: t\r\n\r\n", 200, b"ok", True),
    ],
)
def test_the_framing_decides_where_a_body_ends(
    data: bytes, status: int, body: bytes, reusable: bool
) -> None:
    connection, found = fetch(data)
    assert (connection.status, found, connection.reusable) == (status, body, reusable)


def test_headers_are_unfolded_and_keep_only_the_length_that_counts() -> None:
    head = OK + b"A: 1\r\n\t2 \r\nContent-Length: 5\r\na:3\r\nContent-Length: 5\r\n"
    connection, body = fetch(head + b"\r\n", method=b"HEAD")
    assert connection.fields == [(b"a", b"1 2"), (b"a", b"3"), (b"content-length", b"5")]
    assert (connection.headers["a"], body) == ("1 2", b"")
    connection, body = fetch(head + CHUNKED.removeprefix(OK) + b"2\r\nok\r\n0\r\n\r\n")
    assert ("content-length" in connection.headers, body) == (False, b"ok")


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"SSH-2.0-OpenSSH\r\n", "illegal status line"),
        (OK + b"no colon\r\n\r\n", "malformed header line"),
        (OK + b"A: b\rSet-Cookie: c\r\n\r\n", "malformed header line"),
        (OK + b"Content-Length: -1\r\n\r\n", "bad Content-Length"),
        (OK + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n", "bad Content-Length"),
        (OK + b"Transfer-Encoding: gzip\r\n\r\n", "unsupported transfer encoding"),
        (OK + b"A: b\r\n" * 99, "too many bytes of headers"),
        (b"HTTP/1.1 100 Continue\r\n\r\n" * 99, "too many bytes of headers"),
        (CHUNKED + b"0x2\r\nok\r\n", "invalid chunk length"),
        (CHUNKED + b"1\r\nok\r\n", "malformed chunked encoding"),
    ],
)
def test_a_malformed_response_is_rejected_with_the_reason(data: bytes, message: str) -> None:
    with pytest.raises(MalformedResponse, match=message):
        fetch(data)


def test_only_a_reused_connection_is_stale_when_it_closes_in_silence() -> None:
    with pytest.raises(anyio.EndOfStream):
        fetch(b"")
    connection, _ = fetch(OK + b"Content-Length: 0\r\n\r\n")
    with pytest.raises(StaleConnection):
        finish(connection.request(b"GET / HTTP/1.1\r\n\r\n"))


@given(st.lists(st.binary(min_size=1), max_size=5), st.booleans(), st.integers(1, 40), st.data())
def test_a_body_arrives_whole_or_is_reported_as_cut(
    chunks: list[bytes], chunked: bool, size: int, draw: st.DataObject
) -> None:
    body = b"".join(chunks)
    data = OK + b"Content-Length: %d\r\n\r\n%b" % (len(body), body)
    if chunked:
        data = CHUNKED + b"".join(b"%x\r\n%b\r\n" % (len(each), each) for each in (*chunks, b""))
    connection, found = fetch(data, size)
    assert (found, connection.reusable) == (body, True)
    with pytest.raises(anyio.EndOfStream):
        fetch(data[: draw.draw(st.integers(0, len(data) - 1))], size)


@given(st.integers(0, 70), st.binary(max_size=4), st.integers(1, 9))
def test_damage_has_the_same_outcome_however_it_is_split(at: int, junk: bytes, size: int) -> None:
    def outcome(size: int) -> Any:
        try:
            connection, body = fetch(data[:at] + junk + data[at + 1 :], size)
        except (MalformedResponse, anyio.EndOfStream) as error:
            return repr(error)
        return connection.status, connection.fields, body

    data = CHUNKED + b"2\r\nok\r\n0\r\nA: b\r\n\r\n"
    assert outcome(size) == outcome(999)
