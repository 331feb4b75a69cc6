"""Bytes a second through the real ``kubectl port-forward`` and ``exec``, each way, over TLS,
and through ``Cluster.copy_to`` and ``copy_from``.

And by how much the cluster's process grows meanwhile: it must not depend on how much is carried.
"""

import argparse
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from benchmarks.harness.memory import forget_peak, held_bytes, peak_bytes
from benchmarks.harness.peers import find_program
from benchmarks.harness.report import Row, median, publish
from kube_actors.testing import BlockingCluster

MB = bytes(10**6)
SERVER = """
import os, socket
listener = socket.create_server((os.environ["POD_IP"], 7000))
while True:
    with listener.accept()[0] as link:
        wanted = int.from_bytes(link.recv(1))
        while link.recv(1 << 20):
            pass
        link.sendall(bytes(wanted * 10**6))
"""
CONTAINER = {
    "name": "c",
    "image": "any",
    "command": ["python", "-c", SERVER],
    "readinessProbe": {"tcpSocket": {"port": 7000}, "periodSeconds": 1},
}
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "a"},
    "spec": {"containers": [CONTAINER]},
}


def by_port(port: int, there_mb: int, back_mb: int) -> None:
    with socket.create_connection(("127.0.0.1", port)) as link:
        link.sendall(back_mb.to_bytes(1))
        for _ in range(there_mb):
            link.sendall(MB)
        link.shutdown(socket.SHUT_WR)
        assert sum(map(len, iter(partial(link.recv, 1 << 20), b""))) == back_mb * len(MB)


def by_command(kubectl: list[str], there_mb: int, back_mb: int) -> None:
    script = f'head -c {there_mb}MB /dev/zero | "$@" | wc -c'
    inside = f"cat > /dev/null; head -c {back_mb}MB /dev/zero"
    command = ["sh", "-c", script, "-", *kubectl, "exec", "-i", "a", "--", "sh", "-c", inside]
    assert int(subprocess.check_output(command)) == back_mb * len(MB)


def by_library(cluster: BlockingCluster, home: Path, there_mb: int, back_mb: int) -> None:
    if there_mb:
        with (home / "file").open("wb") as file:
            file.truncate(there_mb * len(MB))
        cluster.run(cluster.cluster.copy_to, "default", "a", home / "file", "/tmp/file")
    else:
        cluster.run(cluster.cluster.copy_from, "default", "a", "/tmp/file", home / "back")
        assert (home / "back").stat().st_size == back_mb * len(MB)


def seconds(carry: Callable[[int, int], None], there_mb: int, back_mb: int) -> float:
    began = time.perf_counter()
    carry(there_mb, back_mb)
    return time.perf_counter() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="one megabyte, once")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    size, rounds = (1, 1) if options.smoke else (100, 3)
    rows = []
    with tempfile.TemporaryDirectory() as home, BlockingCluster(masters=1, nodes=1) as cluster:
        cluster.apply(POD)
        cluster.wait_for("pod/a", "Ready")
        kubectl = [
            find_program("kubectl") or "kubectl",
            f"--kubeconfig={cluster.write_kubeconfig(Path(home, 'kubeconfig'))}",
            f"--cache-dir={home}",
        ]
        with subprocess.Popen(
            [*kubectl, "port-forward", "a", ":7000"], stdout=subprocess.PIPE
        ) as forward:
            assert forward.stdout is not None
            try:
                port = int(forward.stdout.readline().split()[2].rpartition(b":")[2])
                ways = {
                    "port-forward": partial(by_port, port),
                    "exec": partial(by_command, kubectl),
                    "copy in a program": partial(by_library, cluster, Path(home)),
                }
                for name, carry in ways.items():
                    for way, sizes in (("to", (size, 0)), ("from", (0, size))):
                        forget_peak()
                        before = held_bytes()
                        taken_s = median([seconds(carry, *sizes) for _ in range(rounds)])
                        rows.append(Row(f"{name}, {way} the pod", size / taken_s, "MB/s"))
                        rows.append(
                            Row("  memory grew by", (peak_bytes() - before) / len(MB), "MB")
                        )
            finally:
                forward.kill()
    publish("node_streams", f"{size} MB, median of {rounds}", rows, as_json=options.json)


if __name__ == "__main__":
    main()
