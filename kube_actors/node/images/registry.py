"""Pulls images from registries, with blocking I/O.

It follows the OCI Distribution Specification and Docker's token authentication. Redirects, retries
and tokens are handled as in containerd (core/remotes/docker). A server reached by a redirect gets
only the authorization that it asked for itself. The pod's credentials go only to the image's own
registry and to the token service that this registry names.
"""

import io
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from http.client import BadStatusLine, HTTPException, HTTPResponse
from typing import Any
from urllib.parse import SplitResult, urlencode, urljoin, urlsplit

import orjson

from kube_actors.node.images.catalogue import HUB, full_name, repository_of, split_name
from kube_actors.node.images.challenges import parse_challenges
from kube_actors.node.images.errors import BadImage, refusing
from kube_actors.node.images.manifests import MEDIA_TYPES, take
from kube_actors.node.images.progress import Meter, Transfer, metering
from kube_actors.node.images.resolution import Origin
from kube_actors.node.images.store import ImageStore
from kube_actors.node.images.transport import Transport, Unreachable, basic, is_loopback

_ACCEPT = ", ".join((*MEDIA_TYPES, "*/*"))
_REDIRECTS, _REDIRECTS_MAX = (301, 302, 303, 307, 308), 10
_RETRIES = {408: 4, 429: 4, 500: 1, 503: 1, 504: 1}
"""The number of retries for a request, by HTTP response status."""
_RETRY_PAUSE_S = 0.05
_RESUMES_MAX = 3
"""The maximum number of consecutive attempts to resume a download without progress."""
_TOKEN_BYTES_MAX, _ERROR_BYTES_MAX = 1 << 20, 1 << 16
_MISCONFIGURED = "check the registry's configuration, and that of any proxy"
_Origin = tuple[str, str | None, int]


class _Rejected(Exception):
    """A registry or token service responded with an error; other credentials may still work."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


def pull(
    store: ImageStore,
    name: str,
    logins: Sequence[str],
    given_up: threading.Event,
    meter: Meter | None = None,
    *,
    is_private: bool = False,
) -> None:
    """Pull an image from its registry, trying each login and then anonymous access.

    An image that has not changed costs one HEAD request. Raises BadImage.
    """
    reference = split_name(full_name(name))[1]
    transport, errors, origin = Transport(), [], Origin("registry", is_private)
    transfer = Transfer(name, "pull", repository_of(name)[0])
    with metering(transfer, meter) as report, refusing():
        for login in (*logins, ""):
            repository = _Repository(transport, name, login, given_up)
            try:
                entry, known = store.lookup(name), store.manifest_digests(name)
                if not known or repository.digest_of(reference) not in known:
                    take(store, (name,), reference, repository.fetch, origin=origin, meter=report)
                elif entry and entry.origin.source != "load":
                    store.amend(entry, origin)
                return
            except _Rejected as error:
                errors.append(error)
        raise BadImage(_explain(errors, transfer.source))


def _explain(errors: Sequence[_Rejected], host: str) -> str:
    """Join the rejections of all logins, and add what to do about them."""
    parts = list(dict.fromkeys(map(str, errors)))
    statuses = {error.status for error in errors}
    if statuses & {401, 403, 404}:
        # Registries answer alike for a private repository and for one that does not exist.
        parts.append(f"check the image's name and tag, and your login or pull secret for {host}")
    elif 429 in statuses:
        parts.append(f"wait, or log in to {host} for a higher rate limit")
    return "; ".join(parts)


def _origin(url: SplitResult) -> _Origin:
    return url.scheme, url.hostname, url.port or (443 if url.scheme == "https" else 80)


def _rejection(server: str, response: HTTPResponse) -> _Rejected:
    """Close an error response, and describe it with the messages in its body."""
    text = f"{server} answers {response.status} {response.reason}"
    with response, suppress(OSError, HTTPException, ValueError, LookupError, TypeError):
        errors = orjson.loads(response.read(_ERROR_BYTES_MAX))["errors"]
        text += "".join(f": {each['message']}" for each in errors)[:500]
    return _Rejected(response.status, text)


class _Repository:
    """A client for one registry repository, using one set of credentials."""

    def __init__(
        self, transport: Transport, image: str, login: str, given_up: threading.Event
    ) -> None:
        host, self._path = repository_of(image)
        self._name = f"{host}/{self._path}"
        self._root = urlsplit(f"https://{'registry-1.docker.io' if host == HUB else host}")
        if is_loopback(self._root):
            self._root = self._root._replace(scheme="http")
        self._may_want_tls = self._root.scheme == "http"
        self._transport, self._login, self._given_up = transport, login, given_up
        self._authorizations: dict[_Origin, str] = {}

    def digest_of(self, reference: str) -> str:
        """Look up a tag's digest with HEAD; return "" if that fails, so the caller uses GET."""
        with suppress(_Rejected), self._request("HEAD", "manifests", reference) as response:
            pinned = reference if ":" in reference else ""
            return pinned or response.headers.get("docker-content-digest", "")
        return ""

    def fetch(self, kind: str, reference: str) -> Any:
        """Open a manifest or a blob; ``kind`` is ``manifests`` or ``blobs``."""
        if kind == "manifests":
            return self._request("GET", kind, reference)
        return io.BufferedReader(_Download(self, reference))

    def open_blob(self, digest: str, offset: int) -> HTTPResponse:
        """Request a blob from ``offset`` on; the server may send all of it instead."""
        return self._request(
            "GET", "blobs", digest, {"Range": f"bytes={offset}-"} if offset else {}
        )

    def check_wanted(self) -> None:
        """Raise BadImage if the pull was cancelled."""
        if self._given_up.is_set():
            raise BadImage("the image pull was cancelled")

    def _request(
        self, method: str, kind: str, reference: str, headers: Mapping[str, str] | None = None
    ) -> HTTPResponse:
        if self._may_want_tls:
            # A registry on loopback may or may not use TLS: the first response shows which.
            self._may_want_tls = False
            try:
                return self._request(method, kind, reference, headers)
            except _Rejected as error:
                if error.status != 400:
                    raise
                plain: Exception = error
            except Unreachable as error:
                if not isinstance(error.__cause__, BadStatusLine | ConnectionResetError):
                    raise
                plain = error
            root, self._root = self._root, self._root._replace(scheme="https")
            try:
                return self._request(method, kind, reference, headers)
            except Unreachable:
                self._root = root
                raise plain from None
        url = self._root._replace(path=f"/v2/{self._path}/{kind}/{reference}")
        for _ in range(_REDIRECTS_MAX + 1):
            response = self._authorized(method, url, {"Accept": _ACCEPT, **(headers or {})})
            if response.status < 300:
                return response
            if (following := _redirect(url, response)) is None:
                own = _origin(url) == _origin(self._root)
                raise _rejection(
                    self._name if own else f"{url.hostname} for {self._name}", response
                )
            # Blobs are verified by digest, but only TLS protects the resolution of a tag.
            if kind == "manifests" and (url.scheme, following.scheme) == ("https", "http"):
                raise BadImage(
                    f"{self._name} redirects a manifest to {following.hostname} without TLS; "
                    "let the registry redirect to an https:// URL"
                )
            url = following
        raise BadImage(f"{self._name}: stopped after {_REDIRECTS_MAX} redirects; {_MISCONFIGURED}")

    def _authorized(self, method: str, url: SplitResult, headers: dict[str, str]) -> HTTPResponse:
        """Send one request; on a 401 challenge, get new authorization and retry once."""
        origin = _origin(url)
        if known := self._authorizations.get(origin):
            if not url.path.startswith("/v2/"):
                # Storage behind the registry's own host may reject a signed URL plus a token.
                response = self._send(method, url, headers)
                if response.status < 400:
                    return response
                response.close()
            headers["Authorization"] = known
        response = self._send(method, url, headers)
        if response.status != 401:
            return response
        challenges = parse_challenges(response.headers.get_all("www-authenticate", []))
        login = self._login if origin == _origin(self._root) else ""
        if "bearer" not in challenges and not login:
            return response
        response.close()
        if "bearer" in challenges:
            self._authorizations[origin] = f"Bearer {self._token(url, challenges['bearer'], login)}"
        else:
            self._authorizations[origin] = basic(login)
        return self._send(method, url, headers | {"Authorization": self._authorizations[origin]})

    def _send(
        self, method: str, url: SplitResult, headers: Mapping[str, str], body: bytes | None = None
    ) -> HTTPResponse:
        retries = 0
        while True:
            self.check_wanted()
            response = self._transport.send(method, url, headers, body)
            if retries >= _RETRIES.get(response.status, 0):
                return response
            response.close()
            retries += 1
            self._given_up.wait(_RETRY_PAUSE_S)

    def _token(self, registry: SplitResult, challenge: Mapping[str, str], login: str) -> str:
        realm = urlsplit(challenge.get("realm", ""))
        if not realm.hostname:
            raise BadImage(
                f"{registry.hostname} asks for a token, but names no realm to get it from; "
                f"{_MISCONFIGURED}"
            )
        if realm.scheme not in (registry.scheme, "https"):
            raise BadImage(
                f"the token service {realm.geturl()} does not use TLS, so it gets no login; "
                "configure the registry with an https:// realm"
            )
        own_scope = f"repository:{self._path}:pull"
        scopes = dict.fromkeys(challenge.get("scope", "").split() or [own_scope])
        service = {"service": challenge["service"]} if "service" in challenge else {}
        query = urlencode([*service.items(), *(("scope", each) for each in scopes)])
        url = realm._replace(query=f"{realm.query}&{query}".lstrip("&"))
        requests = [partial(self._get_token, url, login)]
        if login:
            form = {**service, "scope": " ".join(scopes), "client_id": "kube-actors"}
            # An identity token has no user name, and needs a POST: a GET would return an anonymous
            # token at best.
            position = 0 if login.startswith(":") else 1
            requests.insert(position, partial(self._post_grant, realm, login, form))
        response = requests[0]()
        if response.status >= 300:
            rejection = _rejection(f"the token service of {self._name}", response)
            # Some token services support only GET or only POST.
            if not login or rejection.status not in (400, 401, 403, 404, 405):
                raise rejection
            if (response := requests[1]()).status >= 300:
                response.close()
                raise rejection
        with response, suppress(ValueError, AttributeError):
            issued = orjson.loads(response.read(_TOKEN_BYTES_MAX))
            if (token := issued.get("access_token") or issued.get("token")).isprintable():
                return str(token)
        raise BadImage(
            f"the token service of {self._name} did not answer with a token; {_MISCONFIGURED}"
        )

    def _post_grant(self, realm: SplitResult, login: str, form: Mapping[str, str]) -> HTTPResponse:
        """Request a token with an OAuth2 grant."""
        user, _, secret = login.partition(":")
        if user:
            grant = {"grant_type": "password", "username": user, "password": secret}
        else:
            grant = {"grant_type": "refresh_token", "refresh_token": secret}
        content = {"Content-Type": "application/x-www-form-urlencoded"}
        return self._send("POST", realm, content, urlencode({**grant, **form}).encode())

    def _get_token(self, realm: SplitResult, login: str) -> HTTPResponse:
        url = realm
        for _ in range(_REDIRECTS_MAX + 1):
            trusted = login and _origin(url) == _origin(realm)
            response = self._send("GET", url, {"Authorization": basic(login)} if trusted else {})
            if (following := _redirect(url, response)) is None:
                return response
            url = following
        raise BadImage(
            f"the token service of {self._name}: stopped after {_REDIRECTS_MAX} redirects; "
            f"{_MISCONFIGURED}"
        )


def _redirect(url: SplitResult, response: HTTPResponse) -> SplitResult | None:
    """Close a redirect and return its target; None for any other response."""
    if response.status not in _REDIRECTS or "location" not in response.headers:
        return None
    response.close()
    return urlsplit(urljoin(url.geturl(), str(response.headers["location"])))


class _Download(io.RawIOBase):
    """A blob whose download is resumed with a Range request if the connection breaks."""

    def __init__(self, repository: _Repository, digest: str) -> None:
        self._repository, self._digest = repository, digest
        self._response: HTTPResponse | None = None
        self._offset = 0

    def readable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._offset

    def readinto(self, buffer: Any) -> int:
        self._repository.check_wanted()
        problem = "the connection was closed"
        for _ in range(_RESUMES_MAX + 1):
            try:
                response = self._response or self._open()
                count = response.readinto(buffer)
                if count or not response.length:
                    self._offset += count
                    return count
            except (OSError, HTTPException) as error:
                problem = str(error)
            self._disconnect()
        raise BadImage(
            f"the download of {self._digest} broke after {self._offset} bytes: {problem}; "
            "check the connection to the registry"
        )

    def _open(self) -> HTTPResponse:
        response = self._response = self._repository.open_blob(self._digest, self._offset)
        repeated = 0 if response.status == 206 else self._offset
        while repeated and (piece := response.read(min(repeated, 1 << 20))):
            repeated -= len(piece)
        return response

    def _disconnect(self) -> None:
        if self._response is not None:
            self._response.close()
        self._response = None

    def close(self) -> None:
        self._disconnect()
        super().close()
