"""Parser of the WWW-Authenticate header (RFC 9110, section 11.6.1). Pure."""

import re
from collections.abc import Iterable

_PART = re.compile(r'([\w-]+)(?:\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,]*)))?')


def parse_challenges(headers: Iterable[str]) -> dict[str, dict[str, str]]:
    """Return the parameters of each scheme's first challenge; names are in lower case."""
    challenges: dict[str, dict[str, str]] = {}
    for header in headers:
        parameters: dict[str, str] = {}
        for part in _PART.finditer(header):
            name, quoted, bare = part.groups()
            if quoted is None and bare is None:
                parameters = {}
                challenges.setdefault(name.lower(), parameters)
            else:
                parameters[name.lower()] = re.sub(r"\\(.)", r"\1", quoted) if quoted else bare or ""
    return challenges
