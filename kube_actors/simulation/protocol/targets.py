"""The nodes and links that a fault's selectors match. Pure."""

from collections.abc import Sequence
from functools import lru_cache
from itertools import permutations
from random import Random
from types import SimpleNamespace

from kube_actors import faults
from kube_actors.simulation.protocol.states import ActiveFault, Link

_Names = tuple[str, ...]


class Targets:
    """The names of a group's nodes: ``KIND/N`` for each of ``kinds``, the usual one first.

    Only its name or ``leader`` matches one of the ``spares``. ``regions`` has each node's label.
    """

    def __init__(
        self, kinds: _Names, ids: Sequence[int], spares: Sequence[int] = (), regions: _Names = ()
    ) -> None:
        self.kind, self._spares, self._regions = kinds[0], spares, regions
        self._nodes = (*ids, *spares)
        self._ids = {f"{kind}/{node}": node for kind in kinds for node in self._nodes}

    def select(self, text: str, leader: int, random: Random) -> list[int]:
        """Match selectors; if ``leader`` is 0, no node has a role. Raises UnknownTarget."""
        if text == "leader" and leader:
            return [leader]
        names = text.split(",")
        if not all(map(self._ids.__contains__, names)):
            names, draws = [], dict[int, int]()
            for selector in faults.parse_selectors(text):
                takes_spares = selector.is_name or selector.role == "leader"
                candidates = [
                    self._target(name, node, leader)
                    for name, node in self._ids.items()
                    if takes_spares or node not in self._spares
                ]
                names += faults.select(selector.text, candidates, random, draws)
        return sorted({self._ids[name] for name in names})

    def _target(self, name: str, node: int, leader: int) -> faults.Target:
        labels = {"region": self._regions[node - 1]} if self._regions else {}
        role = "leader" if node == leader else "follower"
        return faults.Target(name, labels, role if leader else "")

    def resolve(self, entry: faults.Entry, leader: int, random: Random) -> ActiveFault:
        """Find the nodes and links of a fault. Raises UnknownTarget."""
        fault, effect = entry.fault, entry.fault.effect()
        if not isinstance(fault, faults.TargetedFault):
            every_link = [*permutations(self._nodes, 2)] if effect.link else []
            return ActiveFault(entry, fault, effect, [], every_link)
        texts = getattr(fault, "peers", ())
        peers = tuple(str(node) for text in texts for node in self.select(text, leader, random))
        groups = [self.select(text, leader, random) for text in fault.targets]
        nodes = list(dict.fromkeys(node for group in groups for node in group))
        links: Sequence[Link] = ()
        if isinstance(fault, faults.Partition | faults.LinkFault):
            links = _links(fault, tuple((*map(str, g),) for g in groups), peers, self._nodes)
        return ActiveFault(entry, fault, effect, nodes, links)


@lru_cache(maxsize=4096)
def _links(
    fault: faults.Fault, groups: tuple[_Names, ...], peers: _Names, nodes: tuple[int, ...]
) -> tuple[Link, ...]:
    resolved = SimpleNamespace(fault=fault, groups=groups, peers=peers)
    ends = {node: faults.LinkEnd(frozenset([str(node)]), False, True) for node in nodes}
    pairs = permutations(nodes, 2)
    return tuple((a, b) for a, b in pairs if faults.covers(resolved, ends[a], ends[b]))
