"""Escaping of control characters in untrusted text before it is printed to a terminal."""

import re

# C0, DEL and C1 controls, Unicode's Bidi_Control characters, its line and paragraph separators,
# and lone surrogates, which no encoding can write.
_UNSAFE = "[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]"


def printable(text: str) -> str:
    r"""Return the text as one line, with each control character escaped as in ``\x1b`` or ``\n``.

    Letters of every script stay as they are, and escaping twice changes nothing more.
    """
    if text.isprintable():
        return text
    return re.sub(_UNSAFE, lambda found: ascii(found[0])[1:-1], text)
