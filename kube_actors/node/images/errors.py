"""The error for an image that cannot be fetched, read or stored."""

import tarfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPException


class BadImage(ValueError):
    """The image is unavailable, invalid or does not match its digest; nothing was stored."""


@contextmanager
def refusing() -> Iterator[None]:
    """Convert errors caused by untrusted image data to BadImage."""
    try:
        yield
    except (LookupError, TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise BadImage(f"malformed image: {error!r}") from None
    except (OSError, ValueError, EOFError, tarfile.TarError, zlib.error, HTTPException) as error:
        raise BadImage(str(error)) from None


def is_disk_full(message: str) -> bool:
    """Check whether the text of a BadImage says that the store's disk has no room."""
    return any(words in message for words in ("No space left", "quota exceeded", "free space"))
