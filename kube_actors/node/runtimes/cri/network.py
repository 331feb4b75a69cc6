"""Routes a CRI sandbox to Services and DNS, which listen on the node's loopback."""

import logging
from ipaddress import ip_address, ip_network
from typing import Any

import orjson

from kube_actors.network import tether
from kube_actors.node.runtimes.protocol import SandboxConfig

logger = logging.getLogger(__name__)


async def route_to_services(config: SandboxConfig, about: Any) -> None:
    """Give a CRI pod a route to the cluster's Services and DNS on the host's loopback addresses.

    The route covers the /16 block that contains ``config.ip``. ``about`` is the sandbox's verbose
    status, in which containerd and CRI-O report its PID. A failure is logged as a warning.
    """
    if "net" in config.of_node or not ip_address(config.ip).is_loopback:
        return
    try:
        pid = int(orjson.loads({each.key: each.value for each in about.info}["info"])["pid"])
        block = ip_network(f"{config.ip}/16", strict=False)
        await tether(pid, about.status.network.text, str(block))
    except (LookupError, TypeError, ValueError):
        why = "the engine does not report the sandbox's PID"
    except OSError as error:
        why = str(error)
    else:
        return
    logger.warning("%s/%s cannot reach Services or DNS: %s", config.namespace, config.name, why)
