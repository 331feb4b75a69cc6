"""HTTP client for scheduler extenders, which filter, score, preempt and bind.

Extenders see only the nodes that passed the plugins. Source: ``k8s.io/kube-scheduler``,
``extender/v1``. The client is httpx, which comes with the extra ``extenders``.
"""

from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

import anyio
import orjson

from kube_actors.api import Object
from kube_actors.api.manifest import load_json
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.scheduler.preemption import Candidate

if TYPE_CHECKING:
    import httpx

T = TypeVar("T")
_SCALE = 10
"""Extender scores range up to 10, plugin scores up to 100."""


class ExtenderFailed(Exception):
    """An extender did not respond, sent an invalid response or reported an error."""


class Extenders:
    """The configured extenders, each with its HTTP client."""

    def __init__(self, clients: "Mapping[Extender, httpx.AsyncClient]") -> None:
        self._clients = clients

    async def filter_and_score(
        self, pod: Object, scores: dict[str, int], node: Callable[[str], Object | None]
    ) -> dict[str, FilterFailure]:
        """Let the extenders filter and score the feasible nodes for a pod.

        ``scores`` maps node names to scores and is updated in place: rejected nodes are removed,
        and the extenders' scores are added. ``node`` looks up a Node object by name. Returns the
        reasons for the rejections by node name. Raises ExtenderFailed.
        """
        refused: dict[str, FilterFailure] = {}
        interested = [each for each in self._clients if each.is_interested(pod)]
        for extender in (each for each in interested if each.filter_verb and scores):
            request = _extender_args(extender, pod, scores, node)
            try:
                kept, why = await self._send(
                    extender, extender.filter_verb, request, _parse_filter_result
                )
            except ExtenderFailed:
                if extender.ignorable:
                    continue
                raise
            for name in [name for name in scores if name not in kept]:
                del scores[name]
                if name in why:
                    refused[name] = why[name]
        for extender in (each for each in interested if each.prioritize_verb and len(scores) > 1):
            request = _extender_args(extender, pod, scores, node)
            # As in kube-scheduler, scoring errors are ignored: any feasible node will do.
            with suppress(ExtenderFailed):
                given = await self._send(
                    extender, extender.prioritize_verb, request, _parse_priorities
                )
                for name in scores:
                    scores[name] += given.get(name, 0) * extender.weight * _SCALE
        return refused

    async def preempt(
        self,
        pod: Object,
        candidates: Sequence[Candidate],
        snapshot: Snapshot,
        full_pod: Callable[[PodInfo], Object | None],
    ) -> Sequence[Candidate]:
        """Let the extenders review the nodes on which pods could be preempted for ``pod``.

        Returns the nodes that they accept, each with the victims that they name. ``full_pod``
        looks up the full object of a victim. Raises ExtenderFailed.
        """
        for extender in self._clients:
            if not (candidates and extender.preempt_verb and extender.is_interested(pod)):
                continue
            short = extender.node_cache_capable
            victims = {
                each.node_name: {
                    "Pods": [{"UID": v.uid} if short else full_pod(v) for v in each.victims],
                    "NumPDBViolations": each.violations,
                }
                for each in candidates
            }
            request = {"Pod": pod, f"NodeNameTo{'Meta' if short else ''}Victims": victims}
            read = partial(_parse_preemption_result, snapshot)
            try:
                candidates = await self._send(extender, extender.preempt_verb, request, read)
            except ExtenderFailed:
                if not extender.ignorable:
                    raise
        return candidates

    def binder(self, pod: Object) -> Extender | None:
        """Return the extender that binds this pod instead of the scheduler, if any."""
        return next((e for e in self._clients if e.bind_verb and e.is_interested(pod)), None)

    async def bind(self, extender: Extender, pod: Object, node_name: str) -> None:
        """Bind a pod through an extender. Raises ExtenderFailed; the pod may be bound even then."""
        meta = pod["metadata"]
        request = {
            "PodName": meta["name"],
            "PodNamespace": meta["namespace"],
            "PodUID": meta["uid"],
            "Node": node_name,
        }
        await self._send(extender, extender.bind_verb, request, _fields)

    async def _send(
        self, extender: Extender, verb: str, request: Object, read: Callable[[Any], T]
    ) -> T:
        import httpx

        url = f"{extender.url.rstrip('/')}/{verb}"
        try:
            with anyio.fail_after(extender.timeout_s):
                response = await self._clients[extender].post(url, content=orjson.dumps(request))
            if response.status_code != 200:
                raise ExtenderFailed(
                    f"failed {verb} with extender at URL {url}, code {response.status_code}"
                )
            return read(load_json(response.content))
        except (httpx.HTTPError, httpx.InvalidURL, OSError) as error:
            raise ExtenderFailed(f'Post "{url}": {str(error) or "no answer in time"}') from None
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ExtenderFailed(f"invalid response from {url}: {error!r}") from None


@asynccontextmanager
async def open_extenders(extenders: Sequence[Extender]) -> AsyncIterator[Extenders | None]:
    """Open HTTP clients for the extenders until the block ends; yields None if there are none."""
    if not extenders:
        yield None
        return
    import httpx

    options: Object = {
        "headers": {"Content-Type": "application/json"},
        "timeout": None,
        "trust_env": False,
    }
    clients = {each: httpx.AsyncClient(verify=each.tls or True, **options) for each in extenders}
    try:
        yield Extenders(clients)
    finally:
        with anyio.CancelScope(shield=True):
            for client in clients.values():
                await client.aclose()


def _extender_args(
    extender: Extender, pod: Object, names: Iterable[str], node: Callable[[str], Object | None]
) -> Object:
    if extender.node_cache_capable:
        return {"Pod": pod, "Nodes": None, "NodeNames": list(names)}
    return {"Pod": pod, "Nodes": {"items": list(filter(None, map(node, names)))}, "NodeNames": None}


def _fields(response: Any) -> Object:
    """Lower-case a response's keys (Go ignores case); raises ExtenderFailed on its ``error``."""
    fields = {key.lower(): value for key, value in response.items() if value is not None}
    if fields.get("error"):
        raise ExtenderFailed(str(fields["error"]))
    return fields


def _parse_filter_result(response: Any) -> tuple[set[str], dict[str, FilterFailure]]:
    fields = _fields(response)
    whole = (each["metadata"]["name"] for each in fields.get("nodes", {}).get("items") or ())
    why = {
        name: FilterFailure("Extender", (str(text),), resolvable=field == "failednodes")
        for field in ("failednodes", "failedandunresolvablenodes")
        for name, text in fields.get(field, {}).items()
    }
    return set(fields.get("nodenames", whole)), why


def _parse_priorities(response: Any) -> dict[str, int]:
    return {each["host"]: int(each["score"]) for each in map(_fields, response)}


def _parse_preemption_result(snapshot: Snapshot, response: Any) -> list[Candidate]:
    """Parse a preempt response into candidates.

    Raises ExtenderFailed for a node without victims, KeyError for an unknown node or pod.
    """
    found = []
    for name, node_victims in _fields(response).get("nodenametometavictims", {}).items():
        there, fields = snapshot.nodes[name].pods, _fields(node_victims)
        victims = tuple(there[_fields(each)["uid"]] for each in fields.get("pods", ()))
        if not victims:
            raise ExtenderFailed(f'expected at least one victim pod on node "{name}"')
        found.append(Candidate(name, victims, int(fields.get("numpdbviolations", 0))))
    return found
