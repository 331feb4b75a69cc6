"""The simulated network: links that delay, lose, duplicate, reorder, hold and replay messages.

Messages are handed over as they are, never encoded, so a node must not change what it sent.
"""

from collections import Counter, deque
from collections.abc import Callable, Collection
from enum import Enum
from heapq import heapify, heappush
from itertools import islice
from random import Random
from typing import Final

from attrs import evolve

from kube_actors._base.links import HEALTHY, LinkQuality, probability_of_either
from kube_actors.consensus import is_local, is_lost_in_crash
from kube_actors.simulation.protocol.events import EventQueue
from kube_actors.simulation.protocol.states import Link
from kube_actors.simulation.protocol.watcher import Packet, Watcher

_HISTORY_MAX: Final = 1024


def message_kind(message: object) -> str:
    """Name the kind of a message: its first item, its field ``type`` or ``kind``, or its class."""
    if type(message) is tuple or type(message) is list:
        tag = message[0] if message else None
    elif isinstance(message, dict):
        tag = message.get("type") or message.get("kind")
    else:
        tag = getattr(message, "type", None) or getattr(message, "kind", message)
    if isinstance(tag, Enum):
        return tag.name
    return tag[:40] if isinstance(tag, str) else type(message).__name__


class Network:
    """The links between the nodes; calls ``arrive`` when a packet is due.

    Attributes:
        latency_s: Draws the latency of a message from its source and target.
        ordered: Each link keeps its messages in order, as TCP does.
        keeps_history: The latest messages are kept for ``redeliver``.
        baseline: The state of a link that no fault affects.
        links: The state of the other links.
        messages: The number of messages between different nodes, without duplicates.
        fates: The number of messages that were ``lost``, ``cut`` and ``duplicated`` when sent.
    """

    def __init__(
        self,
        events: EventQueue,
        random: Random,
        latency_s: Callable[[Random, int, int], float],
        arrive: Callable[[Packet], None],
    ) -> None:
        self._events = events
        self._random = random
        self._arrive = arrive
        self.latency_s = latency_s
        self.ordered = False
        self.keeps_history = True
        self.baseline = HEALTHY
        self.links: dict[Link, LinkQuality] = {}
        self.watcher: Watcher | None = None
        self.messages = 0
        self.fates: Counter[str] = Counter()
        self._arrivals_s: dict[Link, float] = {}
        self._last_local_s = -1.0
        self._held: dict[Link, list[Packet]] = {}
        self._last_cut: dict[Link, list[Packet]] = {}
        self._history: deque[Packet] = deque(maxlen=_HISTORY_MAX)

    def send(self, packet: Packet, late_s: float = 0.0) -> None:
        """Send a message. Faults do not affect one that a node sends to itself."""
        source = packet.source
        target = packet.target
        random = self._random
        events = self._events
        if self.watcher:
            self.watcher.on_sent(packet)
        if is_local(source, target):
            self._last_local_s = events.now_s
            events.after(0, self._arrive, packet)
            return
        if packet.original is None:
            self.messages += 1
            if self.keeps_history:
                self._history.append(packet)
        link = self.links.get((source, target), self.baseline) if self.links else self.baseline
        loss = link.loss if link.corrupt else link.drop
        if link.snapshot_drop and "snapshot" in message_kind(packet.message).lower():
            loss = probability_of_either(loss, link.snapshot_drop)
        if link.cut or (loss and random.random() < loss):
            fate = "cut" if link.cut else "lost"
            self.fates[fate] += 1
            self.drop(packet, fate)
            if link.cut and self.keeps_history:
                last = self._last_cut.get((source, target))
                if last and last[0].sent_s == packet.sent_s:
                    last.append(packet)
                else:
                    self._last_cut[source, target] = [packet]
        elif link is self.baseline and not (self.ordered or self.watcher):
            # The most frequent case of ``_post``, without its tests for faults.
            arrival_s = events.now_s + self.latency_s(random, source, target) + late_s
            heappush(events.heap, (arrival_s, next(events.serial), self._arrive, (packet,)))
            if link.duplicate and packet.original is None and random.random() < link.duplicate:
                self._duplicate(packet)
        elif link.held:
            self._held.setdefault((source, target), []).append(packet)
        else:
            self._post(packet, link, late_s)

    def drop(self, packet: Packet, fate: str) -> None:
        """Report that a message will not be delivered."""
        if self.watcher:
            self.watcher.on_dropped(packet, fate)

    def on_crash(self, node: int) -> None:
        """Drop the messages in flight that a node's crash loses."""
        if self._last_local_s < self._events.now_s:
            return  # Only local messages are lost, and they arrive at the time at which they leave.
        lost = [link for link in self._links_in_use() if is_lost_in_crash(node, *link)]
        for packet in self.take(lost, "", copy=False):
            self.drop(packet, "lost")

    def _links_in_use(self) -> set[Link]:
        packets = (event[3][0] for event in self._events.heap if event[2] is self._arrive)
        return {(packet.source, packet.target) for packet in packets}

    def redeliver(self, target: int, count: int, kind: str = "") -> None:
        """Send the latest messages to a node once more, or the latest of one kind."""
        packets = (packet for packet in reversed(self._history) if packet.target == target)
        matching = (
            packet for packet in packets if not kind or message_kind(packet.message) == kind
        )
        for packet in reversed([*islice(matching, count)]):
            self._duplicate(packet)

    def take(self, links: Collection[Link], kind: str, *, copy: bool) -> list[Packet]:
        """Remove or copy the messages in flight on some links: all, or those of one kind.

        They include those that a link holds, and those that a cut link has dropped last.
        """

        def matches(packet: Packet) -> bool:
            is_on_link = (packet.source, packet.target) in links
            return is_on_link and (not kind or message_kind(packet.message) == kind)

        heap = self._events.heap
        events = sorted(event for event in heap if event[2] is self._arrive and matches(*event[3]))
        held = [packet for link in links for packet in self._held.get(link, ()) if matches(packet)]
        taken = [event[3][0] for event in events] + held
        cut_links = [link for link in links if self.is_cut(*link)]
        copied = [p for link in cut_links for p in self._last_cut.pop(link, ()) if matches(p)]
        if copy:
            taken, copied = [], taken + copied
        else:
            for packet in held:
                self._held[packet.source, packet.target].remove(packet)
            for event in events:
                heap.remove(event)
            heapify(heap)
        return taken + [evolve(packet, original=packet.original or packet) for packet in copied]

    def recent(self, since_s: float) -> list[Packet]:
        """List the messages that were sent since a time, as far as they are kept."""
        return [packet for packet in self._history if packet.sent_s >= since_s]

    def is_cut(self, source: int, target: int) -> bool:
        """Return True if a partition cuts this link."""
        return self.links.get((source, target), self.baseline).cut

    def set_links(self, links: dict[Link, LinkQuality]) -> None:
        """Replace the state of all links, and release the messages that are no longer held."""
        old_links = self.links
        self.links = links
        for pair in self._arrivals_s.keys() & old_links.keys():
            old, new = old_links[pair], links.get(pair, self.baseline)
            saved_s = old.delay_s[1] - new.delay_s[1]
            if saved_s > 0:
                self._expedite(pair, saved_s)
        for pair in list(self._held):
            link = links.get(pair, self.baseline)
            if not link.held:
                for packet in self._held.pop(pair):
                    self._post(packet, link, 0.0)

    def _post(self, packet: Packet, link: LinkQuality, late_s: float) -> None:
        """Schedule a packet's arrival, with the link's delay, reordering and duplication."""
        events = self._events
        random = self._random
        arrival_s = events.now_s + self.latency_s(random, packet.source, packet.target) + late_s
        if link.delay_s[1]:
            arrival_s += random.uniform(*link.delay_s)
        if link.stragglers and packet.original is None:
            arrival_s += self._straggle(packet, link)
        if link.reorder and random.random() < link.reorder:
            arrival_s += link.reorder_s * random.random()
        elif self.ordered and not late_s:
            pair = (packet.source, packet.target)
            arrival_s = self._arrivals_s[pair] = max(arrival_s, self._arrivals_s.get(pair, 0))
        heappush(events.heap, (arrival_s, next(events.serial), self._arrive, (packet,)))
        if self.watcher:
            self.watcher.on_posted(packet, arrival_s)
        if link.duplicate and packet.original is None and random.random() < link.duplicate:
            self._duplicate(packet)

    def _straggle(self, packet: Packet, link: LinkQuality) -> float:
        """Send any late duplicates of a message, and return its own extra delay."""
        random = self._random.random
        delay_s = 0.0
        for fault in link.stragglers:
            matches = not fault.message or fault.message == message_kind(packet.message)
            if matches and random() < fault.probability:
                if fault.duplicate:
                    self._duplicate(packet, fault.delay_s * random())
                else:
                    delay_s += fault.delay_s * random()
        return delay_s

    def _duplicate(self, packet: Packet, late_s: float = 0.0) -> None:
        self.fates["duplicated"] += 1
        copy = Packet(packet.source, packet.target, packet.message, self._events.now_s, packet)
        self.send(copy, late_s)

    def _expedite(self, pair: Link, saved_s: float) -> None:
        """Take a healed delay off an ordered link's packets, which later ones cannot overtake."""
        self._arrivals_s[pair] -= saved_s
        heap = self._events.heap
        now_s = self._events.now_s
        for index, (at_s, serial, action, arguments) in enumerate(heap):
            if action is self._arrive and (arguments[0].source, arguments[0].target) == pair:
                heap[index] = max(now_s, at_s - saved_s), serial, action, arguments
        heapify(heap)
