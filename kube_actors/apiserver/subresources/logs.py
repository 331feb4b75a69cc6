"""pods/log: streams a container's log from the kubelet of the pod's node."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import datetime

from kube_actors.actor import ActorError
from kube_actors.api import Cause, Object, errors
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.request import ApiServerResponse, StreamResponse
from kube_actors.apiserver.subresources.kubelets import (
    container_of,
    find_pod,
    kubelet_of,
    refusal,
)
from kube_actors.client import ReadLog


async def read_log(call: Call) -> StreamResponse | ApiServerResponse:
    """Handle a request for a container's log; raises ``StatusError`` 400, 404 or 500."""
    pod = await find_pod(call)
    message = _message(call, pod)
    if call.server.config.standalone and not pod["spec"].get("nodeName"):
        return ApiServerResponse(204, b"", content_type="text/plain")
    return StreamResponse(_open(call, kubelet_of(call.name, pod), message))


def _message(call: Call, pod: Object) -> ReadLog:
    query = call.request.query
    since_s: float = -1.0
    if query.get("sinceSeconds"):
        since_s = float(query.integer("sinceSeconds") or 0)
        if since_s <= 0:
            cause = Cause.invalid("sinceSeconds", int(since_s), "must be greater than 0")
            raise errors.invalid(errors.Resource("", "", "PodLogOptions"), call.name, [cause])
    elif query.get("sinceTime"):
        try:
            since = datetime.fromisoformat(query.get("sinceTime")).timestamp()
        except ValueError:
            raise errors.bad_request(f"invalid sinceTime {query.get('sinceTime')!r}") from None
        since_s = max(call.server.clock.now() - since, 0.0)
    tail, limit = query.integer("tailLines"), query.integer("limitBytes")
    _check_bounds(call.name, tail, limit)
    return ReadLog(
        namespace=call.namespace,
        pod=call.name,
        container=container_of(call.name, pod, query.get("container")),
        follow=bool(query.flag("follow")),
        previous=bool(query.flag("previous")),
        timestamps=bool(query.flag("timestamps")),
        tail_lines=-1 if tail is None else tail,
        limit_bytes=-1 if limit is None else limit,
        since_s=since_s,
        uid=pod["metadata"]["uid"],
    )


def _check_bounds(name: str, tail: int | None, limit: int | None) -> None:
    causes = []
    if tail is not None and tail < 0:
        text = "must be greater than or equal to 0"
        causes.append(Cause.invalid("tailLines", tail, text))
    if limit is not None and limit < 1:
        causes.append(Cause.invalid("limitBytes", limit, "must be greater than 0"))
    if causes:
        raise errors.invalid(errors.Resource("", "", "PodLogOptions"), name, causes)


@asynccontextmanager
async def _open(call: Call, kubelet: str, message: ReadLog) -> AsyncIterator[AsyncIterator[bytes]]:
    async def chunks(stream: AsyncIterator[object]) -> AsyncIterator[bytes]:
        try:
            async for chunk in stream:
                yield bytes(chunk.data)  # type: ignore[attr-defined]
        except ActorError as error:
            raise refusal(kubelet, error, f"reading the log of {call.name}") from error

    try:
        async with call.server.open_stream(kubelet, message) as stream:
            yield chunks(stream)
    except ActorError as error:
        raise refusal(kubelet, error, f"reading the log of {call.name}") from error
