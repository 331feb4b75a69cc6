"""The user's other kubeconfig files, which clients may merge with the file that we write."""

import errno
import os
from contextlib import suppress
from glob import escape, glob
from pathlib import Path

from kube_actors.cluster.kubeconfig.merge import NamesElsewhere
from kube_actors.serialization import OutputError

_SUFFIXES = ("", ".yaml", ".yml", ".json", ".conf", ".config", ".kubeconfig")
_BYTES_MAX = 1 << 20


def reject_list(path: Path) -> None:
    """Raise OutputError if a path is a list of files, as in ``$KUBECONFIG``.

    Any other name may contain the list's separator, as a time of day does. It counts as a list
    if one of its parts is an existing file.
    """
    names = str(path).split(os.pathsep)
    if len(names) == 1:
        return
    is_variable = path == Path(os.environ.get("KUBECONFIG", ""))
    has_file = any(os.path.isfile(os.path.expanduser(name)) for name in names)
    has_second_root = any(name.startswith(("/", "~/")) for name in names[1:])
    if is_variable or has_file or has_second_root:
        first = next(filter(None, names), "kubeconfig")
        problem = f"this is a list of kubeconfig files; name a single file, such as {first}"
        raise OutputError(errno.EINVAL, problem, str(path))


def is_listed_with_others(path: Path) -> bool:
    """Check whether ``$KUBECONFIG`` names this file and at least one other."""
    listed = _real_paths(os.environ.get("KUBECONFIG", "").split(os.pathsep))
    return os.path.realpath(path) in listed and len(listed) > 1


def names_elsewhere(path: Path) -> NamesElsewhere:
    """Return the names that entries of ``path`` must avoid, as far as other files can be read.

    If ``$KUBECONFIG`` lists ``path``, those are all names of its other files. The users of
    ``~/.kube/config`` and of ``$KUBECONFIG`` count in any case, since ``path`` may be listed with
    them later. Only the users of our own clusters do not count then.
    """
    listed = _real_paths(os.environ.get("KUBECONFIG", "").split(os.pathsep))
    own = os.path.realpath(path)
    clusters: set[str] = set()
    users: set[str] = set()
    for other in filter(os.path.isfile, (listed | _real_paths(["~/.kube/config"])) - {own}):
        from kube_actors.client.kubeconfig import BadKubeconfig, merge_files

        with suppress(BadKubeconfig):
            file = merge_files([Path(other)])
            is_merged = {own, other} <= listed
            if is_merged:
                clusters |= {*file.clusters, *file.contexts}
            if is_merged or not _has_only_our_clusters(set(file.clusters)):
                users |= {*file.users, *(each.text("user") for each in file.contexts.values())}
    return NamesElsewhere(frozenset(clusters), frozenset(users))


def is_user_nearby(path: Path, user: str) -> bool:
    """Check whether a kubeconfig beside ``path`` or in ``~/.kube`` has this user, and is not ours.

    Those files are the most likely to be listed with ``path`` later.
    """
    from kube_actors.client.kubeconfig import BadKubeconfig, merge_files

    folders = _real_paths([str(path.parent), "~/.kube"])
    for other in (Path(each) for folder in folders for each in glob(f"{escape(folder)}/*")):
        with suppress(OSError, BadKubeconfig):
            is_candidate = other.suffix in _SUFFIXES and other.is_file()
            if not is_candidate or other.stat().st_size > _BYTES_MAX:
                continue
            if other.resolve() != path.resolve() and user.encode() in other.read_bytes():
                file = merge_files([other])
                if user in file.users and not _has_only_our_clusters(set(file.clusters)):
                    return True
    return False


def _has_only_our_clusters(names: set[str]) -> bool:
    return bool(names) and all(name.startswith("kube-actors") for name in names)


def _real_paths(names: list[str]) -> set[str]:
    return {os.path.realpath(os.path.expanduser(name)) for name in names if name}
