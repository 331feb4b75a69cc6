"""The checker's verdicts, compared with brute force, and its counterexamples."""

import subprocess
import sys
from collections.abc import Sequence
from itertools import combinations, permutations
from pathlib import Path
from random import Random

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.checkers.linearizability import (
    MODELS,
    REFUSED,
    CasRegister,
    Event,
    KeyValue,
    Linearizability,
    Model,
    Operation,
    Register,
    check,
    check_operations,
    explain,
    linearizable_history,
    operations,
    read_history,
    with_altered_read,
)
from kube_actors.checkers.linearizability.search import Search
from kube_actors.checkers.linearizability.shrink import _Shrinker
from tests.support.property_examples import examples

HISTORIES = Path(__file__).parent / "histories"
STRICT = CasRegister(strict=True)


def is_linearizable_by_brute_force(history: Sequence[Operation], model: Model) -> bool:
    """Try every subset of the unknown operations in every order. Knows nothing of the search."""
    known = [operation for operation in history if operation.known]
    unknown = [operation for operation in history if not operation.known]
    return any(
        fits(order, model)
        for count in range(len(unknown) + 1)
        for chosen in combinations(unknown, count)
        for order in permutations([*known, *chosen])
    )


def fits(order: Sequence[Operation], model: Model) -> bool:
    for i, later in enumerate(order):
        if later.returned is not None and any(
            later.returned < other.invoked for other in order[:i]
        ):
            return False
    state = model.initial()
    for operation in order:
        state = model.step(state, operation)
        if state is REFUSED:
            return False
    return True


@given(
    name=st.sampled_from([*MODELS, "strict"]),
    seed=st.integers(0, 2**32),
    clients=st.integers(1, 4),
    count=st.integers(1, 6),
    unknown=st.sampled_from([0.0, 0.3, 0.6]),
    wrong=st.booleans(),
)
@settings(max_examples=examples(100), deadline=None)
def test_linearizability_verdict_matches_brute_force(
    name: str, seed: int, clients: int, count: int, unknown: float, wrong: bool
) -> None:
    model = STRICT if name == "strict" else MODELS[name]
    random = Random(seed)
    events = linearizable_history(model, random, clients=clients, operations=count, unknown=unknown)
    if wrong:
        events = with_altered_read(model, random, events)
    history = operations(events, model)
    expected = is_linearizable_by_brute_force(history, model)
    assert expected or wrong
    judgement = check(events, model)
    assert judgement.verdict is (Linearizability.LINEARIZABLE if expected else Linearizability.NOT)
    if judgement.bad is not None:
        assert judgement.bad.smallest
        part = [other for other in judgement.bad.operations if not other.repeats]
        repeating = [
            evolve(other, repeats=False) for other in judgement.bad.operations if other.repeats
        ]
        assert not is_linearizable_by_brute_force([*part, *repeating], model)


def test_both_verdicts_are_common_among_falsified_histories() -> None:
    verdicts = [
        check(
            with_altered_read(
                model, random, linearizable_history(model, random, clients=3, operations=6)
            ),
            model,
        )
        for model in MODELS.values()
        for random in map(Random, range(40))
    ]
    wrong = sum(judgement.verdict is Linearizability.NOT for judgement in verdicts)
    assert 40 < wrong < 160


@pytest.mark.parametrize("name", MODELS)
def test_generated_linearizable_histories_are_accepted(name: str) -> None:
    model = MODELS[name]
    for seed in range(20):
        events = linearizable_history(model, Random(seed), clients=5, operations=150, unknown=0.05)
        assert check(events, model, steps_max=200_000).verdict is Linearizability.LINEARIZABLE, seed


@pytest.mark.parametrize("name", MODELS)
def test_relaxing_operations_preserves_linearizability(name: str) -> None:
    model = MODELS[name]
    for seed in range(100):
        random = Random(seed)
        events = linearizable_history(model, random, clients=4, operations=12, unknown=0.2)
        part = operations(events, model)
        shrinker = _Shrinker(model, lambda: False)
        for _ in range(4):
            begin = random.randrange(len(part) + 1)
            part = shrinker._relax_range(part, range(begin, random.randint(begin, len(part))))
            assert Search(model, part).advance(100_000) is True, seed


@pytest.mark.system
@pytest.mark.parametrize("name", MODELS)
def test_shrunk_counterexample_is_minimal(name: str) -> None:
    model = MODELS[name]
    minimal_count = 0
    for seed in range(30):
        random = Random(seed)
        events = linearizable_history(model, random, clients=4, operations=40, unknown=0.05)
        bad = check(with_altered_read(model, random, events), model).bad
        if bad is None:
            continue
        if not bad.smallest:
            continue
        minimal_count += 1
        part = list(bad.operations)
        assert Search(model, part).advance(100_000) is False
        shrinker = _Shrinker(model, lambda: False)
        for i, operation in enumerate(part):
            if not operation.repeats:
                relaxed = shrinker._relax_range(part, range(i, i + 1))
                assert relaxed == part or Search(model, relaxed).advance(100_000) is True
    assert minimal_count > 6


@pytest.mark.parametrize(
    ("name", "model", "verdict"),
    [
        ("stale-read.edn", "cas-register", Linearizability.NOT),
        ("independent-keys.edn", "cas-register", Linearizability.LINEARIZABLE),
        ("lost-append.jsonl", "key-value", Linearizability.NOT),
        ("unknown-append.jsonl", "append", Linearizability.LINEARIZABLE),
    ],
)
def test_sample_history_files_get_the_expected_verdicts(
    name: str, model: str, verdict: Linearizability
) -> None:
    events = read_history((HISTORIES / name).read_text())
    assert check(events, MODELS[model]).verdict is verdict


def test_the_explanation_shows_the_stale_read_and_what_made_it_stale() -> None:
    model = MODELS["cas-register"]
    events = read_history((HISTORIES / "stale-read.edn").read_text())
    report = explain(check(events, model), model)
    assert report.startswith("NOT linearizable: 4 operations, as a cas-register\n")
    assert "these 3 operations are enough, whatever else happened before:" in report
    for line in ("line 2:1  process 0  write 1", "line 5:1  process 1  write 2", "┤  ✗"):
        assert line in report
    assert "the longest order that fits: write 1 · write 2\nthen the value is 2," in report
    assert "so that it cannot be: read → 1 (process 2, line 7:1)" in report


@pytest.mark.system
def test_search_cache_keys_stay_small_for_a_long_history() -> None:
    """A cached configuration has bits for the open operations, not for the whole history."""
    events = linearizable_history(MODELS["register"], Random(1), clients=5, operations=20_000)
    search = Search(MODELS["register"], operations(events, MODELS["register"]))
    assert search.advance(1_000_000) is True
    assert max(above.bit_length() for _, above, _ in search._seen) < 100


def hard_history() -> list[Event]:
    """Return many concurrent appends, and a read that matches none of their orders."""
    events = [Event(i, "invoke", "append", chr(97 + i)) for i in range(12)]
    events += [Event(i, "ok", "append", chr(97 + i)) for i in range(12)]
    return [*events, Event(20, "invoke", "get"), Event(20, "ok", "get", "x")]


def test_violation_is_found_even_if_another_key_exhausts_the_step_limit() -> None:
    hard = [evolve(event, key="hard") for event in hard_history()]
    wrong = []
    for i in range(40):
        wrong += [Event(60, "invoke", "put", i, "wrong"), Event(60, "ok", "put", i, "wrong")]
    wrong += [Event(60, "invoke", "get", None, "wrong"), Event(60, "ok", "get", 38, "wrong")]
    assert check(hard, KeyValue(), steps_max=50_000).verdict is Linearizability.UNDECIDED
    judgement = check([*hard, *wrong], KeyValue(), steps_max=50_000)
    assert judgement.verdict is Linearizability.NOT
    assert judgement.bad is not None
    assert judgement.bad.operations[0].key == "wrong"


def test_step_limit_or_timeout_gives_an_undecided_verdict() -> None:
    by_steps = check(hard_history(), KeyValue(), steps_max=5_000)
    assert (by_steps.verdict, by_steps.undecided) == (Linearizability.UNDECIDED, (None,))
    assert by_steps.steps <= 5_000
    expiry_polls = iter([False, False, False, True, True, True, True])
    by_time = check(hard_history(), KeyValue(), expired=lambda: next(expiry_polls))
    assert by_time.verdict is Linearizability.UNDECIDED
    assert "unknown: 13 operations" in explain(by_time, KeyValue())


def test_equal_values_of_different_types_do_not_match() -> None:
    for name, read, write in (("cas-register", "read", "write"), ("key-value", "get", "put")):
        for written, read_value in ((1, True), (True, 1), (1, 1.0), (0, False)):
            events = [
                Event(0, "invoke", write, read_value),
                Event(0, "ok", write, read_value),
                Event(0, "invoke", write, written),
                Event(0, "ok", write, written),
                Event(0, "invoke", read),
                Event(0, "ok", read, read_value),
            ]
            assert check(events, MODELS[name]).verdict is Linearizability.NOT


def test_empty_history_is_linearizable() -> None:
    assert check_operations([], Register()).verdict is Linearizability.LINEARIZABLE


@pytest.mark.parametrize("part", ["checkers.linearizability", "campaign.recording"])
def test_checker_and_recording_import_no_cluster_code(part: str) -> None:
    module = f"kube_actors.{part}"
    script = (
        f"import sys, {module}\n"
        "print(*sorted(name for name in sys.modules if name.startswith('kube_actors')))\n"
    )
    process = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True, timeout=500
    )
    allowed_modules = {
        "kube_actors",
        "kube_actors._base",
        "kube_actors._base.callbacks",
        "kube_actors._base.near_miss",
        "kube_actors._base.lazy",
        "kube_actors._base.frozen",
        "kube_actors.campaign",
        "kube_actors.checkers",
        "kube_actors.checkers.reads",
        "kube_actors.checkers.writes",
        "kube_actors.checkers.delta_debugging",
        "kube_actors._base.invariants",
    }
    # Histories and recordings are data at rest: they are read at a boundary.
    allowed_prefixes = (module, "kube_actors.serialization", "kube_actors.host")
    others = [
        name
        for name in process.stdout.split()
        if name not in allowed_modules and not name.startswith(allowed_prefixes)
    ]
    assert others == []
