"""Keeps a command away from the user's own clusters, even if it ignores ``$KUBECONFIG``.

The command runs in a mount namespace, where the test's kubeconfig covers each of the user's, and an
empty directory covers the service account of a pod. It is not a sandbox for hostile programs.
"""

import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.directory import cluster_directory
from kube_actors.cluster.kind_replacement.environment import OWN_KUBECONFIG, client_environment
from kube_actors.cluster.kind_replacement.kube_directory import (
    lasting_substitute,
    throwaway_substitute,
)
from kube_actors.host import (
    ACCOUNT_DIRECTORY,
    has_subordinate_ids,
    kube_directories,
    kubeconfig_variables,
    names_cluster,
    user_kubeconfigs,
)

ALLOW_OWN_CLUSTERS: Final = "KUBE_ACTORS_ALLOW_OWN_CLUSTERS"
"""If this variable is 1, nothing is hidden. It is the only way on without namespaces."""


@frozen
class Hiding:
    """How a command's view of the files differs from ours.

    Attributes:
        covers: For each hidden file or directory, what the command finds in its place.
        variables: New values for the user's variables that name hidden files. Unlike a file's
            cover, these last if another program replaces the file.
    """

    covers: Mapping[str, str] = attrs.field(factory=dict)
    variables: Mapping[str, str] = attrs.field(factory=dict)

    @property
    def prefix(self) -> Sequence[str]:
        """The words to put before the command."""
        if not self.covers:
            return ()
        from kube_actors.node.runtimes.process import covering_prefix

        assignments = [f"{name}={value}" for name, value in self.variables.items()]
        return [*(["env", *assignments] if assignments else []), *covering_prefix(self.covers)]

    def hides(self, path: Path) -> bool:
        """Check whether the command finds another file at ``path`` than we do."""
        return os.path.realpath(path) in self.covers or self.resolve(path) != path

    def resolve(self, path: Path) -> Path:
        """Return the file that the command opens at ``path``, if that is in a hidden directory."""
        parent = Path(os.path.realpath(path.parent))
        for directory, cover in self.covers.items():
            if parent.is_relative_to(directory):
                return Path(os.path.realpath(cover / parent.relative_to(directory) / path.name))
        return path


def has_credentials() -> bool:
    """Check whether there is a kubeconfig or a service account to hide."""
    return bool(user_kubeconfigs()) or os.path.isdir(ACCOUNT_DIRECTORY)


def _ways_to_clusters() -> list[str]:
    of_outer_test = os.path.realpath(os.environ.get(OWN_KUBECONFIG, os.devnull))
    found = [path for path in user_kubeconfigs() if path != of_outer_test and names_cluster(path)]
    if "KUBERNETES_SERVICE_HOST" in os.environ and os.path.isfile(f"{ACCOUNT_DIRECTORY}/token"):
        found.append(ACCOUNT_DIRECTORY)
    return found


def require_hiding() -> bool:
    """Return whether commands run with the user's credentials hidden. Blocks.

    Raises InvalidConfig if the credentials lead to a cluster, and cannot be hidden.
    """
    from kube_actors.host.features import NAMESPACES

    if os.environ.get(ALLOW_OWN_CLUSTERS) == "1":
        return False
    if not (obstacle := NAMESPACES.obstacle()):
        return True
    if exposed := _ways_to_clusters():
        raise InvalidConfig(
            f"the command could change your own clusters through {', '.join(exposed)}. Hiding "
            f"files from it needs a mount namespace: {obstacle}. Move the files away, or set "
            f"{ALLOW_OWN_CLUSTERS}=1 if you know that the command uses only $KUBECONFIG"
        )
    return False


def hide_credentials(
    stack: ExitStack, kubeconfig: Path | None = None, *, keeps_files: bool = False
) -> Hiding:
    """Prepare to hide the user's credentials from commands that end before ``stack`` closes.

    Args:
        stack: Gets the clean-up.
        kubeconfig: What the commands find in place of the user's kubeconfigs, and at
            ``~/.kube/config``. It must exist when they start. Without it they find an empty file.
        keeps_files: The files that the commands add to ``~/.kube`` stay there. A search discards
            them, so that no run depends on another.

    Raises:
        InvalidConfig: As for ``require_hiding``.
    """
    if not (require_hiding() and (kubeconfig or has_credentials())):
        return Hiding()
    # Pods then run images that the command may build, and rootless Podman fails in a namespace.
    if keeps_files and has_subordinate_ids() and not _ways_to_clusters():
        return Hiding()
    scratch = stack.enter_context(cluster_directory(None))
    if kubeconfig:
        with suppress(OSError):  # A mount needs a directory. kubectl would create it too.
            os.mkdir(os.path.expanduser("~/.kube"), 0o750)
    else:
        (kubeconfig := scratch / "kubeconfig").touch()
    kubeconfig = kubeconfig.resolve()
    files = user_kubeconfigs()
    covers = dict.fromkeys(files, str(kubeconfig))
    if os.path.isdir(ACCOUNT_DIRECTORY):  # Not the token alone, which the kubelet replaces.
        (empty := scratch / "account").mkdir()
        covers[os.path.realpath(ACCOUNT_DIRECTORY)] = str(empty)
    # A file's cover falls off when another program renames a new file over it.
    for directory in map(Path, kube_directories()):
        if not kubeconfig.is_relative_to(directory):
            covers[str(directory)] = str(
                lasting_substitute(directory, files, kubeconfig, stack)
                if keeps_files
                else throwaway_substitute(directory, files, kubeconfig, scratch)
            )
    own = kubeconfig_variables().keys() - client_environment(kubeconfig).keys()
    return Hiding(covers, dict.fromkeys(sorted(own), str(kubeconfig)))
