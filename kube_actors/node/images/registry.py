"""Pulls from any registry, by the OCI Distribution Specification and Docker's tokens. It blocks."""

import re
import threading
from base64 import b64encode
from collections.abc import Sequence
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode

import orjson

from kube_actors.node.images.catalogue import full_name, split_name
from kube_actors.node.images.layers import BadImage
from kube_actors.node.images.manifests import take
from kube_actors.node.images.store import ImageStore, refusing

_ACCEPT = ", ".join(
    f"application/vnd.{each}+json"
    for each in (
        "oci.image.index.v1",
        "oci.image.manifest.v1",
        "docker.distribution.manifest.list.v2",
        "docker.distribution.manifest.v2",
    )
)
_LOOPBACK = re.compile(r"(localhost|127(\.\d+){3})(:\d+)?")
_SILENCE_S = 30.0


def pull(store: ImageStore, name: str, logins: Sequence[str], given_up: threading.Event) -> None:
    """Let a name mean what it means at its registry; each login is tried, and at last none.

    A registry on this machine is asked without TLS. Raises BadImage.
    """
    bare, reference = split_name(full_name(name))
    with refusing():
        for login in (*logins, ""):
            fetch = _Repository(bare, login, given_up).fetch
            try:
                return take(store, (name,), reference, fetch, pulled=True)
            except HTTPError as error:
                error.close()
                if error.code not in (401, 403) or not login:
                    raise BadImage(f"{bare} answers {error.code} {error.reason}") from None
    return None


class _Repository:
    def __init__(self, bare: str, login: str, given_up: threading.Event) -> None:
        host, _, self._path = bare.partition("/")
        self._scheme = "http://" if _LOOPBACK.fullmatch(host) else "https://"
        self._host = "registry-1.docker.io" if host == "docker.io" else host
        self._basic = login and f"Basic {b64encode(login.encode()).decode()}"
        self._shown, self._given_up = "", given_up

    def fetch(self, kind: str, reference: str) -> Any:
        if self._given_up.is_set():
            raise BadImage("nobody waits for it any more")
        url = f"{self._scheme}{self._host}/v2/{self._path}/{kind}/{reference}"
        try:
            return _get(url, self._shown)
        except HTTPError as error:
            if error.code != 401:
                raise
            error.close()
            self._shown = self._answer(error.headers.get("www-authenticate", ""))
        return _get(url, self._shown)

    def _answer(self, challenge: str) -> str:
        if not challenge.lower().startswith("bearer"):
            return self._basic
        said = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
        if not said["realm"].startswith((self._scheme, "https://")):
            raise BadImage(f"tokens are to come from {said['realm']}, which has no TLS")
        query = urlencode(
            {"service": said.get("service", ""), "scope": f"repository:{self._path}:pull"}
        )
        with _get(f"{said['realm']}?{query}", self._basic) as answer:
            issued = orjson.loads(answer.read(1 << 20))
        return f"Bearer {issued.get('token') or issued['access_token']}"


def _get(url: str, authorization: str) -> Any:
    from urllib.request import Request, urlopen  # no cluster's start is to wait for this

    request = Request(url, headers={"Accept": _ACCEPT})
    if authorization:
        # Layers often lie with somebody else, who must not learn it.
        request.add_unredirected_header("Authorization", authorization)
    return urlopen(request, timeout=_SILENCE_S)
