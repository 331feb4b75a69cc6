"""Table output for ``kubectl get``: a ``meta.k8s.io/v1`` Table with Kubernetes' columns.

The functions are pure: they take objects and the current time and return a Table. Each family of
kinds has its own module of printers.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.api.tables.durations import human_duration
    from kube_actors.api.tables.printer import Printer
    from kube_actors.api.tables.table import to_table
    from kube_actors.api.tables.workloads import SCALES
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.api.tables.durations": ["human_duration"],
            "kube_actors.api.tables.printer": ["Printer"],
            "kube_actors.api.tables.table": ["to_table"],
            "kube_actors.api.tables.workloads": ["SCALES"],
        },
    )

__all__ = ["Printer", "SCALES", "human_duration", "to_table"]
