"""Table output for ``kubectl get``: a ``meta.k8s.io/v1`` Table with Kubernetes' columns.

Pure: objects and a time in, a Table out. Each family of kinds has one file of printers.
"""

from kube_actors.api.tables.durations import human_duration
from kube_actors.api.tables.printer import Printer
from kube_actors.api.tables.printers import printer_of
from kube_actors.api.tables.table import to_table
from kube_actors.api.tables.workloads import SCALES

__all__ = ["Printer", "SCALES", "human_duration", "printer_of", "to_table"]
