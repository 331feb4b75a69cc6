"""The store layout and the nodes of a data directory, which a start must not overlook.

A ``master`` process has its member in ``store``. A whole cluster has ``store/1``, ``store/2``, …
The pods of a node that is not started are evicted, and their files deleted.
"""

import logging
import re
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

from kube_actors.cluster.directory import (
    NODE_COUNT,
    DataDirectoryError,
    read_stored_number,
    store_number,
)

logger = logging.getLogger(__name__)

LOST_MAJORITY = (
    "a rebuild needs an intact majority: without one, use `kube-actors store snapshot save FILE "
    "--data-dir DIR` and restore that"
)
_REBUILD_ADVICE = re.compile(r"; (run|copy its data [^;]* with) `kube-actors store rebuild`[^;]*")


def describe_lost_majority(troubles: Iterable[str]) -> str:
    """Return one error message for a store in which most members cannot start.

    ``troubles`` has each member's error. Their advice to rebuild the member is removed, because a
    rebuild needs a majority. The message advises restoring a snapshot instead.
    """
    return "; ".join((*(_REBUILD_ADVICE.sub("", each) for each in troubles), LOST_MAJORITY))


def check_store_layout(data_dir: Path | None, *, one_member: bool = False) -> None:
    """Raise DataDirectoryError if the logs are all in the other layout; warn if they are gone."""
    if data_dir is None or not (store := data_dir / "store").is_dir():
        return
    has_one, has_all = any(store.glob("log-*.seg")), any(store.glob("[0-9]/log-*.seg"))
    if one_member and has_all and not has_one:
        raise DataDirectoryError(
            f"{data_dir} holds a whole cluster, not one master: start it with `up`, or restore "
            "its snapshot with --one"
        )
    if not one_member and has_one and not has_all:
        raise DataDirectoryError(
            f"{data_dir} holds one master, not a whole cluster: start it with `master`, or restore "
            "its snapshot without --one"
        )
    if (data_dir / "masters").exists() and not any(store.iterdir()):
        logger.error("%s was used before, but its store's files are gone", data_dir)


def stored_node_count(data_dir: Path | None) -> int:
    """Return the most nodes, from ``node-1`` up, that have run in a data directory."""
    if data_dir is None:
        return 0
    # Earlier releases left only the directories of real nodes.
    real = _numbered_count(path.name for path in data_dir.glob("nodes/*"))
    return max(read_stored_number(data_dir, NODE_COUNT) or 0, real)


def record_nodes(data_dir: Path | None, names: Collection[str]) -> None:
    """Remember how many nodes start in a data directory, and warn of one that is left out."""
    if data_dir is None:
        return
    for name in sorted({pod.parts[-3] for pod in data_dir.glob("nodes/*/pods/*")} - {*names}):
        logger.error("%s has pods in %s but is not started: they will be evicted", name, data_dir)
    if (count := _numbered_count(names)) > (read_stored_number(data_dir, NODE_COUNT) or 0):
        with suppress(OSError):  # A cluster starts on a full disk too.
            store_number(data_dir, NODE_COUNT, count)


def _numbered_count(names: Iterable[str]) -> int:
    """Return N for the nodes ``node-1`` to ``node-N``, which a count starts again; else 0."""
    numbers = {int(found[1]) for name in names if (found := re.fullmatch(r"node-(\d+)", name))}
    return len(numbers) if numbers == set(range(1, len(numbers) + 1)) else 0
