"""Checks the isolation of transactions that append to lists and read them, by Elle's method.

Elements are unique, so a read reveals the order of all appends to its key so far. That order gives
the dependencies between transactions, and each isolation level forbids some classes of cycle.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import chain, pairwise
from typing import Any, Final, NamedTuple

from kube_actors.checkers.consistency.calls import Anomaly, Call, brief, by_key, hashable, malformed
from kube_actors.checkers.consistency.cycles import Edge, worst_cycle
from kube_actors.checkers.consistency.drawing import draw_cycle
from kube_actors.checkers.linearizability import HistoryError

_FORBIDDEN: Final = {
    "read-uncommitted": ("validity", "uniqueness", "internal", "G0"),
    "read-committed": ("G1a", "G1b", "incompatible-order", "G1c"),
    "snapshot-isolation": ("G-single", "non-repeatable-read", "lost-update", "G-nonadjacent"),
    "serializable": ("G2",),
    "strict-serializable": (),
}
"""The anomalies that each level forbids beyond the ones before it, the worst first."""
LEVELS: Final = tuple(_FORBIDDEN)


class _Read(NamedTuple):
    reader: int
    elements: tuple[Any, ...]
    own_appends: tuple[Any, ...]
    """The elements that the reader had appended to the key before."""


def check_list_append(history: Sequence[Call], level: str = LEVELS[-1]) -> Anomaly | None:
    """Return the worst anomaly that an isolation level forbids.

    Most levels allow any read to be stale. But a final read must have each acknowledged append.
    """
    by_key(history, "txn")  # Rejects calls of any other function.
    key_histories = _key_histories(history)
    anomalies: dict[str, Anomaly] = {}
    for anomaly in chain.from_iterable(key_history.anomalies() for key_history in key_histories):
        anomalies.setdefault(anomaly.name, anomaly)
    committed = {index for index, call in enumerate(history) if call.outcome == "ok"}
    if level != "read-uncommitted":  # An unanswered transaction has committed if it was read.
        visible = {
            key_history.writers.get(element)
            for key_history in key_histories
            for element in key_history.order
        }
        committed |= {
            index for index in visible if index is not None and history[index].outcome == "info"
        }
    edges = [
        edge
        for key_history in key_histories
        for edge in key_history.dependencies(committed)
        if edge.source != edge.target
    ]
    if level == "strict-serializable":
        real_time_cycle = worst_cycle([*edges, *_real_time_edges(history, committed)])
        # If there is no cycle with the real-time edges, there is none without them.
        cycle = worst_cycle(edges) if real_time_cycle else None
    else:
        real_time_cycle = None
        cycle = worst_cycle(edges)
    if cycle:
        name, cycle_edges = cycle
        anomalies[name] = draw_cycle(name, history, cycle_edges)
    for implied_level in LEVELS[: LEVELS.index(level) + 1]:
        for name in _FORBIDDEN[implied_level]:
            if name in anomalies:
                return anomalies[name]
    if "lost-append" in anomalies:
        return anomalies["lost-append"]
    if real_time_cycle and not cycle:
        name, cycle_edges = real_time_cycle
        return draw_cycle(f"{name}-realtime", history, cycle_edges)
    return None


def _parse_steps(call: Call, value: Any) -> list[tuple[str, Any, Any]]:
    """Parse a transaction's request or result into (function, key, value) steps.

    A read without a result gets an empty tuple. Raises HistoryError for a malformed step.
    """
    if not isinstance(value, tuple):
        raise malformed(call, value, "a list of [append key element] and [r key list]")
    steps = []
    for step in hashable(value):
        match step:
            case ("append", key, element):
                steps.append(("append", key, element))
            case ("r", key) | ("r", key, None):
                steps.append(("r", key, ()))
            case ("r", key, tuple(elements)):
                steps.append(("r", key, elements))
            case _:
                raise malformed(call, step, "[append key element] or [r key list]")
    return steps


def _without_read_results(steps: list[tuple[str, Any, Any]]) -> list[tuple[Any, ...]]:
    return [step[:2] if step[0] == "r" else step for step in steps]


def _key_histories(history: Sequence[Call]) -> list["_KeyHistory"]:
    """Group by key the appends of all transactions and the reads of the successful ones.

    Raises HistoryError if a result does not have the steps of its request.
    """
    key_histories: dict[Hashable, _KeyHistory] = {}
    for index, call in enumerate(history):
        steps = request_steps = _parse_steps(call, call.value)
        if call.outcome == "ok":
            steps = _parse_steps(call, call.result)
            if _without_read_results(steps) != _without_read_results(request_steps):
                raise malformed(call, call.result, f"the steps of its request, {brief(call.value)}")
        for function, key, value in steps:
            if key not in key_histories:
                key_histories[key] = _KeyHistory(history, key)
            if function == "append":
                key_histories[key].add_append(index, value)
            elif call.outcome == "ok":
                key_histories[key].add_read(index, value)
    return list(key_histories.values())


class _KeyHistory:
    """The appends and reads of one key. A transaction is its index in the history."""

    def __init__(self, history: Sequence[Call], key: Hashable) -> None:
        self._history = history
        self._key = key
        self._appends: dict[int, tuple[Any, ...]] = {}
        self._reads: list[_Read] = []
        self._longest = _Read(0, (), ())
        self.writers: dict[Any, int] = {}

    @property
    def order(self) -> tuple[Any, ...]:
        return self._longest.elements

    def add_append(self, writer: int, element: Any) -> None:
        if element in self.writers and self._history[self.writers[element]].outcome != "fail":
            problem = f"{brief(element)} is appended to key {brief(self._key)} a second time"
            raise HistoryError(self._history[writer].where, f"{problem}; elements must be unique")
        self.writers[element] = writer
        self._appends[writer] = (*self._appends.get(writer, ()), element)

    def add_read(self, reader: int, elements: tuple[Any, ...]) -> None:
        read = _Read(reader, elements, self._appends.get(reader, ()))
        self._reads.append(read)
        if len(elements) > len(self.order):
            self._longest = read

    def anomalies(self) -> Iterator[Anomaly]:
        """Yield each anomaly that needs no graph."""
        yield from self._bad_elements(self._longest)
        snapshots: dict[int, _Read] = {}
        updaters: dict[tuple[Any, ...], _Read] = {}
        for read in self._reads:
            reader, elements, own_appends = read
            if not self._is_prefix(read):
                yield from self._bad_elements(read)
                yield self._divergence(read)
            if self._history[reader].final:
                yield from self._lost_appends(read)
            all_appends = self._appends.get(reader, ())
            visible_appends = tuple(element for element in all_appends if element in elements)
            if visible_appends != own_appends:
                detail = f"when it had itself appended {brief(own_appends)}"
                yield self._anomaly("internal", read, detail)
            writer = self.writers.get(elements[-1], reader) if elements else reader
            if writer != reader and self._appends[writer][-1] != elements[-1]:
                detail = f"an intermediate state of {self._txn_name(writer)}"
                yield self._anomaly("G1b", read, detail, writer)
            first = snapshots.setdefault(reader, read)
            if elements != first.elements + own_appends[len(first.own_appends) :]:
                yield self._anomaly("non-repeatable-read", first, f"and then {brief(elements)}")
            if not own_appends and reader in self._appends:
                other = updaters.setdefault(elements, read)
                if other.reader != reader:
                    detail = f"so did {self._txn_name(reader)}, and both appended"
                    yield self._anomaly("lost-update", other, detail, reader)

    def dependencies(self, committed: set[int]) -> Iterator[Edge]:
        """Yield the edges between committed transactions, unless the reads contradict."""
        if not all(map(self._is_prefix, self._reads)):
            return
        key = self._key
        order = self.order
        seen = set(self.order)
        writers = {
            element: writer for element, writer in self.writers.items() if writer in committed
        }
        installed = [element for element in order if element in writers]
        # An append that no read shows comes after all that some read shows.
        unseen = [element for element in writers if element not in seen]
        trailing_pairs = [(earlier, later) for earlier in installed[-1:] for later in unseen]
        for earlier, later in chain(pairwise(installed), trailing_pairs):
            yield Edge(writers[earlier], writers[later], "ww", (key, earlier, later))
        for reader, elements, _ in self._reads:
            if elements and elements[-1] in writers:
                yield Edge(writers[elements[-1]], reader, "wr", (key, elements[-1], None))
            next_element = order[len(elements) : len(elements) + 1]
            for later in next_element or unseen:
                if later in writers:
                    yield Edge(reader, writers[later], "rw", (key, None, later))

    def _bad_elements(self, read: _Read) -> Iterator[Anomaly]:
        """Yield an anomaly for each element that a read should not contain.

        Such an element was never appended, is repeated, comes from an aborted transaction, or is
        not preceded by its own transaction's earlier appends.
        """
        seen: set[Any] = set()
        for element in read.elements:
            writer = self.writers.get(element)
            if writer is None:
                yield self._anomaly("validity", read, f"but nobody appended {brief(element)}")
            elif element in seen:
                yield self._anomaly("uniqueness", read, f"which has {brief(element)} twice")
            elif self._history[writer].outcome == "fail":
                culprit = f"{brief(element)} is from {self._txn_name(writer)}"
                yield self._anomaly("G1a", read, f"but {culprit}, which aborted", writer)
            else:
                appended = self._appends[writer]
                predecessors = appended[: appended.index(element)]
                if not seen.issuperset(predecessors):
                    culprit = f"{self._txn_name(writer)} appended {brief(appended)}"
                    yield self._anomaly("internal", read, f"but {culprit}", writer)
            seen.add(element)

    def _lost_appends(self, read: _Read) -> Iterator[Anomaly]:
        began = self._history[read.reader].invoked
        for element, writer in self.writers.items():
            call = self._history[writer]
            if call.outcome == "ok" and call.returned < began and element not in read.elements:
                detail = f"without the {brief(element)} that {self._txn_name(writer)} had committed"
                yield self._anomaly("lost-append", read, f"at the end, {detail}", writer)

    def _is_prefix(self, read: _Read) -> bool:
        return read.elements == self.order[: len(read.elements)]

    def _divergence(self, read: _Read) -> Anomaly:
        """Describe the first element at which a read differs from the longest read of the key."""
        index = next(
            index for index, element in enumerate(read.elements) if element != self.order[index]
        )
        text = (
            f"element {index + 1} of key {brief(self._key)} is {brief(read.elements[index])} for "
            f"{self._txn_name(read.reader)}, but {brief(self.order[index])} for "
            f"{self._txn_name(self._longest.reader)}"
        )
        return Anomaly("incompatible-order", text, self._calls(read.reader, self._longest.reader))

    def _txn_name(self, index: int) -> str:
        return f"txn ({self._history[index].where})"

    def _anomaly(self, name: str, read: _Read, detail: str, *others: int) -> Anomaly:
        """Describe a wrong read; ``others`` are the further transactions that ``detail`` names."""
        text = (
            f"{self._txn_name(read.reader)} read {brief(read.elements)} from key {brief(self._key)}"
        )
        return Anomaly(name, f"{text}, {detail}", self._calls(read.reader, *others))

    def _calls(self, *indexes: int) -> tuple[Call, ...]:
        return tuple(self._history[index] for index in sorted(set(indexes)))


def _real_time_edges(history: Sequence[Call], committed: set[int]) -> Iterator[Edge]:
    """Yield the transitive reduction of "ended before the other began"."""
    txns_by_position: dict[float, int] = {history[index].invoked: index for index in committed}
    txns_by_position |= {
        history[index].returned: index for index in committed if history[index].outcome == "ok"
    }
    frontier: list[int] = []
    for position, index in sorted(txns_by_position.items()):
        invoked = history[index].invoked
        if position == invoked:
            yield from (Edge(earlier, index, "rt") for earlier in frontier)
        else:
            frontier = [*(other for other in frontier if history[other].returned > invoked), index]
