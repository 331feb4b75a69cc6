"""Makes a test cluster the one that Kubernetes clients use by default.

Setting ``$KUBECONFIG`` is not enough: the official clients read it once, on import, and they and
kr8s keep the last configuration in a global.
"""

import base64
import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import ModuleType

import pytest

from kube_actors.cluster import Cluster
from kube_actors.cluster.kind_replacement import temporary_kubeconfig, write_temporary_kubeconfig
from kube_actors.testing.client_guard import ClientGuard, set_variables

_OFFICIAL_CLIENTS = ("kubernetes", "kubernetes.aio", "kubernetes_asyncio")
_LOCATION = "KUBE_CONFIG_DEFAULT_LOCATION"


@contextmanager
def as_default(
    cluster: Cluster, guard: ClientGuard | None, path: Path | None = None
) -> Iterator[Path]:
    """Lead clients to a running cluster during the block, and yield its kubeconfig's path."""
    with ExitStack() as stack:
        temporary = stack.enter_context(temporary_kubeconfig())
        if path and path.exists():
            kubeconfig = cluster.write_kubeconfig(path)
        else:
            kubeconfig = write_temporary_kubeconfig(path or temporary, cluster.kubeconfig)
        stack.callback(_forget_location, str(kubeconfig))
        patches = stack.enter_context(pytest.MonkeyPatch.context())
        set_variables(patches, os.environ, kubeconfig)
        for module in _loaded("config", "config.kube_config"):
            patches.setattr(module, _LOCATION, str(kubeconfig), raising=False)
        for module in _loaded("client.configuration"):
            configuration = module.Configuration()
            for name, value in _connection(cluster, temporary.parent).items():
                setattr(configuration, name, value)
            patches.setattr(module.Configuration, "_default", configuration, raising=False)
        if api := getattr(sys.modules.get("kr8s._api"), "Api", None):
            patches.setattr(api, "_instances", {}, raising=False)
        if guard is not None:
            stack.enter_context(guard.allowing_only(cluster.url, kubeconfig))
        yield kubeconfig


def _loaded(*submodules: str) -> list[ModuleType]:
    names = (f"{client}.{submodule}" for client in _OFFICIAL_CLIENTS for submodule in submodules)
    return [module for name in names if (module := sys.modules.get(name))]


def _connection(cluster: Cluster, directory: Path) -> dict[str, str]:
    """Return the attributes of an official client's ``Configuration``, and write their files."""
    config = cluster.kubeconfig
    fields = {**config["clusters"][0]["cluster"], **config["users"][0]["user"]}
    files = {
        "ssl_ca_cert": "certificate-authority-data",
        "cert_file": "client-certificate-data",
        "key_file": "client-key-data",
    }
    for name, field in files.items():
        (directory / name).write_bytes(base64.b64decode(fields[field]))
    return {"host": cluster.url, **{name: str(directory / name) for name in files}}


def _forget_location(kubeconfig: str) -> None:
    """Correct the clients that were first imported during the block."""
    for module in _loaded("config", "config.kube_config"):
        if getattr(module, _LOCATION, None) == kubeconfig:
            default = os.path.expanduser("~/.kube/config")
            setattr(module, _LOCATION, os.environ.get("KUBECONFIG", default))
