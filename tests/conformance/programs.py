"""Builds Kubernetes' programs, unchanged, from the release that ``go.mod`` requires."""

import json
import os
import subprocess
from pathlib import Path
from typing import NamedTuple

_MODULE = Path(__file__).parent
_COMMANDS = {
    "kube-apiserver": "k8s.io/kubernetes/cmd/kube-apiserver",
    "kubectl": "k8s.io/kubernetes/cmd/kubectl",
    "agnhost": "k8s.io/kubernetes/test/images/agnhost",
    "nnp": "k8s.io/kubernetes/test/images/nonewprivs",
    "sample-apiserver": "k8s.io/sample-apiserver",
    "etcd": "go.etcd.io/etcd/server/v3",
    "ginkgo": "github.com/onsi/ginkgo/v2/ginkgo",
}
# Without optimization the build is faster. Go shares compiled packages only between equal flags.
_COMPILER_FLAGS = "-gcflags=all=-N -l -dwarf=false"


class Release(NamedTuple):
    """A version of Kubernetes, such as ``v1.37.2``, and its source in Go's module cache."""

    version: str
    source: Path


def _go(*arguments):
    environment = os.environ | {"CGO_ENABLED": "0"}
    command = ["go", *arguments]
    return subprocess.check_output(command, cwd=_MODULE, env=environment, text=True)


def download_release():
    """Return the release that ``go.mod`` requires."""
    module = json.loads(_go("mod", "download", "-json", "k8s.io/kubernetes"))
    return Release(module["Version"], Path(module["Dir"]))


def _linker_flags(version):
    """Stamp the version as Kubernetes' build does; ``--emulated-version`` depends on it."""
    major, minor, _ = version.removeprefix("v").split(".")
    values = {"gitVersion": version, "gitMajor": major, "gitMinor": minor}
    stamps = (f"-X k8s.io/component-base/version.{name}={each}" for name, each in values.items())
    return f"-ldflags=-s -w {' '.join(stamps)}"


def build_programs(release, directory):
    """Build ``e2e.test``, kube-apiserver and the programs of the test images into ``directory``."""
    flags = (_COMPILER_FLAGS, _linker_flags(release.version))
    for name, package in _COMMANDS.items():
        print(f"building {name}", flush=True)
        _go("build", *flags, "-o", directory / name, package)
    print("building e2e.test", flush=True)
    _go(
        "test", "-c", "-vet=off", *flags, "-o", directory / "e2e.test", "k8s.io/kubernetes/test/e2e"
    )
    pause = release.source / "build/pause/linux/pause.c"
    subprocess.run(["gcc", "-Os", "-static", "-o", directory / "pause", pause], check=True)
