"""The state from which one frontend of the userspace proxy forwards TCP or UDP."""

from collections.abc import Callable
from typing import NamedTuple

from kube_actors.proxy.balancer import Balancer
from kube_actors.proxy.limits import Limits
from kube_actors.proxy.routing import Route


class Forwarding(NamedTuple):
    """A frontend's current ``route``, which is None once it is removed, and its balancing."""

    route: Callable[[], Route | None]
    balancer: Balancer
    clock: Callable[[], float]
    limits: Limits
