"""In-process network with seeded fault injection.

Without faults, sending is a function call into the receiver's mailbox. Traffic between groups of
addresses can be partitioned, held, delayed, dropped, duplicated, reordered or corrupted. Every link
has its own random generator, so its faults do not depend on the traffic of other links. An envelope
in flight is lost if its link is cut before it arrives.
"""

import random
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import count, permutations

import attrs

from kube_actors._base.frozen import define
from kube_actors._base.links import HEALTHY, LinkQuality
from kube_actors.actor.address import Address, prefixes
from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.link_rules import Rules
from kube_actors.actor.loop import Timer, Timers
from kube_actors.actor.messaging import Envelope, Frame, undeliverable

HELD_MAX = 65_536
"""Envelopes a held link keeps; the oldest are lost beyond that."""
_DRAIN_S = 1e-6
"""When a healed link delivers its backlog. Not 0, or new envelopes would overtake it."""


@define
class NetworkStatistics:
    """Counts of envelopes affected by each kind of fault."""

    cut: int = 0
    dropped: int = 0
    delayed: int = 0
    duplicated: int = 0
    reordered: int = 0
    corrupted: int = 0
    held: int = 0
    overflowed: int = 0
    unreachable: int = 0


class _Link:
    """Current fault state of the one-way link between two addresses."""

    __slots__ = (
        "arrived",
        "cut",
        "fault",
        "held",
        "in_flight",
        "is_healthy",
        "last_arrival_s",
        "queue",
        "random",
    )

    def __init__(self, rng: random.Random) -> None:
        self.random = rng
        self.cut = False
        self.held = False
        self.fault = HEALTHY
        self.last_arrival_s = 0.0
        self.is_healthy = True
        self.in_flight: dict[int, tuple[float, Timer, Envelope]] = {}
        """The delayed envelopes by their numbers, each with its time of arrival."""
        self.queue: deque[Envelope] = deque()
        """The envelopes that were sent while the link was held."""
        self.arrived: deque[Envelope] = deque()
        """Those whose delay ended while it was held. They precede all others on the link."""

    @property
    def loses(self) -> bool:
        return bool(self.cut or self.fault.drop or self.fault.corrupt)


class MemoryNetwork:
    """In-process ``Network`` with fault injection.

    The fault methods take groups of addresses, each given as one prefix or several. ``seed``
    determines the random faults.
    """

    lossy = False
    """True from the first fault on: the messages that it dropped stay lost after healing."""

    faults_are_rules = True
    """True if only the fault methods lose or delay messages. Each subclass must say so itself."""

    def __init__(self, seed: int = 0) -> None:
        self.seed = seed
        self._ports: dict[Address, tuple[Callable[[Envelope], None], Timers]] = {}
        self._links: dict[tuple[Address, Address], _Link] = {}
        self._cuts: Rules[bool] = Rules(False)
        self._holds: Rules[bool] = Rules(False)
        self._faults: Rules[LinkQuality] = Rules(HEALTHY)
        self._policy: Callable[[str, str], tuple[bool, LinkQuality]] | None = None
        self._in_flight_count = 0
        self._envelope_ids = count()
        self._has_fast_path = True
        self._counts = NetworkStatistics()
        self.on_change: dict[Callable[[], None], None] = {}
        """An ordered set of callbacks that run after each change of the faults."""
        self.on_effect: Callable[[str, str, str], None] = lambda source, target, effect: None
        """Told of each effect on a message or packet, by its name in ``NetworkStatistics``."""

    # The Network interface.

    def loses(self, one: Address, other: Address) -> bool:
        """Check whether an injected fault can lose messages between two addresses, either way."""
        if self._has_fast_path:
            return False
        return self._link(one, other).loses or self._link(other, one).loses

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        """Register ``deliver`` as the callback for messages sent to ``address``.

        ``timers`` is used to schedule delayed messages. Raises ValueError if the address is taken.
        """
        if address in self._ports:
            raise ValueError(f"the address {address} is taken")
        self._ports[address] = (deliver, timers)

    def detach(self, address: Address) -> None:
        """Unbind an address; envelopes in flight to it are bounced as undeliverable."""
        self._ports.pop(address, None)

    def send(self, envelope: Envelope) -> None:
        """Deliver an envelope, applying the fault rules of its link."""
        if self._has_fast_path:
            port = self._ports.get(envelope.target)
            if port is not None:
                port[0](envelope)
                return
        self._route(envelope)

    def flush(self) -> None:
        """Do nothing: this network does not buffer."""

    # Fault injection.

    def partition(
        self, a: str | Iterable[str], b: str | Iterable[str] = "", *, both: bool = True
    ) -> None:
        """Silently drop all traffic from ``a`` to ``b``, and back unless ``both`` is False."""
        self._set_rule(self._cuts, a, b, True, both)

    def repair(
        self, a: str | Iterable[str], b: str | Iterable[str] = "", *, both: bool = True
    ) -> None:
        """Restore links that ``partition`` or ``isolate`` cut."""
        self._set_rule(self._cuts, a, b, False, both)

    def isolate(self, group: str | Iterable[str]) -> None:
        """Cut a group off from all other addresses, both ways; links within it are unaffected."""
        self._cuts.put(prefixes(group), None, True)
        self._on_rules_changed()

    def hold(
        self, a: str | Iterable[str], b: str | Iterable[str] = "", *, both: bool = True
    ) -> None:
        """Queue the traffic between two groups until ``release``."""
        self._set_rule(self._holds, a, b, True, both)

    def release(
        self, a: str | Iterable[str], b: str | Iterable[str] = "", *, both: bool = True
    ) -> None:
        """Undo ``hold``: deliver the queued messages in order and let traffic flow again."""
        self._set_rule(self._holds, a, b, False, both)

    def set_fault(
        self,
        source: str | Iterable[str],
        target: str | Iterable[str] = "",
        *,
        drop: float = 0.0,
        delay_s: float | tuple[float, float] = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
        corrupt: float = 0.0,
    ) -> None:
        """Make the links from ``source`` to ``target`` faulty, replacing any earlier fault.

        Calling it with no fault arguments makes the links healthy again.

        Args:
            source: Address prefixes of the senders.
            target: Address prefixes of the receivers; all by default.
            drop: Probability that an envelope is lost.
            delay_s: Delay in seconds, or (minimum, maximum).
            duplicate: Probability that an envelope is delivered twice.
            reorder: Probability that an envelope is delayed so that later ones can overtake it.
            corrupt: Probability that a bit is flipped, so that the envelope is discarded.
        """
        delay_range_s = delay_s if isinstance(delay_s, tuple) else (delay_s, delay_s)
        fault = LinkQuality(drop, delay_range_s, duplicate, reorder, corrupt)
        self._faults.put(prefixes(source), prefixes(target), fault)
        self._on_rules_changed()

    def set_policy(self, policy: Callable[[str, str], tuple[bool, LinkQuality]] | None) -> None:
        """Install a callback that decides which faults apply to each network link.

        Given a source and a target address, it returns whether the link is cut and the link's
        quality. It applies in addition to the other injected faults, and ``heal`` keeps it. Its
        results are cached per link.
        """
        self._policy = policy
        self._on_rules_changed()

    def heal(self) -> None:
        """Remove all injected faults. Messages that are queued or in flight are delivered."""
        self._cuts.clear()
        self._holds.clear()
        self._faults.clear()
        self._on_rules_changed()

    def statistics(self) -> NetworkStatistics:
        """Return a snapshot of the fault counters."""
        return attrs.evolve(self._counts)

    def is_cut(self, one: Address, other: Address) -> bool:
        """Check whether a partition separates two addresses, either way."""
        return not self._has_fast_path and (
            self._link(one, other).cut or self._link(other, one).cut
        )

    def is_dead(self, source: Address, target: Address) -> bool:
        """Check whether a link loses everything that is sent from ``source`` to ``target``."""
        if self._has_fast_path:
            return False
        link = self._link(source, target)
        return link.cut or 1 in (link.fault.drop, link.fault.corrupt)

    def transit_s(self, source: Address, target: Address) -> float | None:
        """Apply a link's faults to a packet that travels outside this network.

        Returns the seconds that they add, or None if it is lost. A held link loses it too.
        """
        if self._has_fast_path:
            return 0.0
        link = self._link(source, target)
        fault = link.fault
        draw = link.random.random
        if link.cut or link.held:
            self._count(source, target, "cut")
        elif fault.drop and draw() < fault.drop:
            self._count(source, target, "dropped")
        elif fault.corrupt and draw() < fault.corrupt:
            self._count(source, target, "corrupted")
        else:
            delay_s = link.random.uniform(*fault.delay_s) if fault.delay_s[1] else 0.0
            if fault.reorder and draw() < fault.reorder:
                delay_s += link.random.uniform(0, fault.reorder_s)
                self._count(source, target, "reordered")
            if delay_s:
                self._count(source, target, "delayed")
            return delay_s
        return None

    def duplicates(self, source: Address, target: Address) -> bool:
        """Decide whether a link duplicates a packet that travels outside this network."""
        if self._has_fast_path:
            return False
        link = self._link(source, target)
        if not link.fault.duplicate or link.random.random() >= link.fault.duplicate:
            return False
        self._count(source, target, "duplicated")
        return True

    def is_reliable(self, addresses: Sequence[Address]) -> bool:
        """Check that messages among these addresses are delivered immediately and exactly once."""
        if not vars(type(self)).get("faults_are_rules"):
            return False
        if self._has_fast_path:
            return True
        links = [self._link(*endpoints) for endpoints in permutations(addresses, 2)]
        now_s = max(
            (self._ports[address][1].now() for address in addresses if address in self._ports),
            default=0,
        )
        return not any(
            link.cut or link.held or link.fault != HEALTHY or link.last_arrival_s > now_s
            for link in links
        )

    # Internals.

    def _set_rule(
        self,
        rules: Rules[bool],
        a: str | Iterable[str],
        b: str | Iterable[str],
        value: bool,
        both: bool,
    ) -> None:
        """Turn a cut or a hold on or off from ``a`` to ``b``, and also back if ``both`` is set."""
        left, right = prefixes(a), prefixes(b)
        rules.put(left, right, value)
        if both:
            rules.put(right, left, value)
        self._on_rules_changed()

    def _on_rules_changed(self) -> None:
        """Bring the known links up to date with the rules."""
        has_rules = bool(self._policy or len(self._cuts) or len(self._holds) or len(self._faults))
        self.lossy = self.lossy or has_rules
        faster_links = []
        for endpoints, link in list(self._links.items()):
            old_max_delay_s = link.fault.delay_s[1]
            self._apply_rules(endpoints, link)
            if link.in_flight and link.fault.delay_s[1] < old_max_delay_s:
                faster_links.append(link)
        for link in faster_links:
            self._expedite(link)
        for link in list(self._links.values()):
            while link.arrived and not link.held:
                self._finish_transmission(link, link.arrived.popleft())
            while link.queue and not link.held:
                self._transmit(link, link.queue.popleft())
        self._update_fast_path()
        for callback in list(self.on_change):
            callback()

    def _expedite(self, link: _Link) -> None:
        """Cap the delay of what is in flight: later envelopes would have to wait behind it."""
        delay_s = link.fault.delay_s[1]
        for envelope_id in sorted(
            link.in_flight, key=lambda envelope_id: link.in_flight[envelope_id][0]
        ):
            due_s, timer, envelope = link.in_flight[envelope_id]
            latest_s = timer.timers.now() + max(delay_s, _DRAIN_S)
            if due_s > latest_s:
                timer.cancel()
                arrive = partial(self._arrive_late, link, envelope_id)
                timer = timer.timers.after(max(delay_s, _DRAIN_S), arrive)
                link.in_flight[envelope_id] = (latest_s, timer, envelope)
                link.last_arrival_s = latest_s

    def _count(self, source: Address, target: Address, effect: str) -> None:
        setattr(self._counts, effect, getattr(self._counts, effect) + 1)
        self.on_effect(source, target, effect)

    def _update_fast_path(self) -> None:
        has_rules = self._policy or len(self._cuts) or len(self._holds) or len(self._faults)
        self._has_fast_path = not has_rules and not self._in_flight_count

    def _apply_rules(self, endpoints: tuple[Address, Address], link: _Link) -> None:
        """Recompute a link's cached fault state from the rules and the policy."""
        link.cut = self._cuts.verdict(*endpoints)
        link.held = self._holds.verdict(*endpoints)
        link.fault = self._faults.verdict(*endpoints)
        if self._policy is not None:
            cut, fault = self._policy(*endpoints)
            link.cut, link.held = link.cut or cut or fault.cut, link.held or fault.held
            link.fault = link.fault.combined(fault)
        link.is_healthy = not (link.cut or link.held) and link.fault == HEALTHY

    def _link(self, source: Address, target: Address) -> _Link:
        endpoints = (source, target)
        link = self._links.get(endpoints)
        if link is None:
            link = _Link(random.Random(f"{self.seed}/{source}/{target}"))
            self._apply_rules(endpoints, link)
            self._links[endpoints] = link
        return link

    def _route(self, envelope: Envelope) -> None:
        """Send on the slow path: deliver at once, apply the link's faults, or queue if held."""
        link = self._link(envelope.source, envelope.target)
        if link.is_healthy and not link.in_flight and envelope.target in self._ports:
            self._arrive(envelope)
            return
        if not link.held or link.cut:
            self._transmit(link, envelope)
            return
        self._counts.held += 1
        link.queue.append(envelope)
        if len(link.queue) > HELD_MAX:
            link.queue.popleft()
            self._counts.overflowed += 1

    def _transmit(self, link: _Link, envelope: Envelope) -> None:
        """Send an envelope over a link that is not held, applying the link's faults."""
        fault = link.fault
        draw = link.random.random
        if link.cut:
            self._count(envelope.source, envelope.target, "cut")
        elif fault.drop and draw() < fault.drop:
            self._count(envelope.source, envelope.target, "dropped")
        elif (
            fault.corrupt
            and draw() < fault.corrupt
            and self._corruption_is_detected(link, envelope)
        ):
            self._count(envelope.source, envelope.target, "corrupted")
        else:
            self._schedule(link, envelope)
            if fault.duplicate and draw() < fault.duplicate:
                self._count(envelope.source, envelope.target, "duplicated")
                self._schedule(link, envelope)

    def _schedule(self, link: _Link, envelope: Envelope) -> None:
        """Let an envelope arrive now or later, after those before it unless it is reordered."""
        port = self._ports.get(envelope.source) or self._ports.get(envelope.target)
        if port is None:
            self._counts.unreachable += 1
            return
        _, timers = port
        fault = link.fault
        delay_s = 0.0
        now_s = timers.now()
        if fault.delay_s[1]:
            delay_s = link.random.uniform(*fault.delay_s)
        if fault.reorder and link.random.random() < fault.reorder:
            delay_s += link.random.uniform(0, fault.reorder_s)
            self._count(envelope.source, envelope.target, "reordered")
        else:
            delay_s = max(delay_s, link.last_arrival_s - now_s)
            link.last_arrival_s = now_s + delay_s
        if delay_s <= 0:
            self._arrive(envelope)
            return
        self._count(envelope.source, envelope.target, "delayed")
        self._in_flight_count += 1
        self._has_fast_path = False
        envelope_id = next(self._envelope_ids)
        timer = timers.after(delay_s, partial(self._arrive_late, link, envelope_id))
        link.in_flight[envelope_id] = now_s + delay_s, timer, envelope

    def _arrive_late(self, link: _Link, envelope_id: int) -> None:
        """End the delay of an envelope in flight."""
        self._in_flight_count -= 1
        _, _, envelope = link.in_flight.pop(envelope_id)
        self._finish_transmission(link, envelope)
        self._update_fast_path()

    def _finish_transmission(self, link: _Link, envelope: Envelope) -> None:
        """Deliver a delayed envelope, unless its link has since been cut (drop) or held (keep)."""
        if link.cut:
            self._count(envelope.source, envelope.target, "cut")
        elif link.held:
            link.arrived.append(envelope)
        else:
            self._arrive(envelope)

    def _arrive(self, envelope: Envelope) -> None:
        """Hand an envelope to its target, or bounce it if no actor has that address."""
        port = self._ports.get(envelope.target)
        if port is not None:
            port[0](envelope)
            return
        self._counts.unreachable += 1
        bounce = undeliverable(envelope)
        if bounce is not None:
            self.send(bounce)

    def _corruption_is_detected(self, link: _Link, envelope: Envelope) -> bool:
        """Flip one bit of the serialized frame and return whether the checksum detects it."""
        data = bytearray(envelope.frame.to_bytes())
        bit = link.random.randrange(len(data) * 8)
        data[bit // 8] ^= 1 << (bit % 8)
        try:
            Frame.from_bytes(bytes(data))
        except MalformedMessage:
            return True
        return False
