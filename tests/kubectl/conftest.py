"""A real `kube-actors up` in its own process, driven by the real kubectl."""

import itertools
import os
import signal
import subprocess
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import anyio
import orjson
import pytest

from tests.fork_server import Forked
from tests.processes.masters import Api
from tests.support.polling import until
from tests.support.programs import KUBECTL

_NUMBERS = itertools.count(1)


class Kubectl:
    """Runs the real kubectl against one cluster, in one namespace."""

    def __init__(self, kubeconfig: Path, namespace: str = "default") -> None:
        self.binary = KUBECTL
        self.kubeconfig = kubeconfig
        self.namespace = namespace

    @property
    def environment(self) -> dict[str, str]:
        """What kubectl is run with; its caches go beside the kubeconfig."""
        home = str(self.kubeconfig.parent)
        return {**os.environ, "KUBECONFIG": str(self.kubeconfig), "HOME": home}

    def start(self, *args: str) -> "subprocess.Popen[str]":
        """Start it and leave it running; its stdout is a pipe of lines."""
        return subprocess.Popen(
            [self.binary, "-n", self.namespace, *args],
            stdout=subprocess.PIPE,
            text=True,
            env=self.environment,
        )

    def run(self, *args: str, stdin: str = "", timeout_s: float = 150) -> Any:
        return subprocess.run(
            [self.binary, "-n", self.namespace, *args],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            env=self.environment,
            check=False,
        )

    def __call__(self, *args: str, stdin: str = "", timeout_s: float = 150) -> str:
        """Run to success and return stdout."""
        done = self.run(*args, stdin=stdin, timeout_s=timeout_s)
        assert done.returncode == 0, f"kubectl {' '.join(args)}: {done.stdout}{done.stderr}"
        return str(done.stdout)

    def prepare(self, manifest: str) -> None:
        """Create what a test starts from. To validate it, kubectl would parse an OpenAPI schema."""
        self("create", "--save-config", "--validate=false", "-f-", stdin=manifest)

    def fails(self, *args: str, stdin: str = "") -> str:
        """Run to failure and return stderr."""
        done = self.run(*args, stdin=stdin)
        assert done.returncode != 0, f"kubectl {' '.join(args)} succeeded: {done.stdout}"
        return str(done.stderr)

    def watch(self, text: str, *args: str, timeout_s: float = 150) -> None:
        """Read ``kubectl get -w …`` line by line until one has ``text``.

        Name no object: kubectl then drops its watch's first event, though that may be news.
        """
        seen = []
        with self.start("get", "-w", *args) as process:
            assert process.stdout is not None
            alarm = threading.Timer(timeout_s, process.kill)
            alarm.start()
            try:
                for line in process.stdout:
                    seen.append(line)
                    if text in line:
                        return
            finally:
                alarm.cancel()
                process.kill()
        raise AssertionError(f"{text!r} not seen in {''.join(seen)}")

    def json(self, *args: str) -> Any:
        return orjson.loads(self(*args, "-o", "json"))


class Up:
    """One running `kube-actors up`; ready when the constructor returns."""

    def __init__(self, directory: Path, *options: str) -> None:
        self.kubeconfig = directory / "kubeconfig"
        self._errors = directory / "up.err"
        with self._errors.open("ab") as errors:
            arguments = ["up", "--listen=127.0.0.1:0", f"--kubeconfig={self.kubeconfig}", *options]
            self.process = Forked(arguments, stderr=errors)
        for line in self.process.stdout:
            if b"export KUBECONFIG=" in line:
                return
        raise AssertionError(f"`up` ended with {self.process.wait()}: {self.errors()}")

    def errors(self) -> str:
        return self._errors.read_text()

    def stop(self, how: signal.Signals = signal.SIGINT) -> int:
        self.process.send_signal(how)
        with self.process.stdout:
            self.process.stdout.read()
        return self.process.wait(120)


# An idle cluster still costs processor time, so it ends with this folder's tests.
@pytest.fixture(scope="package")
def up(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Up]:
    running = Up(tmp_path_factory.mktemp("up"), "--masters=1")
    yield running
    code = running.stop()
    assert code == 0, running.errors()


@contextmanager
def in_new_namespace(up: Up, prefix: str) -> Iterator[Kubectl]:
    """Deleting a namespace lists every kind, so it stays unless it has pods or could get some."""
    name, path = f"{prefix}-{next(_NUMBERS)}", "/api/v1/namespaces"
    with closing(Api(up.kubeconfig)) as api:
        assert api.insist("POST", path, {"metadata": {"name": name}}).status == 201
        account = f"{path}/{name}/serviceaccounts/default"
        anyio.run(until, lambda: api.read(account).status == 200)
    yield Kubectl(up.kubeconfig, name)
    with closing(Api(up.kubeconfig)) as api:
        lists = (f"{path}/{name}/pods", f"/apis/apps/v1/namespaces/{name}/deployments")
        if any(api.read(each).body["items"] for each in lists):
            assert api.insist("DELETE", f"{path}/{name}", None).status == 200


@pytest.fixture
def kubectl(up: Up, request: pytest.FixtureRequest) -> Iterator[Kubectl]:
    """kubectl in a namespace of the test's own."""
    words = "".join(c if c.isalnum() else "-" for c in request.node.name.lower())
    with in_new_namespace(up, words.removeprefix("test-")[:40].strip("-")) as client:
        yield client
