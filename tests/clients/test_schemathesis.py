"""Schemathesis makes requests from our own OpenAPI documents, fitting ones and others.

None may fail the server, and what succeeds must be what the document says.
"""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from kube_actors.api import BUILTIN
from kube_actors.testing import BlockingCluster

pytestmark = pytest.mark.system

GROUPS = sorted({f"apis/{k.group}/{k.version}" if k.group else "api/v1" for k in BUILTIN.all()})
# Watches do not end, and without roles or namespaces there would be little left to ask.
CONFIG = """
[parameters]
"query.watch" = "false"
"query.dryRun" = "All"
"path.namespace" = "default"
"""


def test_no_request_fails_the_server(tmp_path: Path) -> None:
    fuzz("apis/coordination.k8s.io/v1", 5, 1, tmp_path)


@pytest.mark.soak
@pytest.mark.parametrize("group", GROUPS)
def test_no_new_request_fails_the_server(group: str, first_seed: int, tmp_path: Path) -> None:
    fuzz(group, 20, first_seed, tmp_path)


def fuzz(group: str, examples: int, seed: int, tmp_path: Path) -> None:
    (tmp_path / "schemathesis.toml").write_text(CONFIG)
    with BlockingCluster(masters=1, nodes=0) as running:
        command = [
            str(Path(sys.executable).with_name("schemathesis")),
            *("run", f"{running.url}/openapi/v3/{group}", f"--url={running.url}"),
            f"--header=Authorization: Bearer {running.cluster.keys.admin_token}",
            "--checks=not_a_server_error,response_schema_conformance",
            # A proxy without endpoints says 503. A block that waits for its finalizer is answered
            # itself, though Kubernetes' document and ours promise a Status.
            "--exclude-path-regex=/watch/|/proxy",
            "--exclude-name=DELETE /apis/networking.k8s.io/v1/servicecidrs/{name}",
            *("--tls-verify=false", "--phases=fuzzing", "--suppress-health-check=all"),
            *(
                f"--seed={seed}",
                "--no-shrink",
                "--request-timeout=60",
                f"--max-examples={examples}",
            ),
        ]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    generated = re.search(r"(\d+) generated", done.stdout)
    assert generated is not None
    assert int(generated[1]) >= examples
