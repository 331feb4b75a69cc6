"""Tracks which topology domain (such as a zone) each node is in, and counts pods per domain.

``TopologyDomains`` maps nodes to domains, and any number of pod counters (``DomainCounter``) share
it. Both are updated incrementally, so no query scans all nodes or all pods. Nodes are identified by
their slot, which is their index in the scheduler cache.
"""

from collections.abc import Iterator

from kube_actors._base.frozen import frozen
from kube_actors.api import Toleration, repelled
from kube_actors.api.selectors import allows
from kube_actors.scheduler.cache.node import NodeInfo
from kube_actors.scheduler.pods.requirements import NodeRequirements


@frozen(cache_hash=True)
class TopologySpec:
    """Defines how nodes are grouped into topology domains, and which nodes take part.

    Nodes with the same value for the label ``key`` form one domain. A node takes part only if:

    - it also has every label that is listed in ``other_keys``,
    - it matches the node selector and node affinity in ``requirements`` (unless that is None), and
    - the tolerations in ``tolerated`` cover its taints (unless that is None).
    """

    key: str
    other_keys: tuple[str, ...] = ()
    requirements: NodeRequirements | None = None
    tolerated: tuple[Toleration, ...] | None = None

    def domain_of(self, node: NodeInfo) -> str | None:
        """Return the node's domain, or None if the node is not eligible."""
        labels = node.labels
        if self.key not in labels or any(key not in labels for key in self.other_keys):
            return None
        requirements = self.requirements
        if requirements and not allows(
            requirements.node_selector, requirements.required_terms, labels, node.name
        ):
            return None
        if self.tolerated is not None and repelled(self.tolerated, node.taints):
            return None
        return labels[self.key]


class TopologyDomains:
    """Records which topology domain (such as a zone) each node is in, for one topology key.

    Nodes are identified by their index in the cache (slot), and domains by a number. ``domains``
    gives the domain of each slot, 0 for none. ``members`` gives the slots in each domain, and
    ``len`` counts the domains. Numbers are reused, so that lists indexed by domain stay short.
    """

    def __init__(self, spec: TopologySpec) -> None:
        self.spec = spec
        self.domains: list[int] = []
        self.members: list[dict[int, None]] = [{}]
        self.counters: dict[DomainCounter, None] = {}
        self._numbers: dict[str, int] = {}
        self._names: list[str | None] = [None]
        self._free: list[int] = []

    def __len__(self) -> int:
        return len(self._numbers)

    def has(self, slot: int, domain: str | None) -> bool:
        """Check whether the node at index ``slot`` is recorded in ``domain`` (None: in none)."""
        return slot < len(self.domains) and self._names[self.domains[slot]] == domain

    def place(self, slot: int, domain: str | None) -> None:
        """Move the node at index ``slot`` into a domain, or out of all if ``domain`` is None.

        The node's pods must be left out of the pod counts while it moves.
        """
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
            for counter in self.counters:
                counter.open(number)
        self.members[number][slot] = None
        return number

    def _leave(self, slot: int, number: int) -> None:
        del self.members[number][slot]
        if not self.members[number]:
            name, self._names[number] = self._names[number], None
            assert name is not None
            del self._numbers[name]
            self._free.append(number)
            for counter in self.counters:
                counter.close(number)


class DomainCounter:
    """Counts pods in each topology domain, for one affinity or spread rule.

    ``counts`` is indexed by the domain's number, and ``pods`` is the total.
    """

    __slots__ = ("_domains_by_count", "counts", "pods", "topology")

    def __init__(self, topology: TopologyDomains) -> None:
        self.topology = topology
        self.counts = [0] * len(topology.members)
        self.pods = 0
        # Domains indexed by pod count, so that finding the minimum needs no scan.
        empty = [number for number, members in enumerate(topology.members) if members]
        self._domains_by_count: dict[int, dict[int, None]] = {0: dict.fromkeys(empty)}
        topology.counters[self] = None

    @property
    def least(self) -> int:
        """The smallest pod count of any domain; 0 without domains."""
        return min(
            (level for level, domains in self._domains_by_count.items() if domains), default=0
        )

    def below(self, most: int) -> Iterator[int]:
        """Yield the index of every node whose domain has no more than ``most`` pods.

        The nodes of the emptiest domains come first.
        """
        for level in sorted(self._domains_by_count):
            if level <= most:
                for number in self._domains_by_count[level]:
                    yield from self.topology.members[number]

    def open(self, number: int) -> None:
        """Start counting pods for a new topology domain, identified by ``number``."""
        if number == len(self.counts):
            self.counts.append(0)
        self._domains_by_count.setdefault(0, {})[number] = None

    def close(self, number: int) -> None:
        """Stop counting pods for a topology domain that has become empty."""
        del self._domains_by_count[0][number]

    def add(self, slot: int, change: int) -> None:
        """Add ``change`` to the pod count of the topology domain of the node at index ``slot``."""
        domain = self.topology.domains[slot]
        if not domain:
            return
        before = self.counts[domain]
        self.counts[domain] = after = before + change
        self.pods += change
        levels = self._domains_by_count
        if after not in levels:
            levels[after] = {}
        levels[after][domain] = None
        del levels[before][domain]
        if not levels[before]:
            del levels[before]
