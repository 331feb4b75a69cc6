"""Finds the shortest cycle of the worst of Adya's classes among dependent transactions."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

_VISITS_MAX: Final = 500_000
"""After visiting so many transactions, the search settles for the shortest cycle so far."""


class Edge(NamedTuple):
    """``source`` precedes ``target``. The ``kind`` is ww, wr, rw, or rt for real time."""

    source: int
    target: int
    kind: str
    evidence: Any = None


_Graph = dict[int, list[Edge]]


def worst_cycle(edges: Sequence[Edge]) -> tuple[str, list[Edge]] | None:
    """Return the class and the edges of a cycle that the weakest isolation level forbids."""
    if not (edges := _on_cycles(edges)):
        return None
    non_rw_edges = [edge for edge in edges if edge.kind != "rw"]
    if cycle := _any_cycle([edge for edge in non_rw_edges if edge.kind != "wr"]):
        return "G0", cycle
    if cycle := _any_cycle(non_rw_edges):
        return "G1c", cycle
    if nonadjacent := _nonadjacent_cycle(edges):
        single = _single_cycle(edges, non_rw_edges)
        return ("G-single", single) if single else ("G-nonadjacent", nonadjacent)
    return "G2", _any_cycle(edges)


def _graph(edges: Iterable[Edge]) -> _Graph:
    graph: _Graph = {}
    for edge in edges:
        graph.setdefault(edge.source, []).append(edge)
        graph.setdefault(edge.target, [])
    return graph


def _postorder(graph: _Graph, root: int, seen: set[int]) -> Iterator[int]:
    """Yield the unseen nodes reachable from ``root`` in depth-first postorder; update ``seen``."""
    stack = [] if root in seen else [(root, iter(graph[root]))]
    seen.add(root)
    while stack:
        for edge in stack[-1][1]:
            if edge.target not in seen:
                seen.add(edge.target)
                stack.append((edge.target, iter(graph[edge.target])))
                break
        else:
            yield stack.pop()[0]


def _topological(graph: _Graph) -> list[int]:
    seen: set[int] = set()
    postorder: list[int] = []
    for root in sorted(graph, reverse=True):
        postorder.extend(_postorder(graph, root, seen))
    return postorder[::-1]


def _on_cycles(edges: Sequence[Edge]) -> list[Edge]:
    """Keep the edges within strongly connected components, by Kosaraju's algorithm."""
    backward = _graph(Edge(edge.target, edge.source, edge.kind) for edge in edges)
    seen: set[int] = set()
    roots = _topological(_graph(edges))
    component = {node: root for root in roots for node in _postorder(backward, root, seen)}
    return [edge for edge in edges if component[edge.source] == component[edge.target]]


def _shortest_cycle(
    graph: _Graph,
    last_edges: Iterable[Edge],
    admits: Callable[[int, int], bool] = lambda node, goal: True,
) -> list[Edge]:
    """Return the shortest cycle that ends with one of ``last_edges``, or an empty list.

    Each breadth-first search stops at the length of the best cycle so far.
    """
    shortest: list[Edge] = []
    visits = 0
    for last_edge in last_edges:
        reached_by = {last_edge.target: last_edge}
        queue = deque([(last_edge.target, 2)])
        while queue and last_edge.source not in reached_by:
            node, length = queue.popleft()
            if shortest and length >= len(shortest):
                break
            for edge in graph[node]:
                if edge.target not in reached_by and admits(edge.target, last_edge.source):
                    reached_by[edge.target] = edge
                    queue.append((edge.target, length + 1))
        if last_edge.source in reached_by:
            cycle = [last_edge]
            while cycle[-1].source != last_edge.target:
                cycle.append(reached_by[cycle[-1].source])
            shortest = cycle[::-1]
        visits += len(reached_by)
        if shortest and (len(shortest) == 2 or visits > _VISITS_MAX):
            break
    return shortest


def _any_cycle(edges: Sequence[Edge]) -> list[Edge]:
    cyclic = _on_cycles(edges)
    return _shortest_cycle(_graph(cyclic), (edge for edge in cyclic if edge.source > edge.target))


def _single_cycle(edges: Sequence[Edge], non_rw_edges: list[Edge]) -> list[Edge]:
    """Find a cycle with exactly one rw edge. ``non_rw_edges`` must be acyclic."""
    graph = _graph(non_rw_edges)
    rank = {node: index for index, node in enumerate(_topological(graph))}
    rw_edges = (
        edge for edge in edges if edge.kind == "rw" and edge.source in rank and edge.target in rank
    )
    return _shortest_cycle(graph, rw_edges, lambda node, goal: rank[node] <= rank[goal])


def _nonadjacent_cycle(edges: Sequence[Edge]) -> list[Edge]:
    """Find a cycle without two rw edges in a row, which snapshot isolation forbids."""
    # Transaction n becomes the nodes 2n and 2n + 1. An rw edge leads from an even node to an odd
    # one, so it cannot follow another.
    doubled = []
    for edge in edges:
        source, target = 2 * edge.source, 2 * edge.target
        if edge.kind == "rw":
            doubled.append(Edge(source, target + 1, edge.kind, edge))
        else:
            doubled.append(Edge(source, target, edge.kind, edge))
            doubled.append(Edge(source + 1, target, edge.kind, edge))
    return [edge.evidence for edge in _any_cycle(doubled)]
