"""Seeded small limits for the store and the watch caches of a simulated cluster.

A short run would never reach the defaults (a snapshot after 10,000 entries, 2,000 cached changes).
Each limit keeps its default in some runs.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from random import Random
from typing import Any, Final

from kube_actors.simulation import Patch, inside

_STORE: Final[dict[str, tuple[Any, ...]]] = {
    "snapshot_entries": (50, 200, 10_000),
    "snapshot_log_bytes": (50_000, 64 << 20),
    "keep_entries": (0, 30, 1_000),
    "keep_log_bytes": (5_000, 16 << 20),
    "snapshot_chunk_bytes": (10_000, 256 << 10),
    "batch_requests_max": (2, 512),
    "corrupt_check_ticks": (100, 12_000),
    "retention_revisions": (0, 100, 400),
}
"""The choices for arguments of ``MemberConfig``."""

_CACHES: Final = {"ring_max": (20, 200, 2_000)}
"""The choices for arguments of ``WatchCache``."""


@contextmanager
def small_limits(seed: int) -> Iterator[None]:
    """Apply this seed's small limits to everything that starts inside the block."""
    random = Random(f"{seed}/limits")
    store_limits = {name: random.choice(values) for name, values in _STORE.items()}
    cache_limits = {name: random.choice(values) for name, values in _CACHES.items()}
    master = inside("kube_actors.cluster.master")
    server = inside("kube_actors.apiserver.actor")
    cache_class = server.WatchCache
    with Patch() as patch:
        patch.setattr(master, "MemberConfig", partial(master.MemberConfig, **store_limits))
        patch.setattr(
            server,
            "WatchCache",
            lambda *args, **options: cache_class(*args, **{**options, **cache_limits}),
        )
        yield
