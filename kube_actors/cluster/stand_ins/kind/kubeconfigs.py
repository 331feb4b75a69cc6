"""Chooses the kubeconfig that kind would change, and keeps a cluster's entries in it."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from kube_actors.apiserver.auth import kubeconfig
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.kind_replacement import write_temporary_kubeconfig
from kube_actors.cluster.kubeconfig.file import check_kubeconfig, in_kubeconfig
from kube_actors.cluster.stand_ins.server import Invocation, Refused
from kube_actors.host import kube_directories, user_kubeconfigs
from kube_actors.serialization import InputError, read_document


def kubeconfig_of(cluster: Cluster, name: str) -> dict[str, Any]:
    """Return the administrator's kubeconfig, whose entries are all named ``kind-NAME``."""
    keys, entry = cluster.keys, f"kind-{name}"
    authority = keys.authority.certificate_pem
    return kubeconfig(cluster.url, authority, client=keys.admin, name=entry, user=entry)


def kubeconfig_path(flag: str, invocation: Invocation) -> Path:
    """Return the file to which kind would add a cluster, given ``--kubeconfig``.

    Raises Refused if that is the user's own kubeconfig, and OSError if it cannot be written.
    """
    variables = invocation.environment
    names = [flag] if flag else variables.get("KUBECONFIG", "").split(os.pathsep)
    paths = [invocation.directory / name for name in names if name]
    paths = paths or [Path(variables.get("HOME") or Path.home(), ".kube/config")]
    paths = list(map(invocation.hiding.resolve, paths))
    path = next(filter(os.path.isfile, paths), paths[-1])
    own = [f"{each}/config" for each in (Path.home() / ".kube", *kube_directories())]
    own += filter(None, os.environ.get("KUBECONFIG", "").split(os.pathsep))
    if os.path.realpath(path) in (*map(os.path.realpath, own), *user_kubeconfigs()):
        raise Refused(
            f"{path} is your own kubeconfig, which it never changes: keep the $KUBECONFIG that "
            "`kube-actors run` sets (with tox, add KUBECONFIG to pass_env), or pass another file "
            "with --kubeconfig"
        )
    check_kubeconfig(path)
    return path


@contextmanager
def listed_in(path: Path, entries: dict[str, Any]) -> Iterator[None]:
    """Keep a cluster's entries in a kubeconfig during the block. Raises OSError on entry."""
    try:
        with in_kubeconfig(path, entries):
            yield
    finally:
        # in_kubeconfig leaves the last cluster in a file, but kind removes that too.
        with suppress(InputError, OSError):
            left = read_document(path).value
            if isinstance(left, dict) and left.get("clusters") == entries["clusters"]:
                write_temporary_kubeconfig(path, {"apiVersion": "v1", "kind": "Config"})
