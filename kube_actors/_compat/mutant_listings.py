"""The mutants as ``kube_actors.simulation`` listed them, under the names of earlier releases."""

from collections.abc import Collection

from kube_actors import selftest
from kube_actors._base.compat_hooks import accepts_old_keywords
from kube_actors._compat.mutants import MUTANT_NAMES


@accepts_old_keywords
def load_mutants(target: str | None = None) -> dict[str, selftest.Mutant]:
    """Return the mutants of one simulation, or of all, by their released names."""
    mutants = selftest.load_mutants(target)
    released = {new: old for old, new in MUTANT_NAMES.items()}
    names = (released.get(name, name) for name in mutants)
    return {name: mutants[name] for name in names}


@accepts_old_keywords
def find_mutants(names: Collection[str] = (), target: str | None = None) -> list[selftest.Mutant]:
    """Return the named mutants, or all of a simulation's. Raises UnknownMutant."""
    return selftest.find_mutants(names or load_mutants(target), target)
