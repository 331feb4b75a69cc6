"""namespaces/finalize: replaces a namespace's finalizers; removing the last completes deletion."""

from kube_actors.apiserver.call import Call
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.apiserver.verbs import update


async def finalize(call: Call) -> ApiServerResponse:
    """Replace ``spec.finalizers``; raises ``StatusError`` 404 or 409."""
    return await update(call)
