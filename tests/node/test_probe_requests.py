"""The bytes of an httpGet request."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.node.probes.requests import Request, request_for, target_of


def request(*headers: tuple[str, str]) -> Request:
    action = {"path": "/a/b", "httpHeaders": [{"name": n, "value": v} for n, v in headers]}
    return request_for(action, "::1", 80, "probe")


def head(sent: Request) -> list[str]:
    return sent.encode().decode().splitlines()[1:-1]


@pytest.mark.parametrize(
    ("path", "target"),
    [
        ("", "/"),
        ("healthz", "/healthz"),
        ("?full=1", "/?full=1"),
        ("/a?", "/a?"),
        ("/a?b=%zz&c=[d]#e", "/a?b=%zz&c=[d]"),
        ("/a%2Fb", "/a%2Fb"),
        ("/a%2Fb c", "/a/b%20c"),
        ("/é", "/%C3%A9"),
        ("/100%?a", "/100%25%3Fa"),
        ("/a\n?b", "/a%0A%3Fb"),
        ("/a/../b", "/a/../b"),
        ("//host/a", "/a"),
        ("///a", "///a"),
        ("http://host/a?b", "/a?b"),
    ],
)
def test_the_path_is_parsed_as_a_url_reference(path: str, target: str) -> None:
    assert target_of(path) == target


@given(st.text("/?#%: \r\naé2", max_size=12))
def test_no_path_breaks_out_of_the_request_line(path: str) -> None:
    target = target_of(path)
    assert target.startswith("/")
    assert not set(target) & set("\r\n#")


def test_headers_are_canonical_and_sorted_and_some_are_sent_once() -> None:
    assert head(request()) == [
        "Host: [::1]:80",
        "User-Agent: kube-probe/1.37",
        "Accept: */*",
        "Connection: close",
    ]
    repeated = [(name, value) for value in "21" for name in ("x-b3id", "HOST", "user-agent")]
    assert head(request(*repeated, ("accept", "a/b"))) == [
        "Host: 2",
        "User-Agent: 2",
        "Accept: a/b",
        "X-B3id: 2",
        "X-B3id: 1",
        "Connection: close",
    ]
    empty = request(("Host", ""), ("User-Agent", ""), ("Accept", ""), ("Accept", "a/b"), ("X", ""))
    assert head(empty) == ["Host: [::1]:80", "X: ", "Connection: close"]


def test_a_host_header_follows_relative_redirects_only() -> None:
    first = request(("Host", "web"))
    relative, absolute = first.redirected("c?d"), first.redirected("http://[::1]:81/e")
    assert (relative.target, head(relative)[0]) == ("/a/c?d", "Host: web")
    assert (absolute.target, head(absolute)[0]) == ("/e", "Host: [::1]:81")
    assert "Referer: http://[::1]:80/a/b" in head(relative)
