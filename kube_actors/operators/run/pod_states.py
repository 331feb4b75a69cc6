"""Reads from a real pod's status whether it is still changing, or its image is unusable. Pure."""

from collections.abc import Iterator
from datetime import datetime
from typing import Final

from kube_actors.api import Object

_NO_IMAGE: Final = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName")
_NO_START: Final = ("CreateContainerError", "RunContainerError", "StartError")
_ON_ITS_WAY: Final = ("ContainerCreating", "PodInitializing")
_RESTARTS_MAX: Final = 2
_TRANSITION_S: Final = 120.0
"""A pod that takes longer to start, to stop or to complete is not waited for any more."""


def container_statuses(pod: Object) -> Iterator[Object]:
    """Yield the statuses of a pod's init containers, and then those of its containers."""
    for name in ("initContainerStatuses", "containerStatuses"):
        yield from (pod.get("status") or {}).get(name) or ()


def transition(pod: Object) -> str:
    """Name a pod's temporary state, which will end by itself; "" if the pod is stable."""
    status = pod.get("status") or {}
    if not pod["spec"].get("nodeName") or status.get("phase") in ("Succeeded", "Failed"):
        return ""
    if "deletionTimestamp" in pod["metadata"]:
        return "stopping"
    waits = (each.get("state", {}).get("waiting") for each in container_statuses(pod))
    if any(wait.get("reason") not in _ON_ITS_WAY for wait in waits if wait):
        return ""
    conditions = {each["type"]: each["status"] for each in status.get("conditions") or ()}
    if conditions.get("ContainersReady") != "True":
        return "starting"
    return "" if pod["spec"].get("restartPolicy", "Always") == "Always" else "working"


def open_questions(pod: Object) -> Iterator[tuple[str, float]]:
    """Yield each reason to keep waiting for a pod to become stable, with its timeout.

    A restarted container must stay up longer than it did before. Restart counts are not compared
    between runs, so a slow crash loop would otherwise pass for a healthy pod.
    """
    if name := transition(pod):
        yield name, _TRANSITION_S
    for each in container_statuses(pod):
        last = each.get("lastState", {}).get("terminated") or {}
        if "running" in each.get("state", {}) and last.get("startedAt") and last.get("finishedAt"):
            began, ended = (datetime.fromisoformat(last[at]) for at in ("startedAt", "finishedAt"))
            wait_s = 2 * ((ended - began).total_seconds() + 1)
            yield f"restart {each['restartCount']} of {each['name']}", min(wait_s, _TRANSITION_S)


def image_problem(pod: Object, one_user: str = "") -> str:
    """Describe a pod's image that cannot be fetched or started; "" if there is no such image.

    ``one_user`` says why containers cannot change their user, which may explain a crash loop.
    """
    for container in container_statuses(pod):
        subject = f"the image {container.get('image')} of the pod {pod['metadata']['name']}"
        states = (*container.get("state", {}).values(), *container.get("lastState", {}).values())
        for state in states:
            reason = state.get("reason")
            why = state.get("message") or reason
            if reason in _NO_IMAGE:
                advice = "build the image, log in to its registry, or list it in --images"
                return f"{subject} could not be fetched: {why}: {advice}"
            if reason in _NO_START:
                return f"{subject} cannot be started: {why}"
            if one_user and state.get("exitCode") and container["restartCount"] >= _RESTARTS_MAX:
                return f"{subject} keeps failing, perhaps for lack of subordinate IDs: {one_user}"
    return ""
