"""The example of Figure 8 shows the paper's logs, and fails only with the mutant."""

import runpy
from pathlib import Path

from kube_actors.lab import Stepper

EXAMPLE = Path(__file__).parents[3] / "examples/lab/figure_8.py"
figure_8 = runpy.run_path(str(EXAMPLE))["figure_8"]


def terms(group: Stepper) -> list[str]:
    return ["".join(str(entry)[1] for entry in group.status(node).log) for node in range(1, 6)]


def test_logs_match_figure_8_of_the_raft_paper() -> None:
    a, b, c, d, e = figure_8().values()
    assert terms(a) == ["12", "12", "1", "1", "1"]
    assert terms(b) == ["12", "12", "1", "1", "13"]
    assert terms(c) == ["124", "12", "12", "12", "13"]
    assert c.status(1).committed < 2
    assert terms(d) == ["124", "135", "135", "135", "135"]
    assert terms(e)[:3] == ["124"] * 3
    assert e.status(5).role != "leader"
    assert (d.violation, e.violation) == (None, None)


def test_committing_an_old_terms_entry_by_replica_count_violates_agreement() -> None:
    _, _, c, d, _ = figure_8("commits older terms by count").values()
    assert c.status(1).committed == 2
    assert d.violation.invariant == "agreement"
