"""Installs, upgrades and rolls back charts with Helm, and records the outcome of their hooks."""

import json
import re
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import Object, StatusError
from kube_actors.campaign import helm_environment
from kube_actors.chaos.plan import HOOK, Chart, Objects, Plan, job_conditions, name_of
from kube_actors.chaos.record import HookFails
from kube_actors.chaos.run.helm_relay import run_on_virtual_time
from kube_actors.cluster import Cluster, Mirror
from kube_actors.serialization import write_private

_ERROR_PREFIX: Final = re.compile(r"(?m)^Error: (?:[A-Z]+ FAILED: )?")
_OVERDUE: Final = "timed out waiting for the hook"
_FAILED_HOOK: Final = re.compile(
    r"(?:failed \w+-install|\w+-upgrade hooks failed): (?!warning: Hook|unable to build)"
    f"|{_OVERDUE}"
)
"""Matches a failed hook in Helm 3 and 4, except a hook that the API rejects as invalid."""
_DEFINED_EARLIER: Final = "exists and cannot be imported into the current release"
_TAKE_OVER: Final = ("--take-ownership", "--force-conflicts")
"""Options that let a chart take over an object of an earlier source. Older Helms lack them."""
_REAL_TIMEOUT_S: Final = 300.0
"""Helm's own timeout on virtual time, where it only ends a Helm that hangs."""
_LAG_S: Final = 1.0
"""The time to wait for the final state and the log of a hook's pod."""


class HelmFailed(Exception):
    """An install, upgrade or rollback failed. ``subject`` names the failed hook or the release."""

    def __init__(self, problem: HookFails, subject: str) -> None:
        super().__init__(problem.message)
        self.problem, self.subject = problem, subject


class Helm:
    """Runs Helm against a run's cluster.

    With real pods, Helm uses the cluster's clock. If that clock jumps over idle time, the jumps
    count towards the plan's ``recover_s``. On virtual time, Helm waits only for its hooks: with
    ``--wait``, it would compare the times of the objects with the machine's clock.
    """

    def __init__(self, cluster: Cluster, mirror: Mirror, plan: Plan) -> None:
        self._cluster, self._mirror, self._is_virtual = cluster, mirror, not plan.real_time
        self._timeout_s, self._namespace = plan.recover_s, plan.namespace
        self._releases: set[str] = set()
        self._hooks: dict[str, Object] = {}
        self._earlier_hooks: set[str] = set()
        self._pods: dict[str, dict[str, Object]] = {}

    def observe(self, objects: Objects) -> None:
        """Record the chart's hooks and their pods, before a hook's delete policy removes them."""
        for obj in (*objects.get("jobs", ()), *objects.get("pods", ())):
            metadata = obj["metadata"]
            owner = (metadata.get("ownerReferences") or [metadata])[0]["uid"]
            is_hook = owner == metadata["uid"] and HOOK in (metadata.get("annotations") or ())
            if is_hook and owner not in self._earlier_hooks:
                self._hooks[owner] = obj
            if obj["kind"] == "Pod":
                seen = self._pods.setdefault(owner, {})
                # The status of a pod that is being deleted no longer says why it waited.
                if "deletionTimestamp" not in metadata or metadata["uid"] not in seen:
                    seen[metadata["uid"]] = obj

    async def install(self, chart: Chart, *, waits: bool = False) -> None:
        """Run ``helm install``, with ``--wait`` if it ``waits``.

        Raises:
            HelmFailed: A hook has failed, or the hooks or the wait have not ended in time.
            ValueError: Helm or the API has rejected the chart.
            OSError: Helm cannot be started.
        """
        if chart.release in self._releases:
            # Object names contain the release name, so reuse it, and make Helm forget the earlier
            # release.
            record = f"owner=helm,name={chart.release}"
            await self._cluster.client.delete_collection(
                "secrets", self._namespace, label_selector=record
            )
        self._releases.add(chart.release)
        words = ["install", chart.release, str(chart.path), *chart.options]
        message = await self._error_of(words, waits=waits)
        if _DEFINED_EARLIER in message:
            message = await self._error_of([*words, *await self._take_over()], waits=waits)
        if message and not (waits or _FAILED_HOOK.match(message)):
            raise ValueError(f"`helm install {chart.release}` failed: {message}")
        await self._raise_for(message, words)

    async def upgrade(self, chart: Chart, *, waits: bool, takes_over: bool = False) -> None:
        """Run ``helm upgrade --install``. Raises HelmFailed or OSError.

        If it ``takes_over``, the chart gets the objects and fields that another source has defined.
        """
        words = ["upgrade", chart.release, str(chart.path), "--install", *chart.options]
        words += await self._take_over() if takes_over else ()
        await self._raise_for(await self._error_of(words, waits=waits), words)

    async def roll_back(self, chart: Chart) -> None:
        """Run ``helm rollback --wait`` to the first revision. Raises HelmFailed or OSError."""
        words = ["rollback", chart.release, "1", f"--namespace={self._namespace}"]
        await self._raise_for(await self._error_of(words, waits=True), words)

    async def _take_over(self) -> list[str]:
        with helm_environment() as env:
            usage = (await anyio.run_process(["helm", "install", "--help"], env=env)).stdout
        return [flag for flag in _TAKE_OVER if flag.encode() in usage]

    async def _error_of(self, words: Sequence[str], *, waits: bool) -> str:
        """Run Helm, and return its error message, or "" if it has succeeded."""
        self._earlier_hooks |= self._hooks.keys()
        self._hooks, self._pods = {}, {}
        with helm_environment() as env:
            if not self._is_virtual:
                code, errors = await self._run(words, env, waits=waits)
            else:
                command = ["helm", *words, f"--timeout={_REAL_TIMEOUT_S:f}s"]
                try:
                    code, errors = await run_on_virtual_time(
                        self._cluster, command, env, self._awaited_hook, self._timeout_s
                    )
                except TimeoutError as hook:
                    return f"{_OVERDUE} {hook} after {self._timeout_s:g} s"
        error = _ERROR_PREFIX.split(errors.decode(errors="replace"))[-1]
        return (" ".join(error.split()) or f"helm exited with code {code}") if code else ""

    async def _run(
        self, words: Sequence[str], env: Mapping[str, str], *, waits: bool
    ) -> tuple[int, bytes]:
        command = ["helm", *words, f"--timeout={self._timeout_s:f}s", *(["--wait"] * waits)]
        write_private(Path(env["KUBECONFIG"]), json.dumps(self._cluster.kubeconfig).encode())
        async with anyio.create_task_group() as tasks:
            if waits:
                tasks.start_soon(self._address_load_balancers)
            done = await anyio.run_process(
                command, stdin=subprocess.DEVNULL, check=False, env=env, start_new_session=True
            )
            tasks.cancel_scope.cancel()
        return done.returncode, done.stderr

    async def _awaited_hook(self) -> str:
        """Name the Job or Pod that runs as a hook of the current command, if there is one."""
        await self._mirror.catch_up()
        objects = self._mirror.objects()
        current = (*objects.get("jobs", ()), *objects.get("pods", ()))
        hooks = (obj for obj in current if obj["metadata"]["uid"] in self._hooks)
        return next((name_of(hook) for hook in hooks if not _has_ended(hook)), "")

    async def _address_load_balancers(self) -> None:
        """Give LoadBalancer Services the address for which Helm waits, as a cloud would."""
        client = self._cluster.client
        status = {"status": {"loadBalancer": {"ingress": [{"hostname": "load-balancer.invalid"}]}}}
        while True:
            await anyio.sleep(_LAG_S)
            with suppress(ActorError, StatusError):  # Another fault may keep the API down.
                for service in await client.items("services"):
                    has_address = service["status"].get("loadBalancer", {}).get("ingress")
                    if service["spec"]["type"] == "LoadBalancer" and not has_address:
                        name, namespace = (service["metadata"][k] for k in ("name", "namespace"))
                        await client.patch(
                            "services", name, status, namespace, subresource="status"
                        )

    async def _raise_for(self, message: str, words: Sequence[str]) -> None:
        """Raise HelmFailed if there is an error ``message`` of Helm with these ``words``."""
        if not message:
            return
        await anyio.sleep(_LAG_S)
        subject, pods = f"release/{words[1]}", tuple[Object, ...]()
        if self._hooks and _FAILED_HOOK.match(message):
            uid, hook = self._hooks.popitem()  # Hooks run one at a time, until one fails.
            subject, pods = name_of(hook), tuple(self._pods.get(uid, {}).values())
        raise HelmFailed(HookFails(message, pods, f"helm {words[0]}"), subject)


def _has_ended(hook: Object) -> bool:
    if hook["kind"] == "Job":
        return not job_conditions(hook).keys().isdisjoint(("Complete", "Failed"))
    return hook["status"].get("phase") in ("Succeeded", "Failed")
