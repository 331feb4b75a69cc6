"""Routes a CRI sandbox to Services and DNS, which listen on the node's loopback."""

import os
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any

import orjson

from kube_actors.network import link_to_host
from kube_actors.node.runtimes.cri.engine import Engine, EngineError
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.protocol import SandboxConfig


async def route_to_services(
    engine: Engine, config: SandboxConfig, sandbox_id: str, status: Any
) -> None:
    """Give a CRI pod a route to the cluster's Services and DNS on the host's loopback addresses.

    The route covers the /16 block that contains ``config.ip``. ``status`` is the sandbox's verbose
    status. Raises OSError with the reason if the pod gets no route.
    """
    if "net" in config.of_node or not ip_address(config.ip).is_loopback:
        return
    pid = _pid_in(status) or await _container_pid(engine, sandbox_id)
    if not pid:
        raise OSError("the CRI engine does not report the process ID of the pod's sandbox")
    block = ip_network(f"{config.ip}/16", strict=False)
    try:
        await link_to_host(pid, status.status.network.text, str(block))
    except OSError as error:
        if os.geteuid():
            remedy = "run the node as root, or use the runtime oci"
        else:
            remedy = "the node must run on the engine's machine, and see its processes"
        raise OSError(f"{error}; {remedy}") from None


async def _container_pid(engine: Engine, sandbox_id: str) -> int:
    """Ask for the sandbox as a container: only in that way does cri-dockerd report its PID."""
    with suppress(EngineError):
        request = pb.AskSandbox(id=sandbox_id, verbose=True)
        return _pid_in(await engine.call("ContainerStatus", request, pb.AboutContainer))
    return 0


def _pid_in(response: Any) -> int:
    """Return the PID in a verbose status, or 0 if it has none."""
    with suppress(LookupError, TypeError, ValueError):
        return int(orjson.loads({each.key: each.value for each in response.info}["info"])["pid"])
    return 0
