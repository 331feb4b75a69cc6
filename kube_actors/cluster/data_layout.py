"""The two layouts of a data directory's store, which must not be mistaken for an empty one.

A ``master`` process has its member in ``store``. A whole cluster has ``store/1``, ``store/2``, …
"""

import logging
from pathlib import Path

from kube_actors.cluster.directory import DataDirectoryError

logger = logging.getLogger(__name__)

LOST_MAJORITY = (
    "a rebuild needs an intact majority: without one, use `kube-actors store snapshot save FILE "
    "--data-dir DIR` and restore that"
)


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
