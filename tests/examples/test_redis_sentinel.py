"""The example ``redis-sentinel`` loses writes in a split brain, unless its client waits."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.fork_server import offline_module

pytestmark = [pytest.mark.system("redis-server"), pytest.mark.timeout(900)]

FOLDER = Path(__file__).parents[2] / "examples" / "redis-sentinel"
SIDES = ["member 1 of statefulset/redis", "members 2-3 of statefulset/redis"]


@pytest.mark.parametrize(("client", "findings"), [("client", ["lost-writes"]), ("safe_client", [])])
def test_only_a_client_that_waits_for_the_replicas_keeps_its_writes(client, findings, tmp_path):
    impatient = tmp_path / "client.py"
    impatient.write_bytes((FOLDER / f"{client}.py").read_bytes() + b"SETTLE = 15\nWATCH = 5\n")
    # If the two Sentinels split their votes, they try again only after twice the failover-timeout:
    # 28 s into the partition, and then 49 s. After a stall, a Sentinel also waits for 30 s (TILT).
    fault = {"at_s": 1, "for_s": 55, "fault": "partition", "targets": SIDES}
    words = f"chaos run -f redis.yaml --client {impatient} --masters 1 --repeats 0 --schedule -"
    done = subprocess.run(
        [*offline_module("kube_actors"), *words.split(), "--json"],
        input=json.dumps({"format": 1, "faults": [fault]}),
        cwd=FOLDER,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == len(findings), done.stderr
    result = json.loads(done.stdout)
    assert [found["property"] for found in result["findings"]] == findings, done.stderr
    assert "acknowledged writes" in result["checked"]
