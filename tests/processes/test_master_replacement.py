"""Master processes that join a running cluster. `test_procedures.py` has the whole replacement."""

import subprocess
import time
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.test_up import invoke
from tests.processes.masters import (
    PATIENCE_S,
    Api,
    Masters,
    Process,
    free_ports,
)
from tests.scheduler.test_configuration import HEAD
from tests.support.polling import pause

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]


def store(masters: Masters, name: str, *arguments: str) -> "subprocess.CompletedProcess[str]":
    kubeconfig = f"--kubeconfig={masters.kubeconfig(name)}"
    return invoke("store", *arguments, kubeconfig, cwd=masters.directory)


class Growing(Masters):
    """Masters that others join; a number, and where it listens, belong to a name for good."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory, also=("m4", "m5"))
        ports = free_ports(4)
        self._late = {"m4": (4, ports[0], ports[1]), "m5": (5, ports[2], ports[3])}

    def joining(self, name: str, *options: str) -> Process:
        late = [f"--join={one}@{at[0]}=127.0.0.1:{at[1]}" for one, at in self._late.items()]
        self.processes[name] = Process(
            [
                "master",
                f"--name={name}",
                *self.join,
                *late,
                f"--pki={self.pki.path}",
                f"--data-dir={self.directory / name}",
                f"--listen=127.0.0.1:{self._late[name][2]}",
                "--quick",
                *options,
            ]
        )
        return self.processes[name]


def wait_members(api: Api, wanted: list[tuple[int, str, bool]]) -> None:
    """Wait until the group consists of these: number, name, learner."""
    found: Any = None
    until_s = time.monotonic() + PATIENCE_S
    while time.monotonic() < until_s:
        answer = api.ask("POST", "/debug/kube-actors/store/members", {}).body
        found = [(one["id"], one["name"], one["learner"]) for one in answer.get("members", ())]
        if found == wanted:
            return
        pause()
    raise AssertionError(found)


def test_a_master_that_scheduled_alone_stands_for_election_when_another_is_added(
    tmp_path: Path,
) -> None:
    (path := tmp_path / "scheduler").write_bytes(HEAD + b"leaderElection: {leaderElect: false}")

    class Alone(Masters):
        names = ("m1",)

        def start(self, name: str, *options: str) -> Process:
            return super().start(name, f"--scheduler-config={path}")

    with Alone(tmp_path) as masters:
        api = masters.api("m1")
        lease = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"
        assert api.ask("GET", lease).status == 404
        assert "m2 is member 2" in store(masters, "m1", "add", "m2").stdout
        masters.processes["m1"].wait_line("scheduler/1 leader-elected")
        assert api.read(lease).body["spec"]["holderIdentity"] == "master-1"
        api.close()
