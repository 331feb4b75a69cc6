"""Image catalogue: maps image names to host programs for the process runtime.

An image needs an entry here or a ``command`` in the pod; without either it cannot be pulled, and
the message says so. A name matches with its tag first, then without it, and a pattern such as
``kube-actors/web:*`` gives the tag to the program as ``VERSION``.
"""

import os
import signal
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from attrs import evolve, field, frozen

HUB, HUB_ALIAS = "docker.io", "index.docker.io"
PYTHON = os.path.abspath(sys.executable)
"""Without the ``..`` that it may have been called by, which leads elsewhere inside a container."""
WEB_PROGRAM = os.path.abspath(Path(__file__).with_name("web.py"))
_PAUSE: Final = """
f=tmp/pause; mkfifo "$f" && exec 3<>"$f" && rm "$f"
trap 'exit 0' TERM INT
while :; do read -r _ <&3; done
"""


@frozen
class Image:
    """``entrypoint`` is replaced by a container's command, ``arguments`` by its args.

    ``directories`` of this machine are there read-only, by their paths in the container.
    """

    entrypoint: tuple[str, ...] = ()
    arguments: tuple[str, ...] = ()
    env: Mapping[str, str] = field(factory=dict, repr=False)
    working_dir: str = ""
    directories: Mapping[str, str | Path] = field(factory=dict)
    stop_signal: int = signal.SIGTERM


BUILTIN_IMAGES: Mapping[str, Image] = {
    "pause": Image(("/bin/sh", "-c", _PAUSE)),
    "registry.k8s.io/pause": Image(("/bin/sh", "-c", _PAUSE)),
    "kube-actors/web": Image((PYTHON, "-I", "-S", WEB_PROGRAM)),
}


@frozen
class Catalogue:
    """Images by name; ``name:tag`` goes before ``name``."""

    images: Mapping[str, Image] = field(factory=lambda: dict(BUILTIN_IMAGES))

    def with_images(self, images: Mapping[str, Image | tuple[str, ...]]) -> "Catalogue":
        """Add images; a bare tuple is an entry point."""
        added = {
            name: image if isinstance(image, Image) else Image(tuple(image))
            for name, image in images.items()
        }
        return Catalogue({**self.images, **added})

    def find(self, name: str) -> Image | None:
        """Return the program for an image name, with ``VERSION`` set to its tag."""
        bare, tag = split_name(name)
        for candidate in (name, bare, bare.removeprefix("docker.io/").removeprefix("library/")):
            image = self.images.get(candidate)
            if image is not None:
                return evolve(image, env={"VERSION": tag, **image.env})
        return None


def split_name(name: str) -> tuple[str, str]:
    """``registry:5000/a/b:1.2`` is ``("registry:5000/a/b", "1.2")``; no tag is ``latest``."""
    name, _, digest = name.partition("@")
    path, slash, last = name.rpartition("/")
    bare, _, tag = last.partition(":")
    return path + slash + bare, tag or digest or "latest"


def full_name(name: str) -> str:
    """``nginx`` is ``docker.io/library/nginx:latest``; a digest goes before a tag."""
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
