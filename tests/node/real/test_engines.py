"""The whole contract once more, where it takes namespaces of its own: containerd, and no root."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.node.real import test_contract
from tests.node.real.test_contract import CHOSEN

pytestmark = pytest.mark.system

APART = "unshare --net --pid --fork --kill-child --mount-proc sh -c"
FURNISHED = """ip link set lo up; for d in /run /var/lib; do mount -t tmpfs x $d; done
mount --make-rshared /; "$@"; exit $?"""
NOBODY = ("unshare", "--map-user=1000", "--map-group=1000")


@pytest.mark.timeout(1800)
@pytest.mark.skipif(os.geteuid() != 0 or bool(CHOSEN), reason="root tries these, once")
@pytest.mark.parametrize("chosen", ["cri loopback", "process loopback", "runc namespaces"])
def test_the_contract_with_containerd_and_without_root(chosen: str, tmp_path: Path) -> None:
    around = (*APART.split(), FURNISHED, "sh") if "cri" in chosen else NOBODY
    probe = ("sh", "-c", "containerd -v && ls /usr/lib/cni" if "cri" in chosen else "runc -v")
    if (tried := subprocess.run([*around, *probe], capture_output=True, check=False)).returncode:
        pytest.skip(tried.stderr.decode())
    again = (
        sys.executable,
        "-m",
        "pytest",
        test_contract.__file__,
        "-q",
        "-p",
        "no:cacheprovider",
        "-p",
        "no:trio",
        "-m",
        "not soak",
        f"--basetemp={tmp_path}/t",
    )
    # Without root, the tests that need it skip.
    env = os.environ | {"KUBE_ACTORS_TEST_MODE": chosen} | ({} if "cri" in chosen else {"CI": ""})
    done = subprocess.run([*around, *again], env=env, capture_output=True, text=True, check=False)
    assert (done.returncode, " passed" in done.stdout) == (0, True), done.stdout + done.stderr
