"""Isolates Helm from the user's clusters and settings."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import TemporaryDirectory


@contextmanager
def helm_environment() -> Iterator[dict[str, str]]:
    """Yield an environment in which Helm has only temporary files, and no proxy.

    Its ``KUBECONFIG`` names a file in a private directory, which the caller may write.
    """
    kept = {
        name: value
        for name, value in os.environ.items()
        if not name.upper().startswith(("HELM_", "KUBE")) and not name.upper().endswith("_PROXY")
    }
    names = ("KUBECONFIG", "KUBECACHEDIR", "HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME")
    with TemporaryDirectory(prefix="kube-actors-helm-") as home:
        yield kept | {name: os.path.join(home, name.lower()) for name in names}
