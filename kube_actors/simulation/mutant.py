"""Mutation testing: known bugs that the checkers must find.

A ``Mutant`` breaks one rule of the code in this process, inside its context manager ``planted``.
You can run your own checker in there too. ``load_mutants`` loads the built-in catalogues.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Final

from attrs import frozen

from kube_actors.simulation.patching import Patch, inside
from kube_actors.simulation.scenario import Finding, Scenario

__all__ = [
    "CATALOGUES",
    "Caught",
    "Mutant",
    "Patch",
    "UnknownMutant",
    "find_mutants",
    "inside",
    "load_mutants",
]

CATALOGUES: Final = {
    "raft": "kube_actors.simulation.raft.mutants",
    "store": "kube_actors.simulation.store.mutants",
    "cluster": "kube_actors.simulation.cluster.mutants",
}
"""The packages with built-in ``MUTANTS``, by simulation, the fastest first."""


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
    """One bug and the runs that must find it.

    ``plant`` patches the code; its docstring describes the bug. ``source`` cites the rule that it
    breaks. It must be found within ``seeds_max`` runs of ``scenario``, several times what it needs,
    so that a changed message order does not hide it. ``promises`` names the invariants that count
    as finding it (empty: any). ``harmless`` explains why no run can find it; it must then survive.
    """

    name: str
    plant: Callable[[Patch], None]
    source: str
    scenario: Scenario
    seeds_max: int
    promises: tuple[str, ...] = ()
    harmless: str = ""

    @contextmanager
    def planted(self) -> Iterator[Patch]:
        """Break the rule in this process, and mend it at the end, whatever was raised."""
        patch = Patch()
        try:
            self.plant(patch)
            yield patch
        finally:
            patch.undo()

    @property
    def text(self) -> str:
        """A one-sentence description of the bug."""
        return " ".join((self.plant.__doc__ or "").split())

    @property
    def where(self) -> tuple[str, ...]:
        """The code that the mutant changes."""
        with self.planted() as patch:
            return tuple(patch.changed)

    def hunt(self, seeds: int | None = None) -> Caught:
        """Inject the mutant and run seeds (``seeds_max`` by default) until a violation."""
        limit = self.seeds_max if seeds is None else seeds
        with self.planted():
            for seed in range(limit):
                for finding in self.scenario.run(seed).findings:
                    if not self.promises or finding.property in self.promises:
                        return Caught(self, seed + 1, finding)
        return Caught(self, limit, None)


def load_mutants(world: str | None = None) -> dict[str, Mutant]:
    """Import the mutants of one simulation, or of all; return them by name.

    Raises UnknownMutant for a world that has none.
    """
    if world is not None and world not in CATALOGUES:
        raise UnknownMutant(f"there is no world {world!r}; there are {', '.join(CATALOGUES)}")
    found: dict[str, Mutant] = {}
    for name, module in CATALOGUES.items():
        for mutant in import_module(module).MUTANTS if world in (None, name) else ():
            if found.setdefault(mutant.name, mutant) is not mutant:
                raise ValueError(f"two planted bugs are called {mutant.name!r}")
    return found


def find_mutants(names: Collection[str] = (), world: str | None = None) -> list[Mutant]:
    """Return the named mutants, or all of a simulation's. Raises UnknownMutant."""
    known = load_mutants(world)
    for name in names:
        if name not in known:
            raise UnknownMutant(f"there is no planted bug {name!r}; there are {', '.join(known)}")
    return [known[name] for name in names] if names else list(known.values())
