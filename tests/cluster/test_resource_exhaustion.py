"""``kube-actors up`` without descriptors or memory: it recovers, or it ends and says so."""

import http.client
import os
import resource
import socket
import ssl
import subprocess
import sys
from base64 import b64decode
from pathlib import Path
from typing import Any

import orjson
import psutil
import pytest
import yaml

from tests.cluster.test_up import Up, ups
from tests.support.programs import KUBECTL

__all__ = ["ups"]

MAPS = "/api/v1/namespaces/default/configmaps"
ONE_MASTER = ("--masters", "1", "--nodes", "0")


class Caller:
    """One connection of the administrator, kept open."""

    def __init__(self, up: Up) -> None:
        config = yaml.safe_load((up.cwd / ".kube-actors" / "kubeconfig").read_text())
        user, cluster = config["users"][0]["user"], config["clusters"][0]["cluster"]
        pair = up.cwd / "pair.pem"
        pair.write_bytes(
            b64decode(user["client-certificate-data"]) + b64decode(user["client-key-data"])
        )
        authority = b64decode(cluster["certificate-authority-data"]).decode()
        context = ssl.create_default_context(cadata=authority)
        context.load_cert_chain(pair)
        self.address: str = cluster["server"].removeprefix("https://")
        self._link = http.client.HTTPSConnection(self.address, context=context, timeout=60)

    def create(self, name: str, size: int) -> int:
        body = {"metadata": {"name": name}, "data": {"key": "v" * size}}
        headers = {"Content-Type": "application/json"}
        self._link.request("POST", MAPS, orjson.dumps(body), headers)
        answer = self._link.getresponse()
        answer.read()
        return answer.status

    def close(self) -> None:
        self._link.close()


@pytest.mark.system
def test_strangers_who_take_every_descriptor_stop_neither_the_log_nor_who_is_there(
    ups: Any, tmp_path: Path
) -> None:
    up = ups(
        *ONE_MASTER, "--data-dir", str(tmp_path / "data"), "--kubeconfig", str(kubeconfig(tmp_path))
    )
    up.ready()
    caller = Caller(up)
    assert caller.create("before", 10) == 201
    used = len(os.listdir(f"/proc/{up.process.pid}/fd"))
    resource.prlimit(up.process.pid, resource.RLIMIT_NOFILE, (used + 30, used + 30))
    host, port = caller.address.split(":")
    strangers = [socket.create_connection((host, int(port)), 10) for _ in range(80)]
    up.until("Too many open files")
    # More than a segment of the log holds.
    assert [caller.create(f"c-{number}", 900_000) for number in range(25)] == [201] * 25
    for stranger in strangers:
        stranger.close()
    late = Caller(up)
    assert late.create("after", 10) == 201
    late.close()
    caller.close()
    assert up.end() == 0, up.log
    assert up.log.count("Too many open files") < 5
    assert "Traceback" not in up.log


def kubeconfig(directory: Path) -> Path:
    return directory / ".kube-actors" / "kubeconfig"


@pytest.mark.system("kubectl")
def test_without_memory_it_ends_with_one_line(ups: Any) -> None:
    up = ups(*ONE_MASTER, fresh=True).ready()
    # Not in the midst of its start: orjson dies when the very first refusal meets it.
    kubectl = [
        KUBECTL,
        "--kubeconfig",
        str(kubeconfig(up.cwd)),
        "wait",
        "--for=create",
    ]
    for last in ("serviceaccount/default", "configmap/kube-root-ca.crt"):
        subprocess.run([*kubectl, "--timeout=120s", last], check=True, capture_output=True)
    room = psutil.Process(up.process.pid).memory_info().vms + (4 << 20)
    resource.prlimit(up.process.pid, resource.RLIMIT_AS, (room, room))
    up.until("the process ran out of memory")
    assert up.process.wait(60) == 1
    assert up.log.splitlines()[-1].startswith("error: the process ran out of memory")
    assert "Traceback" not in up.log


EXHAUSTED = """
import resource, orjson, psutil
from kube_actors.actor.loop import RESERVE, shortage
assert RESERVE.keep()
text, hoard = "x" * 200_000, []
room = psutil.Process().memory_info().vms + (1 << 20)
resource.setrlimit(resource.RLIMIT_AS, (room, room))
try:
    while True:
        hoard.append(bytearray(20_000))
except MemoryError as error:
    print(shortage(error), len(orjson.dumps(text)), RESERVE.keep())
"""


@pytest.mark.system
def test_who_has_met_the_end_of_memory_has_enough_to_say_so() -> None:
    assert subprocess.check_output([sys.executable, "-c", EXHAUSTED]) == b"memory 200002 False\n"
