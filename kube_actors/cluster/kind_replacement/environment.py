"""The kubeconfig and the environment variables through which clients find a test cluster."""

import os
import shlex
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from kube_actors.cluster.directory import cluster_directory
from kube_actors.host import kubeconfig_variables
from kube_actors.serialization import write_private

OWN_KUBECONFIG: Final = "KUBE_ACTORS_KUBECONFIG"
"""The variable that tells the pytest plugin that ``$KUBECONFIG`` leads to a test cluster."""

_OVERRIDES: Final = (
    *("KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT", "KUBERNETES_MASTER"),
    *("HELM_KUBEAPISERVER", "HELM_KUBECONTEXT", "HELM_KUBETLS_SERVER_NAME", "HELM_KUBECAFILE"),
    *("KUBE_HOST", "KUBE_CTX", "KAPP_KUBECONFIG_YAML", "WERF_KUBE_CONFIG_BASE64"),
    *("K8S_AUTH_KUBECONFIG", "K8S_AUTH_HOST", "K8S_AUTH_CONTEXT"),
)
"""Variables with which Helm and other clients choose a cluster in spite of ``$KUBECONFIG``."""
_FORMER: Final = "KUBE_ACTORS_FORMER_KUBECONFIG"
"""The user's files that the redirected variables named, so that they stay hidden from pods."""
_OF_TOOLS: Final = (
    *("KUBE_CONFIG_PATH", "KUBE_CONFIG_PATHS"),
    *("KAPP_KUBECONFIG", "SKAFFOLD_KUBECONFIG", "WERF_KUBECONFIG", "WERF_KUBE_CONFIG"),
)
"""Terraform and other tools prefer these to ``$KUBECONFIG``."""


def client_environment(kubeconfig: Path) -> dict[str, str | None]:
    """Return the variables that lead clients to this kubeconfig; None means that one is unset."""
    path = str(kubeconfig.absolute())
    redirected = [name for name in _OF_TOOLS if os.environ.get(name)]
    ours = dict.fromkeys(("KUBECONFIG", OWN_KUBECONFIG, *redirected), path)
    named = kubeconfig_variables()
    former = {file for name in (*ours, _FORMER) for file in named.get(name, ())}
    if former := former - {path, os.environ.get(OWN_KUBECONFIG)}:
        ours[_FORMER] = os.pathsep.join(sorted(map(os.path.abspath, former)))
    return {**dict.fromkeys(_OVERRIDES), **ours}


def command_environment(kubeconfig: Path, expected: Mapping[str, Any]) -> dict[str, str]:
    """Return the whole environment for a command that must use the cluster ``expected``.

    ``expected`` is that cluster's own kubeconfig. Raises ValueError unless kubectl, given the
    result, would reach the same server and trust the same authority.
    """
    from kube_actors.client.kubeconfig import load_config

    merged = {**os.environ, **client_environment(kubeconfig)}
    environment = {name: value for name, value in merged.items() if value is not None}
    if os.pathsep in environment["KUBECONFIG"]:
        raise ValueError(f"$KUBECONFIG cannot name {kubeconfig}, whose path has a {os.pathsep!r}")
    found = load_config(environ={"KUBECONFIG": environment["KUBECONFIG"]}).cluster
    ours = expected["clusters"][0]["cluster"]
    if any(found.text(field) != value for field, value in ours.items()):
        raise ValueError(f"{kubeconfig} leads to another cluster, at {found.text('server')}")
    return environment


def write_temporary_kubeconfig(path: Path, kubeconfig: Mapping[str, Any]) -> Path:
    """Write a file that holds only one cluster, under its usual names. Raises OSError."""
    from kube_actors.api.manifest import dump_yaml

    write_private(path, dump_yaml(kubeconfig).encode())
    return path


def write_launcher(directory: Path) -> Path:
    """Create a directory for ``$PATH`` that holds only this installation's ``kube-actors``.

    Its own directory would also shadow the suite's ``python`` and ``pytest``. The launcher ignores
    ``$PYTHONPATH`` and ``$PYTHONHOME``, which may be set for the suite's Python. Raises OSError.
    """
    program = (
        f"import sys; sys.path[:] = {list(map(os.path.abspath, sys.path))!a}; "
        "from kube_actors.cli import main; sys.exit(main(prog_name='kube-actors'))"
    )
    command = shlex.join([sys.executable, "-E", "-P", "-c", program])
    directory.mkdir()
    write_private(directory / "kube-actors", os.fsencode(f'#!/bin/sh\nexec {command} "$@"\n'))
    (directory / "kube-actors").chmod(0o700)
    return directory


@contextmanager
def temporary_kubeconfig() -> Iterator[Path]:
    """Yield a path for a kubeconfig, in a private directory that is removed afterwards."""
    with cluster_directory(None) as directory:
        yield directory / "kubeconfig"
