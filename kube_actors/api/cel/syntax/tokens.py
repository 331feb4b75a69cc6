"""CEL lexer: tokenizes an expression and decodes literals.

Strings follow the language definition: single, double or triple quotes, ``r`` for raw strings, and
``b`` for bytes, in which escapes denote bytes and not characters.
"""

import re
from typing import Any, NamedTuple

from kube_actors.api.cel.errors import Issue

END = "<EOF>"

_ESCAPE = (
    r"""\\(?:[abfnrtv"'\\?`]|[0-3][0-7][0-7]|[xX][0-9a-fA-F]{2}"""
    r"""|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8})"""
)
_TOKEN = re.compile(
    rf"""
    (?P<blank>[\t \r\n\f]+|//[^\n]*)
  | (?P<NUM_FLOAT>[0-9]*\.[0-9]+(?:[eE][+-]?[0-9]+)?|[0-9]+[eE][+-]?[0-9]+)
  | (?P<NUM_UINT>(?:0x[0-9a-fA-F]+|[0-9]+)[uU])
  | (?P<NUM_INT>0x[0-9a-fA-F]+|[0-9]+)
  | (?P<STRING>[bB]?(?:
        [rR](?:\"\"\".*?\"\"\"|'''.*?'''|"[^"\n\r]*"|'[^'\n\r]*')
      | \"\"\"(?:{_ESCAPE}|[^\\])*?\"\"\"|'''(?:{_ESCAPE}|[^\\])*?'''
      | "(?:{_ESCAPE}|[^\\"\n\r])*"|'(?:{_ESCAPE}|[^\\'\n\r])*'))
  | (?P<IDENTIFIER>[A-Za-z_][A-Za-z0-9_]*)
  | (?P<ESC_IDENTIFIER>`[A-Za-z0-9_.\-/ ]+`)
  | (?P<sign>==|!=|<=|>=|&&|\|\||[\[\]{{}}().,:?<>!+\-*/%])
    """,
    re.VERBOSE | re.DOTALL,
)
# Keywords that are never identifiers, even after a dot.
_WORDS = frozenset(("in", "true", "false", "null"))


class Token(NamedTuple):
    """A token of a CEL expression.

    ``kind`` is the operator or keyword itself, or a token class such as ``NUM_INT``.
    """

    kind: str
    text: str
    offset: int


def tokenize(text: str) -> tuple[list[Token], list[Issue]]:
    """Split a CEL expression into tokens; return them and the lexical errors.

    The last token always has the kind ``END``.
    """
    tokens: list[Token] = []
    issues: list[Issue] = []
    offset, match_at = 0, _TOKEN.match
    while offset < len(text):
        match = match_at(text, offset)
        if match is None:
            wrong = _unreadable(text, offset)
            issues.append(Issue(offset, f"Syntax error: token recognition error at: '{wrong}'"))
            offset += len(wrong)
            continue
        kind, found = str(match.lastgroup), match[0]
        if kind == "sign" or found in _WORDS:
            kind = found
        if kind != "blank":
            tokens.append(Token(kind, found, offset))
        offset = match.end()
    tokens.append(Token(END, END, len(text)))
    return tokens, issues


_OPEN_STRING = re.compile(rf"""(["'])(?:{_ESCAPE}|[^\\\n\r])*?(?:\\.|(?=[\n\r]|\Z))""")


def _unreadable(text: str, offset: int) -> str:
    """Return the characters that cel-go's generated lexer would skip."""
    open_string = _OPEN_STRING.match(text, offset)
    if open_string is not None:
        return open_string[0]
    # Half of ==, && or || also consumes the next character.
    return text[offset : offset + 2] if text[offset] in "=&|" else text[offset]


_SIMPLE = {"a": 7, "b": 8, "f": 12, "n": 10, "r": 13, "t": 9, "v": 11}
_SURROGATES = range(0xD800, 0xE000)
_ESCAPED = re.compile(_ESCAPE)


def string_value(token: str) -> Any:
    """Decode a CEL string or bytes literal to its value; raises ``ValueError`` if it is invalid."""
    is_bytes = token[0] in "bB"
    body = token[1:] if is_bytes else token
    raw = body[0] in "rR"
    body = (body[1:] if raw else body).replace("\r\n", "\n").replace("\r", "\n")
    quotes = 3 if len(body) >= 6 and body[:3] in ('"""', "'''") else 1
    body = body[quotes:-quotes]
    if raw or "\\" not in body:
        return body.encode() if is_bytes else body
    if not is_bytes:
        return _ESCAPED.sub(_character, body)
    pieces, end = [], 0
    for match in _ESCAPED.finditer(body):
        pieces.append(body[end : match.start()].encode())
        if match[0][1] in "uU":
            raise ValueError("unable to unescape string")
        pieces.append(bytes((_code(match[0]),)))
        end = match.end()
    return b"".join([*pieces, body[end:].encode()])


def _code(escape: str) -> int:
    kind = escape[1]
    if kind in "xXuU":
        return int(escape[2:], 16)
    if kind.isdigit():
        return int(escape[1:], 8)
    return _SIMPLE.get(kind, ord(kind))


def _character(match: re.Match[str]) -> str:
    code = _code(match[0])
    if code > 0x10FFFF or code in _SURROGATES:
        raise ValueError("invalid unicode code point")
    return chr(code)


def int_value(token: str) -> int | None:
    """Parse a signed integer literal; return None if it needs more than 64 bits."""
    # The bound keeps Python from working on a number of a million digits.
    if len(token) > 400:
        return None
    digits = token.rstrip("uU")
    value = int(digits, 16) if "0x" in digits else int(digits)
    most = 2**64 if digits != token else 2**63
    return value if -(2**63) <= value < most else None
