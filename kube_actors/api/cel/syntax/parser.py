"""CEL parser, for the grammar of https://github.com/google/cel-spec/blob/master/doc/langdef.md.

Binary operators use precedence climbing, so that the Python stack grows only with brackets. A
syntax error stops the parser; its message lists the expected tokens in the order of cel-go's
grammar.
"""

from collections.abc import Callable
from typing import NoReturn

from kube_actors.api.cel.declarations import RESERVED
from kube_actors.api.cel.errors import Issue, Refused
from kube_actors.api.cel.nodes import (
    Call,
    Entry,
    Ident,
    ListLiteral,
    Literal,
    MapLiteral,
    Message,
    Node,
    Select,
)
from kube_actors.api.cel.syntax.macros import expand
from kube_actors.api.cel.syntax.tokens import END, Token, int_value, string_value, tokenize
from kube_actors.api.cel.types import BOOL, BYTES, DOUBLE, INT, NULL, STRING, UINT

CHARS_MAX = 100_000
# A tree walk uses up to three Python frames per level, and the recursion limit is about 1,000.
DEPTH_MAX = 150

_LEVELS = {"||": 1, "&&": 2, "+": 4, "-": 4, "*": 5, "/": 5, "%": 5}
_LEVELS |= dict.fromkeys(("<", "<=", ">=", ">", "==", "!=", "in"), 3)
_BEGIN = (
    "'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', "
    "NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER"
)
_BEGIN_KINDS = frozenset(
    [
        "[",
        "{",
        "(",
        ".",
        "-",
        "!",
        "true",
        "false",
        "null",
        "NUM_FLOAT",
        "NUM_INT",
        "NUM_UINT",
        "STRING",
        "IDENTIFIER",
    ]
)
_CONSTANTS = {"true": (True, BOOL), "false": (False, BOOL), "null": (None, NULL)}


def parse(text: str, *, binds: bool = False) -> Node:
    """Parse ``text`` to a syntax tree; ``binds`` enables ``cel.bind``. Raises ``Refused``."""
    if len(text) > CHARS_MAX:
        detail = f"expression code point size exceeds limit: size: {len(text)}, limit {CHARS_MAX}"
        raise Refused("", [Issue(-1, detail)])
    tokens, issues = tokenize(text)
    parser = _Parser(tokens, issues, binds)
    try:
        tree = parser.whole()
    except _Stopped:
        raise Refused(text, issues) from None
    if issues:
        raise Refused(text, issues)
    return tree


class _Stopped(Exception):
    """Raised to stop the CEL parser after a syntax error, which has already been recorded."""


class _Parser:
    def __init__(self, tokens: list[Token], issues: list[Issue], binds: bool) -> None:
        self._binds = binds
        self._tokens = tokens
        self._issues = issues
        self._at = 0
        self._nesting = 0

    @property
    def _token(self) -> Token:
        return self._tokens[self._at]

    def _next(self) -> Token:
        token = self._tokens[self._at]
        self._at += 1
        return token

    def _accept(self, kind: str) -> Token | None:
        return self._next() if self._token.kind == kind else None

    def _stop(self, message: str, offset: int | None = None) -> NoReturn:
        self._issues.append(Issue(self._token.offset if offset is None else offset, message))
        raise _Stopped

    def _unexpected(self, expected: str, kinds: frozenset[str]) -> NoReturn:
        """Report an unexpected token as cel-go's generated parser does, looking one ahead."""
        following = self._tokens[min(self._at + 1, len(self._tokens) - 1)].kind
        extra = self._token.kind != END and following in kinds
        word = "extraneous" if extra else "mismatched"
        self._stop(f"Syntax error: {word} input '{self._token.text}' expecting {expected}")

    def _close(self, kind: str, expected: str = "") -> None:
        if self._accept(kind) is None:
            if not expected and self._token.kind == END:
                self._stop(f"Syntax error: missing '{kind}' at '{END}'")
            self._unexpected(expected or f"'{kind}'", frozenset((kind,)))

    def _made(self, node: Node, *parts: Node | None) -> Node:
        node.depth = 1 + max((part.depth for part in parts if part is not None), default=0)
        if node.depth > DEPTH_MAX:
            self._stop(f"expression recursion limit exceeded: {DEPTH_MAX}", -1)
        return node

    def whole(self) -> Node:
        """Parse the whole input as one CEL expression."""
        tree = self._expression()
        if self._token.kind != END:
            self._unexpected(END, frozenset((END,)))
        return tree

    def _expression(self) -> Node:
        self._nesting += 1
        if self._nesting > DEPTH_MAX:
            self._stop(f"expression recursion limit exceeded: {DEPTH_MAX}", -1)
        condition = self._binary(1)
        question = self._accept("?")
        if question is not None:
            yes = self._binary(1)
            if self._accept(":") is None:
                self._unexpected("':'", frozenset((":",)))
            no = self._expression()
            call = Call(question.offset, "_?_:_", None, [condition, yes, no])
            condition = self._made(call, condition, yes, no)
        self._nesting -= 1
        return condition

    def _binary(self, lowest: int) -> Node:
        left = self._unary()
        while (level := _LEVELS.get(self._token.kind, 0)) >= lowest:
            operator = self._next()
            right = self._binary(level + 1)
            name = "@in" if operator.kind == "in" else f"_{operator.kind}_"
            if level <= 2 and isinstance(left, Call) and left.function == name:
                # Keep a chain of && or || flat, as one node.
                left.arguments.append(right)
                self._made(left, *left.arguments[:1], right)
                continue
            call = Call(operator.offset, name, None, [left, right])
            left = self._made(call, left, right)
        return left

    def _unary(self) -> Node:
        kind = self._token.kind
        if kind not in ("!", "-"):
            return self._member(self._primary())
        following = self._tokens[self._at + 1]
        if kind == "-" and following.kind in ("NUM_INT", "NUM_FLOAT"):
            return self._member(self._number(self._next().offset, "-"))
        first, count = self._next(), 1
        while self._accept(kind):
            count += 1
        operand = self._member(self._primary())
        if count % 2 == 0:
            return operand
        return self._made(Call(first.offset, f"{kind}_", None, [operand]), operand)

    def _member(self, node: Node) -> Node:
        while True:
            if (token := self._accept(".")) is not None:
                node = self._field(node, token)
            elif (token := self._accept("[")) is not None:
                optional = self._accept("?") is not None
                index = self._expression()
                self._close("]")
                name = "_[?_]" if optional else "_[_]"
                node = self._made(Call(token.offset, name, None, [node, index]), node, index)
            else:
                return node

    def _field(self, node: Node, dot: Token) -> Node:
        optional = self._accept("?") is not None
        name = self._token
        if name.kind not in ("IDENTIFIER", "ESC_IDENTIFIER"):
            self._stop(f"Syntax error: no viable alternative at input '.{_shown(name)}'")
        self._next()
        if name.kind == "IDENTIFIER" and not optional and self._token.kind == "(":
            opening = self._next()
            return self._called(opening, name.text, node)
        return self._made(Select(dot.offset, node, name.text.strip("`"), optional), node)

    def _called(self, opening: Token, function: str, target: Node | None) -> Node:
        arguments: list[Node] = []
        if self._token.kind != ")":
            if self._token.kind not in _BEGIN_KINDS:
                self._unexpected("{" + _BEGIN.replace("'(', ", "'(', ')', ") + "}", _BEGIN_KINDS)
            arguments.append(self._expression())
            while self._accept(","):
                arguments.append(self._expression())
        self._close(")", "" if self._token.kind == END else "{')', ','}")
        call = Call(opening.offset, function, target, arguments)
        made = expand(call, self._issues, binds=self._binds)
        return self._made(made, target, *arguments)

    def _primary(self) -> Node:
        token = self._token
        if token.kind not in _BEGIN_KINDS or token.kind in ("-", "!"):
            self._unexpected("{" + _BEGIN + "}", _BEGIN_KINDS)
        if token.kind in ("NUM_INT", "NUM_FLOAT", "NUM_UINT"):
            return self._number(token.offset, "")
        readers: dict[str, Callable[[], Node]] = {
            "(": self._bracketed,
            "[": self._list,
            "{": self._map,
            "STRING": self._string,
            ".": self._name,
            "IDENTIFIER": self._name,
        }
        reader = readers.get(token.kind)
        if reader is not None:
            return reader()
        self._next()
        return Literal(token.offset, *_CONSTANTS[token.kind])

    def _bracketed(self) -> Node:
        self._next()
        node = self._expression()
        self._close(")")
        return node

    def _name(self) -> Node:
        first = self._token
        dot = "." if self._accept(".") else ""
        name = self._token
        if name.kind != "IDENTIFIER":
            self._unexpected("IDENTIFIER", frozenset(("IDENTIFIER",)))
        self._next()
        if RESERVED.fullmatch(name.text):
            self._issues.append(Issue(first.offset, f"reserved identifier: {name.text}"))
        if (opening := self._accept("(")) is not None:
            return self._called(opening, dot + name.text, None)
        parts = self._message_name()
        if parts is None:
            return Ident(first.offset, dot + name.text)
        opening = self._next()
        entries = self._fields()
        message = Message(opening.offset, dot + ".".join([name.text, *parts]), entries)
        return self._made(message, *(entry.value for entry in entries))

    def _message_name(self) -> list[str] | None:
        """Parse the rest of a dotted name if a message literal follows it; otherwise None."""
        at, parts = self._at, []
        while self._tokens[at].kind == "." and self._tokens[at + 1].kind == "IDENTIFIER":
            parts.append(self._tokens[at + 1].text)
            at += 2
        if self._tokens[at].kind != "{":
            return None
        self._at = at
        return parts

    def _fields(self) -> list[Entry]:
        entries: list[Entry] = []
        while self._token.kind != "}":
            optional = self._accept("?") is not None
            name = self._token
            if name.kind not in ("IDENTIFIER", "ESC_IDENTIFIER"):
                self._unexpected("{'}', ',', '?', IDENTIFIER, ESC_IDENTIFIER}", frozenset())
            self._next()
            colon = self._token
            self._close(":")
            key = Literal(name.offset, name.text.strip("`"), STRING)
            entries.append(Entry(colon.offset, key, self._expression(), optional))
            if not self._accept(","):
                break
        self._close("}", "{'}', ','}")
        return entries

    def _map(self) -> Node:
        opening, entries = self._next(), list[Entry]()
        while self._token.kind != "}":
            optional = self._accept("?") is not None
            key = self._expression()
            colon = self._token
            if self._accept(":") is None:
                self._unexpected("':'", frozenset((":",)))
            entries.append(Entry(colon.offset, key, self._expression(), optional))
            if not self._accept(","):
                break
        self._close("}", "{'}', ','}")
        parts = [part for entry in entries for part in (entry.key, entry.value)]
        return self._made(MapLiteral(opening.offset, entries), *parts)

    def _list(self) -> Node:
        opening, items, optionals = self._next(), list[Node](), set[int]()
        while self._token.kind not in ("]", END):
            if self._accept("?"):
                optionals.add(len(items))
            items.append(self._expression())
            if not self._accept(","):
                break
        self._close("]", "" if self._token.kind == END else "{']', ','}")
        return self._made(ListLiteral(opening.offset, items, frozenset(optionals)), *items)

    def _string(self) -> Node:
        token = self._next()
        kind = BYTES if token.text[0] in "bB" else STRING
        try:
            return Literal(token.offset, string_value(token.text), kind)
        except ValueError as error:
            self._issues.append(Issue(token.offset, str(error)))
            return Literal(token.offset, "", kind)

    def _number(self, offset: int, sign: str) -> Node:
        token = self._next()
        if token.kind == "NUM_FLOAT":
            value = float(sign + token.text)
            if abs(value) != float("inf"):
                return Literal(offset, value, DOUBLE)
            self._issues.append(Issue(offset, "invalid double literal"))
            return Literal(offset, 0.0, DOUBLE)
        kind = UINT if token.kind == "NUM_UINT" else INT
        whole = int_value(sign + token.text)
        if whole is None:
            self._issues.append(Issue(offset, f"invalid {kind} literal"))
        return Literal(offset, whole or 0, kind)


def _shown(token: Token) -> str:
    return "" if token.kind == END else token.text
