"""fabric8's Java client: apply, informers, conflicts, waiting, exec and deletion."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.programs import find_program

pytestmark = pytest.mark.system("java")
LIBRARIES = Path(sys.prefix, "fabric8")


def test_the_java_client_uses_a_cluster(kubectl, up, tmp_path):
    if not LIBRARIES.exists():
        pytest.skip("fabric8's client is not installed: see .ci/programs")
    source = Path(__file__).with_name("fabric8") / "Tour.java"
    java = [find_program("java"), "-XX:TieredStopAtLevel=1", f"-Djava.io.tmpdir={tmp_path}"]
    command = [*java, "--class-path", f"{LIBRARIES}/*", source, kubectl.namespace]
    variables = os.environ | {"KUBECONFIG": str(up.kubeconfig)}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
    assert done.stdout.splitlines() == [
        "manager: fabric8",
        "informer: 1 {colour=blue}",
        "stale update: 409",
        "exec: hello 3",
        "deleted: true",
    ], done.stderr
