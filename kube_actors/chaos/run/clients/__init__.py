"""The test clients that write data and read it back: by HTTP, or with a user's Python file."""

from kube_actors.chaos.run.clients.copies import BrokenClient, open_copies
from kube_actors.chaos.run.clients.data_client import DataClient, ReadsLeft
from kube_actors.chaos.run.clients.file_client import FileClient
from kube_actors.chaos.run.clients.http_client import HttpClient
from kube_actors.chaos.run.clients.operation_log import OperationLog
from kube_actors.chaos.run.clients.pool import ClientPool
from kube_actors.chaos.run.clients.workload_clients import WorkloadClients
from kube_actors.chaos.run.clients.writer import Writer

__all__ = [
    "BrokenClient",
    "ClientPool",
    "DataClient",
    "FileClient",
    "HttpClient",
    "OperationLog",
    "ReadsLeft",
    "WorkloadClients",
    "Writer",
    "open_copies",
]
