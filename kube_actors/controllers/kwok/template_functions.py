"""Template functions of Sprig and KWOK, using the cluster's clock and random source. Pure."""

from collections.abc import Callable
from datetime import UTC, datetime
from ipaddress import ip_network
from random import Random
from textwrap import indent
from typing import Any

import orjson
from gotpl.funcs import sprig

from kube_actors.api import HEALTHY_CONDITIONS, KWOK_NODE, Object
from kube_actors.api.manifest import dump_yaml

FAKE = KWOK_NODE
_NODE_IP, _NODE_PORT = "192.0.2.1", 10250
"""The default node IP is a documentation address (RFC 5737), at which nothing listens."""
_CONDITIONS = [
    dict(zip(("type", "status", "reason", "message"), row, strict=True))
    for row in (
        *sorted(HEALTHY_CONDITIONS, key=lambda row: row[0] != "Ready"),
        ("NetworkUnavailable", "False", "RouteCreated", "RouteController created a route"),
    )
]


class TemplateFunctions:
    """The functions that the Go templates of KWOK stages can call.

    The caller must keep ``addresses`` up to date: it maps each node name to the IPs of its pods by
    UID.
    """

    def __init__(
        self, now: Callable[[], float], random: Random, node: Callable[[str], Object | None]
    ) -> None:
        self._node = node
        self.addresses: dict[str, dict[str, str]] = {}

        def moment() -> datetime:
            return datetime.fromtimestamp(now(), UTC)

        began = moment()
        self.functions: dict[str, Callable[..., object]] = {
            **sprig.text_func_map(
                clock=moment,
                entropy=random.randbytes,
                randbelow=random.randrange,
                environ={},
                resolver=lambda _: (),
            ),
            "Quote": _quoted,
            # In Go a missing field differs from any string; gotpl 0.1 rejects the comparison.
            "eq": lambda one, *others: one in others,
            "ne": lambda one, other: one != other,
            "YAML": _yaml,
            "Now": lambda: f"{moment():%Y-%m-%dT%H:%M:%SZ}",
            "StartTime": lambda: f"{began:%Y-%m-%dT%H:%M:%SZ}",
            "Version": lambda: "kube-actors",
            "NodeConditions": lambda: _CONDITIONS,
            "NodeName": lambda: "kwok",
            "NodePort": lambda: _NODE_PORT,
            "NodeIP": lambda: _NODE_IP,
            "NodeIPWith": self._node_ip,
            "NodeIPsWith": lambda name: [self._node_ip(name)],
            "PodIPWith": self._pod_ip,
            "PodIPsWith": lambda *pod: [self._pod_ip(*pod)],
        }

    def _node_ip(self, name: str) -> str:
        known = ((self._node(name) or {}).get("status") or {}).get("addresses") or ()
        return next((each["address"] for each in known if each["type"] == "InternalIP"), _NODE_IP)

    def _pod_ip(self, node: str, host_network: bool, uid: str, *_names: str) -> str:
        if host_network:
            return self._node_ip(node)
        given = self.addresses.setdefault(node, {})
        if uid not in given:
            block = ((self._node(node) or {}).get("spec") or {}).get("podCIDR")
            taken = set(given.values())
            every = map(str, ip_network(block, strict=False).hosts() if block else ())
            free = next((each for each in every if each not in taken), None)
            if free is None:
                raise ValueError(f"the node {node} has no free address in its podCIDR")
            given[uid] = free
        return given[uid]


def _quoted(value: Any) -> str:
    text = value if isinstance(value, str) else orjson.dumps(value).decode()
    return orjson.dumps(text).decode()


def _yaml(value: Any, depth: int = 0) -> str:
    text = dump_yaml(value).removesuffix("...\n")
    return "\n" + indent(text, "  " * depth) if depth else text
