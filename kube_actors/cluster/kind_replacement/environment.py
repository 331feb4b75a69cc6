"""The kubeconfig and the environment variables through which clients find a test cluster."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from kube_actors.cluster.directory import cluster_directory

OWN_KUBECONFIG: Final = "KUBE_ACTORS_KUBECONFIG"
"""The variable that tells the pytest plugin that ``$KUBECONFIG`` leads to a test cluster."""

_OVERRIDES: Final = (
    *("KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT", "KUBERNETES_MASTER"),
    *("HELM_KUBEAPISERVER", "HELM_KUBECONTEXT"),
    *("K8S_AUTH_KUBECONFIG", "K8S_AUTH_HOST", "K8S_AUTH_CONTEXT"),
)
"""Variables with which client-go, Helm and Ansible choose a cluster in spite of ``$KUBECONFIG``."""


def client_environment(kubeconfig: Path) -> dict[str, str | None]:
    """Return the variables that lead clients to this kubeconfig; None means that one is unset."""
    path = str(kubeconfig.absolute())
    return {**dict.fromkeys(_OVERRIDES), "KUBECONFIG": path, OWN_KUBECONFIG: path}


@contextmanager
def temporary_kubeconfig() -> Iterator[Path]:
    """Yield a path for a kubeconfig, in a private directory that is removed afterwards."""
    with cluster_directory(None) as directory:
        yield directory / "kubeconfig"
