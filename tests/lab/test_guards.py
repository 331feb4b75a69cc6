"""Shared state and endless handlers are errors that name the user's file and line."""

import signal
from dataclasses import dataclass
from pathlib import Path

import pytest

from kube_actors.lab import LabError, Node, Setup, Summary, guards, load_protocol, run_seeds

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
def test_state_shared_between_nodes_is_an_error(
    tmp_path: Path, statement: str, message: str
) -> None:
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


@dataclass
class Box:
    values: dict


class PlainBox:
    def __init__(self, values):
        self.values = values


class SendsItsState(Node):
    """Node 1 sends its live state once. Node 2 then sees each write without a message."""

    wrap = staticmethod(lambda values: values)
    unwrap = staticmethod(lambda message: message)

    def on_start(self, out, records):
        self.values = None
        if self.id == 1:
            self.values = {}
            out.send(2, self.wrap(self.values))

    def on_message(self, out, source, message):
        self.values = self.unwrap(message)

    def on_request(self, out, request):
        if self.values is None or out.now_s < 0.1:
            out.reject(request.id)
        else:
            out.reply(request.id, request.apply(self.values))


def run_two_nodes(node):
    setup = Setup(nodes=2, duration_s=1, link_s=lambda *_: 0.001)
    return run_seeds(load_protocol(node), [0], setup, faults=["none"])


@pytest.mark.parametrize(
    ("wrap", "unwrap"),
    [
        (lambda values: values, lambda message: message),
        (lambda values: ("state", values), lambda message: message[1]),
        (Box, lambda message: message.values),
        (PlainBox, lambda message: message.values),
    ],
)
def test_a_sender_that_mutates_a_message_after_sending_it_is_an_error(wrap, unwrap):
    methods = {"wrap": staticmethod(wrap), "unwrap": staticmethod(unwrap)}
    with pytest.raises(LabError, match=r"on_start sent .* changed afterwards"):
        run_two_nodes(type("Sharing", (SendsItsState,), methods))


def test_a_receiver_may_mutate_a_message_that_its_sender_no_longer_uses():
    class HandsOver(SendsItsState):
        def on_start(self, out, records):
            super().on_start(out, records)
            self.values = None

    summary = run_two_nodes(HandsOver)
    assert summary.finding is None
    assert summary.completed


def test_mutating_a_sent_message_is_detected_even_if_it_happens_in_only_some_seeds():
    class RarelyShares(Node):
        def on_start(self, out, records):
            self.ticks = []
            out.set_timer("tick", 0.1)
            if self.id == 1 and out.random.random() < 0.15:
                out.set_timer("share", 0.51)

        def on_timer(self, out, name):
            if name == "share":
                out.send(2, ("state", self.ticks))
                return
            self.ticks.append(self.id)
            out.send(self.id, ("count", len(self.ticks)))
            out.set_timer("tick", 0.1)

        def on_message(self, out, source, message):
            if message[0] == "state":
                self.ticks = message[1]
                out.send(source, ("thanks",))

    protocol = load_protocol(RarelyShares)
    setup = Setup(nodes=2, clients=0, duration_s=2, link_s=lambda *_: 0.001)
    assert run_seeds(protocol, [0], setup, faults=["none"]).finding is None
    with pytest.raises(LabError, match="changed afterwards"):
        run_seeds(protocol, range(24), setup, faults=["none"])
