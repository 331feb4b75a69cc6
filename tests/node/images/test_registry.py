"""Pulls from mock registries on loopback: tokens, redirects, retries, HEAD, TLS and proxies."""

import os
import select
import socket
import time
from contextlib import suppress
from urllib.parse import parse_qsl

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.apiserver.auth import pki
from kube_actors.node.images import BadImage
from kube_actors.node.images.challenges import parse_challenges
from tests.node.images.mock_registry import Content, pulled

LOGIN, BASIC = "ann:pw", "Basic YW5uOnB3"


@pytest.fixture
def content():
    content = Content()
    content.image()
    return content


def with_token(token, respond, challenge=""):
    """Wrap a handler in a registry that wants a token, and gives it to anybody."""

    def handle(request):
        if request.path.startswith("/token"):
            return 200, {}, b'{"token": "%b"}' % token.encode()
        if request.headers["authorization"] == f"Bearer {token}":
            return respond(request)
        realm = f"http://{request.headers['host']}/token?a=b"
        return 401, {"WWW-Authenticate": f'Bearer realm="{realm}"{challenge}'}, b""

    return handle


def redirect_to(server):
    return lambda request: (307, {"Location": f"http://{server.host}{request.path}"}, b"")


def test_each_host_of_a_redirect_gets_its_own_token_and_only_the_first_the_login(
    store, serve, content
):
    storage = serve(content.respond)
    scope = ',service=s,scope="repository:other:pull"'
    second = serve(with_token("two", redirect_to(storage), scope))
    first = serve(with_token("one", redirect_to(second)))
    assert pulled(store, first.host, LOGIN) == b"a"
    assert first.authorizations() == {None, BASIC, "Bearer one"}
    assert second.authorizations() == {None, "Bearer two"}
    assert storage.authorizations() == {None}
    assert [each.path for each in second.requests if "token" in each.path] == [
        "/token?a=b&service=s&scope=repository%3Aother%3Apull"
    ]


@pytest.mark.parametrize("prefix", ["/v2/new/", "/storage/"])
def test_a_redirect_within_a_registry_keeps_the_token(store, serve, content, prefix):
    def moved(request):
        elsewhere = {"Location": request.path.replace("/v2/app/", prefix)}
        return (308, elsewhere, b"") if "/app/" in request.path else content.respond(request)

    registry = serve(with_token("t", moved))
    assert pulled(store, registry.host) == b"a"
    assert sum("token" in each.path for each in registry.requests) == 1


def test_another_host_that_asks_for_the_password_does_not_get_it(store, serve):
    other = serve(lambda _: (401, {"WWW-Authenticate": 'Basic realm="x"'}, b""))
    with pytest.raises(BadImage, match=r"127\.0\.0\.1 for .*/app answers 401"):
        pulled(store, serve(redirect_to(other)).host, LOGIN)
    assert other.authorizations() == {None}


def test_a_token_service_cannot_redirect_the_password_elsewhere(store, serve, content):
    other, registry = serve(with_token("t", None)), with_token("t", content.respond)
    first = serve(lambda r: (redirect_to(other) if "token" in r.path else registry)(r))
    assert pulled(store, first.host, LOGIN) == b"a"
    assert other.authorizations() == {None}


def test_a_token_that_expires_during_a_pull_is_renewed(store, serve, content):
    served = []

    def respond(request):
        served.append(request)
        return content.respond(request)

    def handle(request):
        return with_token(f"t{len(served)}", respond)(request)

    registry = serve(handle)
    assert pulled(store, registry.host) == b"a"
    assert registry.authorizations() == {None, "Bearer t0", "Bearer t1", "Bearer t2"}


def test_a_token_service_may_want_an_oauth2_grant(store, serve, content):
    def handle(request):
        if dict(parse_qsl(request.body)).get("password") == "pw":
            return 200, {}, b'{"access_token": "t"}'
        registry = with_token("t", content.respond)
        return (405, {}, b"") if "token" in request.path else registry(request)

    assert pulled(store, serve(handle).host, LOGIN) == b"a"


def test_an_identity_token_is_sent_by_get_only_if_post_is_refused(store, serve, content):
    registry = with_token("t", content.respond)
    server = serve(lambda r: (404, {}, b"") if r.command == "POST" else registry(r))
    assert pulled(store, server.host, ":identity") == b"a"
    assert [each.command for each in server.requests if "token" in each.path] == ["POST", "GET"]


def test_the_next_login_is_tried_when_a_registry_hides_a_repository(store, serve, content):
    def handle(request):
        if (shown := request.headers["authorization"]) is None:
            return 401, {"WWW-Authenticate": "Basic"}, b""
        hidden = 404, {}, b'{"errors": [{"message": "name unknown"}]}'
        return content.respond(request) if shown == BASIC else hidden

    host = serve(handle).host
    with pytest.raises(BadImage, match="answers 404 Not Found: name unknown"):
        pulled(store, host, "bob:pw")
    assert pulled(store, host, "bob:pw", LOGIN) == b"a"


@pytest.mark.parametrize(
    ("response", "message"),
    [
        ((302, {"Location": "/again"}, b""), "stopped after 10 redirects"),
        ((302, {"Location": "ftp://127.0.0.1/a"}, b""), "not an HTTP or HTTPS URL"),
        ((401, {"WWW-Authenticate": "Bearer"}, b""), "names no realm"),
        ((429, {}, b""), "answers 429"),
        ((400, {}, b""), "answers 400"),
    ],
)
def test_a_registry_that_never_delivers_is_a_clear_error(store, serve, response, message):
    with pytest.raises(BadImage, match=message):
        pulled(store, serve(lambda _: response).host)


@pytest.mark.parametrize("status", [408, 429, 500, 503, 504])
def test_a_transient_error_is_retried(store, serve, content, status):
    failures = [(status, {}, b"")]
    host = serve(lambda request: failures.pop() if failures else content.respond(request)).host
    assert pulled(store, host) == b"a"


@pytest.mark.parametrize("ranges", [True, False])
def test_a_broken_download_is_resumed(store, serve, content, ranges):
    def handle(request):
        data, wanted = content.respond(request)[2], request.headers["range"]
        if wanted is None:
            return 200, {"Content-Length": str(len(data))}, data[:1000]
        return (206, {}, data[int(wanted[6:-1]) :]) if ranges else (200, {}, data)

    assert pulled(store, serve(handle).host) == b"a"


def test_an_unchanged_image_costs_one_head_and_a_moved_tag_is_followed(store, serve, content):
    pinned = "@" + content.index(content.image(b"old"))["digest"]
    registry = serve(content.respond)
    for reference in (":1", pinned):
        pulled(store, registry.host, reference=reference)
        registry.requests.clear()
        assert pulled(store, registry.host, reference=reference) == b"old"
        assert [each.command for each in registry.requests] == ["HEAD"]
    content.image(b"new")
    assert pulled(store, registry.host) == b"new"
    registry.handler = lambda _: (403, {}, b"")
    with pytest.raises(BadImage, match="answers 403"):
        pulled(store, registry.host)


@pytest.mark.parametrize("status", [200, 405])
def test_a_head_that_names_no_digest_is_followed_by_a_get(store, serve, content, status):
    host = serve(lambda r: (status, {}, b"") if r.command == "HEAD" else content.respond(r)).host
    pulled(store, host)
    content.image(b"new")
    assert pulled(store, host) == b"new"


@pytest.fixture
def tls(tmp_path):
    """A server context for registry.test; its authority is in ca.pem."""
    now = {"now_s": time.time(), "entropy": os.urandom}
    authority = pki.create_authority("ca", **now)
    (tmp_path / "ca.pem").write_bytes(authority.certificate_pem)
    return pki.server_context(pki.issue_server(authority, "r", ["registry.test"], **now), None)


def test_a_registry_on_loopback_may_use_tls_and_is_never_proxied(
    store, serve, content, tls, monkeypatch
):
    proxy = serve(lambda _: (502, {}, b""))
    for name in ("HTTPS_PROXY", "http_proxy"):
        monkeypatch.setenv(name, proxy.host)
    assert pulled(store, serve(content.respond, tls).host) == b"a"
    assert pulled(store, serve(content.respond).host) == b"a"
    assert proxy.requests == []


def test_a_remote_registry_is_reached_through_the_proxy_and_verified(
    store, serve, content, tls, tmp_path, monkeypatch
):
    registry = serve(content.respond, tls)

    def tunnel(request):
        request.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        with socket.create_connection(registry.server_address) as far, suppress(OSError):
            ends = {far: request.connection, request.connection: far}
            while data := (source := select.select(list(ends), [], [])[0][0]).recv(65536):
                ends[source].sendall(data)

    proxy = serve(tunnel)
    monkeypatch.setenv("HTTPS_PROXY", f"http://ann:p%77@{proxy.host}")
    with pytest.raises(BadImage, match=f"the proxy http://{proxy.host}: .*CERTIFICATE_VERIFY"):
        pulled(store, "registry.test")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    assert pulled(store, "registry.test") == b"a"
    seen = {(each.path, each.headers["proxy-authorization"]) for each in proxy.requests}
    assert seen == {("registry.test:443", BASIC)}
    seen = {
        (each.headers["host"], each.headers["proxy-authorization"]) for each in registry.requests
    }
    assert seen == {("registry.test", None)}
    registry.handler = redirect_to(serve(content.respond))
    with pytest.raises(BadImage, match="without TLS"):
        pulled(store, "registry.test")


@given(st.dictionaries(st.sampled_from(["realm", "scope"]), st.text('a ,="\\')))
def test_challenges_are_read_whatever_their_parameters_hold(parameters):
    escaped = {k: v.replace("\\", "\\\\").replace('"', '\\"') for k, v in parameters.items()}
    bearer = ", ".join(f'{name.upper()}="{value}"' for name, value in escaped.items())
    found = parse_challenges([f"Basic realm=x, BEARER {bearer}", "Bearer realm=later"])
    assert found == {"basic": {"realm": "x"}, "bearer": parameters}
