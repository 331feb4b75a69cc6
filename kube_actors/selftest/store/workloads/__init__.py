"""The workload of a simulated store: writers, readers, watchers and lease holders.

Each prefers its own member, so that members are compared. Responses and rejections go to the
checkers.
"""

from kube_actors.selftest.store.workloads.holders import Holder
from kube_actors.selftest.store.workloads.requests import RequestRecorder
from kube_actors.selftest.store.workloads.watchers import Watcher
from kube_actors.selftest.store.workloads.writers import Writer

__all__ = ["Holder", "RequestRecorder", "Watcher", "Writer"]
