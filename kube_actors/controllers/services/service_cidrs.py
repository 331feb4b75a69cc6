"""ServiceCIDR controller: sets the Ready condition and manages the protection finalizer.

A deleted ServiceCIDR stays while it holds an allocated address that no other one covers
(pkg/controller/servicecidrs).
"""

from collections.abc import Sequence
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, new_condition, set_condition
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Patch,
    Reference,
    Round,
    View,
    Watch,
    bare,
    identity,
    own_key,
)
from kube_actors.controllers.objects.statuses import status_patch

FINALIZER = "networking.k8s.io/service-cidr-finalizer"
_READY = "Kubernetes Service CIDR is ready"
_HELD = (
    "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new"
    " ServiceCIDR"
)


@frozen
class Block(CachedObject):
    """A cached ServiceCIDR with its parsed IP ranges."""

    networks: tuple[IPv4Network | IPv6Network, ...]
    finalizers: tuple[str, ...]
    status: Any
    deleting: bool


@frozen
class Blocks:
    """The input for reconciling one ServiceCIDR, ``block``.

    If it is terminating, ``others`` has the other ServiceCIDRs and ``addresses`` all IPAddresses,
    which decide whether it is still needed.
    """

    block: Block
    others: Sequence[Block] = ()
    addresses: Sequence[CachedObject] = ()


def block(obj: Object) -> Block:
    """Build the cache record of a ServiceCIDR."""
    meta = obj["metadata"]
    cidrs = (obj.get("spec") or {}).get("cidrs") or ()
    networks = tuple(ip_network(each, strict=False) for each in cidrs)
    deleting = bool(meta.get("deletionTimestamp"))
    finalizers = tuple(meta.get("finalizers") or ())
    return Block(*identity(obj), networks, finalizers, obj.get("status") or {}, deleting)


def _within(name: str, blocks: Sequence[Block]) -> bool:
    found = ip_address(name)
    return any(found in network for one in blocks for network in one.networks)


def reconcile(state: Blocks, round_: Round) -> tuple[Effect, ...]:
    """Add the finalizer and Ready condition; remove the finalizer once no address needs it."""
    kept = state.block
    if not kept.deleting:
        if FINALIZER not in kept.finalizers:
            return (_finalized(kept, [*kept.finalizers, FINALIZER]),)
        return _set_ready(kept, round_, "True", "", _READY)
    if FINALIZER not in kept.finalizers:
        return ()
    for one in state.addresses:
        if _within(one.name, [kept]) and not _within(one.name, state.others):
            return _set_ready(kept, round_, "False", "Terminating", _HELD)
    return (_finalized(kept, [each for each in kept.finalizers if each != FINALIZER]),)


def _finalized(kept: Block, finalizers: list[str]) -> Patch:
    return kept.patch("ServiceCIDR", metadata={"finalizers": finalizers or None})


def _set_ready(
    kept: Block, round_: Round, status: str, reason: str, text: str
) -> tuple[Effect, ...]:
    condition = new_condition("Ready", status, reason, text, round_.timestamp)
    conditions = set_condition(kept.status.get("conditions"), condition)
    about = Reference("networking.k8s.io/v1", "ServiceCIDR", "", kept.name, kept.uid)
    new = {**kept.status, "conditions": conditions}
    return status_patch(about, kept.resource_version, kept.status, new)


def gather(view: View, key: str) -> Blocks | None:
    """Collect a ServiceCIDR and, if it is terminating, the other CIDRs and all IPAddresses."""
    found: Block | None = view.get("servicecidrs", "", key)
    if found is None or not found.deleting:
        return None if found is None else Blocks(found)
    others = [one for one in view.values("servicecidrs") if not one.deleting]
    return Blocks(found, others, view.values("ipaddresses"))


def _keys_of_address(view: View, _old: CachedObject | None, new: CachedObject | None) -> list[str]:
    """Enqueue the terminating ServiceCIDRs when an IPAddress is deleted."""
    if new is not None:
        return []
    return [one.name for one in view.values("servicecidrs") if one.deleting]


def _keys(view: View, old: Block | None, new: Block | None) -> list[str]:
    """Enqueue a changed ServiceCIDR, and terminating ones whose addresses it may now cover."""
    if old == new:
        return []
    waiting = (one.name for one in view.values("servicecidrs") if one.deleting)
    return list(dict.fromkeys([*own_key(view, old, new), *waiting]))


SERVICE_CIDRS: Controller[Blocks] = Controller(
    name="service-cidr",
    account="service-cidrs-controller",
    watches=(
        Watch("servicecidrs", block, _keys),
        Watch("ipaddresses", bare, _keys_of_address),
    ),
    gather=gather,
    reconcile=reconcile,
    workers=1,
)
