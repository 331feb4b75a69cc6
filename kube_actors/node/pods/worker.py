"""Pod worker: executes a pod's lifecycle actions and reports its status.

``sync_pod`` plans and acts until nothing is left to do. At most one sync runs per pod, and it
repeats if events arrive meanwhile. Plans are not stored: after a crash the next is computed from
the runtime's state.
"""

from contextlib import AbstractAsyncContextManager, nullcontext
from math import inf
from typing import Any

import anyio
from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import Object, StatusError, container_statuses, containers_of
from kube_actors.api.manifest import kept_json
from kube_actors.client import NoAddress
from kube_actors.node.addresses import Addresses
from kube_actors.node.backoff import BackoffPolicy
from kube_actors.node.env import MissingReference
from kube_actors.node.lifecycle.actions import (
    GRACE_S_MIN,
    POST_START_FAILED,
    TERMINAL,
    Action,
    Finish,
    PodActions,
    Pull,
    Reclaim,
    RunSandbox,
    Signal,
    Start,
    Stop,
    StopSandbox,
    compute_pod_actions,
    restarts_unreported_exit,
)
from kube_actors.node.lifecycle.assessment import BackoffPolicies, images_of
from kube_actors.node.lifecycle.observation import Eviction, Observed, Problem, recover_runs
from kube_actors.node.lifecycle.security import unenforced, with_namespaces
from kube_actors.node.lifecycle.shutdown import fails_at_reboot, shutdown_eviction
from kube_actors.node.lifecycle.status import compute_status
from kube_actors.node.name_files import hostname_of
from kube_actors.node.pods.allocator import Allocator
from kube_actors.node.pods.attachments import Attachments
from kube_actors.node.pods.container_starter import ContainerStarter
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.managed_files import resolver_of
from kube_actors.node.pods.mounter import VolumeMounter, VolumeProblem
from kube_actors.node.pods.prober import Prober
from kube_actors.node.pods.referenced_objects import ReferencedObjects, ReferencesUnavailable
from kube_actors.node.pods.resizer import Resizer
from kube_actors.node.pods.status_writer import StatusWriter
from kube_actors.node.runtimes import (
    ContainerState,
    ContainerStatus,
    SandboxConfig,
    SandboxState,
)

RUNS_KEPT = 2
FINALIZER_RETRY_S = 60.0
PUBLISH_EXIT_S = 1.0
"""The longest that a restart waits for the API server to store the container's exit."""
_EXIT_POLL_S = 0.02
_GONE = (404, 409)


class PodWorker:
    """Syncs the pods of one kubelet: starts and stops their containers and reports their status.

    The ``entry`` parameter of its methods is the kubelet's state for the pod in question.
    """

    def __init__(self, context: NodeContext, addresses: Addresses, allocator: Allocator) -> None:
        config = context.config
        self._config = config
        self._client = context.client
        self._runtime = context.runtime
        self._clock = context.clock
        self._tasks = context.tasks
        self._pods = context.pods
        self._queue = context.queue
        self._events = context.events
        self._metrics = context.metrics
        self._faults = context.faults
        self._addresses = addresses
        self._allocator = allocator
        self._backoff_policies = BackoffPolicies(
            BackoffPolicy(config.restart_backoff_s, config.restart_backoff_max_s),
            BackoffPolicy(config.image_backoff_s, config.image_backoff_max_s),
        )
        self._statuses = StatusWriter(context.client, context.tasks, context.queue.enqueue)
        self._referenced = ReferencedObjects(context.client, context.tasks, self.files_changed)
        self._prober = Prober(context)
        self._volumes = VolumeMounter(config, self._referenced)
        self._starter = ContainerStarter(
            context, self._backoff_policies, self._volumes, self._referenced
        )
        self.attachments = Attachments(context)
        self._resizer = Resizer(context)
        self._isolation_warning = ""
        self._shutdown_eviction: Eviction | None = None
        self._earlier_exits = config.earlier_exits

    async def services(self) -> tuple[Object, ...]:
        """Return all Services."""
        return await self._referenced.services()

    async def stop_containers(self, grace_s: float) -> None:
        """Stop all containers gracefully and for good; return once the real ones have exited.

        A pod that cannot start again is reported as disrupted, and fails whatever its exit codes:
        a Job must not complete because its program obeyed SIGTERM. Other exits are not reported.
        """
        self._shutdown_eviction = shutdown_eviction(grace_s)
        failing = [entry for entry in self._pods.values() if fails_at_reboot(entry.object())]
        self._queue.enqueue_all()
        while any(map(self._has_live_real_container, self._pods.values())):  # noqa: ASYNC110
            await anyio.sleep(_EXIT_POLL_S)
        with anyio.move_on_after(PUBLISH_EXIT_S):
            while any(entry.is_syncing or entry.pending_status for entry in failing):  # noqa: ASYNC110
                await anyio.sleep(_EXIT_POLL_S)

    def _has_live_real_container(self, entry: PodEntry) -> bool:
        return any(
            run.state is not ContainerState.EXITED and self._volumes.is_real({"image": run.image})
            for run in self._runtime.containers(entry.uid)
        )

    async def _sync_once_for_shutdown(self, entry: PodEntry) -> bool:
        """Do only the steps of a pod's termination that stop containers."""
        if any(
            run.state is not ContainerState.EXITED for run in self._runtime.containers(entry.uid)
        ):
            entry.eviction = entry.eviction or self._shutdown_eviction
        now, pod = self._clock.now(), entry.object()
        observed = self._observe(entry, pod, now)
        if fails_at_reboot(pod):
            self._report_status(entry, pod, observed, now)
        plan = compute_pod_actions(pod, observed, self._backoff_policies, now)
        self._queue.enqueue_at(entry, plan.wake_at)
        stops = tuple(action for action in plan.actions if isinstance(action, Stop | Signal))
        return await self._execute_actions(entry, pod, observed, PodActions(stops))

    async def sync_pod(self, entry: PodEntry) -> None:
        """Sync a pod: plan and execute actions until nothing is left to do."""
        began_s = self._clock.monotonic()
        try:
            going = True
            while going and self._pods.get(entry.uid) is entry:
                entry.needs_sync = False
                going = await self._sync_once(entry) or entry.needs_sync
        finally:
            entry.is_syncing = False
        self._metrics.observe_sync(self._clock.monotonic() - began_s)
        self._queue.update_timer()

    def remount(self, entry: PodEntry, pod: Object) -> None:
        """Resume the volume watches of a pod that an earlier kubelet started."""
        if self._volumes.mounts_for(pod):
            self._volumes.adopt(entry, pod)
            self.files_changed(entry.uid)

    def files_changed(self, uid: str) -> None:
        """Schedule a refresh of a pod's volumes, because their sources have changed."""
        entry = self._pods.get(uid)
        if entry is not None and not self._queue.closed and not entry.refresh_is_due:
            entry.refresh_is_due = True
            self._tasks.start_soon(self._refresh_volumes, entry)

    def _volumes_locked(self, entry: PodEntry, pod: Object) -> AbstractAsyncContextManager[None]:
        """Keep refreshes waiting, so that older contents never replace newer ones."""
        return entry.volume_lock() if self._volumes.mounts_for(pod) else nullcontext()

    async def _refresh_volumes(self, entry: PodEntry) -> None:
        """Something the pod mounts has changed: bring its files up to date."""
        async with self._volumes_locked(entry, entry.object()):
            entry.refresh_is_due = False
            if self._runtime.sandbox(entry.uid) is None or entry.gone:
                # Retry the sandbox: the object that it was waiting for may exist now.
                entry.sandbox_problem = None
                self._queue.enqueue(entry.uid)
                return
            try:
                await self._volumes.write(entry, entry.object())
            except (
                VolumeProblem,
                MissingReference,
                ReferencesUnavailable,
                OSError,
                ValueError,
            ) as error:
                self._events.record(entry, "Warning", "FailedMount", str(error))

    async def _sync_once(self, entry: PodEntry) -> bool:
        """Compute and execute one plan for the pod; return whether any action was done."""
        if self._shutdown_eviction is not None:
            return await self._sync_once_for_shutdown(entry)
        if not await self._allocator.finish_admission(entry):
            self._queue.enqueue_at(entry, self._clock.now() + self._config.retry_s)
            return False
        now = self._clock.now()
        pod = self._allocator.allocated(entry, entry.object())
        if entry.resize is not None:
            await self._resizer.apply(entry, pod)
        observed = self._observe(entry, pod, now)
        if self._faults.condition_of is not None:
            observed = self._faults.overlay(entry, observed)
        plan = compute_pod_actions(pod, observed, self._backoff_policies, now)
        if not plan.actions or isinstance(plan.actions[0], Finish):
            self._report_status(entry, pod, observed, now)
        plan = self._publish_exits(entry, pod, observed, plan, now)
        retry_at = now + self._config.retry_s if entry.resize and entry.resize.error else inf
        self._queue.enqueue_at(entry, min(plan.wake_at, retry_at))
        return await self._execute_actions(entry, pod, observed, plan)

    def _publish_exits(
        self, entry: PodEntry, pod: Object, observed: Observed, plan: PodActions, now: float
    ) -> PodActions:
        """Report an exit before the restart, and return the part of the plan that may run now.

        Status writes are coalesced, so an immediate restart would hide that the pod was not ready.
        The wait is bounded, because a node must restart containers without an API server too.
        """
        if restarts_unreported_exit(pod, observed, plan):
            self._report_status(entry, pod, observed, now)
            if entry.restart_by is None:
                entry.restart_by = now + PUBLISH_EXIT_S
            if entry.pending_status is not None and now < entry.restart_by:
                others = tuple(action for action in plan.actions if not isinstance(action, Start))
                return PodActions(others, min(plan.wake_at, entry.restart_by))
        entry.restart_by = None
        return plan

    def _observe(self, entry: PodEntry, pod: Object, now: float) -> Observed:
        known: dict[str, list[ContainerStatus]] = {}
        for run in self._runtime.containers(entry.uid):
            known.setdefault(run.name, []).append(run)
        runs, stale = recover_runs(pod, known, now, self._earlier_exits)
        if (sandbox := self._runtime.sandbox(entry.uid)) and sandbox.former:
            stale |= {name for name, several in known.items() if several[-1].id in sandbox.former}
        hooks = entry.pending_post_start or {}
        live = [each[-1] for each in known.values() if each[-1].state is not ContainerState.EXITED]
        running = {
            run.name: run
            for run in live
            if run.state is ContainerState.RUNNING and run.id not in hooks
        }
        self._prober.sync_probes(entry, pod, running, now)
        return Observed(
            accepted_at=entry.accepted_at,
            host_ip=self._config.node_ip,
            dual_stack=self._config.dual_stack,
            ip=entry.ip,
            sandbox=sandbox,
            runs=runs,
            stale=stale,
            images={
                image.volume or container["name"]: self._runtime.image(entry.uid, image)
                for container in containers_of(pod["spec"], ephemeral=True)
                for image, _ in images_of(pod, container)
            },
            probes=entry.probe_results(pod, {name: run.id for name, run in running.items()}),
            problems=entry.problems or {},
            backoffs=entry.backoffs or {},
            stopping=entry.stopping or {},
            unsignalled=entry.unsignalled or {},
            pending_post_start=frozenset(run.id for run in live if run.id in hooks),
            failed_hooks={run_id: error for run_id, error in hooks.items() if error},
            resize=entry.resize,
            rejection=entry.rejection,
            sandbox_problem=entry.sandbox_problem,
            gone=entry.gone,
            eviction=entry.eviction,
            resize_rejection=entry.resize_rejection,
            terminating_since=entry.terminating_since,
            mounts=self._runtime.uses_files,
        )

    def _report_status(self, entry: PodEntry, pod: Object, observed: Observed, now: float) -> None:
        """Compute the pod's status, and queue a write if it differs from the stored one."""
        if entry.gone:
            return
        old = pod.get("status") or {}
        if old.get("phase") in TERMINAL and observed.sandbox is None and not _shows_running(pod):
            self._allocator.release(entry)
            return
        status = compute_status(pod, observed, self._backoff_policies, now)
        if status["phase"] in TERMINAL:
            self._allocator.release(entry)
        wanted = kept_json(status)
        version = int(pod["metadata"]["resourceVersion"])
        accepted = hash(wanted) == entry.acknowledged and version == entry.acknowledged_version
        if status == old or accepted:
            self._statuses.withdraw(entry)
        elif wanted != entry.pending_status:
            if status["phase"] == "Running" and not entry.has_run:
                entry.has_run = True
                self._metrics.observe_pod_start(now - entry.accepted_at)
            self._events.record_status_changes(entry, pod, status)
            self._statuses.submit(entry, wanted, version)

    async def _execute_actions(
        self, entry: PodEntry, pod: Object, observed: Observed, plan: PodActions
    ) -> bool:
        done = False
        for action in plan.actions:
            began_s = self._clock.monotonic()
            done = await self._execute_action(entry, pod, observed, action) or done
            self._metrics.observe_operation(action, self._clock.monotonic() - began_s)
        return done

    async def _execute_action(
        self, entry: PodEntry, pod: Object, observed: Observed, action: Action
    ) -> bool:
        now = self._clock.now()
        if self._faults.condition_of is not None and self._faults.defers(entry, action, now):
            return True
        match action:
            case RunSandbox():
                if observed.sandbox is not None:
                    text = "Pod sandbox changed, it will be killed and re-created."
                    self._events.record(entry, "Normal", "SandboxChanged", text)
                async with self._volumes_locked(entry, pod):
                    await self._run_sandbox(entry, pod)
            case Pull():
                await self._starter.pull(entry, pod, action)
            case Start():
                await self._starter.start(entry, pod, action, observed.ip)
                await self._forget_old_runs(entry, action.name)
            case Stop():
                await self._stop(entry, pod, action, now)
            case Signal():
                del (entry.unsignalled or {})[action.container_id]
                await self._runtime.stop_container(action.container_id, action.grace_s, now)
            case StopSandbox():
                await self._runtime.stop_sandbox(entry.uid, now)
                self._addresses.release(entry.uid)
                self.attachments.unmount(entry)
            case Reclaim():
                await self._clean_up(entry, pod)
            case Finish():
                return await self._finish(entry, pod)
        return True

    async def _run_sandbox(self, entry: PodEntry, pod: Object) -> None:
        """Set up the pod's IP address, volumes and sandbox; a failure is retried later."""
        reason = "FailedCreatePodSandBox"
        try:
            handler = await self._starter.check_prerequisites(entry, pod)
            if pod["spec"].get("hostNetwork"):
                entry.ip = self._config.node_ip
            else:
                entry.ip = await self._addresses.assign(entry.uid, entry.namespace, entry.name)
            reason = "FailedMount"
            if self._config.awaits_attachments and not self._runtime.uses_files:
                await self.attachments.mount(entry, pod)
            if self._volumes.mounts_for(pod):
                self._volumes.watch(entry, pod)
                await self._volumes.write(entry, entry.object())
            else:
                await self._volumes.require_sources(entry, pod)
            entry.sandbox_problem = None
        except NoAddress as error:
            self._sandbox_failed(
                entry, "FailedCreatePodSandBox", f"no address free in {error.cidr}"
            )
        except (ActorError, VolumeProblem, MissingReference, ReferencesUnavailable) as error:
            self._sandbox_failed(entry, reason, str(error) or type(error).__name__)
        except (OSError, ValueError) as error:
            self._sandbox_failed(entry, reason, str(error))
        if entry.sandbox_problem is not None:
            return
        annotations = (pod["metadata"].get("annotations") or {}).items()
        config = SandboxConfig(
            entry.uid,
            entry.namespace,
            entry.name,
            entry.ip,
            self._config.node_name,
            self._volumes.pod_directory(entry),
            tuple(annotations),
            hostname_of(pod, self._config.cluster_domain, self._config.node_name),
            self._volumes.in_memory(entry, pod),
            handler,
        )
        if self._runtime.uses_files:
            config = evolve(config, labels=tuple(entry.record.labels.items()))
            await self._run_real_sandbox(entry, pod, with_namespaces(config, pod["spec"]))
        else:
            await self._runtime.run_sandbox(config, self._clock.now())

    async def _run_real_sandbox(self, entry: PodEntry, pod: Object, config: SandboxConfig) -> None:
        try:
            await self._runtime.run_sandbox(config, self._clock.now())
        except OSError as error:
            self._sandbox_failed(entry, "FailedCreatePodSandBox", str(error))
            return
        made = self._runtime.sandbox(entry.uid)
        assert made is not None
        entry.ip = made.ip
        if made.route_error:
            text = f"the pod cannot reach Services or cluster DNS: {made.route_error}"
            self._events.record(entry, "Warning", "ServicesUnreachable", text)
        if "dnsConfig" in made.enforces:
            for warning in resolver_of(pod, self._config).warnings:
                self._events.record(entry, "Warning", *warning)
        if fields := unenforced(pod["spec"], made.enforces):
            text = f"this node does not enforce {', '.join(fields)}"
            self._events.record(entry, "Warning", "NotEnforced", text)
        if (text := self._runtime.shortcoming()) != self._isolation_warning:
            self._isolation_warning = text
            name = self._config.node_name
            about = {"kind": "Node", "apiVersion": "v1", "name": name, "uid": name}
            self._events.record_for_object(about, "Warning", "NotIsolated", text)

    def _sandbox_failed(self, entry: PodEntry, reason: str, message: str) -> None:
        retry_at = self._clock.now() + self._config.retry_s
        entry.sandbox_problem = Problem(reason, message, retry_at)
        self._events.record(entry, "Warning", reason, message)

    async def _forget_old_runs(self, entry: PodEntry, name: str) -> None:
        runs = [run for run in self._runtime.containers(entry.uid) if run.name == name]
        for run in runs[:-RUNS_KEPT]:
            await self._runtime.remove_container(run.id)
            for by_id in (entry.stopping, entry.unsignalled, entry.pending_post_start):
                if by_id is not None:
                    by_id.pop(run.id, None)

    async def _stop(self, entry: PodEntry, pod: Object, action: Stop, now: float) -> None:
        """Start stopping a container; its preStop hook and any wait count against its grace."""
        name, run_id = action.name, action.container_id
        entry.stopping = entry.stopping or {}
        again = run_id in entry.stopping
        entry.stopping[run_id] = now + action.grace_s
        if not again:
            self._events.record(entry, "Normal", "Killing", _killing_message(action), name)
            hook = self._starter.hook(pod, name, "preStop") if action.grace_s > 0 else None
            if hook is not None or action.waits:
                entry.unsignalled = entry.unsignalled or {}
                entry.unsignalled[run_id] = hook is not None
            if hook is not None:
                self._tasks.start_soon(self._pre_stop, entry, pod, action, hook)
        if not action.why:
            entry.terminating_since = entry.terminating_since or now
        if run_id not in (entry.unsignalled or ()):
            await self._runtime.stop_container(run_id, max(action.grace_s, GRACE_S_MIN), now)

    async def _pre_stop(
        self, entry: PodEntry, pod: Object, action: Stop, hook: dict[str, Any]
    ) -> None:
        run_id = action.container_id
        # A hook that outlasts the grace period may run until its container is killed.
        with anyio.move_on_after(action.grace_s + GRACE_S_MIN):
            await self._starter.run_hook(entry, pod, action.name, run_id, hook, "preStop")
        if entry.unsignalled and run_id in entry.unsignalled:
            entry.unsignalled[run_id] = False
            self._queue.enqueue(entry.uid)

    async def _finish(self, entry: PodEntry, pod: Object) -> bool:
        """Clean up and delete a terminated pod; return False while waiting for the API server."""
        now = self._clock.now()
        if not entry.gone and entry.pending_status is not None:
            return False
        if not entry.gone and entry.finish_at > now:
            self._queue.enqueue_at(entry, entry.finish_at)
            return False
        await self._clean_up(entry, pod)
        # Checked after the clean-up, or the deletion below could hit a pod that a reset put back.
        if entry.gone:
            self._forget(entry)
            return True
        entry.finish_at = now + self._config.retry_s
        try:
            await self._client.delete(
                "pods", entry.name, entry.namespace, grace_period_s=0, uid=entry.uid
            )
        except StatusError as error:
            if error.code in _GONE:
                entry.gone = True
                return True
        except ActorError:
            pass
        else:
            # Finalizers may delay deletion indefinitely; the informer reports when it happens.
            entry.finish_at = now + FINALIZER_RETRY_S
        self._queue.enqueue_at(entry, entry.finish_at)
        return False

    async def _clean_up(self, entry: PodEntry, pod: Object) -> None:
        async with self._volumes_locked(entry, pod):
            sandbox = self._runtime.sandbox(entry.uid)
            if sandbox is not None:
                await self._runtime.remove_sandbox(entry.uid)
                if sandbox.state is not SandboxState.STOPPED:
                    self._addresses.release(entry.uid)
            self._volumes.remove(entry)
        self.attachments.unmount(entry)

    def _forget(self, entry: PodEntry) -> None:
        """Remove all of the kubelet's in-memory state for a pod."""
        self._statuses.withdraw(entry)
        self._allocator.release(entry)
        self._referenced.unmount(entry)
        if self._pods.get(entry.uid) is entry:
            del self._pods[entry.uid]
            if entry.on_forgotten:
                entry.on_forgotten()


def _killing_message(action: Stop) -> str:
    if action.why == POST_START_FAILED:
        return action.why
    if action.why:
        return f"Container {action.name} {action.why}, will be restarted"
    return f"Stopping container {action.name}"


def _shows_running(pod: Object) -> bool:
    """Check whether the status lists a running container, as it may after pod GC fails a pod."""
    return any("running" in (each.get("state") or ()) for each in container_statuses(pod).values())
