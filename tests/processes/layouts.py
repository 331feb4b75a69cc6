"""The procedures of docs/operations.md, as commands for one process and for separate ones."""

import json
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from tests.cluster.test_up import invoke
from tests.processes.masters import BUSY, PATIENCE_S, Api, Process, free_ports
from tests.support.polling import pause
from tests.support.programs import KUBECTL


def insist(attempt):
    """Repeat a function until none of its assertions fails, and return its result."""
    until_s = time.monotonic() + PATIENCE_S
    while True:
        try:
            return attempt()
        except (AssertionError, *BUSY):
            if time.monotonic() > until_s:
                raise
        pause(0.25)


class Layout:
    """A cluster's processes, with the default timings: quick ones evict pods on a busy machine."""

    nodes: list[str]
    kubeconfig: Path

    def __init__(self, directory):
        self.directory = directory
        self.commands: dict[str, list[str]] = {}
        self.processes: dict[str, Process] = {}
        self._connections: dict[str, Api] = {}

    def start(self, *names, release=None):
        for name in names:
            self.processes[name] = Process(self.commands[name], release=release)
        for name in names:
            is_node = self.commands[name][0] == "node"
            self.processes[name].wait_line(f"{name} is Ready" if is_node else "export KUBECONFIG")

    def stop(self, *names):
        for name in names:
            self.processes[name].signal(signal.SIGTERM)
        for name in names:
            assert self.processes[name].wait() == 0, self.processes[name].output

    def kill(self, *names):
        for name in names:
            self.processes[name].kill()

    def run(self, *arguments):
        done = invoke(*arguments, cwd=self.directory)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def administer(self, *arguments):
        return self.run(*arguments, f"--kubeconfig={self.kubeconfig}")

    def kubectl(self, *arguments):
        files = [f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.directory / 'cache'}"]
        done = subprocess.run(
            [KUBECTL, *files, *arguments],
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )
        assert done.returncode == 0, done.stderr

    def api(self):
        """Return a connection to the master, which is kept while its kubeconfig is the same."""
        text = self.kubeconfig.read_text()
        if text not in self._connections:
            self._connections[text] = Api(self.kubeconfig)
        return self._connections[text]

    def close(self):
        self.kill(*self.processes)
        for api in self._connections.values():
            api.close()

    def status(self):
        return json.loads(self.administer("status", "-o", "json"))


class OneProcess(Layout):
    def __init__(self, directory):
        super().__init__(directory)
        self.nodes, self.kubeconfig = ["node-1", "node-2"], directory / "data" / "kubeconfig"
        options = ["--masters=3", "--nodes=2", "--runtime=simulated", "--listen=127.0.0.1:0"]
        self.commands["up"] = ["up", *options, f"--data-dir={directory / 'data'}"]

    def stop_all(self):
        self.stop("up")

    def stop_gracefully(self):
        self.stop("up")
        self.start("up")

    def crash(self):
        self.kill("up")
        self.start("up")

    def replace_master(self):
        self.administer("store", "rebuild", "store/3")
        self.processes["up"].wait_line("is rebuilt as member")

        def all_vote():
            assert self.administer("store", "members").count("voter") == 3

        insist(all_vote)

    def add_node(self):
        """A running `up` cannot get another node."""

    def restore(self, file):
        self.stop("up")
        shutil.rmtree(self.directory / "data")
        self.run("store", "snapshot", "restore", file, "--data-dir=data")
        self.start("up")


class SeparateProcesses(Layout):
    def __init__(self, directory):
        super().__init__(directory)
        self.nodes, self.masters = ["n1", "n2"], ["m1", "m2", "m3"]
        self.kubeconfig = directory / "m1" / "kubeconfig"
        self._ports = dict(zip((*self.masters, "m4"), free_ports(4), strict=True))
        self._shared = [f"--join={name}=127.0.0.1:{self._ports[name]}" for name in self.masters]
        self._shared.append(f"--pki={directory / 'pki'}")
        self.run("pki", "init", "pki")
        self.run("pki", "issue", "pki", *self._ports)
        self.run("pki", "issue", "pki", "--node", "n1", "n2", "n3")
        for name in (*self.masters, *self.nodes):
            self._define(name)

    def _define(self, name, *options):
        is_node = name.startswith("n")
        role = ["node", "--runtime=simulated"] if is_node else ["master", "--listen=127.0.0.1:0"]
        own = [f"--name={name}", f"--data-dir={self.directory / name}"]
        self.commands[name] = [*role, *own, *self._shared, *options]

    def stop_all(self):
        self.stop(*self.nodes)
        self.stop(*self.masters)

    def stop_gracefully(self):
        self.stop("n1")
        self.await_health("node/n1 not")  # Not connected, and later not Ready.
        self.start("n1")
        self.stop("m1")
        self.start("m1")

    def await_health(self, words):
        def check():
            assert words in self.status()["health"]

        insist(check)

    def crash(self):
        self.kill("n2", *self.masters)
        self.start("n2", *self.masters)

    def replace_master(self):
        assert "m4 is member 4" in self.administer("store", "add", "m4")
        with pytest.raises(AssertionError, match="is called 'm4' already"):
            self.administer("store", "add", "m4")
        self.await_health("3 of 3 store members respond, but store/4 still joining")
        self._define("m4", f"--join=m4@4=127.0.0.1:{self._ports['m4']}", "--learner")
        self.start("m4")
        assert "learner" in self.administer("store", "members")
        # Both changes are refused until the new member has caught up.
        assert insist(lambda: self.administer("store", "promote", "4")) == "member 4 votes\n"
        removed = insist(lambda: self.administer("store", "remove", "--yes", "3"))
        assert removed == "member 3 was removed, 3 are left\n"
        self.processes["m3"].wait_line("m3 was removed from the cluster and exits")
        assert self.processes["m3"].wait() == 0
        self.masters = ["m1", "m2", "m4"]
        self.kubeconfig = self.directory / "m4" / "kubeconfig"

    def add_node(self):
        self._define("n3")
        self.start("n3")
        self.nodes.append("n3")

    def restore(self, file):
        """Restore the three initial masters, while the nodes keep running."""
        self.stop(*self.masters)
        for name in self._ports:
            shutil.rmtree(self.directory / name, ignore_errors=True)
        self.masters, self.kubeconfig = ["m1", "m2", "m3"], self.directory / "m1" / "kubeconfig"
        for name in self.masters:
            self.run("store", "snapshot", "restore", file, "--one", f"--data-dir={name}")
        self.processes["n1"].signal(signal.SIGSTOP)
        self.start(*self.masters)
        status = self.status()
        assert status["health"].startswith("DEGRADED"), status
        assert status["nodes"]["n1"]["outdated"] or not status["nodes"]["n1"]["ready"]
        self.processes["n1"].signal(signal.SIGCONT)
