"""Lists the strings in Secrets that must stay out of reports. Pure."""

import json
import re
from base64 import b64decode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final
from urllib.parse import unquote

from kube_actors.campaign.redaction.public_values import (
    Object,
    identifiers,
    is_plain_name,
    public_values,
)

_LENGTH_MIN: Final = 4
"""Even the base64 of a shorter value may occur by chance."""
_LINE_MIN: Final = 12
_WORD_MAX: Final = 10
"""Beyond this length, a key or a token of letters alone is taken for a credential."""
_LOCATION: Final = re.compile(r"(localhost|\d+(\.\d+){3})(:\d+)?|(/[a-z_.-]+)+/?")
"""An address or a directory, by which a search may have to find a pod or a file."""
_USER_INFO: Final = re.compile(r"(?:^|://)[\w.%+-]*:(?!//)([^\s@]+)@")
"""The password of a URL, or of a Go driver's ``user:password@tcp(host)``."""
_SETTING: Final = re.compile(
    r"""(?:(?P<password>pass(?:word|wd)?|pwd|bearer)(?:["']?[ \t]*[:=>]|[ \t])"""
    r"""|(?:secret|token|auth|key)["']?[ \t]*[:=])[ \t]*"""
    r"""(?:(?P<json>"(?:[^"\\\n]|\\.)*")|'(?P<quoted>[^'\n]*)'|(?P<bare>(?:(?!</)[^\s;&,])+))""",
    re.IGNORECASE,
)
"""A credential in JSON, YAML, XML, a configuration file, a header or a connection string."""
_TOKEN: Final = re.compile(r"[A-Za-z0-9][\w!#$%*+./?^~-]{7,}", re.ASCII)
"""What lies between the separators of any format."""
_ORDINARY: Final = re.compile(r"([A-Z]?[a-z]*\d{0,2}(?:[_./-]|$))+|\D+|[\d.TZ/+-]+[A-Za-z]{0,2}")
"""A token that does not look random: words, a host, a path, a number or a date."""
_CREDENTIAL_OPTION: Final = re.compile(r"[^=]*(pass|pwd|secret|token|key|cred)[^=.]*=(.+)", re.I)


def credentials(
    objects: Sequence[Object], others: Sequence[Object], settings: Sequence[str] = ()
) -> dict[str, str]:
    """Return the values of the Secrets among ``objects``, each with the place where it is stored.

    A value also contributes its lines, the passwords in it, and the credentials among Helm's
    ``settings`` that it contains. A string is left out if it is public, or if it is a part of a
    name, kind, label or field name in ``objects`` or ``others``.
    """
    found: dict[str, str] = {}
    keys: set[str] = set()
    options = (option for setting in settings for option in setting.split(","))
    given = [match[2] for option in options if (match := _CREDENTIAL_OPTION.fullmatch(option))]
    for secret in objects:
        if secret.get("kind") != "Secret":
            continue
        values, metadata = list(_values(secret)), _mapping(secret, "metadata")
        name = "/".join(str(metadata[each]) for each in ("namespace", "name") if metadata.get(each))
        own_keys = {key for key, _ in values}
        keys |= own_keys
        for key, value in values:
            if not (is_plain_name(key, value.strip(), own_keys) or public_values([value], ())):
                parts = (*_parts(value), *(each for each in given if each in value))
                for part in filter(lambda part: len(part) >= _LENGTH_MIN, parts):
                    found.setdefault(part, f"{key} of secrets {name}")
    if not found:
        return found
    every = [*objects, *others]
    words = {*keys, *identifiers(every), *_vocabulary(every)}
    names, public = "\0".join(words).lower(), public_values([*found], every)
    return {
        value: place
        for value, place in found.items()
        if not (value in public or value.lower() in names or _LOCATION.fullmatch(value))
    }


def _vocabulary(objects: Sequence[Object]) -> set[str]:
    """Return the kinds, labels and field names of objects, which judges and reports rely on."""
    words = {f"{obj.get('kind')}s" for obj in objects}
    pending: list[Any] = [obj for obj in objects if obj.get("kind") != "CustomResourceDefinition"]
    while pending:
        if isinstance(value := pending.pop(), dict):
            words.update(map(str, (*value, *_mapping(value, "labels").values())))
            is_secret = value.get("kind") == "Secret"  # By mistake, a value may be a field name.
            pending += [value.get("metadata")] if is_secret else value.values()
        elif isinstance(value, list):
            pending += value
    return words


def _mapping(obj: Object, field: str) -> Mapping[str, Any]:
    """Return a field of an object that the API may not have validated."""
    value = obj.get(field)
    return value if isinstance(value, Mapping) else {}


def _values(secret: Object) -> Iterator[tuple[str, str]]:
    for field, decode in (("data", _decoded), ("stringData", str)):
        if isinstance(mistyped := secret.get(field), str | list):
            yield from ((field, text) for text in _strings(mistyped))
        for key, value in _mapping(secret, field).items():
            yield from ((str(key), decode(text)) for text in _strings(value))


def _strings(value: object) -> Iterator[str]:
    """Yield a value, or the parts of one that YAML has read as a mapping or a list by mistake."""
    if isinstance(value, Mapping):
        value = [*value.keys(), *value.values()]
    if isinstance(value, list):
        yield from (text for item in value for text in _strings(item))
    elif value is not None:
        yield str(value)


def _decoded(text: str) -> str:
    """Decode base64. Other text is the value itself, which its author forgot to encode."""
    try:
        return b64decode("".join(text.split()), validate=True).decode(errors="surrogateescape")
    except ValueError:
        return text


def _parts(value: str) -> Iterator[str]:
    """Yield a value, and the parts of it that a program may log on their own."""
    yield value.strip()
    for line in map(str.strip, value.splitlines()):
        if len(line) >= _LINE_MIN and not line.startswith("-----"):
            yield line
    if "-----BEGIN" not in value:  # The lines of a key are enough.
        yield from (token for token in _TOKEN.findall(value) if not _ORDINARY.fullmatch(token))
    for password in _USER_INFO.findall(value):
        yield from (password, unquote(password))
    for setting in _SETTING.finditer(value):
        text = setting["bare"] or setting["quoted"] or ""
        with suppress(ValueError):
            text = text or json.loads(setting["json"] or '""')
        is_word = text.isalpha() and len(text) <= _WORD_MAX  # As in `auth: required`.
        if setting["password"] or not is_word:
            yield text
            # A .dockerconfigjson has `user:password` in base64.
            if (login := _decoded(text)) != text and login.isprintable():
                yield login.partition(":")[2]
