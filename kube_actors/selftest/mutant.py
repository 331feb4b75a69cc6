"""Mutation testing: known bugs that the checkers must find.

A ``Mutant`` breaks one rule of the code in this process, inside its context manager ``injected``.
You can run your own checker in there too. ``load_mutants`` loads the built-in catalogues.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any, Final

from attrs import frozen

from kube_actors.campaign import Finding, Round, run_rounds
from kube_actors.selftest.scenario import Scenario
from kube_actors.simulation import Patch, inside

__all__ = [
    "CATALOGUES",
    "Caught",
    "Mutant",
    "Patch",
    "UnknownMutant",
    "defines",
    "find_mutants",
    "inside",
    "load_mutants",
]

CATALOGUES: Final = {
    "raft": "kube_actors.selftest.raft.mutants",
    "store": "kube_actors.selftest.store.mutants",
    "cluster": "kube_actors.selftest.cluster.mutants",
}
"""The packages with built-in ``MUTANTS``, by simulation, the fastest first."""

_Apply = Callable[[Patch], None]


class UnknownMutant(ValueError):
    """No mutant has that name."""


@frozen
class Caught:
    """The result of searching for one mutant; ``finding`` is None if it survived ``seeds`` runs."""

    mutant: "Mutant"
    seeds: int
    finding: Finding | None

    @property
    def as_expected(self) -> bool:
        """True if a harmful mutant was found, or a harmless one was not."""
        return (self.finding is None) is bool(self.mutant.harmless)


@frozen
class Mutant:
    """A deliberate bug, with the simulation runs that must detect it.

    ``apply`` patches the code; its docstring describes the bug. ``source`` cites the rule that the
    bug breaks. It must be detected within ``seeds_max`` runs of ``scenario``. That is several times
    the runs needed, so that a changed message order does not hide it. Only violations of
    ``invariants`` count (empty: any). If ``harmless`` is set, it explains why no run can detect the
    bug, and the mutant must survive.
    """

    name: str
    apply: Callable[[Patch], None]
    source: str
    scenario: Scenario
    seeds_max: int
    invariants: tuple[str, ...] = ()
    harmless: str = ""

    @contextmanager
    def injected(self) -> Iterator[Patch]:
        """Apply the bug in this process until the block ends."""
        with Patch() as patch:
            self.apply(patch)
            yield patch

    @property
    def text(self) -> str:
        """A one-sentence description of the bug."""
        return " ".join((self.apply.__doc__ or "").split())

    @property
    def where(self) -> tuple[str, ...]:
        """The code that the mutant changes."""
        with self.injected() as patch:
            return tuple(patch.changed)

    def search(self, seeds: int | None = None) -> Caught:
        """Inject the mutant and run seeds (``seeds_max`` by default) until a violation."""
        limit = self.seeds_max if seeds is None else seeds
        with self.injected():
            for seed, run in run_rounds(self.scenario.run, [Round(range(limit))]):
                for finding in run.findings:
                    if not self.invariants or finding.property in self.invariants:
                        return Caught(self, seed + 1, finding)
        return Caught(self, limit, None)


def defines(
    mutants: list[Mutant], scenario_of: Callable[[Any, tuple[str, ...]], Scenario]
) -> Callable[..., Callable[[_Apply], _Apply]]:
    """Make the decorator that adds a patch to a simulation's ``mutants``."""

    def mutant(
        name: str, source: str, scenario: Any, seeds_max: int, *invariants: str, harmless: str = ""
    ) -> Callable[[_Apply], _Apply]:
        def add(apply: _Apply) -> _Apply:
            found_in = scenario_of(scenario, invariants)
            mutants.append(Mutant(name, apply, source, found_in, seeds_max, invariants, harmless))
            return apply

        return add

    return mutant


def load_mutants(target: str | None = None) -> dict[str, Mutant]:
    """Import the mutants of one simulation, or of all; return them by name.

    Raises UnknownMutant for an unknown ``target``.
    """
    if target is not None and target not in CATALOGUES:
        raise UnknownMutant(f"there is no simulation {target!r}; there are {', '.join(CATALOGUES)}")
    mutants: dict[str, Mutant] = {}
    for name, module in CATALOGUES.items():
        if target not in (None, name):
            continue
        for mutant in import_module(module).MUTANTS:
            if mutants.setdefault(mutant.name, mutant) is not mutant:
                raise ValueError(f"two mutants are called {mutant.name!r}")
    return mutants


def find_mutants(names: Collection[str] = (), target: str | None = None) -> list[Mutant]:
    """Return the named mutants, or all of a simulation's. Raises UnknownMutant."""
    mutants = load_mutants(target)
    for name in names:
        if name not in mutants:
            raise UnknownMutant(f"there is no mutant {name!r}; there are {', '.join(mutants)}")
    return [mutants[name] for name in names] if names else list(mutants.values())
