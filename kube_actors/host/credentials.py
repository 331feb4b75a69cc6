"""Finds the files through which Kubernetes clients reach the user's own clusters."""

import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

ACCOUNT_DIRECTORY: Final = "/var/run/secrets/kubernetes.io/serviceaccount"
SUBSTITUTE_PREFIX: Final = "kube-actors-command-"
"""The prefix of the directories in ``~/.kube`` that running commands see in its place."""
_VARIABLE: Final = re.compile(r"KUBE_?CONFIG", re.IGNORECASE)
"""A part of the variables that name kubeconfigs, such as Terraform's ``KUBE_CONFIG_PATH``."""
_OF_DISTRIBUTIONS: Final = (
    "/etc/kubernetes/admin.conf",
    "/etc/rancher/k3s/k3s.yaml",
    "/etc/rancher/rke2/rke2.yaml",
    "/var/snap/microk8s/current/credentials/client.config",
)
_READ_BYTES_MAX: Final = 1 << 22


def kube_directories() -> list[str]:
    """Return the real paths of the user's ``.kube`` directories."""
    homes = {os.path.expanduser("~")}
    with suppress(ImportError, KeyError):  # Java asks the user database, and not $HOME.
        import pwd

        from kube_actors.host.user_namespace import real_user_id

        homes.add(pwd.getpwuid(real_user_id()).pw_dir)
    return sorted(filter(os.path.isdir, {os.path.realpath(f"{home}/.kube") for home in homes}))


def kubeconfig_variables(environment: Mapping[str, str] = os.environ) -> dict[str, list[str]]:
    """Return the variables that name kubeconfigs, each with the paths of those files."""
    found = {}
    for name in filter(_VARIABLE.search, environment):
        paths = map(os.path.expanduser, environment[name].split(os.pathsep))
        if files := [path for path in paths if name == "KUBECONFIG" or _has_key(path, b"clusters")]:
            found[name] = files
    return found


def user_kubeconfigs(environment: Mapping[str, str] = os.environ) -> list[str]:
    """Return the real paths of the kubeconfigs that a client may find unasked."""
    paths = list(_OF_DISTRIBUTIONS)
    for named in kubeconfig_variables(environment).values():
        paths += named
    seen = set[str]()
    for directory in kube_directories():
        paths.append(f"{directory}/config")
        # A shell's start-up file may set $KUBECONFIG to any of these.
        for folder, folders, names in os.walk(directory, followlinks=True):
            real = os.path.realpath(folder)
            if real in seen or Path(real) in Path(directory).parents:
                folders.clear()
                continue
            seen.add(real)
            folders[:] = [
                name
                for name in folders
                if not (name.endswith("cache") or name.startswith(SUBSTITUTE_PREFIX))
            ]
            files = (f"{folder}/{name}" for name in names)
            paths += (path for path in files if _has_key(path, b"clusters"))
    return sorted({os.path.realpath(path) for path in paths if os.path.isfile(path)})


def names_cluster(kubeconfig: str) -> bool:
    """Check whether a kubeconfig can be read, and has the address of an API server."""
    return _has_key(kubeconfig, b"server")


def _has_key(path: str, key: bytes) -> bool:
    if os.path.isfile(path):  # Opening a named pipe would block.
        with suppress(OSError), open(path, "rb") as file:
            return bool(re.search(rb"\b%b[\"']?\s*:" % key, file.read(_READ_BYTES_MAX)))
    return False
