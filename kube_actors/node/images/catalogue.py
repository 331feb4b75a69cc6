"""Image catalogue: maps image names to host programs for the process runtime.

An image needs an entry here or a ``command`` in the pod; otherwise its pull fails with a message
that explains this. The image's tag is passed to the program in the ``VERSION`` environment
variable.
"""

import os
import re
import signal
import sys
from collections.abc import Mapping
from contextlib import suppress
from copy import copy
from fnmatch import fnmatchcase
from pathlib import Path
from typing import TYPE_CHECKING, Final

from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.node.images.interpreter import PYTHON, python_environment
from kube_actors.serialization import checked

if TYPE_CHECKING:
    from kube_actors.node.images.stock import Server

HUB, HUB_ALIAS = "docker.io", "index.docker.io"
WEB_PROGRAM = os.path.abspath(Path(__file__).with_stem("web"))
_PAUSE: Final = """
f=tmp/pause; mkfifo "$f" && exec 3<>"$f" && rm "$f"
trap 'exit 0' TERM INT
while :; do read -r _ <&3; done
"""


@checked
@frozen
class Image:
    """The program that an image runs, with its default arguments and environment.

    A container's ``command`` overrides ``entrypoint``, and its ``args`` override ``arguments``.
    ``directories`` maps container paths to host directories, which are mounted read-only.
    Without an ``entrypoint``, the arguments are the command. ``user`` is a UID, ``"UID:GID"`` or
    the name of one of the machine's users; ``runAsUser`` overrides it. ``base`` names a stock
    server, such as "postgres:16", on which the image builds as with a Dockerfile's ``FROM``.
    """

    entrypoint: tuple[str, ...] = ()
    arguments: tuple[str, ...] = ()
    env: Mapping[str, str] = field(factory=dict, repr=False)
    working_dir: str = ""
    directories: Mapping[str, str | Path] = field(factory=dict)
    stop_signal: int = signal.SIGTERM
    user: int | str | None = None
    base: str = field(default="", kw_only=True)

    def base_server(self) -> "Server | None":
        """Return the stock server that ``base`` names; None if unset. Raises ValueError."""
        server = Catalogue().stock_server(self.base) if self.base else None
        if self.base and server is None:
            names = ", ".join(sorted(set(_STOCK_SERVERS.values())))
            raise ValueError(f"expected one of {names}, with any tag, got {self.base!r}")
        return server


def resolve_user(user: int | str) -> tuple[int, int | None]:
    """Return the UID of an image's ``user``, and the GID if it implies one. Raises ValueError."""
    if found := re.fullmatch(r"([0-9]{1,10})(?::([0-9]{1,10}))?", str(user)):
        if all(int(number) < 1 << 31 for number in found.groups("0")):
            return int(found[1]), int(found[2]) if found[2] else None
    elif isinstance(user, str) and os.name == "posix":
        import pwd

        with suppress(KeyError, ValueError):
            account = pwd.getpwnam(user)
            return account.pw_uid, account.pw_gid
    raise ValueError(f'expected a UID, "UID:GID" or a user of this machine, got {user!r}')


BUILTIN_IMAGES: Mapping[str, Image] = {
    "pause": Image(("/bin/sh", "-c", _PAUSE)),
    "registry.k8s.io/pause": Image(("/bin/sh", "-c", _PAUSE)),
    "kube-actors/web": Image((PYTHON, "-I", "-S", WEB_PROGRAM)),
}
SCRIPTED_IMAGE: Final = Image((PYTHON, "-I", "-S", str(Path(WEB_PROGRAM).with_stem("scripted"))))
"""The program that listens on the ports in its arguments, in place of an image that cannot run."""
_BASH: Final = 'case "$1" in -*) exec bash "$@";; esac; exec "$@"'
STOCK_IMAGES: Mapping[str, Image] = {
    "alpine": Image(arguments=("/bin/sh",)),
    "bash": Image(("bash", "-c", _BASH, "bash"), ("bash",)),
    "busybox": Image(arguments=("sh",)),
    "python": Image(arguments=("python3",)),
}
"""Substitutes for public images, for nodes that cannot pull the real ones."""
_STOCK_SERVERS: Final = {
    **{f"library/{name}": name for name in ("memcached", "nginx", "postgres", "redis", "valkey")},
    "valkey/valkey": "valkey",
}
_HUB_MIRRORS: Final = {"mirror.gcr.io": "", "public.ecr.aws": "docker/"}
_WILDCARD = re.compile(r"[*?]|\[[^]]*\]")


@frozen
class Catalogue:
    """Images by name or glob; ``docker.io/library/`` is optional in both.

    The entry for ``name:tag`` wins, then a glob over that name's tags, then the entry for ``name``,
    then any other glob. Among globs, the glob with the most literal characters wins, then the first
    glob.
    """

    images: Mapping[str, Image] = field(factory=lambda: dict(BUILTIN_IMAGES))

    def with_images(self, images: Mapping[str, Image | tuple[str, ...]]) -> "Catalogue":
        """Return a catalogue with these images added; a plain tuple is used as the entry point."""
        added = {
            name: image if isinstance(image, Image) else Image(tuple(image))
            for name, image in images.items()
        }
        return Catalogue({**self.images, **added})

    def find(self, name: str, *, stock: bool = True) -> Image | None:
        """Return the program for an image name, with ``VERSION`` set to its tag.

        ``stock`` includes the substitutes for public images, which get no ``VERSION``.
        """
        key = self.key_for(name, stock=stock)
        if key is None:
            return None
        if image := self.images.get(key):
            # Not ``evolve``: the constructor of a PythonImage does not take every field.
            tagged = copy(image)
            object.__setattr__(tagged, "env", {"VERSION": split_name(name)[1], **image.env})
            return tagged
        return evolve(STOCK_IMAGES[key], env=python_environment() if key == "python" else {})

    def key_for(self, name: str, *, stock: bool = True) -> str | None:
        """Return the key of the entry that applies to an image name, or None."""
        bare, tag = split_name(name)
        host, path = repository_of(name)
        short = (path, path.removeprefix("library/")) if host == HUB else ()
        names = (bare, *(f"{HUB}/{form}" for form in short), *short)
        endings = (name[len(bare) :] or ":latest", f":{tag}")
        tagged = [form + ending for ending in endings for form in names]
        globs = [
            key
            for key in self.images
            if _WILDCARD.search(key) and any(fnmatchcase(form, key) for form in (*tagged, *names))
        ]
        globs.sort(key=lambda key: -len(_WILDCARD.sub("", key)))
        of_tags = [key for key in globs if split_name(key)[0] in names]
        keys = [key for key in (name, *tagged, *of_tags, *names) if key in self.images]
        keys += [key for key in short if stock and key in STOCK_IMAGES]
        return next(iter((*keys, *globs)), None)

    def is_busybox(self, name: str) -> bool:
        """Check whether the image is busybox or alpine, and no catalogue entry overrides it."""
        key = self.key_for(name)
        return key in ("alpine", "busybox") and key not in self.images

    def stock_server(self, name: str) -> "Server | None":
        """Return the stock server for an image name; None if a catalogue entry or glob matches."""
        host, path = repository_of(name)
        if host != HUB and host not in _HUB_MIRRORS:
            return None
        key = _STOCK_SERVERS.get(path.removeprefix(_HUB_MIRRORS.get(host, "")))
        if key is None or self.key_for(name) is not None:
            return None
        from kube_actors.node.images.stock import server_for

        return server_for(key, split_name(name.partition("@")[0])[1])

    def substitution(self, name: str, *, stock: bool = True) -> str:
        """Describe what runs in place of an image, for a pod event; "" for built-in images."""
        key = self.key_for(name, stock=stock)
        if server := stock and self.stock_server(name):
            from kube_actors.node.images.stock import describe

            return (
                f'Image "{name}" was not pulled: the built-in substitute "{server.name}" '
                f"stands in for it, with {describe(server) or 'the programs of this machine'}"
            )
        if key is None:
            return (
                f'Image "{name}" was not pulled or checked, and is not in the image catalogue: '
                "the container's command runs with this machine's programs"
            )
        if key in BUILTIN_IMAGES and self.images[key] == BUILTIN_IMAGES[key]:
            return ""
        source = "catalogue entry" if key in self.images else "built-in substitute"
        return (
            f'Image "{name}" was not pulled: the {source} "{key}" stands in for it, '
            f"with this machine's programs{self.other_version(name)}"
        )

    def other_version(self, name: str) -> str:
        """Return a clause such as " (version 3.12.1, not 3.9)" if the wrong version runs.

        This applies to the built-in ``python`` and to entries with a ``base``.
        """
        from kube_actors.node.images.stock import other_version, version_clause

        key = self.key_for(name)
        if entry := self.images.get(key or ""):
            server = Catalogue().stock_server(entry.base) if entry.base else None
            return other_version(server) if server else ""
        wanted = re.match(r"[0-9]+(\.[0-9]+)*", split_name(name)[1]) if key == "python" else None
        return version_clause(sys.version.split()[0], wanted[0]) if wanted else ""


def split_name(name: str) -> tuple[str, str]:
    """Split an image reference into its name and its tag or digest (default ``latest``)."""
    name, _, digest = name.partition("@")
    path, slash, last = name.rpartition("/")
    bare, _, tag = last.partition(":")
    return path + slash + bare, tag or digest or "latest"


def full_name(name: str) -> str:
    """Expand ``nginx`` to ``docker.io/library/nginx:latest``; a digest overrides a tag."""
    bare, tag = split_name(name)
    host, slash, path = bare.partition("/")
    if not slash or not ("." in host or ":" in host or host == "localhost"):
        host, path = "docker.io", bare
    path = f"library/{path}" if host == "docker.io" and "/" not in path else path
    digest = name.partition("@")[2]
    return f"{host}/{path}@{digest}" if digest else f"{host}/{path}:{tag}"


def repository_of(name: str) -> tuple[str, str]:
    """Return an image's registry and path: ``("docker.io", "library/nginx")`` for ``nginx:1``."""
    if name.startswith(f"{HUB_ALIAS}/"):
        name = HUB + name.removeprefix(HUB_ALIAS)
    host, _, path = split_name(full_name(name))[0].partition("/")
    return host, path
