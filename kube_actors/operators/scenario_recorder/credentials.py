"""Keeps a recorded client from the user's own clusters, even if it ignores ``$KUBECONFIG``."""

import os
import shutil
import sys
from collections.abc import Mapping
from contextlib import suppress
from itertools import count
from pathlib import Path

from kube_actors.cluster.kind_replacement import (
    KUBECONFIG_VARIABLE,
    client_environment,
    kube_directories,
    user_kubeconfigs,
)
from kube_actors.node.runtimes import process
from kube_actors.serialization import EMPTY_FILE, printable, write_output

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
    mirrors = {}
    # A file's cover falls off when another program renames a new file over it.
    for number, directory in enumerate(map(Path, kube_directories())):
        if not any(path.is_relative_to(directory) for path in (kubeconfig.resolve(), Path.cwd())):
            mirror = kubeconfig.with_name(f"kube-{number}")
            _mirror([directory], mirror, covers)
            mirrors[str(directory)] = str(mirror)
    if not (covers or mirrors):
        return [], env
    prefix = process.covering_prefix(covers | mirrors)
    if not (obstacle := process.prefix_obstacle(prefix)):
        return prefix, env
    if not covers:
        return [], env
    sys.stderr.write(
        f"warning: there is no mount namespace here ({obstacle}): the client gets another $HOME, "
        f"but can open these by their full paths: {', '.join(covers)}\n"
    )
    return [], env | {"HOME": str(_make_home(kubeconfig))}


def keep_client_files(kubeconfig: Path) -> None:
    """Save the files that a client has put into its copy of ``~/.kube`` or of the home directory.

    They may have been moved there. None replaces a file: a taken name gets a number.
    """
    originals = {f"kube-{number}": Path(path) for number, path in enumerate(kube_directories())}
    for name, original in (originals | {"home": Path.home()}).items():
        copy = kubeconfig.with_name(name)
        for folder, folders, names in os.walk(copy):
            folders[:] = [each for each in folders if not each.endswith("cache")]
            for source in (Path(folder, each) for each in names):
                if source.is_file() and not source.is_symlink():
                    _keep(source, original / source.relative_to(copy))


def _keep(source: Path, wanted: Path) -> None:
    try:
        content = source.read_bytes()
        for number in count(1):
            path = wanted if number == 1 else wanted.with_name(f"{wanted.name}.{number}")
            if path.is_file() and path.read_bytes() == content:
                return
            if not os.path.lexists(path):
                write_output(path, content, EMPTY_FILE, private=True)
                sys.stderr.write(f"note: the client's file is kept as {printable(str(path))}\n")
                return
    except OSError as error:
        sys.stderr.write(f"warning: a file of the client is not kept: {printable(str(error))}\n")


def _mirror(trail: list[Path], target: Path, covers: Mapping[str, str]) -> None:
    """Copy the last directory of ``trail``, with covers for kubeconfigs, and without caches.

    ``trail`` has the real paths from ``.kube`` down. Other files outside it are linked, not copied.
    """
    target.mkdir()
    for entry in trail[-1].glob("*"):
        real, copy = Path(os.path.realpath(entry)), target / entry.name
        is_inside = real == entry and real.is_relative_to(trail[0])
        is_loop = any(path.is_relative_to(real) for path in trail)
        with suppress(OSError):  # The client could not read it either.
            if str(real) in covers:
                copy.symlink_to(covers[str(real)])
            elif is_loop or not (is_inside or any(real in Path(path).parents for path in covers)):
                copy.symlink_to(real)
            elif real.is_file():
                shutil.copy(real, copy)
            elif real.is_dir() and not entry.name.endswith("cache"):
                _mirror([*trail, real], copy, covers)


def _make_home(kubeconfig: Path) -> Path:
    """Make a directory with links to all of the user's home but ``.kube``."""
    home = kubeconfig.with_name("home")
    (home / ".kube").mkdir(parents=True)
    (home / ".kube" / "config").symlink_to(kubeconfig)
    for entry in Path.home().glob("*"):
        if entry.name != ".kube":
            (home / entry.name).symlink_to(entry)
    return home
