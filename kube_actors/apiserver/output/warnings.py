"""Deduplicate and truncate a response's Warning headers. Pure."""

import re
from collections.abc import Iterable

WARNING_CHARS_MAX = 256
WARNINGS_CHARS_MAX = 4096
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")


def recorded(texts: Iterable[str]) -> tuple[str, ...]:
    """Return the warnings to send, following kube-apiserver's warning recorder.

    Empty and duplicate warnings, and those with control characters, are dropped. Once the total
    exceeds ``WARNINGS_CHARS_MAX``, each is cut to ``WARNING_CHARS_MAX``; if they still fill the
    limit, later ones are dropped.
    """
    kept: list[str] = []
    written, cutting = 0, False
    for text in dict.fromkeys(texts):
        if not text or _CONTROL.search(text):
            continue
        if cutting and written >= WARNINGS_CHARS_MAX:
            break
        kept.append(text)
        written += min(len(text), WARNING_CHARS_MAX) if cutting else len(text)
        if not cutting and written > WARNINGS_CHARS_MAX:
            cutting = True
            written = sum(min(len(each), WARNING_CHARS_MAX) for each in kept)
    return tuple(text[:WARNING_CHARS_MAX] for text in kept) if cutting else tuple(kept)
