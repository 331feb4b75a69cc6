"""``Redactor``: replaces the values of Secrets in text, in data and in commands. Pure."""

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import copy
from enum import Enum
from typing import Any, Final, NamedTuple, Self

import attrs

from kube_actors.campaign.redaction.credentials import credentials
from kube_actors.campaign.redaction.public_values import Object
from kube_actors.campaign.redaction.spellings import find_spans

_ENUMERATED: Final = re.compile(
    r"kind|type|phase|reason|state|status|verb|resource|who|tone|invariant|property|\w+Policy"
)
"""The fields in which a single word is a constant that code compares, such as ``Succeeded``."""
_UNSAFE: Final = r"[^\w ./-]"
"""What no valid name or key has, and a shell or a template might interpret."""
_SEPARATOR: Final = "\0"
_COLLECTIONS: Final = (list, tuple, set, frozenset)


class Variable(NamedTuple):
    """An environment variable that stands for a secret in a command or in generated code."""

    name: str
    place: str


class Redactor:
    """Replaces each known value with its place, as in ``‹password of secrets shop/db›``.

    ``places`` has the place of each value.
    """

    def __init__(self, places: Mapping[str, str] | None = None) -> None:
        self._places = dict(places or {})
        self._variables: dict[str, str] = {}

    @classmethod
    def of(
        cls, objects: Iterable[Object], others: Iterable[Object] = (), settings: Sequence[str] = ()
    ) -> Self:
        """Return the redactor of the Secrets among ``objects``, which may be in several versions.

        A value that names something in ``objects`` or in ``others`` is not redacted. ``settings``
        are the ``--set`` options from which the objects were rendered.
        """
        return cls(credentials(list(objects), list(others), settings))

    def update(self, other: "Redactor") -> None:
        """Redact the values of ``other`` too."""
        self._places |= other._places

    def text(self, text: str) -> str:
        """Redact a string. Its line breaks stay, so each line of a value is replaced on its own."""
        parts, end = [], 0
        for start, stop, place in find_spans(self._places, text):
            mark = f"‹{re.sub(_UNSAFE, '', place)}›"
            parts += [text[end:start], re.sub(r"[^\n\0]+", mark, text[start:stop])]
            end = stop
        return "".join((*parts, text[end:]))

    def lines(self, lines: Sequence[str]) -> list[str]:
        """Redact the consecutive lines of one log, over several of which a value may be wrapped."""
        redacted = iter(self.text("\n".join(lines)).split("\n"))
        return ["\n".join(next(redacted) for _ in line.split("\n")) for line in lines]

    def data[T](self, value: T) -> T:
        """Redact the strings in JSON data, tuples, sets and attrs classes.

        A key is redacted only if it is a phrase, as in a count of error messages.
        The argument is not changed, and shares with the result whatever has no secret.
        """
        if not self._places:
            return value
        # One search of a long text costs far less than a search of each string.
        strings = list(dict.fromkeys(_strings(value)))
        redacted = iter(self.text(_SEPARATOR.join(strings)).split(_SEPARATOR))
        pairs = (
            (text, _SEPARATOR.join(next(redacted) for _ in text.split(_SEPARATOR)))
            for text in strings
        )
        changes = {old: new for old, new in pairs if old != new}
        result: T = _replaced(value, changes, {}) if changes else value
        return result

    def error(self, error: BaseException) -> None:
        """Redact the message of an exception and of its causes, in place."""
        seen = set()
        cause: BaseException | None = error
        while cause and id(cause) not in seen:
            seen.add(id(cause))
            fields = [name for name, _ in _children(cause)]
            for name in ("args", "__notes__", *vars(cause).keys() & {"message"}, *fields):
                old = getattr(cause, name, None)
                if (new := self.data(old)) is not old:
                    object.__setattr__(cause, name, new)  # Some exceptions are frozen.
            cause = cause.__cause__ or cause.__context__

    def split(self, text: str) -> Iterator[str | Variable]:
        """Yield the harmless parts of a string, and a variable in place of each secret."""
        end = 0
        for start, stop, place in find_spans(self._places, text):
            yield from filter(None, [text[end:start]])
            yield Variable(self._variable(text[start:stop], place), place)
            end = stop
        if text[end:] or not text:
            yield text[end:]

    def command(self, words: Iterable[str]) -> str:
        """Join words as ``shlex.join`` does, with a shell variable in place of each secret.

        If the variable is not set, the shell runs nothing, and says which value it needs.
        """

        def quoted(part: str | Variable) -> str:
            if isinstance(part, str):
                return shlex.quote(part)
            place = re.sub(_UNSAFE, "", part.place)
            return f'"${{{part.name}:?set it to {place}}}"'

        return " ".join("".join(map(quoted, self.split(word))) for word in words)

    def _variable(self, secret: str, place: str) -> str:
        """Name a variable after a Secret and its key. Different strings get different names."""
        if secret not in self._variables:
            key, _, name = place.partition(" of secrets ")
            stem = re.sub(r"[^A-Z0-9]+", "_", f"secret {name.rpartition('/')[2]} {key}".upper())
            names = (stem, *(f"{stem}_{n + 2}" for n in range(len(self._variables))))
            self._variables[secret] = next(n for n in names if n not in self._variables.values())
        return self._variables[secret]


def _children(value: Any) -> Iterable[tuple[Any, Any]]:
    """Return the parts of a value that may hold a secret, each with its key, index or name."""
    items: Iterable[tuple[Any, Any]]
    if isinstance(value, _COLLECTIONS):
        return enumerate(value)
    if isinstance(value, dict):
        items = value.items()
    elif attrs.has(type(value)):
        items = ((each.name, getattr(value, each.name, None)) for each in attrs.fields(type(value)))
    else:
        return ()
    return [
        (key, item)
        for key, item in items
        if not (isinstance(item, str) and item.isalpha() and _ENUMERATED.fullmatch(str(key)))
    ]


def _phrase_keys(value: object) -> list[str]:
    keys = value if isinstance(value, dict) else ()
    return [key for key in keys if isinstance(key, str) and " " in key]


def _is_constant(value: object) -> bool:
    return value is None or isinstance(value, float | int | Enum)


def _strings(value: Any) -> Iterator[str]:
    pending, seen = [value], set[int]()
    while pending:
        if isinstance(item := pending.pop(), str):
            yield item
        elif id(item) not in seen:
            seen.add(id(item))
            pending += _phrase_keys(item)
            pending += (child for _, child in _children(item) if not _is_constant(child))


def _replaced(value: Any, changes: Mapping[str, str], done: dict[int, Any]) -> Any:
    """Return a value with other strings. Parts that were one object stay one, through ``done``."""
    if _is_constant(value):
        return value
    if isinstance(value, str):
        return type(value)(changes[value]) if value in changes else value
    if id(value) not in done:
        done[id(value)] = value
        pairs = ((key, old, _replaced(old, changes, done)) for key, old in _children(value))
        if new := {key: item for key, old, item in pairs if item is not old}:
            done[id(value)] = _with_children(value, new)
        for key in filter(changes.__contains__, _phrase_keys(value)):
            renamed = done[id(value)] = copy(done[id(value)])
            renamed[changes[key]] = renamed.pop(key)
    return done[id(value)]


def _with_children(value: Any, new: Mapping[Any, Any]) -> Any:
    if isinstance(value, _COLLECTIONS):
        items = [new.get(index, item) for index, item in enumerate(value)]
        return getattr(value, "_make", type(value))(items)
    changed = copy(value)
    for key, item in new.items():
        if isinstance(value, dict):
            changed[key] = item
        else:  # Unlike ``evolve``, this runs no converter, and reaches fields without an argument.
            object.__setattr__(changed, key, item)
    return changed
