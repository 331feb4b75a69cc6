"""Runs a Job to its end, and collects its exit code and its log."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import anyio

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError
from kube_actors.api import BUILTIN, Object, StatusError, errors, has_condition
from kube_actors.client.conditions import Condition, pod_unready_reason
from kube_actors.client.streaming import PodHandle, PodStreaming, run_shielded
from kube_actors.client.waiting import wait_for
from kube_actors.serialization import Duration, checked

_REMOVE_S: Final = 5.0
_LOG_ATTEMPTS: Final = 30
"""A second apart, so that a kubelet's restart does not cost the log."""
_ROTATED_BYTES, _LINE_PREFIX_BYTES = 10 << 20, 48
"""A node rotates a log file at this size, to which each line adds a timestamp and its stream."""
_TAIL_LINES: Final = 10
_OWNER_LABEL: Final = "batch.kubernetes.io/controller-uid"
_DEFAULT_CONTAINER: Final = "kubectl.kubernetes.io/default-container"
_CANNOT_START: Final = ("InvalidImageName", "ErrImageNeverPull", "ImagePullBackOff")
_IGNORE_DISRUPTIONS: Final = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}


@frozen
class JobResult:
    """The outcome of a finished Job.

    Attributes:
        succeeded: Whether the Job is Complete, and its last pod shows that it was not cut short.
        exit_code: The exit code of the container that decided the outcome: the first that failed
            in the Job's last pod, or else the main container. None if that pod is gone.
        log: The standard output and standard error of that container.
        problem: Why the Job failed, and why ``log`` is incomplete; empty if all went well.
    """

    succeeded: bool
    exit_code: int | None
    log: str
    problem: str


class Jobs(PodStreaming):
    """The client's methods that run Jobs."""

    @checked
    async def run_job(
        self,
        image: str,
        command: Sequence[str] = (),
        *,
        env: Mapping[str, str] | None = None,
        namespace: str | None = None,
        timeout_s: Duration | None = None,
    ) -> JobResult:
        """Run a command once as a Job, and delete the Job when the call ends or is cancelled.

        A failed command does not raise. A pod that is evicted or whose node shuts down is replaced.
        If an evicted program exits with 0, Kubernetes ends the Job, and the result is a failure.

        Args:
            image: The container image.
            command: The program and its arguments; by default, the image's command. They reach
                the program unchanged, as does ``env``: ``$(NAME)`` is not expanded.
            env: The container's environment variables.
            namespace: Defaults to the client's.
            timeout_s: How long the Job may take; None waits for ever.

        Raises:
            TimeoutError: The Job did not finish in time; the message describes its state.
            StatusError: The Job is invalid or was deleted, its image cannot be pulled, or its pod
                is simulated and runs no program.
        """
        created: list[Object] = []

        async def create() -> None:
            job = _single_run(image, command, env or {}, namespace)
            created.append(await self.create(job))

        try:
            await run_shielded(create, _REMOVE_S)
            result = await self._wait_unless_stuck(created[0]["metadata"], timeout_s)
        finally:
            for job in created:
                await run_shielded(partial(self._remove, job["metadata"]), _REMOVE_S)
        if result.log.startswith(f"simulated {image} started"):
            raise errors.bad_request(
                f"no command has run, because the pod of {image} is simulated: use a cluster with "
                'real pods (runtime="process"), or name the image\'s program in images'
            )
        return result

    @checked
    async def wait_for_job(
        self, name: str, namespace: str | None = None, *, timeout_s: Duration | None = None
    ) -> JobResult:
        """Wait until an existing Job has succeeded or failed. The Job is not deleted.

        Raises:
            TimeoutError: The Job did not finish in time; the message describes its state.
            StatusError: There is no such Job, or the Job was deleted.
        """
        has_ended = Condition("its end", lambda job: job is None or _ending(job) is not None)
        try:
            job = await wait_for(
                self, f"job/{name}", has_ended, timeout_s=timeout_s, namespace=namespace
            )
        except TimeoutError as error:
            raise TimeoutError(f"{error}{await self._progress(name, namespace)}") from None
        if job is None or (ending := _ending(job)) is None:
            raise errors.not_found(BUILTIN.find("jobs"), name)
        succeeded = ending["type"] == "Complete"
        problems = [] if succeeded else [ending.get("message") or ending.get("reason") or "failed"]
        pod = _last_pod(await self._pods_of(job), succeeded)
        if pod is None or (container := _deciding_container(pod)) is None:
            # Kubernetes also completes a Job whose deleted pod exits with 0, halfway through.
            has_expired = job["spec"].get("ttlSecondsAfterFinished") == 0
            problems.append(f"the Job is {ending['type']}, but no finished pod shows how it ended")
            return JobResult(succeeded and has_expired, None, "", "; ".join(problems))
        ended = container["state"]["terminated"]
        if ended.get("reason") not in (None, "Completed", "Error"):
            problems.append(": ".join(filter(None, (ended["reason"], ended.get("message")))))
        if succeeded and _was_cut_short(pod, job):
            succeeded = False
            problems.append("the pod was evicted or deleted, and its program exited with 0")
        log, gap = await self._whole_log(pod["metadata"], container["name"])
        problem = "; ".join(filter(None, (*problems, gap)))
        return JobResult(succeeded, ended["exitCode"], log, problem)

    async def _pods_of(self, job: Object) -> Sequence[Object]:
        metadata, labels = job["metadata"], job["spec"]["selector"].get("matchLabels", {})
        selector = ",".join(map("=".join, labels.items()))
        pods = await self.list_all("pods", metadata["namespace"], label_selector=selector)
        return [pod for pod in pods["items"] if _is_owned(pod, metadata["uid"])]

    async def _whole_log(self, pod: Object, container: str) -> tuple[str, str]:
        """Return a container's log, and the reason if the log may be incomplete."""
        attempts, handle = 0, PodHandle(self, pod["name"], pod["namespace"])
        while True:
            try:
                log = await handle.logs(container=container)
                break
            except StatusError as error:
                attempts += 1
                # A kubelet that has not listed its pods yet answers 404, without details.
                is_passing = error.code >= 500 or (error.code == 404 and not error.details)
                if not is_passing or attempts == _LOG_ATTEMPTS:
                    return "", f"the log cannot be read: {error}"
            await anyio.sleep(1)
        is_long = len(log.encode()) + _LINE_PREFIX_BYTES * log.count("\n") >= _ROTATED_BYTES
        return log, "the log may lack its start: a node keeps only the end" if is_long else ""

    async def _progress(self, name: str, namespace: str | None) -> str:
        """Describe an unfinished Job by the last output of its pods."""
        with suppress(StatusError, ActorError), anyio.move_on_after(_REMOVE_S):
            job = await self.get("jobs", name, namespace)
            for pod in await self._pods_of(job):
                if pod["status"].get("phase") == "Running":
                    handle = PodHandle(self, pod["metadata"]["name"], pod["metadata"]["namespace"])
                    tail = await handle.logs(tail_lines=_TAIL_LINES)
                    return f"; the log of the running pod {handle.name} ends with {tail!r}"
        return ""

    async def _wait_unless_stuck(self, job: Object, timeout_s: Duration | None) -> JobResult:
        """Wait for a Job's result, but raise StatusError as soon as its image proves missing."""
        name, namespace = job["name"], job["namespace"]

        async def fail_when_stuck() -> None:
            is_stuck = Condition("a missing image", lambda pod: bool(pod and _lacks_image(pod)))
            pods = f"pod[{_OWNER_LABEL}={job['uid']}]"
            pod = await wait_for(self, pods, is_stuck, timeout_s=None, namespace=namespace)
            raise errors.bad_request(f"job {name} does not start: {pod_unready_reason(pod or {})}")

        try:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(fail_when_stuck)
                result = await self.wait_for_job(name, namespace, timeout_s=timeout_s)
                tasks.cancel_scope.cancel()
        except ExceptionGroup as group:
            raise group.exceptions[0] from None
        return result

    async def _remove(self, job: Object) -> None:
        with suppress(StatusError, ActorError):
            await self.delete(
                "jobs", job["name"], job["namespace"], propagation="Background", uid=job["uid"]
            )


def _single_run(
    image: str, command: Sequence[str], env: Mapping[str, str], namespace: str | None
) -> Object:
    """Return a Job that runs a command once; only a disrupted pod is replaced."""
    container = {
        "name": "main",
        "image": image,
        "command": [_escaped(word) for word in command],
        "env": [{"name": name, "value": _escaped(value)} for name, value in env.items()],
    }
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"generateName": "run-", **({"namespace": namespace} if namespace else {})},
        "spec": {
            "backoffLimit": 0,
            "podFailurePolicy": {"rules": [_IGNORE_DISRUPTIONS]},
            "template": {"spec": {"restartPolicy": "Never", "containers": [container]}},
        },
    }


def _escaped(text: object) -> str:
    """Keep the kubelet from expanding ``$(NAME)`` and ``$$`` in a text."""
    return str(text).replace("$", "$$")


def _was_cut_short(pod: Object, job: Object) -> bool:
    is_deleted_alone = "deletionTimestamp" in pod["metadata"].keys() - job["metadata"].keys()
    has_expired = job["spec"].get("ttlSecondsAfterFinished") == 0
    return (is_deleted_alone and not has_expired) or has_condition(pod, "DisruptionTarget")


def _is_owned(pod: Object, job_uid: str) -> bool:
    return any(owner["uid"] == job_uid for owner in pod["metadata"].get("ownerReferences", ()))


def _ending(job: Object) -> Object | None:
    """Return a Job's Complete or Failed condition, or None while the Job runs."""
    conditions: list[Object] = (job.get("status") or {}).get("conditions") or []
    endings = (each for each in conditions if each["type"] in ("Complete", "Failed"))
    return next((each for each in endings if each["status"] == "True"), None)


def _lacks_image(pod: Object) -> bool:
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    return any(each["state"].get("waiting", {}).get("reason") in _CANNOT_START for each in statuses)


def _last_pod(pods: Sequence[Object], succeeded: bool) -> Object | None:
    """Return the newest of a Job's pods that ended as the Job did."""
    phase = "Succeeded" if succeeded else "Failed"
    alike = [pod for pod in pods if pod["status"].get("phase") == phase]
    return max(alike, key=lambda pod: pod["metadata"]["creationTimestamp"], default=None)


def _deciding_container(pod: Object) -> Object | None:
    """Return the status of the first container that failed, or else of the main container.

    Sidecars are left out, because they are killed when the other containers have ended.
    """
    spec, status = pod["spec"], pod["status"]
    sidecars = {each["name"] for each in spec.get("initContainers", ()) if "restartPolicy" in each}
    ended: list[Object] = [
        each
        for each in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
        if "terminated" in each["state"] and each["name"] not in sidecars
    ]
    annotations = pod["metadata"].get("annotations") or {}
    main = annotations.get(_DEFAULT_CONTAINER, spec["containers"][0]["name"])
    failed = [each for each in ended if each["state"]["terminated"]["exitCode"]]
    return next(iter(failed or [each for each in ended if each["name"] == main]), None)
