"""The cluster of a whole pytest session: for ``--kube-actors`` and ``session_cluster``."""

import os
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from kube_actors.cluster import read_cluster_file, sweep_scratch
from kube_actors.cluster.kind_replacement import (
    describe_cluster,
    machine_runtime,
    prepare_for_tests,
)
from kube_actors.host import redirect_this_thread
from kube_actors.testing.blocking import BlockingCluster
from kube_actors.testing.client_guard import ClientGuard
from kube_actors.testing.default_cluster import as_default


class SessionCluster:
    """Starts a cluster with the defaults of ``kube-actors run``, and leads clients to it.

    Raises ValueError for a bad cluster file or an unfit machine, and OSError if the start fails.
    """

    def __init__(self, file: Path | None, guard: ClientGuard | None) -> None:
        given = read_cluster_file(file) if file else {}
        options = _overrides(given, os.environ.get("PYTEST_XDIST_WORKER", ""))
        self.cluster = (
            BlockingCluster.from_file(file, **options) if file else BlockingCluster(**options)
        )
        sweep_scratch()
        with ExitStack() as stack:
            stack.enter_context(self.cluster)
            self.cluster.run(prepare_for_tests, self.cluster.cluster)
            stack.enter_context(as_default(self.cluster.cluster, guard))
            self.close = stack.pop_all().close
        self.description = describe_cluster(self.cluster.cluster)

    def open_pod_access(self) -> None:
        """Let the calling thread, and all that it starts, connect to pods and Services."""
        if (network := self.cluster.cluster.wiring.fabric) is not None:
            try:
                with network.open_channel() as holder:
                    redirect_this_thread(holder, network.routes)
            except OSError as error:
                self.description += f"; tests cannot reach pod and Service addresses: {error}"


def _overrides(given: dict[str, Any], worker: str) -> dict[str, Any]:
    """Return the arguments of ``Cluster`` that go with the cluster file's fields ``given``."""
    defaults = {"masters": 1, "runtime": machine_runtime(), "pod_network": "auto"}
    if "node_groups" not in given:
        defaults["nodes"] = 1
    options = {name: value for name, value in defaults.items() if name not in given}
    # The clusters of xdist's workers can share neither a port nor a directory.
    if worker and "listen" in given:
        options["listen"] = f"{given['listen'].rpartition(':')[0]}:0"
    if worker and "data_dir" in given:
        options["data_dir"] = f"{given['data_dir']}-{worker}"
    return options
