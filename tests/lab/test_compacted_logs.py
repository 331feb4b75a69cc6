"""Checkers, searches and displays place the entries of a compacted log at their true indexes."""

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.faults import Schedule
from kube_actors.lab import (
    Bounds,
    LabError,
    Node,
    Request,
    Setup,
    Status,
    Stepper,
    explore,
    load_protocol,
    simulate,
)
from kube_actors.lab.stepper_ui.view import describe_state
from kube_actors.lab.untimed import first_conflict


class Compacting(Node):
    """At its timeout, node 1 commits only the third entry, and node 2 all three."""

    first = Status(log=("c", "d"), committed=3, compacted=2)
    second = Status(log=("a", "b", "c"), committed=3)

    def on_start(self, out, records):
        self.has_committed = False
        out.set_timer("commit", self.id / 10)

    def on_timer(self, out, name):
        self.has_committed = True

    def status(self):
        return (self.first, self.second)[self.id - 1] if self.has_committed else Status()


class Diverging(Compacting):
    first = Status(log=((1, "op", Request(7, "write", 42)), "d"), committed=3, compacted=2)


class Negative(Compacting):
    first = Status(compacted=-1)


def stepped(protocol):
    group = Stepper(protocol, 2)
    group.timeout(1, "commit")
    group.timeout(2, "commit")
    return group


def searched(protocol):
    return explore(protocol, 2, bounds=Bounds(timeouts=2, requests=0))


def simulated(protocol):
    return simulate(load_protocol(protocol), 0, Schedule(), Setup(2, 0, 1.0))


@pytest.mark.parametrize("run", [stepped, searched, simulated])
def test_the_agreement_check_aligns_compacted_logs_by_entry_index(run):
    assert run(Compacting).violation is None
    assert " at index 3," in run(Diverging).violation.text
    with pytest.raises(LabError, match="node/1 has compacted=-1"):
        run(Negative)


def test_the_stepper_and_its_page_mark_compacted_entries():
    group = stepped(Compacting)
    assert "log (2 compacted) c | d" in group.show()
    assert describe_state(group)["nodes"][0]["log"] == [None, None, "c", "d"]
    assert first_conflict([Diverging.first, Diverging.second], None) == 2


def test_an_agreement_violation_shows_each_logs_entries_and_commit_index(tmp_path):
    options = ["--nodes=2", "--faults=none", "--seed=0", "--shrink-time=0", f"--report={tmp_path}"]
    output = CliRunner().invoke(main, ["lab", "run", f"{__file__}:Diverging", *options]).output
    assert "committed 3 of 4  (2 compacted)  3: (1, 'op', #7 write k0 42) | 4: d" in output
