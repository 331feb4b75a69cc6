"""Listing, injecting, scoring and removing the built-in mutants."""

import json
import sys
from contextlib import suppress
from types import ModuleType

import pytest
from attrs import evolve
from click.testing import CliRunner, Result

from kube_actors.cli.command import main
from kube_actors.selftest import Mutant, Patch, find_mutants, load_mutants


def sim(*words: str) -> Result:
    return CliRunner().invoke(main, ["sim", "mutants", *words])


def patchable_code() -> dict[str, object]:
    """Return every function and property that a mutant could patch."""
    functions: dict[str, object] = {}
    for name, module in sys.modules.items():
        if not name.startswith("kube_actors.") or not isinstance(module, ModuleType):
            continue
        classes = [value for value in vars(module).values() if isinstance(value, type)]
        for owner in (module, *classes):
            for attribute, value in vars(owner).items():
                if callable(value) or isinstance(value, property | staticmethod | classmethod):
                    functions[f"{name}.{attribute}"] = value
    return functions


def test_every_mutant_has_a_description_a_location_and_a_source() -> None:
    for mutant in load_mutants().values():
        assert mutant.text.endswith("."), mutant.name
        assert mutant.where, mutant.name
        assert mutant.source, mutant.name


def test_mutant_patches_are_undone_even_after_an_exception() -> None:
    mutants = load_mutants()
    before = patchable_code()
    with mutants["votes for any log"].injected():
        assert patchable_code() != before
    for mutant in mutants.values():
        with suppress(RuntimeError), mutant.injected():
            raise RuntimeError
    assert patchable_code() == before


def test_sim_mutants_lists_details_and_filters_by_simulation() -> None:
    result = sim("--json")
    assert result.exit_code == 0
    listed = {entry["name"]: entry for entry in json.loads(result.stdout)["mutants"]}
    assert sorted(listed) == sorted(load_mutants())
    assert listed["votes for any log"]["where"] == ["raft.log.MemoryLog.is_up_to_date"]
    assert listed["votes for any log"]["source"] == "paper §5.4.1"
    text = sim("--target", "cluster").stdout
    assert "never collects dependents: The dependents of an owner" in text
    assert "votes for any log" not in text


def test_sim_mutants_with_seeds_prints_the_mutation_score() -> None:
    result = sim("--seeds", "20", "votes twice in a term", "appends without a match")
    assert result.exit_code == 0
    assert result.stdout.endswith("2 of 2 mutants found within 20 seeds each\n")
    assert "found by raft-elections seed" in result.stdout
    report = json.loads(sim("--seeds", "20", "--json", "votes twice in a term").stdout)
    assert report["score"] == {"found": 1, "of": 1, "wrong": []}
    assert report["mutants"][0]["finding"]["property"] == "one vote per term"


def test_surviving_mutant_fails_the_command_unless_it_is_harmless() -> None:
    result = sim("--seeds", "1", "ignores clock drift in leases", "commits its own tail")
    assert result.exit_code == 1
    assert "SURVIVES: 1 seeds of silenced" in result.stdout
    assert "is not found, as expected" in result.stdout
    assert result.stdout.endswith("0 of 1 mutants found within 1 seeds each\n")


def test_unknown_mutant_name_is_a_usage_error() -> None:
    result = sim("votes never")
    assert result.exit_code == 2
    assert "there is no mutant 'votes never'; there are forgets its vote" in result.stderr


def test_mutant_search_counts_only_the_listed_invariants() -> None:
    (mutant,) = find_mutants(("votes twice in a term",))
    assert evolve(mutant, invariants=("liveness",), seeds_max=3).search().finding is None
    assert evolve(mutant, invariants=("one vote per term",)).search().finding is not None


def test_undo_removes_the_override_of_an_inherited_method() -> None:
    class Base:
        def method(self) -> int:
            return 1

    class Derived(Base):
        pass

    patch = Patch()
    patch.setattr(Derived, "method", lambda self: 2)
    assert Derived().method() == 2
    assert Base().method() == 1
    patch.undo()
    assert "method" not in vars(Derived)
    with pytest.raises(AttributeError):
        patch.setattr(Derived, "missing", None)


def test_duplicate_mutant_names_are_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    from kube_actors.selftest.raft import mutants

    duplicates: tuple[Mutant, ...] = (
        mutants.MUTANTS[0],
        evolve(mutants.MUTANTS[1], name="forgets its vote"),
    )
    monkeypatch.setattr(mutants, "MUTANTS", duplicates)
    with pytest.raises(ValueError, match="two mutants are called 'forgets its vote'"):
        load_mutants("raft")
