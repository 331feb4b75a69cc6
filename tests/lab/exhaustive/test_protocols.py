"""The search of protocols: it agrees with brute force, completes Raft, and finds mutants."""

from collections.abc import Sequence
from itertools import count
from typing import Any

import pytest

from kube_actors.lab import Bounds, Effects, LabError, Node, Status, Stepper, explore, load_protocol
from kube_actors.lab.untimed import freeze

PLAIN_RAFT = {"pre_vote": False, "check_quorum": False}


class Letters(Node):
    """On its timer node 1 sends a and b to node 2, which stores and counts what arrives."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.received, self.restarted = "".join(records), bool(records)
        if self.id == 1:
            out.set_timer("send", 1)

    def on_timer(self, out: Effects, name: str) -> None:
        out.send(2, "a")
        out.send(2, "b")

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        self.received += message
        out.write(message)


def receives(word: str) -> Any:
    def holds(nodes: Sequence[Letters]) -> bool:
        return nodes[1].received == word

    holds.__name__ = word
    return holds


class Watched(Letters):
    sometimes = tuple(map(receives, ["ab", "ba", "b", "aab", "abab"]))


@pytest.mark.parametrize(
    ("bounds", "words"),
    [
        ({"timeouts": 0}, []),
        ({}, ["ab", "ba", "b"]),
        ({"ordered": True}, ["ab"]),
        ({"ordered": True, "losses": 1}, ["ab", "b"]),
        ({"ordered": True, "duplicates": 1}, ["ab", "aab"]),
        ({"ordered": True, "timeouts": 2}, ["ab"]),
        ({"ordered": True, "timeouts": 2, "crashes": 1}, ["ab", "abab"]),
    ],
)
def test_search_bounds_determine_which_message_delivery_orders_are_explored(
    bounds: dict[str, Any], words: list[str]
) -> None:
    result = explore(Watched, 2, bounds=Bounds(requests=0, **bounds))
    assert [word for word, example in result.examples.items() if example] == words
    for word in words:
        assert Stepper.replay(result.examples[word] or "").node(2).received == word


@pytest.mark.parametrize(("walks", "has_note"), [(1, True), (2, False)])
def test_explore_warns_of_untested_write_loss_only_if_no_walk_had_slow_disks(walks, has_note):
    caveats = explore("abd", walks=walks).caveats
    assert any("synced at once" in caveat for caveat in caveats) == has_note


def test_a_crash_loses_writes_only_if_slow_disks_are_enabled() -> None:
    bounds = Bounds(requests=0, crashes=1, ordered=True)
    assert explore(Watched, 2, bounds=bounds).examples["b"] is None
    assert explore(Watched, 2, bounds=bounds, slow_disks=True).examples["b"]


@pytest.mark.parametrize(("name", "options"), [("raft", PLAIN_RAFT), ("multi-paxos", {})])
def test_the_search_reaches_the_same_node_states_as_a_brute_force_enumeration(
    name: str, options: Any
) -> None:
    def key(nodes: Sequence[Any]) -> Any:
        return tuple(freeze(vars(node)) for node in nodes)

    expected = set()
    seen = set()
    stack = [(Stepper(name, 2, options), 1)]
    while stack:
        group, timeouts = stack.pop()
        nodes = key([group.node(1), group.node(2)])
        state = (nodes, timeouts, *sorted(map(str, group.messages)))
        if state in seen:
            continue
        seen.add(state)
        expected.add(nodes)
        for step in group.enabled():
            is_timeout = step.startswith("timeout")
            if step.startswith("deliver") or (timeouts and is_timeout):
                branch = group.branch()
                branch.step(step)
                stack.append((branch, timeouts - 1 if is_timeout else timeouts))
    reached = set()
    node_class = load_protocol(name).node
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(node_class, "sometimes", (lambda nodes: reached.add(key(nodes)),))
        assert explore(name, 2, options, bounds=Bounds(requests=0)).complete
    assert len(expected) > 10
    assert reached == expected


def test_symmetry_reduces_rafts_state_space_about_sixfold() -> None:
    bounds = Bounds(requests=0, timeouts=1, ordered=True)
    whole, reduced = (
        explore("raft", bounds=bounds, symmetry=symmetry) for symmetry in (False, True)
    )
    assert whole.complete
    assert reduced.complete
    assert whole.depth == reduced.depth
    assert whole.states / 6 <= reduced.states < whole.states / 5


def test_the_bound_on_terms_ends_a_search_of_endless_elections() -> None:
    def second_term(nodes: Sequence[Node]) -> bool:
        return any(node.status().term == 2 for node in nodes)

    class Candidate(Node):
        sometimes = (second_term,)
        term = -1

        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            self.on_timer(out, "election")

        def on_timer(self, out: Effects, name: str) -> None:
            self.term += 1
            out.set_timer(name, out.random.uniform(1, 2))

        def status(self) -> Status:
            return Status("candidate", self.term)

    result = explore(Candidate, 2, bounds=Bounds(timeouts=99, terms=1))
    assert (result.states, result.unreachable, result.caveats) == (4, ["second_term"], ())


@pytest.mark.system
@pytest.mark.parametrize(
    ("mutant", "invariant"),
    [
        ("wins with half of the votes", "election_safety"),
        ("votes twice in a term", "election_safety"),
        ("commits without a majority", "agreement"),
        ("takes appends of an older term", "exception"),
        ("votes for any log", "agreement"),
        ("appends without a match", "agreement"),
    ],
)
def test_exhaustive_search_finds_a_mutant_of_raft_without_a_seed(
    mutant: str, invariant: str
) -> None:
    bounds = Bounds(timeouts=2, requests=0, ordered=True)
    result = explore("raft", 3, PLAIN_RAFT, bounds=bounds, symmetry=True, mutant=mutant)
    assert result.violation is not None
    assert result.violation.invariant == invariant
    assert Stepper.replay(result.counterexample or "").violation == result.violation


@pytest.mark.system
def test_correct_raft_passes_an_exhaustive_search_with_the_bounds_that_expose_its_mutants() -> None:
    bounds = Bounds(timeouts=2, requests=0, ordered=True)
    assert explore("raft", 3, PLAIN_RAFT, bounds=bounds, symmetry=True).complete


def test_exhaustive_search_finds_a_stale_read() -> None:
    bounds = Bounds(timeouts=1, requests=2, ordered=True)
    result = explore("primary-backup", 2, bounds=bounds)
    assert result.violation is not None
    assert result.violation.invariant == "linearizability"
    assert result.counterexample_notes[-1].startswith("read")


@pytest.mark.parametrize("name", ["multi-paxos", "viewstamped", "primary-backup"])
def test_symmetry_is_rejected_for_a_protocol_that_orders_its_nodes(name: str) -> None:
    with pytest.raises(LabError, match="is not symmetric"):
        explore(name, 2, bounds=Bounds(timeouts=2, requests=0), symmetry=True)


def test_symmetry_is_rejected_if_only_one_node_has_a_timer() -> None:
    with pytest.raises(LabError, match="is not symmetric: when node 1 starts"):
        explore(Letters, 2, bounds=Bounds(timeouts=0), symmetry=True)


def test_an_exception_in_a_handler_is_a_violation_that_names_the_source_line() -> None:
    class Raises(Letters):
        def on_message(self, out: Effects, source: int, message: Any) -> None:
            self.received = {"a": ""}[message]

    result = explore(Raises, 2)
    assert result.counterexample_notes == ("timeout 1 send", "deliver 1 → 2 'b'")
    assert result.violation is not None
    assert "node/2 raised" in result.violation.text
    assert "test_protocols.py:" in result.violation.text


def test_handler_with_external_state_is_reported_as_nondeterministic() -> None:
    counter = count()

    class Leaks(Letters):
        def on_message(self, out: Effects, source: int, message: Any) -> None:
            self.received = str(next(counter))

    with pytest.raises(LabError, match=r"test_protocols.py:\d+: .*on_message is not deterministic"):
        explore(Leaks, 2)


def test_use_of_the_clock_or_randomness_is_reported_as_a_caveat() -> None:
    class Guesses(Letters):
        def on_timer(self, out: Effects, name: str) -> None:
            self.received = f"{out.now_s} {out.random.choice('ab')}"

    clock, coin = explore(Guesses, 2).caveats
    assert "out.now_s" in clock
    assert "out.random" in coin
