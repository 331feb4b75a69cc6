"""Starts one container: image, environment, mounts, the run itself and its postStart hook.

A failure is recorded as the container's ``Problem``, which its status shows as the waiting reason.
The start is retried after ``retry_s``.
"""

from typing import Any

from kube_actors.api import Object, containers_of, device_claims_of
from kube_actors.node.backoff import BackoffPolicy, next_backoff
from kube_actors.node.env import (
    MissingReference,
    Reference,
    Sources,
    environment,
    references,
    valid_utf8,
)
from kube_actors.node.images import logins_for
from kube_actors.node.lifecycle.actions import Pull, Start
from kube_actors.node.lifecycle.assessment import BackoffPolicies
from kube_actors.node.lifecycle.observation import Problem
from kube_actors.node.lifecycle.oom_score import oom_score_adj
from kube_actors.node.lifecycle.restarts import Role, definition_of, roles
from kube_actors.node.lifecycle.security import limits_of, security_of, unenforced
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.mounter import VolumeMounter, VolumeProblem
from kube_actors.node.pods.referenced_objects import ReferencedObjects, ReferencesUnavailable
from kube_actors.node.pods.required_objects import missing_in_environment
from kube_actors.node.probes import ProbeFailed, liveness_sees_start, run_hook
from kube_actors.node.runtimes import (
    ContainerConfig,
    ImageSpec,
    Origin,
    RuntimeRefused,
    runs_to_completion,
)
from kube_actors.node.runtimes.simulated import sleep_of

HOOK_S_MAX = 365 * 86400.0
"""The hook timeout: the kubelet does not limit hooks, but runtimes need a finite value."""


class ContainerStarter:
    """Pulls images, starts containers and runs their hooks for one kubelet."""

    def __init__(
        self,
        context: NodeContext,
        backoff_policies: BackoffPolicies,
        volumes: VolumeMounter,
        referenced: ReferencedObjects,
    ) -> None:
        self._config = context.config
        self._runtime = context.runtime
        self._clock = context.clock
        self._tasks = context.tasks
        self._queue = context.queue
        self._events = context.events
        self._backoff_policies = backoff_policies
        self._volumes = volumes
        self._referenced = referenced

    async def check_prerequisites(self, entry: PodEntry, pod: Object) -> str:
        """Check that the pod's RuntimeClass is supported and its ResourceClaims are reserved.

        Returns the RuntimeClass's handler. Raises MissingReference or ReferencesUnavailable.
        """
        handler = ""
        if name := pod["spec"].get("runtimeClassName"):
            handler = (await self._get_required(entry, "RuntimeClass", name))["handler"]
            if not self._runtime.handles(handler):
                raise MissingReference(f'no runtime for "{handler}" is configured')
        for name, _ in device_claims_of(pod):
            status = (await self._get_required(entry, "ResourceClaim", name))["status"]
            if all(each["uid"] != entry.uid for each in status.get("reservedFor") or ()):
                raise MissingReference(
                    f"pod {entry.name} is not allowed to use ResourceClaim {name}"
                )
        return handler

    async def _get_required(self, entry: PodEntry, kind: str, name: str) -> Object:
        wanted = Reference(kind, name)
        found = await self._referenced.objects(entry, (wanted,) if name else ())
        if wanted not in found:
            raise MissingReference(f'{kind} "{name}" not found')
        return found[wanted]

    async def pull(self, entry: PodEntry, pod: Object, action: Pull) -> None:
        """Start an image pull; the result appears in the runtime's image status."""
        logins = logins_for(action.image.image, await self._pull_secrets(entry, pod))
        now = self._clock.now()
        self._increase_backoff(
            entry, f"image/{action.image.volume or action.name}", self._backoff_policies.image
        )
        text = f'Pulling image "{action.image.image}"'
        self._events.record(entry, "Normal", "Pulling", text, action.name)
        await self._runtime.pull_image(entry.uid, action.image, now, logins)

    async def _pull_secrets(self, entry: PodEntry, pod: Object) -> list[Object]:
        named = pod["spec"].get("imagePullSecrets") or ()
        wanted = [Reference("Secret", each["name"]) for each in named if each.get("name")]
        try:
            found = await self._referenced.objects(entry, wanted) if wanted else {}
        except ReferencesUnavailable:
            found = {}
        if missing := ", ".join(each.name for each in wanted if each not in found):
            text = (
                f"Unable to retrieve some image pull secrets ({missing}); "
                "attempting to pull the image may not succeed."
            )
            self._events.record(entry, "Warning", "FailedToRetrieveImagePullSecret", text)
        return list(found.values())

    async def start(self, entry: PodEntry, pod: Object, action: Start, ip: str) -> None:
        """Create and start a new instance of one of the pod's containers."""
        container = container_of(pod, action.name)
        try:
            config = await self._container_config(entry, pod, container, action, ip)
        except (MissingReference, VolumeProblem, ReferencesUnavailable) as error:
            self._record_failure(entry, action.name, "CreateContainerConfigError", str(error))
            return
        if container in pod["spec"].get("ephemeralContainers", ()) and self._runtime.uses_files:
            self._warn_unenforced(entry, pod, container)
        image = container.get("image", "")
        present = f'Container image "{image}" already present on machine'
        if f"image/{action.name}" not in (entry.backoffs or {}):
            self._events.record(entry, "Normal", "Pulled", present, action.name)
        else:
            pulled = f'Successfully pulled image "{image}"'
            self._events.record(entry, "Normal", "Pulled", pulled, action.name)
            (entry.backoffs or {}).pop(f"image/{action.name}", None)
        if self._runtime.uses_files:
            found = self._runtime.image(entry.uid, ImageSpec(image, bool(config.command)))
            if text := found.substitution:
                self._events.record(entry, "Normal", "ImageSubstituted", text, action.name)
        if action.attempt > 0:
            self._increase_backoff(entry, f"restart/{action.name}", self._backoff_policies.restart)
        try:
            container_id = await self._runtime.create_container(config, self._clock.now())
            text = f"Created container: {action.name}"
            self._events.record(entry, "Normal", "Created", text, action.name)
            hook = self.hook(pod, action.name, "postStart")
            if hook is not None:
                entry.pending_post_start = entry.pending_post_start or {}
                entry.pending_post_start[container_id] = ""
            await self._runtime.start_container(container_id, self._clock.now())
        except RuntimeRefused as error:
            self._record_failure(entry, action.name, error.reason, error.message)
            return
        if entry.problems is not None:
            entry.problems.pop(action.name, None)
        text = f"Started container {action.name}"
        self._events.record(entry, "Normal", "Started", text, action.name)
        if hook is not None:
            self._tasks.start_soon(self._post_start, entry, pod, action, container_id, hook)

    def _warn_unenforced(self, entry: PodEntry, pod: Object, container: Object) -> None:
        """Warn of an ephemeral container's unenforced fields; sandbox creation covers the rest."""
        sandbox, shares = self._runtime.sandbox(entry.uid), pod["spec"].get("shareProcessNamespace")
        alone = {"containers": [container], "shareProcessNamespace": shares}
        if sandbox and (fields := unenforced(alone, sandbox.enforces)):
            text = f"this node does not enforce {', '.join(fields)}"
            self._events.record(entry, "Warning", "NotEnforced", text, container["name"])

    async def _container_config(
        self, entry: PodEntry, pod: Object, container: dict[str, Any], action: Start, ip: str
    ) -> ContainerConfig:
        env: dict[str, str] = {}
        real: dict[str, Any] = {}
        if self._volumes.is_real(container):
            sources = Sources(
                await self._referenced.objects(entry, references(container)),
                await self._referenced.services(),
                self._config.capacity,
                self._config.node_ip,
                ip,
                self._volumes.env_files(entry, container),
                dual_stack=self._config.dual_stack,
            )
            env = environment(pod, container, sources)
            real = {"security": security_of(pod, container), "limits": limits_of(pod, container)}
            real["oom_score_adj"] = oom_score_adj(pod, container, self._config.capacity)
            # Resolve the claims again: the kubelet may have restarted since mounting them.
            await self._volumes.find_claimed(entry, pod)
        elif wanted := references(container):
            objects = await self._referenced.objects(entry, wanted)
            if missing := missing_in_environment(pod, container, objects):
                raise MissingReference(next(iter(missing)))
        role = next(role for each, role in roles(pod["spec"]) if each is container)
        return ContainerConfig(
            pod_uid=entry.uid,
            name=action.name,
            attempt=action.attempt,
            image=container.get("image", ""),
            command=tuple(container.get("command") or ()),
            args=tuple(container.get("args") or ()),
            env=tuple(env.items()),
            working_dir=container.get("workingDir") or "",
            mounts=self._volumes.mounts(entry, pod, container, env),
            managed=self._volumes.managed(entry, pod, container, ip),
            termination_message_path=container.get("terminationMessagePath")
            or "/dev/termination-log",
            target=container.get("targetContainerName", ""),
            stdin=bool(container.get("stdin")),
            stdin_once=bool(container.get("stdinOnce")),
            tty=bool(container.get("tty")),
            origin=Origin(definition_of(container), action.round),
            init=role is Role.INIT,
            of_job=role is Role.APP and runs_to_completion(pod),
            message_from_log=container.get("terminationMessagePolicy") == "FallbackToLogsOnError",
            live_when_ready=liveness_sees_start(pod["spec"], container),
            **real,
        )

    def hook(self, pod: Object, name: str, which: str) -> dict[str, Any] | None:
        """Return a container's ``postStart`` or ``preStop`` hook, or None if there is none to run.

        Simulated containers run only ``sleep`` hooks, and the ``sleep`` that begins a command.
        """
        container = container_of(pod, name)
        hook: dict[str, Any] | None = (container.get("lifecycle") or {}).get(which) or None
        if hook is None or self._volumes.is_real(container) or "sleep" in hook:
            return hook
        sleep_s = sleep_of((hook.get("exec") or {}).get("command") or ())
        return {"sleep": {"seconds": sleep_s}} if sleep_s else None

    async def run_hook(
        self,
        entry: PodEntry,
        pod: Object,
        name: str,
        container_id: str,
        hook: dict[str, Any],
        which: str,
    ) -> str:
        """Run a lifecycle hook; return its error, or "" on success. A failure records an event."""
        container = container_of(pod, name)
        try:
            warning = await run_hook(
                hook, container, container_id, entry.ip, self._runtime, HOOK_S_MAX
            )
        except ProbeFailed as failure:
            # As in Kubernetes, the event leaves out the hook's output, which may hold secrets.
            title = "PostStartHook" if which == "postStart" else "PreStopHook"
            self._events.record(entry, "Warning", f"Failed{title}", f"{title} failed", name)
            return f"{title} of container {name} failed: {failure}"
        if warning:
            self._events.record(entry, "Warning", "LifecycleHTTPFallback", warning)
        return ""

    async def _post_start(
        self, entry: PodEntry, pod: Object, action: Start, container_id: str, hook: dict[str, Any]
    ) -> None:
        error = await self.run_hook(entry, pod, action.name, container_id, hook, "postStart")
        if entry.pending_post_start is not None and container_id in entry.pending_post_start:
            if error:
                entry.pending_post_start[container_id] = error
            else:
                del entry.pending_post_start[container_id]
        self._queue.enqueue(entry.uid)

    def _increase_backoff(self, entry: PodEntry, key: str, policy: BackoffPolicy) -> None:
        entry.backoffs = entry.backoffs or {}
        entry.backoffs[key] = next_backoff(entry.backoffs.get(key), policy, self._clock.now())

    def _record_failure(self, entry: PodEntry, name: str, reason: str, message: str) -> None:
        retry_at, message = self._clock.now() + self._config.retry_s, valid_utf8(message)
        entry.problems = entry.problems or {}
        entry.problems[name] = Problem(reason, message, retry_at)
        self._events.record(entry, "Warning", "Failed", f"Error: {message}", name)


def container_of(pod: Object, name: str) -> dict[str, Any]:
    """Return the pod's init, app or ephemeral container with this name."""
    every = containers_of(pod["spec"], ephemeral=True)
    return next(container for container in every if container["name"] == name)
