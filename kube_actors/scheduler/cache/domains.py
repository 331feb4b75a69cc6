"""Topology domains (zones, hosts) of a topology key, and pod counts per domain.

A ``Region`` maps each eligible node to its domain; any number of ``Tally`` objects share it. Both
are updated incrementally, so no query scans all nodes or all pods.
"""

from collections.abc import Iterator

import attrs

from kube_actors.api import Toleration, repelled
from kube_actors.api.selectors import allows
from kube_actors.scheduler.cache.node import NodeInfo
from kube_actors.scheduler.pods import NodeRequirements


@attrs.frozen(cache_hash=True)
class Span:
    """A topology ``key`` and the nodes eligible for it, which must have all labels in ``beside``.

    Nodes that the node affinity of ``needs`` excludes are ineligible, as are those with taints that
    are not ``tolerated``. None disables the respective check.
    """

    key: str
    beside: tuple[str, ...] = ()
    needs: NodeRequirements | None = None
    tolerated: tuple[Toleration, ...] | None = None

    def domain_of(self, node: NodeInfo) -> str | None:
        """Return the node's domain, or None if the node is not eligible."""
        labels = node.labels
        if any(key not in labels for key in self.beside):
            return None
        needs = self.needs
        if needs and not allows(needs.node_selector, needs.required_terms, labels, node.name):
            return None
        if self.tolerated is not None and repelled(self.tolerated, node.taints):
            return None
        return labels.get(self.key)


class Region:
    """Mapping of nodes to the topology domains of one ``Span``; ``len`` counts the domains.

    ``domains`` has each slot's domain number, 0 for none; ``members`` has the slots of each domain.
    Numbers are reused, so that lists indexed by domain stay short.
    """

    def __init__(self, span: Span) -> None:
        self.span = span
        self.domains: list[int] = []
        self.members: list[dict[int, None]] = [{}]
        self.tallies: dict[Tally, None] = {}
        self._numbers: dict[str, int] = {}
        self._names: list[str | None] = [None]
        self._free: list[int] = []

    def __len__(self) -> int:
        return len(self._numbers)

    def has(self, slot: int, domain: str | None) -> bool:
        """Check whether a slot is recorded as in ``domain`` (None: in no domain)."""
        return slot < len(self.domains) and self._names[self.domains[slot]] == domain

    def place(self, slot: int, domain: str | None) -> None:
        """Move a node into a domain (None: out of all); none of its pods may be counted yet."""
        while len(self.domains) <= slot:
            self.domains.append(0)
        before = self.domains[slot]
        self.domains[slot] = 0 if domain is None else self._enter(slot, domain)
        if before and before != self.domains[slot]:
            self._leave(slot, before)

    def _enter(self, slot: int, domain: str) -> int:
        number = self._numbers.get(domain)
        if number is None:
            if self._free:
                number = self._free.pop()
                self._names[number] = domain
            else:
                number = len(self.members)
                self.members.append({})
                self._names.append(domain)
            self._numbers[domain] = number
            for tally in self.tallies:
                tally.open(number)
        self.members[number][slot] = None
        return number

    def _leave(self, slot: int, number: int) -> None:
        del self.members[number][slot]
        if not self.members[number]:
            name, self._names[number] = self._names[number], None
            assert name is not None
            del self._numbers[name]
            self._free.append(number)
            for tally in self.tallies:
                tally.close(number)


class Tally:
    """Pod counts per topology domain: ``counts`` by domain number, ``pods`` in total."""

    __slots__ = ("_levels", "counts", "pods", "region")

    def __init__(self, region: Region) -> None:
        self.region = region
        self.counts = [0] * len(region.members)
        self.pods = 0
        # Domains indexed by pod count, so that finding the minimum needs no scan.
        empty = [number for number, members in enumerate(region.members) if members]
        self._levels: dict[int, dict[int, None]] = {0: dict.fromkeys(empty)}
        region.tallies[self] = None

    @property
    def least(self) -> int:
        """The smallest pod count of any domain; 0 without domains."""
        return min((level for level, domains in self._levels.items() if domains), default=0)

    def below(self, most: int) -> Iterator[int]:
        """Yield the slots of domains with at most ``most`` pods, emptiest domain first."""
        for level in sorted(self._levels):
            if level <= most:
                for number in self._levels[level]:
                    yield from self.region.members[number]

    def open(self, number: int) -> None:
        """Add a new, empty domain."""
        if number == len(self.counts):
            self.counts.append(0)
        self._levels.setdefault(0, {})[number] = None

    def close(self, number: int) -> None:
        """Remove an empty domain."""
        del self._levels[0][number]

    def add(self, slot: int, change: int) -> None:
        """Add ``change`` to the pod count of a node's domain."""
        domain = self.region.domains[slot]
        if not domain:
            return
        before = self.counts[domain]
        self.counts[domain] = after = before + change
        self.pods += change
        levels = self._levels
        if after not in levels:
            levels[after] = {}
        levels[after][domain] = None
        del levels[before][domain]
        if not levels[before]:
            del levels[before]
