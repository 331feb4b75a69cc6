"""Carries out the faults ``upgrade`` and ``rollback``, as the user would."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final

import anyio
from attrs import evolve

from kube_actors.api import Object, StatusError, UnknownKind
from kube_actors.chaos.plan import (
    HOOK,
    READY,
    Application,
    Chart,
    Plan,
    changed_secrets,
    name_of,
    shares_objects,
    stale_workloads,
    state_of,
)
from kube_actors.chaos.record import HookFails, NewPod, Record
from kube_actors.chaos.run.health import await_job_retries
from kube_actors.chaos.run.helm import HelmFailed
from kube_actors.chaos.run.manifests import install
from kube_actors.chaos.run.placement import name_prefix
from kube_actors.chaos.run.run_state import RunState
from kube_actors.client import Client, objects_of
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import (
    ContainerExit,
    Rollback,
    RolloutRestart,
    UnknownTarget,
    UnsupportedFault,
    Upgrade,
)

_HANDLE_ID: Final = 0
"""The cluster numbers its own faults from 1."""


class Upgrader:
    """Carries out a chaos run's upgrade or rollback in a background task, at most once.

    ``is_upgraded`` says that an earlier run on the installation has upgraded the application.
    """

    def __init__(self, run: RunState, *, is_upgraded: bool) -> None:
        self._run, self._is_upgraded = run, is_upgraded
        self._installation = installation = run.installation
        self._old, self._new = installation.plan, installation.setup.upgraded
        self._handle: FaultHandle | None = None
        self._ended = anyio.Event()
        self._earlier_pods: set[str] = set()
        self._running_since_s: dict[str, float] = {}
        self._new_pods: dict[str, NewPod] = {}
        self._has_aimed = False
        self._changed_secrets: dict[str, list[str]] = {}

    @property
    def needs_rollback(self) -> bool:
        """True if this run has upgraded the application from another version, without a crash."""
        fault = self._handle and self._handle.fault
        return isinstance(fault, Upgrade) and not fault.crash and self._old is not self._new

    def start(self, fault: Upgrade | Rollback) -> FaultHandle:
        """Begin an upgrade or a rollback. Raises UnsupportedFault."""
        if self._handle or isinstance(fault, Rollback) != self._is_upgraded:
            raise UnsupportedFault("a run has at most one upgrade, which is rolled back by itself")
        if self._old is self._new and not self._new.upgrades_to_itself:
            raise UnsupportedFault("upgrade needs --upgrade-from, or a Helm chart")
        installation = self._installation
        self._earlier_pods = {_uid(pod) for pod in installation.objects().get("pods", ())}
        self._run.on_change.append(self._objects_changed)
        workloads = tuple(installation.record.application.workloads)
        self._handle = FaultHandle(_HANDLE_ID, fault, (workloads,), (), None, self._announce)
        self._handle.affected = len(workloads)
        self._announce(self._handle)
        self._run.start_task(partial(self._carry_out, self._handle))
        return self._handle

    def _announce(self, handle: FaultHandle) -> None:
        """Tell of the fault's begin or end, as the cluster does for the faults that it injects."""
        for listener in tuple(self._installation.cluster.faults.listeners):
            listener(handle)

    async def wait(self) -> None:
        """Wait until Helm or ``apply`` has ended, if this run has started either."""
        if self._handle:
            await self._ended.wait()

    async def _carry_out(self, handle: FaultHandle) -> None:
        began_s = self._run.now_s
        try:
            if isinstance(handle.fault, Upgrade):
                await self._upgrade(handle.fault, handle)
            else:
                await self._deploy(self._old, self._roll_back_chart)
        except HelmFailed as failure:
            self._run.stop_for(failure.problem, failure.subject, round(self._run.now_s - began_s))
            return
        handle.heal()
        self._ended.set()

    async def _upgrade(self, fault: Upgrade, handle: FaultHandle) -> None:
        installation = self._installation
        before = installation.objects()
        try:
            await self._deploy(self._new, self._upgrade_chart)
        except HelmFailed:
            if not self._has_aimed:
                raise
            await self._deploy(self._new, self._upgrade_chart)  # A user tries again after a crash.
        has_waited = self._new.charts and self._new.real_time
        if fault.crash and not self._has_aimed and has_waited:
            handle.warn(f"the crash affected nothing: no new pod's name begins with {fault.crash}")
        await installation.mirror.catch_up()
        after = installation.objects()
        self._changed_secrets = changed_secrets(before, after)
        # A pod reads a Secret at its start, so a wrong password shows only after a restart.
        if stale := stale_workloads(before, after, self._changed_secrets):
            await installation.cluster.faults.inject(RolloutRestart(stale)).ended()
        known = {_uid(job) for job in before.get("jobs", ())}
        if any(_uid(job) not in known and not _is_hook(job) for job in after.get("jobs", ())):
            await await_job_retries(installation.objects)

    async def _deploy(self, plan: Plan, helm: Callable[[Chart], Awaitable[None]]) -> None:
        client = self._installation.cluster.client
        try:
            await _drop_rolling_updates(plan, client)
            await install(plan, client, helm)
        except (StatusError, UnknownKind) as error:
            raise HelmFailed(HookFails(str(error), (), "kubectl apply"), "the manifests") from None

    async def _upgrade_chart(self, chart: Chart) -> None:
        helm, is_to_itself = self._installation.helm, self._old is self._new
        latest = {each.release: each for each in self._new.charts}[chart.release]
        if chart is latest and not self._is_untouched(chart):
            takes_over = shares_objects(chart, self._new)
            await helm.upgrade(chart, waits=not is_to_itself, takes_over=takes_over)

    async def _roll_back_chart(self, chart: Chart) -> None:
        if not self._is_untouched(chart):
            await self._installation.helm.roll_back(chart)

    def _is_untouched(self, chart: Chart) -> bool:
        """Check whether both versions share a chart, and differ in another chart."""
        old, new = ({each.path for each in plan.charts} for plan in (self._old, self._new))
        return old != new and chart.path in old & new

    def _objects_changed(self, plurals: set[str]) -> None:
        objects = self._installation.objects()
        self._installation.helm.observe(objects)
        hooks = {_uid(job) for job in objects.get("jobs", ()) if _is_hook(job)}
        for pod in objects.get("pods", ()) if "pods" in plurals else ():
            owners = {owner["uid"] for owner in pod["metadata"].get("ownerReferences", ())}
            is_hook = _is_hook(pod) or bool(owners & hooks)
            # Once Helm has ended, a hook or a bare pod can only come from the user's tests.
            is_of_tests = self._ended.is_set() and (is_hook or not owners)
            if not (is_of_tests or _uid(pod) in self._earlier_pods or _uid(pod) in self._new_pods):
                self._follow_new_pod(pod, is_hook=is_hook)

    def _follow_new_pod(self, pod: Object, *, is_hook: bool) -> None:
        """Time a new pod until it has completed or, as a server, is ready. Aim the crash too."""
        assert self._handle is not None
        fault, status, now_s = self._handle.fault, pod["status"], self._run.now_s
        containers = (
            *status.get("initContainerStatuses", ()),
            *status.get("containerStatuses", ()),
        )
        if any("running" in container["state"] for container in containers):
            self._running_since_s.setdefault(_uid(pod), now_s)
            if isinstance(fault, Upgrade) and fault.crash and not self._has_aimed:
                self._has_aimed = pod["metadata"]["name"].startswith(fault.crash)
                if self._has_aimed:
                    self._run.start_task(partial(self._crash, name_of(pod), fault.after_s))
        is_server = not is_hook and pod["spec"]["restartPolicy"] == "Always"
        is_done = status.get("phase") == "Succeeded" or (is_server and state_of(pod).state == READY)
        if is_done and (since_s := self._running_since_s.get(_uid(pod))) is not None:
            self._new_pods[_uid(pod)] = NewPod(name_prefix(pod), is_hook, now_s - since_s)

    async def _crash(self, pod: str, after_s: float) -> None:
        await anyio.sleep(after_s)
        with suppress(UnknownTarget, UnsupportedFault):
            self._installation.cluster.faults.inject(ContainerExit(pod, 137))
            return
        assert self._handle is not None
        self._handle.warn(f"the crash affected nothing: {pod} had ended")

    def add_to(self, record: Record) -> Record:
        """Return ``record`` with what the upgrade has started and changed.

        Its workloads get their new specs, since the new strategy and probes explain an outage.
        """
        if self._handle and self._old is not self._new:
            app, current = record.application, Application.of(record.objects).workloads
            workloads = {
                name: evolve(workload, object=current.get(name, workload).object)
                for name, workload in app.workloads.items()
            }
            record = evolve(record, application=evolve(app, workloads=workloads))
        new_pods = tuple(self._new_pods.values())
        return evolve(record, new_pods=new_pods, changed_secrets=self._changed_secrets)


async def _drop_rolling_updates(plan: Plan, client: Client) -> None:
    """Switch plain manifests to ``Recreate``, which kubectl can do and a server-side apply not."""
    of_charts = {index for chart in plan.charts for index in chart.span}
    patch = {"spec": {"strategy": {"type": "Recreate", "rollingUpdate": None}}}
    for index, obj in enumerate(objects_of(plan.manifests)):
        metadata, spec = obj.get("metadata") or {}, obj.get("spec") or {}
        name, namespace = metadata.get("name"), metadata.get("namespace") or plan.namespace
        is_recreated = obj["kind"] == "Deployment" and spec.get("strategy") == {"type": "Recreate"}
        if name and is_recreated and index not in of_charts:
            with suppress(StatusError):  # The object may be new.
                await client.patch("deployments", name, patch, namespace)


def _uid(obj: Object) -> str:
    return str(obj["metadata"]["uid"])


def _is_hook(obj: Object) -> bool:
    return HOOK in (obj["metadata"].get("annotations") or ())
