"""Find the pod, kubelet and container of a request, and convert kubelet errors."""

from kube_actors.actor import ActorError, DeadlineExceeded, Unreachable
from kube_actors.api import Kind, Object, containers_of, errors
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.freshness import catch_up
from kube_actors.client import KubeletRefused


async def find_pod(call: Call) -> Object:
    """Return the pod that the path names; raises ``StatusError`` 404."""
    await catch_up(call.server, "")
    return call.entry(call.name).decode()


def kubelet_of(name: str, pod: Object) -> str:
    """Return the actor address of the kubelet that runs a pod.

    Raises ``StatusError`` 400 if the pod is not bound to a node.
    """
    node = (pod.get("spec") or {}).get("nodeName")
    if not node:
        raise errors.bad_request(f"pod {name} does not have a host assigned")
    return f"kubelet/{node}"


def container_of(name: str, pod: Object, wanted: str) -> str:
    """Return the name of the pod's container that a log or exec request is for.

    If ``wanted`` is empty, that is the pod's only container. Raises ``StatusError`` 400 if the
    container does not exist or the choice is ambiguous.
    """
    spec = pod.get("spec") or {}
    names = [each["name"] for each in spec.get("containers") or ()]
    initial = [each["name"] for each in spec.get("initContainers") or ()]
    if wanted:
        if all(each["name"] != wanted for each in containers_of(spec, ephemeral=True)):
            raise errors.bad_request(f"container {wanted} is not valid for pod {name}")
        return wanted
    if len(names) == 1:
        return str(names[0])
    choices = f"a container name must be specified for pod {name}, choose one of: "
    choices += f"[{' '.join(names)}]"
    if initial:
        choices += f" or one of the init containers: [{' '.join(initial)}]"
    raise errors.bad_request(choices)


def refusal(kubelet: str, error: ActorError, what: str) -> errors.StatusError:
    """Convert an error from a call to a kubelet into the ``StatusError`` for the client.

    ``what`` describes the failed action, for the message.
    """
    if isinstance(error, KubeletRefused):
        if error.reason == "NotFound":
            return errors.StatusError(404, "NotFound", error.text, {})
        if error.reason == "BadRequest":
            return errors.bad_request(error.text)
        return errors.internal(error.text)
    if isinstance(error, Unreachable | DeadlineExceeded):
        return errors.internal(f"{kubelet} does not answer: {error}")
    return errors.internal(f"{what} failed: {error}")


def options_kind(name: str, **properties: Object) -> Kind:
    """Return the kind under which admission sees the options of a CONNECT request."""
    plural = name.lower()
    schema = {"type": "object", "properties": properties}
    return Kind(
        group="", version="v1", kind=name, plural=plural, singular=plural, schema=name,
        definition=schema,
    )  # fmt: skip
