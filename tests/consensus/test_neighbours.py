"""A protocol's file imports the modules beside it, whatever else the process has loaded."""

import sys

import pytest

from kube_actors.consensus import LabError, load_protocol, neighbours

PROTOCOL = """
import core_of_mine
from kube_actors.lab import Node

class Mine(Node):
    defaults = {"quorum": core_of_mine.QUORUM}

    def imported_late():
        import core_of_mine
        from late_of_mine.inner import QUORUM
        return core_of_mine, QUORUM
"""


@pytest.fixture
def write(tmp_path, monkeypatch):
    def write(quorum):
        directory = tmp_path / str(quorum)
        (directory / "late_of_mine").mkdir(parents=True)
        for name in ("core_of_mine.py", "late_of_mine/__init__.py", "late_of_mine/inner.py"):
            (directory / name).write_text(f"QUORUM = {quorum}")
        (directory / "mine.py").write_text(PROTOCOL)
        return f"{directory}/mine.py:Mine"

    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(neighbours, "_SET_ASIDE", {})
    yield write
    for name in [name for name in sys.modules if "_of_mine" in name]:
        del sys.modules[name]


def test_protocols_get_their_own_neighbours_of_the_same_name(write, caplog):
    protocols = {quorum: load_protocol(write(quorum)) for quorum in (2, 3)}
    seen = {}
    for quorum in (2, 3, 2, 3):
        protocol = protocols[quorum]
        protocol.validate(3)
        module, late = protocol.node.imported_late()
        assert (protocol.options["quorum"], module.QUORUM, late) == (quorum,) * 3
        assert seen.setdefault(quorum, module) is module
    assert caplog.text == ""


def test_a_module_of_the_program_that_hides_a_neighbour_is_an_error(write, tmp_path):
    (tmp_path / "core_of_mine.py").write_text("QUORUM = 1")
    sys.path.insert(0, str(tmp_path))
    with pytest.raises(LabError) as caught:
        load_protocol(write(2))
    assert f"imports core_of_mine from {tmp_path.resolve()}, not the module" in str(caught.value)
