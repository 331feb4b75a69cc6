"""A global or class variable is an error only if its value changes the run."""

from pathlib import Path

import pytest

from kube_actors.lab import Bounds, LabError, Setup, Stepper, explore, load_protocol, run_seeds

SOURCE = """from kube_actors.lab import Node
TABLE, LOG = {{}}, []
class Totals:
    calls = 0
class Base(Node):
    log = []
    table = {{}}
class Mine(Base):
    count = 0
    def on_start(self, out, records):
        self.own = {{}}
        {start}
    def on_request(self, out, request, seen=[]):
        {statement}
        out.reply(request.id, request.apply(self.own))
"""
HARMLESS = {
    "counter": ("pass", "Mine.count += 1"),
    "list on a base class": ("pass", "self.log.append(request)"),
    "another class": ("pass", "Totals.calls += 1"),
    "library class": ("pass", "Node.last_for_test = request.id"),
    "default argument": ("pass", "seen.append(request.id)"),
    "global list": ("pass", "LOG.append(request)"),
    "constant from on_start": ("Mine.quorum = len(self.nodes)", "assert Mine.quorum"),
    "counter from on_start": ("Mine.served = 0", "Mine.served += 1"),
}
SHARED = {
    "class attribute Base.table": "out.reply(request.id, request.apply(self.table)); return",
    "global variable TABLE": "out.reply(request.id, request.apply(TABLE)); return",
}


def seeded(source: str) -> bool:
    setup = Setup(nodes=1, duration_s=0.1)
    return run_seeds(load_protocol(source), [0, 1], setup, faults=["none"]).finding is None


def searched(source: str) -> bool:
    return explore(source, 1, bounds=Bounds(requests=2)).passed


def stepped(source: str) -> bool:
    stepper = Stepper(source, 1)
    stepper.write(1, 7)
    stepper.read(1)
    return stepper.violation is None


@pytest.fixture
def write(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("kube_actors.lab.Node.last_for_test", 0, raising=False)

    def write(start: str, statement: str) -> str:
        (tmp_path / "mine.py").write_text(SOURCE.format(start=start, statement=statement))
        return f"{tmp_path}/mine.py:Mine"

    return write


@pytest.mark.parametrize("passes", [seeded, searched, stepped])
def test_shared_variables_that_affect_no_result_are_allowed(write, passes) -> None:
    starts, statements = zip(*HARMLESS.values(), strict=True)
    assert passes(write("; ".join(starts), "; ".join(statements)))


@pytest.mark.parametrize("passes", [seeded, searched])
@pytest.mark.parametrize("name", SHARED)
def test_shared_variable_that_affects_a_reply_is_an_error(write, name: str, passes) -> None:
    with pytest.raises(LabError, match=rf"mine.py:\d+: .*{name}"):
        passes(write("pass", SHARED[name]))


def test_a_search_rejects_shared_state_even_if_it_finds_no_violation(write) -> None:
    statement = "Mine.count += 1; self.rank = Mine.count > 2"
    with pytest.raises(LabError, match=r"class attribute Mine\.count"):
        searched(write("pass", statement))
