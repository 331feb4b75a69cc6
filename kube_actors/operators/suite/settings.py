"""The options of ``kube-actors test --suite``, which injects faults under a user's own tests."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from attrs import Factory, frozen

from kube_actors.operators.suite.record import DELAYS_S, FAULTS, Point
from kube_actors.operators.suite.run import Clusters
from kube_actors.operators.suite.schedule import Shard


@frozen(kw_only=True)
class Settings:
    """The options of ``kube-actors test --suite``: its tests, faults and limits.

    Attributes:
        command: The user's test command, as a line for the shell.
        names: Patterns of the names of the tests to run; all tests by default.
        point: Try only this point, in each of the tests.
        faults: The faults to inject. With those of ``DELAYS_S``, the search is for flaky tests.
        without: The oracles that are switched off.
        time_s: No task starts later than this after the tests were listed.
        jobs: By default one for each core, or one for a command that is not split into tests.
        cache: The directory in which the progress is saved.
    """

    command: str
    clusters: Clusters
    variables: Mapping[str, str] = Factory(dict)
    names: Sequence[str] = ()
    point: Point | None = None
    faults: Collection[str] = FAULTS
    without: Collection[str] = ()
    time_s: float = 300.0
    runs_max: int = 1000
    findings_max: int = 5
    jobs: int | None = None
    shard: Shard = Factory(Shard)
    cache: Path | None = None

    @property
    def seeks_flakes(self) -> bool:
        """True if the search is for flaky tests, and not for bugs of the operator."""
        return not DELAYS_S.keys().isdisjoint(self.faults)
