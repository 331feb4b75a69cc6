"""FUSE volumes on skipped time, for an ordinary user who has no subordinate IDs."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from kube_actors.host import skipping_obstacle
from kube_actors.host.features import FUSE
from tests.support.ordinary_user import as_user

PROGRAM = Path(__file__).with_name("programs") / "fuse_cluster.py"
THEN_LEFTOVERS = """
"$@"
for n in `seq 600`; do
    left=`ps -eo pid=,stat=,args= | awk '$2 !~ /^Z/ && /fuse[.]server|sleep 9999[9]|data.slo[w]/'`
    [ -z "$left" ] && break
    sleep 0.1
done
echo "$left"; grep kube-actors /proc/self/mounts
"""


@pytest.mark.system("ps")
@pytest.mark.parametrize("network", ["loopback", "namespaces"])
def test_fuse_volumes_work_with_time_skipping_and_are_cleaned_up_if_the_cluster_is_killed(network):
    if obstacle := skipping_obstacle() or FUSE.obstacle() or (os.geteuid() and "it takes root"):
        pytest.skip(obstacle)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home:
        script = Path(home, "script")
        script.write_text(THEN_LEFTOVERS)
        user = as_user(home, has_subordinate_ids=False)
        program = [sys.executable, "-B", PROGRAM, network, f"{home}/data"]
        command = [*user, "sh", script, *program]
        done = subprocess.run(command, cwd=home, capture_output=True, text=True, check=False)
    printed, _, leftovers = done.stdout.partition("\n")
    assert printed, done.stderr
    seen = json.loads(printed)
    assert seen.pop("skipped while opening") < 1
    assert 100 <= seen.pop("slow write") < 160
    assert seen.pop("skipped while slow") > 50
    assert seen == {"lost": ["/data/unsynced"], "synced bytes": "300", "notes": []}
    assert leftovers.strip() == ""
