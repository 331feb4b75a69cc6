"""Reads the ``--requests`` file: an HTTP write of a unique value, and a read that returns it."""

import json
import re
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

from attrs import Factory, frozen

from kube_actors.chaos.plan.plan import SETTLE_S, VALUE, WATCH_S, Probe, Request, Requests
from kube_actors.serialization import Malformed, StrictConverter, read_document, shown

_LABEL: Final = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_URL: Final = re.compile(
    rf"(?i:http)://(?P<service>{_LABEL})(?:\.(?P<namespace>{_LABEL})(?:\.svc(?:\.cluster\.local)?)?)?"
    r"(?::(?P<port>[0-9]{1,5}))?(?P<path>/[!\"$-~]*)?"
)
_TOKEN: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_FRAMING: Final = ("connection", "content-length", "transfer-encoding")
_WAIT_S_MAX: Final = 86_400


@frozen
class _Write:
    url: str
    method: str = "POST"
    headers: Mapping[str, str] = Factory(dict)
    body: Any = None
    status: tuple[int, ...] | None = None


@frozen
class _Read:
    url: str
    method: str = "GET"
    headers: Mapping[str, str] = Factory(dict)
    body: Any = None
    occurrences: int = 1


@frozen
class _File:
    write: _Write
    read: _Read
    settle_s: float = SETTLE_S
    watch_s: float = WATCH_S


_FILES: Final = StrictConverter(spelled={"settle_s": "settle", "watch_s": "watch"}, units=True)


def read_requests(path: Path, namespace: str = "default") -> Requests:
    """Read a requests file. ``namespace`` is the default for its URLs. Raises InputError."""
    return read_document(path).convert(partial(_parse, namespace=namespace))


def _parse(value: object, namespace: str) -> Requests:
    if not isinstance(value, dict):
        raise Malformed("", f"expected an object with `write` and `read`, got {shown(value)}")
    given = value.get("write")
    if isinstance(given, dict) and type(given.get("status")) is int:
        value = {**value, "write": {**given, "status": [given["status"]]}}
    file = _FILES.read(_File, value)
    write, read = _request("write", file.write, namespace), _request("read", file.read, namespace)
    if not write.has_value:
        raise Malformed(
            "write", f"put {VALUE} into the write's url, headers or body, for the unique value"
        )
    statuses = file.write.status
    if statuses is not None and not (statuses and all(200 <= code < 400 for code in statuses)):
        raise Malformed("write.status", f"expected codes from 200 to 399, got {shown(statuses)}")
    if read.method == "HEAD":
        raise Malformed("read.method", "the response to HEAD has no body to find the values in")
    if file.read.occurrences < 1:
        raise Malformed("read.occurrences", f"expected at least 1, got {file.read.occurrences}")
    for name, wait_s in (("settle", file.settle_s), ("watch", file.watch_s)):
        if not 0 <= wait_s <= _WAIT_S_MAX:
            raise Malformed(name, f"expected a duration from 0s to 24h, got {wait_s:g}s")
    return Requests(
        write, read, statuses or range(200, 300), file.read.occurrences, file.settle_s, file.watch_s
    )


def _request(name: str, entry: _Write | _Read, namespace: str) -> Request:
    url = _URL.fullmatch(_unbraced(entry.url))
    if url is None or not 0 < int(url["port"] or 80) < 1 << 16:
        form = "http://SERVICE[.NAMESPACE][:PORT][/PATH], with other characters percent-encoded"
        raise Malformed(f"{name}.url", f"expected {form}, got {shown(entry.url)}")
    if not re.fullmatch(r"[A-Za-z]+", entry.method):
        raise Malformed(f"{name}.method", f"expected an HTTP method, got {shown(entry.method)}")
    target = Probe(
        url["namespace"] or namespace, url["service"], int(url["port"] or 80), url["path"] or "/"
    )
    headers = {"host": target.service, "accept-encoding": "identity"}
    if isinstance(entry.body, dict | list):
        body, headers["content-type"] = json.dumps(entry.body), "application/json"
    elif isinstance(entry.body, str | None):
        body = entry.body or ""
    else:
        problem = f"expected a string, or an object or list for JSON, got {shown(entry.body)}"
        raise Malformed(f"{name}.body", problem)
    for key, text in entry.headers.items():
        if not (_TOKEN.fullmatch(key) and re.fullmatch(r"[ -~]*", text)):
            problem = "expected a header name, and one line of ASCII as its value"
            raise Malformed(f"{name}.headers.{key}", problem)
        if key.lower() in _FRAMING:
            raise Malformed(
                f"{name}.headers.{key}", "remove this header: kube-actors sets it automatically"
            )
        headers[key.lower()] = _unbraced(text.strip())
    return Request(target, entry.method.upper(), headers, _unbraced(body))


def _unbraced(text: str) -> str:
    return text.replace("${VALUE}", VALUE)
