"""Node IPAM controller: assigns a pod CIDR to each Node without one (pkg/controller/nodeipam).

Our kubelets register with their own CIDR; these come from a separate range. The search starts at a
hash of the node's name, so its cost does not grow with the number of assigned CIDRs.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Network
from zlib import crc32

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, ipv6_counterpart, stacked, untwinned
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Emit,
    Key,
    Reference,
    Remember,
    RequeueAfter,
    Round,
    Together,
    View,
    Watch,
    identity,
)

RANGE, PREFIX = IPv4Network("10.128.0.0/9"), 24
_BLOCKS = 1 << (PREFIX - RANGE.prefixlen)
_AT_ONCE = 128
_PROBES_MAX = 1024
_NONE = "none"


@frozen
class NodeBlocks(CachedObject):
    """A cached Node with the pod CIDRs that it occupies in the allocator's address range.

    ``held`` has the network prefix of each such CIDR as a string of bits. For a node without any
    pod CIDR it holds one placeholder, by which the informer index finds the nodes that need one.
    """

    held: tuple[str, ...]


@frozen
class Allocation:
    """The input for assigning pod CIDRs: the nodes that have none yet, and what is taken.

    ``holders`` is a function that counts the nodes that use a CIDR, given as a string of prefix
    bits.
    """

    waiting: Sequence[NodeBlocks]
    holders: Callable[[str], int]
    dual_stack: bool
    ipv6_alone: bool


def _bits(block: IPv4Network) -> str:
    return f"/{int(block.network_address):032b}"[: 1 + min(block.prefixlen, PREFIX)]


def node_blocks(obj: Object) -> NodeBlocks:
    """Build a Node's cache record from its pod CIDRs."""
    given, held = (obj.get("spec") or {}).get("podCIDRs") or (), []
    for text in given:
        with suppress(ValueError):
            if (block := IPv4Network(untwinned(text), strict=False)).overlaps(RANGE):
                held.append(_bits(block))
    return NodeBlocks(*identity(obj), tuple(held) if given else (_NONE,))


def reconcile(state: Allocation, round_: Round) -> tuple[Effect, ...]:
    """Assign pod CIDRs to a batch of nodes; the resulting events trigger the next batch.

    A CIDR chosen for a node stays reserved for it until the cache shows the node with a CIDR,
    because a write whose response was lost may still take effect.
    """
    tried: dict[str, IPv4Network] = dict(round_.memory or ())
    given = {n.uid: b for n in state.waiting if (b := tried.get(n.uid)) and _is_free(state, b)}
    taken, patches = set(given.values()), []
    lacking: tuple[Effect, ...] = ()
    for node in state.waiting[:_AT_ONCE]:
        block = given.get(node.uid) or next((b for b in _free(state, node) if b not in taken), None)
        if block is None:
            about = Reference("v1", "Node", "", node.name, node.uid)
            event = Emit(about, "CIDRNotAvailable", f"no free /{PREFIX} CIDR was found in {RANGE}")
            lacking = (event, RequeueAfter(60))
            break
        given[node.uid] = block
        taken.add(block)
        first = ipv6_counterpart(str(block)) if state.ipv6_alone else str(block)
        spec = {"podCIDR": first, "podCIDRs": stacked(first, state.dual_stack)}
        patches.append(node.patch("Node", any_version=True, spec=spec))
    return (Remember(tuple(given.items())), Together(tuple(patches)), *lacking)


def _is_free(state: Allocation, block: IPv4Network) -> bool:
    bits = _bits(block)
    return not any(state.holders(bits[:length]) for length in range(len(bits), 0, -1))


def first_block(name: str) -> int:
    """Return the index of the first CIDR block to try for a node, by hashing its name."""
    return crc32(name.encode()) % _BLOCKS


def _free(state: Allocation, node: NodeBlocks) -> Iterable[IPv4Network]:
    first = first_block(node.name)
    for probe in range(_PROBES_MAX):
        # An odd stride never repeats a block, and a wide one quickly skips a large occupied range.
        number = (first + probe * 20251) % _BLOCKS
        block = IPv4Network((int(RANGE.network_address) + (number << 32 - PREFIX), PREFIX))
        if _is_free(state, block):
            yield block


def gather(dual_stack: bool, ipv6_alone: bool, view: View, _key: Key) -> Allocation | None:
    """Collect the nodes that have no pod CIDR."""
    waiting = view.indexed("nodes", "held", _NONE)
    return (
        Allocation(waiting, lambda bits: view.count("nodes", "held", bits), dual_stack, ipv6_alone)
        if waiting
        else None
    )


def _keys(view: View, old: NodeBlocks | None, new: NodeBlocks | None) -> tuple[Key, ...]:
    """Enqueue the single key for all nodes, so allocation waits until earlier ones are cached."""
    return ("blocks",) if old != new and view.count("nodes", "held", _NONE) else ()


def node_ipam(dual_stack: bool, ipv6_alone: bool) -> Controller[Allocation]:
    """Create the controller; it assigns IPv4, dual-stack or IPv6-only CIDRs."""
    return Controller(
        name="node-ipam",
        source="cidrAllocator",
        account="node-controller",
        watches=(Watch("nodes", node_blocks, _keys, {"held": lambda node: node.held}),),
        gather=partial(gather, dual_stack, ipv6_alone),
        reconcile=reconcile,
        workers=1,
    )
