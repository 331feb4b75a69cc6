"""Distinguishes public values of Secrets from credentials, which must stay out of logs. Pure."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

type Object = Mapping[str, Any]

_WORD = re.compile(r"[A-Z]{2,}s(?![a-z])|[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+")
_GLUED = re.compile(
    "pg|db|https?|tcp|udp|api|host|node|base|work|data|file|sub|log|max|min|num|user|super",
    re.IGNORECASE,
)
"""Words that are often written without a separator before the next one."""
_IDENTIFYING = ("name", "namespace", "image")
_PLAIN_KEY = r"(user|host)(name)?|namespace"
_NAMING_KEY = rf"{_PLAIN_KEY}|name|database|db|type"
_WORDS = re.compile(r"[A-Za-z][a-z]*\d{0,2}([_.@-]([A-Za-z][a-z]*)?\d{0,2})*(:\d+)?")
_PUBLIC_KEY = re.compile(
    r"(-----BEGIN (CERTIFICATE|(RSA )?PUBLIC KEY)-----[\w+/=\s]+-----END \2-----\s*)+"
    r"|(ssh-(rsa|ed25519)|ecdsa-sha2-\w+) AAAA[\w+/=]+( \S+)?\s*"
)
_SERVICE_HOST = re.compile(
    r"(?:[a-z0-9-]+\.)??(?P<name>[a-z0-9-]+)\.(?P<namespace>[a-z0-9-]+)"
    r"(?:\.svc(?:\.cluster\.local)?)?(?::\d+)?"
)


def public_values(values: list[str], objects: Sequence[Object]) -> set[str]:
    """Return the Secret ``values`` that are public keys, or names of things in ``objects``.

    Such values are not credentials. A value is not public merely because some other field of an
    object repeats it, since the copy may itself be a leak.
    """
    if not values:
        return set()
    services = {
        (metadata.get("name"), metadata.get("namespace"))
        for obj in objects
        if obj.get("kind") == "Service" and isinstance(metadata := obj.get("metadata"), dict)
    }
    names = identifiers(objects)
    # An image is named by its repository, whatever its registry and tag.
    names |= {re.split("[:@]", name.rpartition("/")[2])[0] for name in names}

    def is_public(value: str) -> bool:
        host = _SERVICE_HOST.fullmatch(value)
        is_service = host is not None and (host["name"], host["namespace"]) in services
        return value in names or is_service or bool(_PUBLIC_KEY.fullmatch(value))

    return set(filter(is_public, values))


def is_plain_name(key: str, value: str, keys: Collection[str] = ()) -> bool:
    """Check for a value of plain words, under a key that means a user, a host or a database.

    A key such as ``db`` may also hold a password, unless another of the Secret's ``keys`` looks
    like the password.
    """
    has_credential = any(not name_ends_with(each, _NAMING_KEY) for each in keys)
    is_named = name_ends_with(key, _NAMING_KEY if has_credential else _PLAIN_KEY)
    return is_named and bool(_WORDS.fullmatch(value))


def name_ends_with(name: str, pattern: str) -> bool:
    """Check whether the last whole words of a name match a pattern in lower case.

    ``port`` ends ``hostPort``, ``HOST_PORT`` and ``PGPORT``, but not ``transport``.
    """
    starts = {word.start() for word in _WORD.finditer(name)}
    starts |= {prefix.end() for start in starts if (prefix := _GLUED.match(name, start))}
    expression = re.compile(pattern)
    return any(expression.fullmatch(name.lower(), start) for start in starts)


def identifiers(objects: Sequence[Object]) -> set[str]:
    """Return the names, namespaces and images that some objects have or refer to."""
    named = [obj for obj in objects if obj.get("kind") != "CustomResourceDefinition"]
    return set(_identifiers(named))


def _identifiers(value: Any) -> Iterator[str]:
    if isinstance(value, list):
        for item in value:
            yield from _identifiers(item)
    elif isinstance(value, dict):
        for field, item in value.items():
            if field in _IDENTIFYING and isinstance(item, str):
                yield item
            elif field not in ("data", "stringData"):
                yield from _identifiers(item)
