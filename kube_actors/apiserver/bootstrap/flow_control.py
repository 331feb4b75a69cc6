"""Bootstrap and reconcile the default API Priority and Fairness objects.

They are reconciled every minute and on every change. Each FlowSchema's ``Dangling`` condition
reports whether its priority level is missing.
"""

import logging
from functools import cache

import anyio

from kube_actors.actor import ActorError, Blob
from kube_actors.api import Object, errors
from kube_actors.api.defaults import flow_control_objects
from kube_actors.apiserver.bootstrap.change_notification import ChangeNotifier
from kube_actors.apiserver.bootstrap.policy.template import Template, template_of
from kube_actors.apiserver.flow_control.configuration import GROUP
from kube_actors.apiserver.flow_control.maintenance import dangling, revised
from kube_actors.apiserver.objects import encode_value, updated
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.transaction import PlannedWrite, Stored, absent, change
from kube_actors.store.messages import Put, Txn

INTERVAL_S = 60.0
"""The reconcile interval, as in kube-apiserver."""
_REST_S = 0.5
_LEVELS, _SCHEMAS = "prioritylevelconfigurations", "flowschemas"
_log = logging.getLogger(__name__)


@cache
def _templates() -> tuple[Template, ...]:
    return tuple(template_of(obj, _with_dangling_condition) for obj in flow_control_objects())


def _with_dangling_condition(obj: Object, timestamp: str) -> Object:
    if obj["kind"] != "FlowSchema":
        return obj
    return dangling(obj, found=True, timestamp=timestamp)


def missing_flow_control(server: Server) -> list[tuple[bytes, bytes]]:
    """Return the key and value of every missing mandatory or suggested flow control object."""
    timestamp = server.clock.timestamp()
    return [
        (template.key, template.value(server.uid(), timestamp))
        for template in _templates()
        if server.cached(template.kind).get("", template.name) is None
    ]


async def run_flow_control(server: Server) -> None:
    """Reconcile FlowSchemas and priority levels until cancelled."""
    news = ChangeNotifier(*(server.cache.resource(GROUP, plural) for plural in (_LEVELS, _SCHEMAS)))
    while True:
        news.event = anyio.Event()
        try:
            await _put_right(server)
            await _update_conditions(server)
        except (ActorError, errors.StatusError) as error:
            # No quorum, or repeated conflicts: the next round retries.
            _log.debug("flow control reconciliation will be retried: %r", error)
        await anyio.sleep(_REST_S)
        with anyio.move_on_after(INTERVAL_S):
            await news.event.wait()


async def _put_right(server: Server) -> None:
    for key, value in missing_flow_control(server):
        await server.store.txn(Txn((absent(key),), (Put(key, Blob(value)),)))
    for template in _templates():
        entry = server.cached(template.kind).get("", template.name)
        if entry is None:
            continue

        async def decide(stored: Stored, template: Template = template) -> PlannedWrite | None:
            old = stored.decode()
            new = revised(old, template.object)
            if new is old:
                return None
            gates, now = server.config.feature_gates, server.clock.timestamp()
            new = updated(template.kind, new, old, "", [], gates, now)
            return PlannedWrite(value=encode_value(new))

        if await decide(Stored(entry.value, entry.revision)) is not None:
            await change(server, template.kind, "", template.name, decide)


async def _update_conditions(server: Server) -> None:
    """Update the ``Dangling`` condition of every FlowSchema."""
    kind = _templates()[-1].kind
    levels = {entry.name for entry in server.cache.resource(GROUP, _LEVELS).entries()}
    for entry in list(server.cache.resource(GROUP, _SCHEMAS).entries()):

        async def decide(stored: Stored) -> PlannedWrite | None:
            old = stored.decode()
            found = old["spec"]["priorityLevelConfiguration"]["name"] in levels
            new = dangling(old, found=found, timestamp=server.clock.timestamp())
            return None if new is old else PlannedWrite(value=encode_value(new))

        if await decide(Stored(entry.value, entry.revision)) is not None:
            await change(server, kind, "", entry.name, decide)
