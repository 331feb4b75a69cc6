"""The error for an image that cannot be fetched, read or stored."""

import tarfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPException

FETCH_AGAIN = "save the image's archive again, or push the image to its registry again"
"""The advice for damaged data."""


class BadImage(ValueError):
    """The image is unavailable, invalid or does not match its digest; nothing was stored."""


@contextmanager
def refusing() -> Iterator[None]:
    """Convert errors caused by untrusted image data to BadImage."""
    try:
        yield
    except (LookupError, TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise BadImage(
            f"the image's manifest or configuration is malformed ({error!r}); build the image again"
        ) from None
    except (EOFError, tarfile.TarError, zlib.error) as error:
        raise BadImage(f"the image's data is damaged ({error}); {FETCH_AGAIN}") from None
    except (OSError, ValueError, HTTPException) as error:
        raise BadImage(str(error)) from None


def is_disk_full(message: str) -> bool:
    """Check whether the message of a BadImage says that the image store's disk is full."""
    return any(words in message for words in ("No space left", "quota exceeded", "free space"))
