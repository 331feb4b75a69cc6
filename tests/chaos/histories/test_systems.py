"""Real systems fail with a known anomaly, and pass with their safe settings.

Each test has the decisive fault of the default sweep, or none if the anomaly needs none.
"""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.fork_server import offline_module
from tests.support.programs import ETCD

pytestmark = pytest.mark.timeout(900)

SYSTEMS = Path(__file__).with_name("systems")
EXAMPLES = Path(__file__).parents[3] / "examples"
POWER_CUT = {"at_s": 1, "for_s": 5, "fault": "kill", "targets": ["node/*"]}


def partition(workload, for_s):
    sides = [f"member 1 of statefulset/{workload}", f"members 2-3 of statefulset/{workload}"]
    return {"at_s": 1, "for_s": for_s, "fault": "partition", "targets": sides}


def command(words, folder, stdin="", **env):
    return subprocess.run(
        [*offline_module("kube_actors"), *shlex.split(words)],
        input=stdin,
        cwd=folder,
        env=os.environ | env | {"PYTHONDONTWRITEBYTECODE": "1"},
        capture_output=True,
        text=True,
        check=False,
    )


def findings(words, *faults, folder=SYSTEMS, **env):
    """Return the texts of the failed checks of a run in which the history was judged."""
    words = f"chaos run {words} --masters 1 --repeats 0 --schedule - --json"
    done = command(words, folder, json.dumps({"format": 1, "faults": faults}), **env)
    assert done.returncode in (0, 1), done.stderr
    result = json.loads(done.stdout)
    assert [name for name in result["checked"] if name.startswith("consistency (")], done.stderr
    assert done.returncode == len(result["findings"])
    return [f"{each['property']}: {each['text']}" for each in result["findings"]]


@pytest.mark.system("postgres")
def test_postgresql_gives_snapshot_isolation_only_at_repeatable_read_or_above(tmp_path):
    model, folder = "--model list-append/snapshot-isolation", EXAMPLES / "postgres-isolation"
    words = f"-f postgres.yaml {model} --nodes 1 --client"
    (found,) = findings(f"{words} client.py --report {tmp_path}", folder=folder)
    assert "which snapshot-isolation forbids" in found
    assert 'class="swimlanes"' in (tmp_path / "report.html").read_text("utf-8")
    assert command(f"sim check run-0.edn {model}", tmp_path).returncode == 1
    assert findings(f"{words} safe_client.py", POWER_CUT, folder=folder) == []


@pytest.mark.system("etcd")
@pytest.mark.parametrize("reads", ["serializable", "linearizable"])
def test_etcd_is_linearizable_unless_its_reads_are_serializable(reads, tmp_path):
    images = tmp_path / "images.yaml"
    images.write_text(json.dumps({"etcd": {"entrypoint": [ETCD]}}), "utf-8")
    words = f"-f etcd.yaml --images {images} --client etcd_client.py"
    found = findings(words, partition("etcd", 15), ETCD_READS=reads)
    assert ["NOT linearizable" in text for text in found] == (
        [True] if reads == "serializable" else []
    )


@pytest.mark.system("redis-server")
def test_a_lock_in_redis_is_exclusive_only_without_a_failover():
    words = "--client redis_client.py --model lock -f"
    replicated = f"{words} {EXAMPLES / 'redis-sentinel' / 'redis.yaml'}"
    # After a split vote, Sentinel waits 20 s before it tries the failover again.
    (found,) = findings(replicated, partition("redis", 60), REDIS_FAILS_OVER="1")
    assert found.startswith("consistency: mutual-exclusion")
    assert findings(f"{words} redis.yaml --nodes 1", POWER_CUT) == []


@pytest.mark.system("redis-server")
def test_a_queue_in_redis_survives_a_crash_only_if_it_is_saved(tmp_path):
    volatile = tmp_path / "redis.yaml"
    manifests = (SYSTEMS / "redis.yaml").read_text("utf-8")
    volatile.write_text(manifests.replace('--appendonly, "yes"', '--appendonly, "no"'), "utf-8")
    words = "--client redis_client.py --model queue --nodes 1 -f"
    (found,) = findings(f"{words} {volatile}", POWER_CUT)
    assert found.startswith("consistency: lost-element")
    assert findings(f"{words} redis.yaml", POWER_CUT) == []


UNLOCKED = """
import json, redis
server = redis.Redis("redis")
SETTLE = 5
def read(): return json.loads(server.get("all") or "[]")
def write(value): server.set("all", json.dumps([*read(), value]))
"""


@pytest.mark.system("redis-server")
def test_concurrent_writes_expose_an_unlocked_update_without_any_fault(tmp_path):
    (tmp_path / "client.py").write_text(UNLOCKED, "utf-8")
    words = f"chaos run -f redis.yaml --client {tmp_path}/client.py --masters 1 --nodes 1"
    done = command(f"{words} --repeats 0", SYSTEMS)
    assert done.returncode == 1, done.stderr
    assert "no fault: FAILED\nlost-writes" in done.stdout
