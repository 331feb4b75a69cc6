"""Lease renewals that are noted in memory instead of written, while nobody could tell.

Within one process it is known whether a renewal would succeed and be seen at once. While it would,
its holder only notes it here, at the usual times, and those who time the Lease count from the note.
After a fault they therefore count from the same moment as if every renewal had been written.

The cluster has renewals written in these cases:

- While a fault is active or a component is down, and for 60 s afterwards. If the fault hits only
  nodes and pods, this rule and the next apply only to the nodes' Leases.
- For good, once a clock fault is injected.
- For good, once a client reads or changes those Leases, or reads ``componentstatuses``. The client
  sees the last renewal.
- For good, once a client changes an admission webhook or policy, flow control, or a role or binding
  of the renewing components.
- Always, if the cluster has ``audit``, ``engine``, or ``admission`` that matches Leases.
"""

import math
from collections.abc import Callable, Coroutine
from typing import Final

import anyio

from kube_actors._base.frozen import define
from kube_actors.actor import Clock

LeaseKey = tuple[str, str]
"""A Lease's namespace and name."""

_READS: Final = ("get", "list", "watch")
_COMPONENTS: Final = ("system:kube-", "system:node:", "system:apiserver")
_ROLES: Final = ("system:kube-", "system:node", "system:controller:", "system::")
"""The prefixes of the roles and bindings by which components renew and read their Leases."""
_GATES: Final = ("admissionregistration.k8s.io", "flowcontrol.apiserver.k8s.io")
"""The API groups whose objects can reject or delay a renewal."""
_WRITE_S: Final = 1.0
_NODE_LEASES: Final = "kube-node-lease"


@define
class Renewal:
    """The last unwritten renewal of a Lease.

    Attributes:
        version: The resourceVersion of the stored Lease that it renews.
        at_s: Its Unix time.
        timestamp: The same as a ``renewTime``.
        loop_s: Its time by the event loop's clock.
        is_latest: No request has tried to write the Lease since.
    """

    version: str
    at_s: float
    timestamp: str
    loop_s: float
    is_latest: bool = True


def is_component(user: str) -> bool:
    """Check whether a user name is that of a built-in controller, scheduler or kubelet."""
    if user.startswith("system:serviceaccount:kube-system:"):
        return user.endswith(("-controller", "-garbage-collector"))
    return user.startswith(_COMPONENTS)


def could_tell(verb: str, group: str, resource: str, namespace: str, name: str) -> bool:
    """Check whether a request could see that renewals are missing, or could make them fail."""
    if resource == "leases":
        if namespace == "kube-system" and (name or verb == "create"):
            return name.startswith("kube-")
        return namespace in ("", "kube-system", _NODE_LEASES)
    if verb in _READS:
        return resource == "componentstatuses"
    return group in _GATES or (group == "rbac.authorization.k8s.io" and name.startswith(_ROLES))


class LazyLeases:
    """The unwritten renewals of one cluster.

    Args:
        is_calm: Says whether every request succeeds, and every watch sees it, at once.
        write: Writes a renewal after all, with its own time.
        are_masters_calm: Like ``is_calm``, its default, for the requests among masters alone.
    """

    def __init__(
        self,
        is_calm: Callable[[], bool],
        write: Callable[[LeaseKey, Renewal], Coroutine[None, None, None]],
        are_masters_calm: Callable[[], bool] | None = None,
    ) -> None:
        self.renewals: dict[LeaseKey, Renewal] = {}
        self._is_calm, self._write = is_calm, write
        self._are_masters_calm = are_masters_calm or is_calm
        self._node_written_s = -math.inf
        self._written: anyio.Event | None = None

    def is_active(self) -> bool:
        """Check whether all renewals may go unwritten now."""
        return self._written is None and self._is_calm()

    def is_active_for_masters(self) -> bool:
        """Check whether the renewals of leader elections may go unwritten now."""
        return self._written is None and self._are_masters_calm()

    def renew(self, key: LeaseKey, version: str, clock: Clock) -> bool:
        """Note a renewal; return False if the holder must write it instead."""
        is_active = self.is_active() if key[0] == _NODE_LEASES else self.is_active_for_masters()
        if is_active:
            self.renewals[key] = Renewal(
                version, clock.now(), clock.micro_timestamp(), clock.monotonic()
            )
        return is_active

    def observer(self) -> Callable[[str, str], tuple[float, str] | None]:
        """Return a function that gives the time and timestamp of a Lease's last unwritten renewal.

        It ignores those before this call, since the observer's clock may have jumped in between.
        """
        began_s = anyio.current_time()

        def last(namespace: str, name: str) -> tuple[float, str] | None:
            found = self.renewals.get((namespace, name))
            return (found.at_s, found.timestamp) if found and found.loop_s >= began_s else None

        return last

    def nodes_unchanged_since(self, loop_s: float) -> bool:
        """Check whether a Node that was read at that time is known to be current."""
        return self._node_written_s + _WRITE_S < loop_s and self.is_active()

    async def before_request(
        self, user: str, verb: str, group: str, resource: str, key: LeaseKey
    ) -> None:
        """Observe an API request. The first that could tell has all renewals written, for good."""
        renewal = self.renewals.get(key) if resource == "leases" else None
        if not is_component(user) and (renewal or could_tell(verb, group, resource, *key)):
            await self._write_all()
        if verb not in _READS:
            if renewal:
                renewal.is_latest = False
            elif resource == "nodes":
                self._node_written_s = anyio.current_time()

    async def _write_all(self) -> None:
        if self._written is None:
            self._written = anyio.Event()
            with anyio.move_on_after(_WRITE_S, shield=True):
                async with anyio.create_task_group() as tasks:
                    for key, renewal in self.renewals.items():
                        tasks.start_soon(self._write, key, renewal)
            self._written.set()
        await self._written.wait()
