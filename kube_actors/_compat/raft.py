"""Old functions of ``kube_actors.raft``."""

from typing import TypeVar

C = TypeVar("C", bound=type)


def with_fast_init(cls: C) -> C:
    """Return an attrs class unchanged: it keeps the ``__init__`` that attrs gave it."""
    return cls
