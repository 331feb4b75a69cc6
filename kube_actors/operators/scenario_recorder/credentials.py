"""Keeps a recorded client from the user's own clusters, even if it ignores ``$KUBECONFIG``."""

import os
import sys
from pathlib import Path

from kube_actors.cluster.kind_replacement import (
    KUBECONFIG_VARIABLE,
    client_environment,
    user_kubeconfigs,
)
from kube_actors.node.runtimes import process

_POD_TOKEN = "/var/run/secrets/kubernetes.io/serviceaccount/token"


def confine_to(kubeconfig: Path) -> tuple[list[str], dict[str, str]]:
    """Return the words before a client, and its environment, with which it finds only this file.

    The user's kubeconfigs are covered with it. Without namespaces the client gets another home
    directory beside it, and a warning names the files that it can still open.
    """
    named = dict.fromkeys(filter(KUBECONFIG_VARIABLE.fullmatch, os.environ), str(kubeconfig))
    merged = {**os.environ, **named, **client_environment(kubeconfig)}
    env = {name: value for name, value in merged.items() if value is not None}
    covers = dict.fromkeys(user_kubeconfigs(), str(kubeconfig))
    if os.path.isfile(_POD_TOKEN):
        covers[_POD_TOKEN] = os.devnull
    if not covers:
        return [], env
    prefix = process.covering_prefix(covers)
    if not (obstacle := process.prefix_obstacle(prefix)):
        return prefix, env
    sys.stderr.write(
        f"warning: there is no mount namespace here ({obstacle}): the client gets another $HOME, "
        f"but can open these by their full paths: {', '.join(covers)}\n"
    )
    return [], env | {"HOME": str(_make_home(kubeconfig))}


def _make_home(kubeconfig: Path) -> Path:
    """Make a directory with links to all of the user's home but ``.kube``."""
    home = kubeconfig.with_name("home")
    (home / ".kube").mkdir(parents=True)
    (home / ".kube" / "config").symlink_to(kubeconfig)
    for entry in Path.home().glob("*"):
        if entry.name != ".kube":
            (home / entry.name).symlink_to(entry)
    return home
