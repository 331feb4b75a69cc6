"""Builds the suite and its images, and runs it in namespaces whose only network is loopback."""

import os
import shutil
import sys

from tests.conformance.images import build_layers
from tests.conformance.programs import build_programs, download_release
from tests.conformance.suite import LAYERS, PROGRAMS, parse_options

_BUILD_TOOLS = ("go", "gcc", "make", "bzip2", "apt-get")
_NEEDED = (*_BUILD_TOOLS, "docker-registry", "runc", "unshare", "ip", "nft", "conntrack")
_UNSHARE = ("unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child")
# The shell stays as PID 1, to reap orphans.
_INIT = ("bash", "-c", 'ip link set lo up && "$@"; exit $?', "bash")

parse_options()
if os.geteuid() != 0:
    sys.exit("the conformance suite needs root")
if missing := [each for each in _NEEDED if not shutil.which(each)]:
    sys.exit(f"the conformance suite needs {', '.join(missing)}: run `make programs` on Debian")
release = download_release()
build_programs(release, PROGRAMS)
build_layers(release.source, PROGRAMS, LAYERS)
print(f"Kubernetes {release.version}", flush=True)
suite = (sys.executable, "-m", "tests.conformance.suite", *sys.argv[1:])
os.execvp("unshare", [*_UNSHARE, *_INIT, *suite])
