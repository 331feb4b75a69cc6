"""A report of lost data has the volume, on which the store shows the loss without kube-actors."""

import os
import shutil
import subprocess
import tarfile
import time

import pytest

from tests.chaos.test_power_cuts import (
    CHAOS,
    FORGETFUL,
    POWER_CUT,
    SYSTEMS,
    corruption,
    failures,
    home,  # noqa: F401
    program,
    run,
    run_server,
)
from tests.support.namespaces import offline

pytestmark = [pytest.mark.system, pytest.mark.timeout(300)]

REDIS_CLIENT = """
import socket

SETTLE = "5s"
WATCH = "5s"

def call(line):
    with socket.create_connection(("redis", 6379), 3) as connection:
        connection.sendall(line.encode() + b"\\r\\nQUIT\\r\\n")
        return connection.makefile().read().split()

def write(value):
    assert call(f"SADD values {value}")[0] == ":1"

def read():
    return call("SMEMBERS values")[2::2]
"""
SECRET = "---\n{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {key: hunter2}}\n"
READ_REDIS = """
redis-server --appendonly yes --dir "$0" --daemonize yes > /dev/null
until redis-cli ping 2>&1 | grep -q PONG; do sleep 0.05; done
redis-cli smembers values; redis-cli shutdown nosave
"""


def unpacked(home, text):  # noqa: F811
    """Unpack the report's only reproducer, and return its directory."""
    [archive] = (home / "out").glob("*.tar.gz")
    assert f"maintainer: out/{archive.name}" in text
    assert f'href="{archive.name}"' in (home / "out/report.html").read_text("utf-8")
    assert list(home.glob("kube-actors-volumes-*")) == []
    assert archive.stat().st_mode & 0o777 == 0o600
    assert "with any password or data in them" in text
    with tarfile.open(archive) as tar:
        assert tar.getmembers()[0].mode == 0o700
        assert max(member.mtime for member in tar) <= time.time()
        tar.extractall(home, filter="tar")
    return home / archive.name.removesuffix(".tar.gz")


@pytest.mark.skipif(not shutil.which("redis-server"), reason="Redis is not installed")
def test_redis_lacks_the_lost_values_when_started_on_the_reported_volume(home):  # noqa: F811
    manifests = (SYSTEMS / "redis.yaml").read_text().replace("always", '"no"') + SECRET
    manifests += "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: {a: hunter2}}\n"
    (home / "redis.yaml").write_text(manifests)
    (home / "client.py").write_text(REDIS_CLIENT)
    result, text = run(
        program(home, "" if os.geteuid() else "666"),
        home,
        f"{CHAOS} --nodes=1 --seed=1 -f redis.yaml --client client.py --report out",
        images={"redis": {"entrypoint": ["redis-server", "--dir", "/data"]}},
        schedule={"format": 1, "faults": [POWER_CUT | {"at_s": 35}]},
    )
    assert failures(result) == ["lost-writes"], text
    found = unpacked(home, text)
    volume = found / "volumes/1-redis-0"
    private = [*offline(), "unshare", "--pid", "--fork", "--kill-child"]
    read = [*private, "timeout", "60", "sh", "-c", READ_REDIS, volume / "files"]
    values = set(subprocess.check_output(read, text=True).split())
    lost = set((found / "lost-writes.txt").read_text().split())
    assert values
    assert lost
    assert values.isdisjoint(lost)
    assert (volume / "operations.txt").read_text().splitlines()[-1].startswith("LOST")
    assert (found / "client.py").read_text() == REDIS_CLIENT
    assert "appendfsync" in (found / "manifests.yaml").read_text()
    assert "hunter2" not in (found / "manifests.yaml").read_text()
    readme = (found / "README.md").read_text()
    assert "in place of the image redis" in readme
    assert "`volumes/1-redis-0/files` is `/data`" in readme
    assert "this assumes that" in readme


@pytest.mark.parametrize(
    ("source", "fault", "operation"),
    [
        ({}, corruption("pod/web-0", "*/log"), "fsync 'log'"),
        (
            {"source": FORGETFUL},
            {"at_s": 1, "for_s": 3, "fault": "disk-full", "targets": ["pod/web-0"]},
            "write 'log' failed: No space left on device",
        ),
    ],
    ids=["corruption", "full disk"],
)
def test_the_volume_after_a_disk_fault_lacks_the_lost_values(home, source, fault, operation):  # noqa: F811
    restart = {"at_s": 6, "fault": "container-exit", "targets": ["pod/web-0"]}
    command = program(home, "" if os.geteuid() else "666")
    _, text = run_server(command, home, "fsync", fault, restart, words="--report out", **source)
    found = unpacked(home, text)
    log = (found / "volumes/1-web-0/files/log").read_text()
    lost = (found / "lost-writes.txt").read_text().split()
    assert lost
    assert [value for value in lost if value in log] == []
    assert operation in (found / "volumes/1-web-0/operations.txt").read_text()


def test_a_passing_report_says_that_a_reproducer_is_from_an_earlier_test(home):  # noqa: F811
    (home / "out").mkdir()
    (home / "out").chmod(0o777)
    (home / "out/run-0.tar.gz").write_bytes(b"evidence")
    command = program(home, "" if os.geteuid() else "666")
    result, text = run_server(command, home, "fsync", POWER_CUT, words="--report out")
    assert failures(result) == []
    assert "out/run-0.tar.gz is from an earlier test" in text
    assert (home / "out/run-0.tar.gz").read_bytes() == b"evidence"
