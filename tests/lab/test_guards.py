"""Shared state and endless handlers are errors that name the user's file and line."""

import signal
from pathlib import Path

import pytest

from kube_actors.lab import LabError, Setup, Summary, guards, load_protocol, run_seeds

SOURCE = """from kube_actors.lab import Node, Registers
STORE, CALLS = {{}}, []
class Mine(Node):
    table = {{}}
    machine = Registers()
    count = 0
    def on_start(self, out, records):
        self.own = {{}}
    def on_request(self, out, request, default={{}}):
        {statement}
        out.reply(request.id, request.apply(self.own))
"""


def campaign(directory: Path, statement: str) -> Summary:
    (directory / "mine.py").write_text(SOURCE.format(statement=statement))
    protocol = load_protocol(f"{directory}/mine.py:Mine")
    return run_seeds(protocol, [0], Setup(nodes=1, duration_s=0.2), faults=["none"])


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("self.own = self.table", "4: a handler changed the class attribute Mine.table"),
        ("self.own = self.machine.values", "5: a handler changed the class attribute Mine.machine"),
        ("self.own = default", "9: Mine.on_request changed one of its default arguments"),
        ("self.own = STORE", "2: handlers keep state in the global variable STORE"),
    ],
)
def test_shared_state_is_an_error(tmp_path: Path, statement: str, message: str) -> None:
    with pytest.raises(LabError, match=f"mine.py:{message}"):
        campaign(tmp_path, statement)


def test_global_variable_that_affects_no_handler_is_allowed(tmp_path: Path) -> None:
    assert campaign(tmp_path, "CALLS.append(request.id); self.count += 1").finding is None


@pytest.mark.skipif(not hasattr(signal, "setitimer"), reason="needs a CPU timer")
def test_endless_handler_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guards, "HANDLER_LIMIT_S", 0.2)
    with pytest.raises(LabError, match=r"mine\.py:10: Mine\.on_request did not return"):
        campaign(tmp_path, "while request: len(self.nodes)")
    assert signal.getitimer(signal.ITIMER_VIRTUAL) == (0, 0)
