"""Installs a chart into a run's cluster with Helm, and records the outcome of its hooks."""

import json
import re
import subprocess
from pathlib import Path
from typing import Final

import anyio

from kube_actors.api import Object
from kube_actors.campaign import helm_environment
from kube_actors.chaos.plan import HOOK, Chart, Objects, name_of
from kube_actors.chaos.record import HookFails
from kube_actors.cluster import Cluster
from kube_actors.serialization import write_private

_FAILED_HOOK: Final = re.compile(r"failed (?:pre|post)-install: (?!warning: Hook|unable to build)")
"""Matches a failed hook in Helm 3 and 4, except a hook that the API rejects as invalid."""
_DEFINED_EARLIER: Final = b"exists and cannot be imported into the current release"
_TAKE_OVER: Final = ("--take-ownership", "--force-conflicts")
"""Options that let a chart take over an object of an earlier source. Older Helms lack them."""
_LAG_S: Final = 1.0
"""The time to wait for the final state and the log of a hook's pod."""


class FailedInstall(Exception):
    """``helm install`` failed with ``problem``. ``subject`` names the hook, or else the release."""

    def __init__(self, problem: HookFails, subject: str) -> None:
        super().__init__(problem.message)
        self.problem, self.subject = problem, subject


class Helm:
    """Runs ``helm install`` against a run's cluster.

    Helm uses the cluster's clock. If that clock jumps over idle time, the jumps count towards
    ``timeout_s``.
    """

    def __init__(self, cluster: Cluster, timeout_s: float, namespace: str) -> None:
        self._cluster, self._timeout_s, self._namespace = cluster, timeout_s, namespace
        self._releases: set[str] = set()
        self._hooks: dict[str, Object] = {}
        self._pods: dict[str, dict[str, Object]] = {}

    def observe(self, objects: Objects) -> None:
        """Record the chart's hooks and their pods, before a hook's delete policy removes them."""
        for obj in (*objects.get("jobs", ()), *objects.get("pods", ())):
            metadata = obj["metadata"]
            owner = (metadata.get("ownerReferences") or [metadata])[0]["uid"]
            if owner == metadata["uid"] and HOOK in (metadata.get("annotations") or ()):
                self._hooks[owner] = obj
            if obj["kind"] == "Pod":
                seen = self._pods.setdefault(owner, {})
                # The status of a pod that is being deleted no longer says why it waited.
                if "deletionTimestamp" not in metadata or metadata["uid"] not in seen:
                    seen[metadata["uid"]] = obj

    async def install(self, chart: Chart) -> None:
        """Run ``helm install``.

        Raises:
            FailedInstall: A hook has failed, or has not ended in time.
            ValueError: Helm or the API has rejected the chart.
            OSError: Helm cannot be started.
        """
        self._hooks, self._pods = {}, {}
        if chart.release in self._releases:
            # Object names contain the release name, so reuse it, and make Helm forget the earlier
            # release.
            record = f"owner=helm,name={chart.release}"
            await self._cluster.client.delete_collection(
                "secrets", self._namespace, label_selector=record
            )
        self._releases.add(chart.release)
        command = ["helm", "install", chart.release, str(chart.path), *chart.options]
        command.append(f"--timeout={self._timeout_s:f}s")
        done = await self._run(command)
        if done.returncode and _DEFINED_EARLIER in done.stderr:
            usage = (await self._run(["helm", "install", "--help"])).stdout.decode(errors="replace")
            done = await self._run([*command, *(flag for flag in _TAKE_OVER if flag in usage)])
        if not done.returncode:
            return
        error = done.stderr.decode(errors="replace").rpartition("INSTALLATION FAILED: ")[2]
        message = " ".join(error.split()) or f"helm exited with code {done.returncode}"
        if not _FAILED_HOOK.match(message):
            raise ValueError(f"`helm install {chart.release}` failed: {message}")
        await anyio.sleep(_LAG_S)
        if not self._hooks:
            raise FailedInstall(HookFails(message, ()), f"release/{chart.release}")
        uid, hook = self._hooks.popitem()  # Hooks run one at a time, until one fails.
        pods = tuple(self._pods.get(uid, {}).values())
        raise FailedInstall(HookFails(message, pods), name_of(hook))

    async def _run(self, command: list[str]) -> "subprocess.CompletedProcess[bytes]":
        with helm_environment() as env:
            write_private(Path(env["KUBECONFIG"]), json.dumps(self._cluster.kubeconfig).encode())
            return await anyio.run_process(
                command, stdin=subprocess.DEVNULL, check=False, env=env, start_new_session=True
            )
