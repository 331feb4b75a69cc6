"""Parse a request's ``Impersonate-*`` headers. Pure.

The pipeline authorizes the impersonation. Malformed headers are rejected, never ignored: a request
must not run with more rights than the user that it named.
"""

from collections.abc import Iterable
from urllib.parse import unquote_to_bytes

from kube_actors.api import errors
from kube_actors.apiserver.request import User

_PREFIX = b"impersonate-"
_EXTRA = b"impersonate-extra-"


def impersonated(headers: Iterable[tuple[bytes, bytes]]) -> User | None:
    """Return the user to impersonate, or None; ``headers`` have lower-case names.

    Impersonate-Extra- keys are percent-decoded; values and names are not. Raises ``StatusError``
    400 for impersonation headers without a user, for invalid UTF-8 and for an unknown Impersonate-
    header.
    """
    name = uid = ""
    groups: list[str] = []
    extra: dict[str, list[str]] = {}
    header_names: list[str] = []
    for header, raw in headers:
        if not header.startswith(_PREFIX):
            continue
        value = _text(header, raw)
        header_names.append(header.decode("latin-1"))
        if header == b"impersonate-user":
            name = name or value
        elif header == b"impersonate-uid":
            uid = uid or value
        elif header == b"impersonate-group":
            groups.append(value)
        elif header.startswith(_EXTRA) and header != _EXTRA:
            extra.setdefault(_key(header), []).append(value)
        else:
            raise errors.bad_request(f"unknown impersonation header {header_names[-1]!r}")
    if not header_names:
        return None
    if not name:
        others = ", ".join(dict.fromkeys(header_names))
        raise errors.bad_request(f"requested {others} without impersonating a user name")
    return User(name, tuple(groups), uid, tuple((key, tuple(extra[key])) for key in extra))


def _key(header: bytes) -> str:
    encoded = header.removeprefix(_EXTRA)
    # A malformed escape leaves the key as it is written (kube-apiserver does the same).
    whole = all(_is_hex(part[:2]) for part in encoded.split(b"%")[1:])
    return _text(header, unquote_to_bytes(encoded) if whole else encoded)


def _is_hex(pair: bytes) -> bool:
    return len(pair) == 2 and all(chr(each) in "0123456789abcdefABCDEF" for each in pair)


def _text(header: bytes, value: bytes) -> str:
    try:
        return value.decode()
    except UnicodeDecodeError:
        shown = header.decode("latin-1")
        raise errors.bad_request(f"the header {shown} is not UTF-8") from None
