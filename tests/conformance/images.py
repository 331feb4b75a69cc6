"""Substitutes for the suite's images, made from Kubernetes' programs and Debian's packages.

Each follows its Dockerfile in Kubernetes' ``test/images``, as far as a conformance test uses it.
"""

import os
import platform
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path
from typing import NamedTuple

_PACKAGES = {
    "base": ("bash",),
    "network": ("bind9-dnsutils", "curl", "netcat-openbsd", "libc-bin"),
    "nginx": ("nginx",),
}
_UNUSED = ("usr/share/doc", "usr/share/man", "usr/share/locale", "usr/share/info")
_BASE_FILES = {
    "etc/passwd": (
        "root:x:0:0:root:/root:/bin/sh\n"
        "user-defined-in-image:x:1000:1000::/:/bin/sh\n"
        "nobody:x:65534:65534:nobody:/:/bin/false\n"
    ),
    "etc/group": (
        "root:x:0:\n"
        "user-defined-in-image:x:1000:\n"
        "group-defined-in-image:x:50000:user-defined-in-image\n"
        "nogroup:x:65534:\n"
    ),
    "etc/nsswitch.conf": "hosts: files dns\n",
    # The test of image volumes recognizes the lowest layer by the last two words.
    "etc/os-release": 'NAME="Debian packages in place of Alpine Linux"\n',
}
_NGINX_FILES = {
    "etc/nginx/nginx.conf": (
        "pid /tmp/nginx.pid; error_log stderr; events {}\n"
        "http { access_log off; server { listen 80; root /usr/share/nginx/html; } }\n"
    ),
    "var/lib/nginx/.keep": "",
    "var/log/nginx/.keep": "",
}


class Image(NamedTuple):
    """The names of an image's layers, lowest first, and its OCI ``config``."""

    layers: tuple[str, ...]
    config: dict


_AGNHOST = ("base", "network", "agnhost")
_WEB_SERVER = {"Entrypoint": ["/agnhost"], "Cmd": ["test-webserver"]}
IMAGES = {
    "agnhost": Image(_AGNHOST, {"Entrypoint": ["/agnhost"], "Cmd": ["pause"]}),
    "busybox": Image(("base",), {"Cmd": ["sh"]}),
    "etcd": Image(("etcd",), {}),
    "glibc-dns-testing": Image(("base", "network"), {"Cmd": ["bash"]}),
    "kitten": Image((*_AGNHOST, "kitten"), _WEB_SERVER),
    "nautilus": Image((*_AGNHOST, "nautilus"), _WEB_SERVER),
    "nginx": Image(
        ("base", "nginx"), {"Cmd": ["nginx", "-g", "daemon off;"], "StopSignal": "SIGQUIT"}
    ),
    "nonewprivs": Image(("base", "nonewprivs"), {"Cmd": ["nnp"]}),
    "pause": Image(("pause",), {"Entrypoint": ["/pause"], "User": "65535:65535"}),
    "sample-apiserver": Image(("base", "sample-apiserver"), {"Entrypoint": ["/sample-apiserver"]}),
}
"""The images by the last part of their repository's name. All tags of one share its contents."""


def _unpack(packages, root):
    """Unpack Debian packages and their dependencies, without installing anything."""
    with tempfile.TemporaryDirectory() as cache:
        options = (
            f"-oDir::Cache={cache}",
            "-oDir::State::status=/dev/null",
            "-oDebug::NoLocking=1",
        )
        download = ["apt-get", "install", "-qq", "--download-only", "--no-install-recommends"]
        subprocess.run([*download, *options, "-oAPT::Sandbox::User=root", *packages], check=True)
        for package in sorted(Path(cache).glob("archives/*.deb")):
            subprocess.run(["dpkg-deb", "--extract", package, root], check=True)
    for each in _UNUSED:
        shutil.rmtree(root / each, ignore_errors=True)


def _write(root, files):
    """Create files below ``root``, each from a string or as a copy of a path."""
    for name, content in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        if isinstance(content, Path):
            shutil.copyfile(content, path)
            path.chmod(0o755)
        else:
            path.write_text(content)


def _download_source(package, directory):
    """Unpack a Debian source package without Debian's patches, and return its root."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    targets = ("apt-get", "indextargets", "--no-release-info", "--format=$(REPO_URI)")
    mirror = subprocess.check_output([*targets, f"Release: {release}"], text=True).split()[0]
    (directory / "sources.list").write_text(f"deb-src {mirror} {release} main\n")
    (directory / "lists").mkdir()
    apt = (
        "apt-get",
        "-qq",
        f"-oDir::Etc::sourcelist={directory}/sources.list",
        "-oDir::Etc::sourceparts=-",
        f"-oDir::State::lists={directory}/lists",
        f"-oDir::Cache={directory}",
        "-oAPT::Sandbox::User=root",
    )
    subprocess.run([*apt, "update"], check=True)
    subprocess.run([*apt, "source", "--download-only", package], cwd=directory, check=True)
    shutil.unpack_archive(next(directory.glob("*.orig.tar.bz2")), directory)
    return next(directory.glob(f"{package}-*/"))


def _add_busybox(root):
    """Build BusyBox with upstream's defaults, and link its applets into /bin.

    Debian's own build has a patch that drops variables such as ``data-1`` from the shell's
    environment, and tests print those.
    """
    with tempfile.TemporaryDirectory() as temporary:
        source = _download_source("busybox", Path(temporary))
        make = ("make", "--silent", f"--directory={source}", f"--jobs={os.process_cpu_count()}")
        subprocess.run([*make, "defconfig"], stdout=subprocess.DEVNULL, check=True)
        # The applet tc does not compile with the headers of Linux 6.8 and later.
        config = source / ".config"
        config.write_text(config.read_text().replace("CONFIG_TC=y", "# CONFIG_TC is not set"))
        subprocess.run([*make, "EXTRA_CFLAGS=-w"], stdout=subprocess.DEVNULL, check=True)
        _write(root, {"bin/busybox": source / "busybox"})
    for applet in subprocess.check_output([root / "bin/busybox", "--list"], text=True).split():
        if not (link := root / "bin" / applet).exists(follow_symlinks=False):
            link.symlink_to("busybox")


def _files(source, programs):
    """Return the files of each layer that do not come from Debian."""
    images = source / "test/images"
    return {
        "base": _BASE_FILES,
        "network": {},
        "nginx": _NGINX_FILES,
        "agnhost": {
            "agnhost": programs / "agnhost",
            "localhost.crt": images / "agnhost/porter/localhost.crt",
            "localhost.key": images / "agnhost/porter/localhost.key",
            "uploads/.keep": "",
        },
        "etcd": {"usr/local/bin/etcd": programs / "etcd"},
        "kitten": {each.name: each for each in (images / "kitten/html").iterdir()},
        "nautilus": {each.name: each for each in (images / "nautilus/html").iterdir()},
        "nonewprivs": {"usr/local/bin/nnp": programs / "nnp"},
        "pause": {"pause": programs / "pause"},
        "sample-apiserver": {"sample-apiserver": programs / "sample-apiserver"},
    }


def build_layers(source, programs, directory):
    """Write each layer to ``directory/NAME.tar``. ``source`` is the root of Kubernetes' source."""
    directory.mkdir(parents=True, exist_ok=True)
    for name, files in _files(source, programs).items():
        print(f"building the layer {name}", flush=True)
        with tempfile.TemporaryDirectory() as temporary:
            root = Path(temporary)
            if name in _PACKAGES:
                _unpack(_PACKAGES[name], root)
            _write(root, files)
            match name:
                case "base":
                    _add_busybox(root)
                    (root / "tmp").mkdir(exist_ok=True)
                    (root / "tmp").chmod(0o1777)
                case "network":
                    (root / "usr/bin/nc").symlink_to("/bin/nc.openbsd")
                case "agnhost":
                    (root / "agnhost-2").symlink_to("agnhost")
                case "nonewprivs":
                    (root / "usr/local/bin/nnp").chmod(0o6755)
            with tarfile.open(directory / f"{name}.tar", "w") as archive:
                for each in sorted(root.iterdir()):
                    archive.add(each, each.name)
