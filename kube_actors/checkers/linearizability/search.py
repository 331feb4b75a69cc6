"""Wing and Gong's linearizability search with Lowe's caching, over the operations on one key.

Completed operations are kept in a linked list of invocations and returns, and are unlinked when
they are linearized. Visited configurations are cached as (linearized operations, state). The
operations are stored as a prefix length and a small bit set, however long the history is.

Four rules prune the search beyond Lowe (Testing for linearizability, 2016):

- A read is linearized as soon as it fits, since delaying it never helps.
- An operation of unknown outcome is optional, and is tried only when the completed ones fail.
- Identical operations of unknown outcome are tried in order.
- A configuration is skipped if it was already reached with fewer operations of unknown outcome.
"""

from collections.abc import Hashable, Sequence
from typing import Any

from attrs import define

from kube_actors.checkers.linearizability.history import Operation
from kube_actors.checkers.linearizability.models import REFUSED, Model, exact

HOPELESS = -2
REJECTED = -1


@define
class Frame:
    """One choice point of the search: the option taken and those that remain."""

    state: int
    options: list[tuple[int, int]]
    tried_unknown: bool
    taken: int = 0


class Search:
    """A resumable search for a linearization of one key's operations.

    ``verdict`` is None until ``advance`` has decided. ``order`` is the longest partial
    linearization so far, as indices of operations; if the verdict is False, no longer one exists.
    ``state_after`` is the model's state after it.
    """

    def __init__(self, model: Model, operations: Sequence[Operation]) -> None:
        self.model = model
        self.operations = operations
        self.steps = 0
        self.verdict: bool | None = None
        self.order: list[int] = []
        self.state_after: Any = model.initial()
        self._states: list[Any] = []
        self._state_ids: dict[Any, int] = {}
        self._class_ids: dict[tuple[Any, ...], int] = {}
        self._transitions: dict[tuple[int, int], int] = {}
        self._class = [self._class_of(operation) for operation in operations]
        self._pure = [operation.known and self._is_pure(operation) for operation in operations]
        self._link()
        self._group_unknown()
        self._order_reads()
        self._seen: dict[tuple[int, int, int], int | list[int]] = {}
        # The linearized known operations: all ranks below the prefix length, then a bit per rank.
        self._prefix_length = 0
        self._linearized_bits = 0
        self._unknown_bits = 0
        self._linearized_count = 0
        self._best_count = -1
        self._saved_frames = 0  # The number of frames that ``order`` still matches.
        self._frames = [self._new_frame(self._intern(model.initial()))]

    # -- setting up ----------------------------------------------------------------------

    def _class_of(self, operation: Operation) -> int:
        """Return an ID that is equal for operations that the model cannot tell apart."""
        result = (type(operation.result), operation.result)
        known = (operation.known, operation.repeats)
        key = (operation.function, exact(operation.argument), result, known)
        return self._class_ids.setdefault(key, len(self._class_ids))

    def _is_pure(self, operation: Operation) -> bool:
        """True for reads, and for writes that are known to have failed."""
        return self.model.is_read(operation.function) or operation.result is False

    def _link(self) -> None:
        """Chain the known operations' invocations and returns by place in the history.

        Entry 0 is the head. ``_call_entry`` and ``_return_entry`` map an operation to its two
        entries. ``_operation_at`` maps an invocation back to its operation, and a return to -1.
        """
        known = [index for index, operation in enumerate(self.operations) if operation.known]
        self._known_count = len(known)
        positions: list[tuple[int, int, int]] = []
        for index in known:
            operation = self.operations[index]
            assert operation.returned is not None
            positions += [(operation.invoked, 0, index), (operation.returned, 1, index)]
        positions.sort()
        count = len(positions) + 1
        self._next = [*range(1, count), 0]
        self._previous = [count - 1, *range(count - 1)]
        self._operation_at = [-1] * count
        self._position = [0] * count
        self._rank_known = [-1] * len(self.operations)
        for rank, index in enumerate(known):
            self._rank_known[index] = rank
        self._call_entry = [0] * len(self.operations)
        self._return_entry = [0] * len(self.operations)
        for entry, (position, is_return, index) in enumerate(positions, start=1):
            self._position[entry] = position
            if is_return:
                self._return_entry[index] = entry
            else:
                self._call_entry[index] = entry
                self._operation_at[entry] = index

    def _group_unknown(self) -> None:
        """Gather the unknown operations that are alike, each group in order of invocation."""
        groups: dict[int, list[int]] = {}
        for index, operation in enumerate(self.operations):
            if not operation.known:
                groups.setdefault(self._class[index], []).append(index)
        self._groups = [
            members
            for members in groups.values()
            if self.model.observed(self.operations[members[0]], self.operations)
        ]
        self._used_per_group = [0] * len(self._groups)
        unknown = [index for members in self._groups for index in members]
        self._rank_unknown = {index: rank for rank, index in enumerate(unknown)}
        self._group_of = {
            index: group for group, members in enumerate(self._groups) for index in members
        }

    def _order_reads(self) -> None:
        """Sort the reads by return: if the first pending one is hopeless, the search backtracks."""
        reads = [
            (operation.returned, index)
            for index, operation in enumerate(self.operations)
            if operation.returned is not None and self.model.is_read(operation.function)
        ]
        self._reads = [index for _, index in sorted(reads)]
        self._read_rank = {index: rank for rank, index in enumerate(self._reads)}
        self._first_read = 0
        self._writes_commute = bool(self._reads) and (
            self.model.missing(self.model.initial(), self.operations[self._reads[0]]) is not None
        )

    def _intern(self, state: Hashable) -> int:
        state_id = self._state_ids.setdefault((type(state), state), len(self._states))
        if state_id == len(self._states):
            self._states.append(state)
        return state_id

    # -- searching -----------------------------------------------------------------------

    def advance(self, steps: int) -> bool | None:
        """Search for at most this many configurations; return the verdict or None."""
        frames = self._frames
        end = self.steps + steps
        while self.verdict is None and self.steps < end:
            self.steps += 1
            if self._linearized_count == self._known_count:
                self._keep_best(True)
                self.verdict = True
                break
            frame = frames[-1]
            next_state = self._linearize_next(frame)
            if next_state is not None:
                frames.append(self._new_frame(next_state))
                continue
            self._keep_best(False)
            frames.pop()
            self._saved_frames = min(self._saved_frames, len(frames) - 1)
            if not frames:
                self.verdict = False
                break
            self._unlift(frames[-1].taken)
        return self.verdict

    def _new_frame(self, state: int) -> Frame:
        """List what may come next: every known operation invoked before the first return."""
        operation_at = self._operation_at
        next_entry = self._next
        pure = self._pure
        options: list[tuple[int, int]] = []
        entry = next_entry[0]
        while (index := operation_at[entry]) >= 0:
            next_state = self._transition(state, index)
            if next_state == HOPELESS:
                return Frame(state, [], True)
            if next_state >= 0:
                if pure[index]:
                    return Frame(state, [(index, next_state)], True)
                options.append((index, next_state))
            entry = next_entry[entry]
        if self._next_read_is_hopeless(state):
            return Frame(state, [], True)
        options.reverse()
        return Frame(state, options, not self._groups)

    def _next_read_is_hopeless(self, state: int) -> bool:
        while self._first_read < len(self._reads):
            index = self._reads[self._first_read]
            rank = self._rank_known[index] - self._prefix_length
            if rank >= 0 and not self._linearized_bits >> rank & 1:
                return self._transition(state, index) == HOPELESS
            self._first_read += 1
        return False

    def _transition(self, state: int, index: int) -> int:
        """Return the ID of the state after an operation, or REJECTED or HOPELESS. Cached."""
        key = (state, self._class[index])
        next_state = self._transitions.get(key)
        if next_state is None:
            operation = self.operations[index]
            value = self.model.step(self._states[state], operation)
            if value is not REFUSED:
                next_state = self._intern(value)
            elif operation.known and self.model.hopeless(self._states[state], operation):
                next_state = HOPELESS
            else:
                next_state = REJECTED
            self._transitions[key] = next_state
        return next_state

    def _linearize_next(self, frame: Frame) -> int | None:
        """Linearize the next option that gives an unvisited configuration; return its state."""
        while True:
            while frame.options:
                index, next_state = frame.options.pop()
                self._lift(index)
                if self._is_new(next_state):
                    frame.taken = index
                    return next_state
                self._unlift(index)
            if frame.tried_unknown:
                return None
            frame.tried_unknown = True
            frame.options = self._unknown_options(frame.state)

    def _unknown_options(self, state: int) -> list[tuple[int, int]]:
        """List the indeterminate operations that can come next and change the state."""
        entry = self._next[0]
        reads = []
        while (index := self._operation_at[entry]) >= 0:
            if index in self._read_rank:
                reads.append(index)
            entry = self._next[entry]
        deadline = self._position[entry]
        options = []
        for group, members in enumerate(self._groups):
            used = self._used_per_group[group]
            if used < len(members) and self.operations[members[used]].invoked < deadline:
                next_state = self._transition(state, members[used])
                if next_state >= 0 and next_state != state:
                    options.append((members[used], next_state))
        options.reverse()
        return self._only_missing(state, reads, options)

    def _only_missing(
        self, state: int, reads: list[int], options: list[tuple[int, int]]
    ) -> list[tuple[int, int]]:
        """Where writes commute, keep for each read one of the writes it waits for."""
        if not options or not self._writes_commute:
            return options
        options_by_argument = {
            self.operations[index].argument: (index, next_state) for index, next_state in options
        }
        needed = {}
        for read in reads:
            missing = self.model.missing(self._states[state], self.operations[read])
            if missing and all(argument in options_by_argument for argument in missing):
                index, next_state = min(options_by_argument[argument] for argument in missing)
                needed[index] = (index, next_state)
        return list(needed.values())

    def _is_new(self, state: int) -> bool:
        """Record the current configuration; return False if a visited one subsumes it.

        One subsumes another if they differ only in the operations of unknown outcome that they have
        linearized, and its set of those is a subset of the other's. The sets are bit masks.
        """
        key = (self._prefix_length, self._linearized_bits, state)
        used = self._unknown_bits
        seen_masks = self._seen.get(key)
        if seen_masks is None:
            self._seen[key] = used
            return True
        if isinstance(seen_masks, int):
            if seen_masks & used == seen_masks:
                return False
            self._seen[key] = used if seen_masks & used == used else [seen_masks, used]
            return True
        if any(mask & used == mask for mask in seen_masks):
            return False
        self._seen[key] = [mask for mask in seen_masks if mask & used != used] + [used]
        return True

    def _lift(self, index: int) -> None:
        """Mark an operation as linearized, and unlink it (Lowe's ``lift``)."""
        if not self.operations[index].known:
            if not self.operations[index].repeats:
                self._used_per_group[self._group_of[index]] += 1
                self._unknown_bits |= 1 << self._rank_unknown[index]
            return
        next_entry = self._next
        previous_entry = self._previous
        for entry in (self._call_entry[index], self._return_entry[index]):
            next_entry[previous_entry[entry]] = next_entry[entry]
            previous_entry[next_entry[entry]] = previous_entry[entry]
        bits = self._linearized_bits | 1 << (self._rank_known[index] - self._prefix_length)
        if bits & 1:
            # Move the run of set bits at the low end into the prefix.
            trailing_ones = (~bits & (bits + 1)).bit_length() - 1
            self._prefix_length += trailing_ones
            bits >>= trailing_ones
        self._linearized_bits = bits
        self._linearized_count += 1

    def _unlift(self, index: int) -> None:
        """Undo ``_lift``."""
        if not self.operations[index].known:
            if not self.operations[index].repeats:
                self._used_per_group[self._group_of[index]] -= 1
                self._unknown_bits ^= 1 << self._rank_unknown[index]
            return
        self._first_read = min(self._first_read, self._read_rank.get(index, self._first_read))
        next_entry = self._next
        previous_entry = self._previous
        for entry in (self._return_entry[index], self._call_entry[index]):
            next_entry[previous_entry[entry]] = entry
            previous_entry[next_entry[entry]] = entry
        rank = self._rank_known[index] - self._prefix_length
        if rank < 0:
            # Shorten the prefix to end before this operation; the later ranks become set bits.
            self._prefix_length += rank
            self._linearized_bits = (self._linearized_bits << -rank) | ((1 << -rank) - 2)
        else:
            self._linearized_bits ^= 1 << rank
        self._linearized_count -= 1

    def _keep_best(self, finished: bool) -> None:
        """Save the current linearization in ``order`` if it is the longest so far."""
        if self._linearized_count > self._best_count or finished:
            self._best_count = self._linearized_count
            frames = self._frames
            self.order[self._saved_frames :] = [
                frame.taken for frame in frames[self._saved_frames : -1]
            ]
            self._saved_frames = len(frames) - 1
            self.state_after = self._states[frames[-1].state]
