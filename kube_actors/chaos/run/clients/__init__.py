"""The clients that write unique values and read them back: HTTP requests, or a user's file."""

from kube_actors.chaos.run.clients.file_client import BrokenClient, open_file_client
from kube_actors.chaos.run.clients.http_client import HttpClient
from kube_actors.chaos.run.clients.writer import ReadsLeft, StoreClient, Writer

__all__ = ["BrokenClient", "HttpClient", "ReadsLeft", "StoreClient", "Writer", "open_file_client"]
