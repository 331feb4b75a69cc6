"""The effect of network faults on the packets of real pods. Nothing here does I/O.

A packet is judged once, in the first namespace that knows where it really goes: that of its node,
or of the router for the API, DNS and clients outside. Only what a pod sends to its own node, such
as the response to a probe, is judged in the pod's namespace.
"""

from collections.abc import Iterable, Iterator, Sequence
from random import Random
from typing import Final, NamedTuple

from kube_actors.actor import LinkQuality
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.links import link_state
from kube_actors.cluster.faults.machines import owners
from kube_actors.faults import Bandwidth, LinkEnd, covers, link_between
from kube_actors.net.namespaces import PacketRule

CLIENT: Final = frozenset({"client"})
_CUT: Final = LinkQuality(drop=1.0)
_LINKS_MAX: Final = 65_536
_BACKLOG_S_MAX: Final = 5.0
"""A limited link drops the packets that would wait longer than this for their turn."""


class Effect(NamedTuple):
    """What one fault does to a link. Links with the same ``queue`` share a bandwidth limit."""

    handle: FaultHandle
    quality: LinkQuality
    queue: tuple[str, ...] = ()


Effects = tuple[Effect, ...]


class Endpoint(NamedTuple):
    """An address, the target names that cover it, and a TCP port if it stands for only that."""

    address: str
    names: frozenset[str]
    port: int = 0


class LinkImpairment:
    """Applies one combination of faults to packets, and counts them in the faults' handles."""

    def __init__(self, effects: Effects, random: Random, free_s: dict[Effect, float]) -> None:
        self._effects, self._random, self._free_s = effects, random, free_s
        self._last_due_s: dict[bytes, float] = {}

    @property
    def is_healed(self) -> bool:
        """True once one of the faults has ended."""
        return not all(effect.handle.active for effect in self._effects)

    def departures(self, link: bytes, size_bytes: int, now_s: float) -> Sequence[float]:
        """Return when to send each copy of a packet; there is none if it is lost."""
        due_s, overtaken_s, copies, draw = now_s, 0.0, 1, self._random.random
        for effect in self._effects:
            handle, quality, _ = effect
            if not handle.active:
                continue
            before = (due_s, overtaken_s, copies)
            backlog_s = max(self._free_s.get(effect, now_s) - now_s, 0.0)
            if draw() < quality.drop or draw() < quality.corrupt or backlog_s > _BACKLOG_S_MAX:
                handle.affected += 1
                return ()
            if isinstance(handle.fault, Bandwidth):
                backlog_s += size_bytes / handle.fault.bytes_per_s
                self._free_s[effect] = now_s + backlog_s
            due_s += backlog_s + self._random.uniform(*quality.delay_s)
            copies += draw() < quality.duplicate
            if draw() < quality.reorder:
                overtaken_s += draw() * quality.reorder_s
            handle.affected += before != (due_s, overtaken_s, copies)
        if len(self._last_due_s) >= _LINKS_MAX or self.is_healed:
            self._last_due_s.clear()
        due_s = self._last_due_s[link] = max(due_s, self._last_due_s.get(link, due_s))
        return (due_s + overtaken_s,) * copies


class RealLinks:
    """Builds the packet rules for the active network faults."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._active: Sequence[FaultHandle] = ()
        self._named: frozenset[str] = CLIENT
        self._effects: dict[tuple[frozenset[str], frozenset[str]], Effects] = {}
        self._impairments: dict[Effects, LinkImpairment] = {}
        self._free_s: dict[Effect, float] = {}

    def update(self, active: Sequence[FaultHandle]) -> None:
        """Take note of the active network faults and their current targets."""
        self._active, self._effects = active, {}
        self._named = CLIENT.union(*((*handle.targets, *handle.peers) for handle in active))
        for effect in [effect for effect in self._free_s if not effect.handle.active]:
            del self._free_s[effect]
        self._impairments = {
            effects: impairment
            for effects, impairment in self._impairments.items()
            if not impairment.is_healed
        }

    def serving_master(self, client: frozenset[str], masters: dict[str, bool]) -> frozenset[str]:
        """Return the names of the API server that a client reaches best.

        ``masters`` says whether each is up. One listener serves for all of them, so a master that
        is cut off from the majority does not count: it could not store the client's writes.
        """
        up = [master for master, is_up in masters.items() if is_up]

        def has_majority(master: str) -> bool:
            reached = sum(not link_state(self._active, master, other)[0] for other in up)
            return 2 * reached > len(masters)

        def badness(server: frozenset[str]) -> tuple[float, int]:
            effects = (*self._between(client, server), *self._between(server, client))
            return max((effect.quality.drop for effect in effects), default=0.0), len(effects)

        candidates = list(filter(has_majority, up)) or up or masters
        return min(
            (owners(name.replace("master", "apiserver")) for name in candidates), key=badness
        )

    def rules(
        self, sender: Endpoint, receivers: Iterable[Endpoint], expression: str = ""
    ) -> Iterator[PacketRule]:
        """Yield the rules for what one sender sends; those for single ports come first."""
        grouped: dict[tuple[int, Effects], list[str]] = {}
        for receiver in receivers:
            effects = self._between(sender.names, receiver.names)
            grouped.setdefault((receiver.port, effects), []).append(receiver.address)
        if not sender.port and not any(effects for _, effects in grouped):
            return
        for port, effects in sorted(grouped, key=lambda key: not key[0]):
            sides = {"sport": sender.port, "dport": port}
            ports = [f"tcp {side} {number}" for side, number in sides.items() if number]
            if effects and effects not in self._impairments:
                self._impairments[effects] = LinkImpairment(effects, self._random, self._free_s)
            # A healthy port needs a rule too, or the rule for its whole address would apply.
            if effects or ports:
                yield PacketRule(
                    sender.address,
                    tuple(dict.fromkeys(grouped[port, effects])),
                    " ".join((expression, *ports)),
                    self._impairments.get(effects),
                )

    def _between(self, sender: frozenset[str], receiver: frozenset[str]) -> Effects:
        key = (sender & self._named, receiver & self._named)
        if key not in self._effects:
            found = (_effect(handle, *key) for handle in self._active)
            self._effects[key] = tuple(filter(None, found))
        return self._effects[key]


def _effect(handle: FaultHandle, sender: frozenset[str], receiver: frozenset[str]) -> Effect | None:
    # A test's client keeps reaching an isolated machine, but a pod's faults hold for everyone.
    spares_client = not any(name.startswith("pod/") for name in handle.targets)
    near, far = (LinkEnd(names, names == CLIENT, spares_client) for names in (sender, receiver))
    if not covers(handle, near, far):
        return None
    cut, quality = link_between([handle], near, far)
    if not isinstance(handle.fault, Bandwidth):
        return Effect(handle, _CUT if cut else quality)
    if handle.fault.direction != "in" and near.within(handle.targets):
        return Effect(handle, quality, ("out", *sender.intersection(handle.targets)))
    return Effect(handle, quality, ("in", *receiver.intersection(handle.targets)))
