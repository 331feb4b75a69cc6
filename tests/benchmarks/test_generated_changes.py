"""A generated change alters a protocol as its name says, and the default search finds hard ones."""

import pytest

from benchmarks.lab.blind_spots import rows, search
from benchmarks.lab.generated import changes
from benchmarks.lab.generated.durability import _with_hook
from kube_actors.consensus.protocols.abd import Abd
from kube_actors.lab import Stepper, explore, load_protocol


@pytest.fixture(scope="module")
def abd():
    return changes("abd")


def stored_everywhere(node, slow_disks=False):
    """Return a group in which a write has completed, as far as it can without a sync."""
    group = Stepper(node, slow_disks=slow_disks)
    group.write(1, 7)
    while group.messages:
        group.deliver(group.messages[0].source, group.messages[0].target)
    return group


@pytest.mark.parametrize(
    "name",
    ["drops the write on store", "does not restore versions", "does not restore the last record"],
)
def test_change_loses_a_value_only_in_a_restart(abd, name):
    for node, expected in ((Abd, 1), (abd[name](), 0)):
        group = stored_everywhere(node)
        assert len(group.node(2).versions) == 1
        group.restart(2)
        assert len(group.node(2).versions) == expected


def test_change_replies_before_any_sync(abd):
    assert stored_everywhere(Abd, slow_disks=True).replies == {}
    hurried = abd["sends before the sync on store"]()
    assert stored_everywhere(hurried, slow_disks=True).replies == {1: None}


@pytest.mark.parametrize("protocol", ["abd", "epaxos", "multi-paxos", "raft", "viewstamped"])
def test_a_subclass_that_changes_nothing_passes_the_search(protocol):
    unchanged = _with_hook(load_protocol(protocol).node, lambda *_: None)
    result = explore(unchanged, walks=1)
    assert (result.violation, result.walk_steps > 0) == (None, True)


def test_changed_comparison_replaces_the_code_of_its_function(abd, monkeypatch):
    monkeypatch.setattr(Abd.on_durable, "__code__", Abd.on_durable.__code__)
    (name,) = (name for name in abd if name.startswith("Abd.on_durable: max("))
    assert stored_everywhere(abd[name]()).node(2).versions == {0: (0, 0, None)}


def test_shares_count_only_the_changes_that_a_search_has_shown_to_be_wrong():
    found = {"a": ("x", "x"), "b": ("x", ""), "c": ("", "x"), "d": ("", ""), "e": ("x", "")}
    verdicts = {
        (command, "abd", name): (finding, 1.0)
        for name, findings in found.items()
        for command, finding in zip(("run", "explore"), findings, strict=True)
    }
    shares = [(row.value, row.unit) for row in rows(verdicts) if row.unit != "s"]
    assert shares == [(4, "of 5 changes"), (3, "of 4 wrong"), (2, "of 4 wrong")]


@pytest.mark.system
@pytest.mark.parametrize(
    ("protocol", "name"),
    [("caspaxos", "drops the write on prepare"), ("epaxos", "sends before the sync on accept")],
)
def test_default_run_finds_what_a_leaderless_protocol_forgets(protocol, name):
    assert search("run", protocol, name)[0].startswith("violates")
