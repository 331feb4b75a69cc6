"""Which logins of a pod's ``imagePullSecrets`` are for an image's registry. Pure.

As Kubernetes' documentation has it ("Images", "Interpretation of config.json"): each part of a host
may be a pattern, a path is a prefix, and the most specific entry is tried first.
"""

import base64
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase

import orjson

from kube_actors.api import Object

_HUB = "docker.io"


def logins_for(image: str, secrets: Iterable[Object]) -> tuple[str, ...]:
    """Return ``user:password`` of each entry that fits; a Secret that makes no sense has none."""
    host, slash, path = image.partition("/")
    if not slash or not ("." in host or ":" in host or host == "localhost"):
        host, path = _HUB, image
    entries = sorted((each for secret in secrets for each in _entries(secret)), reverse=True)
    return tuple(login for place, login in entries if _fits(place, host, path))


def _entries(secret: Object) -> Iterator[tuple[str, str]]:
    data = secret.get("data") or {}
    with suppress(ValueError, KeyError, TypeError, AttributeError):
        config = orjson.loads(base64.b64decode(data.get(".dockerconfigjson") or data[".dockercfg"]))
        for url, entry in config.get("auths", config).items():
            place = url.rpartition("://")[2].removesuffix("/v1/").replace(f"index.{_HUB}", _HUB)
            login = base64.b64decode(entry.get("auth", "")).decode()
            yield place, login or f"{entry['username']}:{entry['password']}"


def _fits(place: str, host: str, path: str) -> bool:
    pattern, _, prefix = place.partition("/")
    parts, patterns = host.split("."), pattern.split(".")
    return (
        len(parts) == len(patterns)
        and all(map(fnmatchcase, parts, patterns))
        and path.startswith(prefix)
    )
