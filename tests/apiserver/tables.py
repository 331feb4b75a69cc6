"""Tables of cases that share one server or cluster, because starting it costs more than a case."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest


@contextmanager
def case(*row: object) -> Iterator[None]:
    """Name the row of a table in any failure of the block."""
    try:
        yield
    except (Exception, pytest.fail.Exception) as error:
        error.add_note(f"in the case {row!r}")
        raise
