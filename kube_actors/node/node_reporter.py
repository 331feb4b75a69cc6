"""Node heartbeats: registers the Node, renews its Lease and updates its status.

A failed heartbeat is retried soon, and the Lease is reread after a conflict. A deleted Node is not
registered again until the kubelet restarts or someone recreates it.
"""

import logging
import math
from collections.abc import Callable
from contextlib import suppress

import anyio

from kube_actors.actor import ActorError, Clock, log_event
from kube_actors.api import RESTORE_STEP, Object, StatusError, restored_between
from kube_actors.client import Client
from kube_actors.node.config import KubeletConfig
from kube_actors.node.registration import (
    LEASE_NAMESPACE,
    adopted_node,
    is_outdated,
    listed_images,
    new_node,
    next_heartbeat_at,
    node_lease,
    node_status,
    outage_of,
)
from kube_actors.node.runtimes import ExternalRuntime, ImageLister

logger = logging.getLogger(__name__)

RETRY_S = 0.2
RETRY_S_MAX = 5.0
_NOT_FOUND, _CONFLICT = 404, 409


class NodeReporter:
    """Registers a Node and sends its heartbeats: Lease renewals and status updates.

    The kubelet calls ``report`` at the Unix time ``due_at``. ``unhealthy_conditions`` is the
    kubelet's set of unhealthy condition types; a change to it triggers a status update. The
    callback ``on_node_change`` gets the Node object whenever that changes.
    """

    def __init__(
        self,
        config: KubeletConfig,
        client: Client,
        clock: Clock,
        unhealthy_conditions: set[str],
        on_node_change: Callable[[Object], None],
    ) -> None:
        self._unhealthy_conditions = unhealthy_conditions
        self._on_node_change, self._version = on_node_change, ""
        self._has_external_runtime, self._is_down = (
            isinstance(config.runtime, ExternalRuntime),
            False,
        )
        self._config = config
        # An API server that is cut off must not hold a heartbeat until the lease has expired.
        attempt_s = min(10.0, max(config.lease_renew_s / 2, config.lease_duration_s / 8))
        self._client = client.with_timeouts(attempt_s=attempt_s)
        self._clock = clock
        self._uid = ""
        self._pods_revision = 0
        self._registered = self._is_missing = False
        self._lease_version = ""
        self._status_at = 0.0
        self._failures = 0
        self._images: tuple[Object, ...] = ()
        self._reported_images: tuple[Object, ...] = ()
        self._status: Object = {}
        self._read_s = -math.inf
        self.due_at = 0.0

    async def register(self) -> None:
        """Create or adopt the Node and its Lease, retrying until that succeeds."""
        done = await self.report()
        while not done:
            await anyio.sleep(self.due_at - self._clock.now())
            done = await self.report()

    async def report(self) -> bool:
        """Renew the Lease and, if due, the Node status; set ``due_at``; return False on failure."""
        config = self._config
        if self._has_external_runtime:
            self._note_outage(outage_of(config))
        try:
            now = self._clock.now()
            is_due = not self._uid or now >= self._status_at
            if is_due or self._reported_images != self._images or await self._is_outdated():
                await self._report_node(now)
                self._is_missing = False
                self._status_at = now + config.status_report_s
            if self._has_lost_pods():
                self.due_at = self._clock.now() + min(1.0, config.lease_renew_s)
                return False
            await self._renew_lease()
        except (StatusError, ActorError) as error:
            if isinstance(error, StatusError) and error.code == _NOT_FOUND:
                was_unknown, self._uid = not self._uid, ""
                if self._registered:
                    if was_unknown:  # The first 404 may have been for the Lease.
                        self._warn_of_missing_node()
                    self.due_at = next_heartbeat_at(
                        self._clock.now(), config.lease_renew_s, config.node_name
                    )
                    return False
            self._failures += 1
            delay = min(RETRY_S * 2 ** min(self._failures, 10), RETRY_S_MAX, config.lease_renew_s)
            self.due_at = self._clock.now() + delay
            return False
        self._failures = 0
        self.due_at = next_heartbeat_at(self._clock.now(), config.lease_renew_s, config.node_name)
        return True

    async def is_known(self) -> bool:
        """Check whether the store has this node's Node; False if no API server answers."""
        try:
            await self._client.get("nodes", self._config.node_name)
        except StatusError, ActorError:
            return False
        return True

    def note_revision(self, revision: int) -> None:
        """Detect a store restore that removed the Node, so that the Node is registered again.

        ``revision`` is the latest store revision that the kubelet has seen. A Node that somebody
        deleted is not registered again.
        """
        self._pods_revision = revision or self._pods_revision
        if not self._uid and restored_between(int(self._version or 0), revision):
            self._registered = False

    def _has_lost_pods(self) -> bool:
        """Check whether the kubelet's pods are from before a restore that its Node has seen.

        Such a node must not look alive. No watch lags by half a step for another reason.
        """
        return 0 < self._pods_revision < int(self._version or 0) - RESTORE_STEP // 2

    async def follow_images(self, runtime: ImageLister) -> None:
        """Poll the runtime's images for the next heartbeat to report, until cancelled."""
        while True:
            with suppress(OSError):
                self._images = listed_images(await runtime.list_images())
            await anyio.sleep(self._config.lease_renew_s)

    def _warn_of_missing_node(self) -> None:
        if not self._is_missing:
            self._is_missing = True
            why = "the Node was deleted, or the store is another; if this lasts, restart the node"
            who = f"kubelet/{self._config.node_name}"
            log_event(logger, logging.WARNING, who, "node-not-found", why=why)

    def _note_outage(self, outage: str) -> None:
        if bool(outage) != self._is_down:
            self._is_down = bool(outage)
            who = f"kubelet/{self._config.node_name}"
            if outage:
                log_event(logger, logging.WARNING, who, "runtime-down", why=outage)
            else:
                log_event(logger, logging.INFO, who, "runtime-up")

    async def _is_outdated(self) -> bool:
        """Compare the stored Node with this node's state.

        Remembering what was reported is not enough: the state may change while a report is being
        made, a write that timed out may have been applied, and other clients write the status too.
        """
        lazy = self._config.lazy_leases
        if lazy and lazy.nodes_unchanged_since(self._read_s):
            return is_outdated(self._config, self._status, self._unhealthy_conditions)
        # A cached read is enough, as in Kubernetes: this runs on every heartbeat.
        node = await self._client.get("nodes", self._config.node_name, resource_version="0")
        self._uid = node["metadata"]["uid"]  # The Lease of a replaced Node would be collected.
        self._notify_if_changed(node)
        status = node.get("status") or {}
        if lazy and lazy.is_active():
            self._status, self._read_s = status, anyio.current_time()
        return is_outdated(self._config, status, self._unhealthy_conditions)

    def _notify_if_changed(self, node: Object) -> None:
        if node["metadata"]["resourceVersion"] != self._version:
            self._version = node["metadata"]["resourceVersion"]
            self._on_node_change(node)

    async def _report_node(self, now: float) -> None:
        node = None
        if not self._registered:
            try:
                node = await self._client.create(new_node(self._config, now))
            except StatusError as error:
                if error.code != _CONFLICT:
                    raise
        if node is None:
            node = await self._client.get("nodes", self._config.node_name)
            adopted = adopted_node(self._config, node)
            node = await self._client.update(adopted) if adopted is not None else node
        elif (node.get("status") or {}).get("conditions"):
            self._uid, self._registered = node["metadata"]["uid"], True
            self._notify_if_changed(node)
            return
        self._uid, self._registered = node["metadata"]["uid"], True
        images = self._images
        self._note_outage(outage_of(self._config))  # It may have begun during the read above.
        status = node_status(
            self._config, node.get("status") or {}, now, self._unhealthy_conditions
        )
        if images:
            status["images"] = [*images]
        elif self._config.runtime.uses_files:
            status.pop("images", None)
        self._notify_if_changed(await self._client.update_status({**node, "status": status}))
        self._reported_images = images

    async def _renew_lease(self) -> None:
        now = self._clock.now()
        lazy, key = self._config.lazy_leases, (LEASE_NAMESPACE, self._config.node_name)
        # A Node that has changed may be a new one, which needs a new Lease.
        is_steady = lazy and self._lease_version and lazy.nodes_unchanged_since(self._read_s)
        if lazy and is_steady and lazy.renew(key, self._lease_version, self._clock):
            return
        lease = node_lease(self._config, self._uid, now, self._lease_version)
        try:
            if self._lease_version:
                lease = await self._client.update(lease)
            else:
                lease = await self._client.create(lease)
        except StatusError as error:
            if error.code == _NOT_FOUND and self._lease_version:
                self._lease_version = ""
                raise
            if error.code != _CONFLICT:
                raise
            found = await self._client.get("leases", self._config.node_name, LEASE_NAMESPACE)
            version = found["metadata"]["resourceVersion"]
            lease = await self._client.update(node_lease(self._config, self._uid, now, version))
        self._lease_version = lease["metadata"]["resourceVersion"]
