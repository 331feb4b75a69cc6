"""Kubeconfig loading by the rules of client-go's ``tools/clientcmd``, for the CLI and the client.

``load_config`` merges the files and resolves one context to a ``ClientConfig``: a server, a proxy
and a user. ``Credentials`` turns that into a TLS context and request headers. Nothing here opens a
connection or needs an event loop, and no error message quotes a credential.
"""

from kube_actors.client.kubeconfig.client_config import ClientConfig
from kube_actors.client.kubeconfig.credentials import Credentials
from kube_actors.client.kubeconfig.files import BadKubeconfig, MissingKubeconfig, merge_files
from kube_actors.client.kubeconfig.loading import load_config
from kube_actors.client.kubeconfig.proxies import proxy_from_environment, without_password

__all__ = [
    "BadKubeconfig",
    "ClientConfig",
    "Credentials",
    "MissingKubeconfig",
    "load_config",
    "merge_files",
    "proxy_from_environment",
    "without_password",
]
