"""The fixture ``world`` as a test of somebody else's operator uses it."""

import re
import subprocess
import sys
import time
from pathlib import Path

import anyio
import pytest
from attrs import evolve

from kube_actors.api import StatusError
from kube_actors.campaign import Finding
from kube_actors.client import Client
from kube_actors.faults import Schedule
from kube_actors.selftest import Run
from kube_actors.selftest.cluster import INVARIANTS, Change
from kube_actors.testing import World, WorldBroken, WorldSettings
from kube_actors.testing.operator_search import OperatorSearch

pytest_plugins = ["pytester"]

QUICK = WorldSettings(seeds=(1,), nodes=1, seconds=3.0, settle_seconds=5.0)
CALM = WorldSettings(
    seeds=(4,), faults=("crash",), masters=1, nodes=1, seconds=2.0, settle_seconds=5.0
)


async def nothing(client: Client) -> None:
    await anyio.sleep_forever()


async def never(client: Client) -> None:
    raise AssertionError("it never comes true")


@pytest.mark.system
def test_a_seed_that_survives_leaves_its_digest() -> None:
    world, again = World(QUICK), World(QUICK)
    world.run(nothing)
    again.run(nothing)
    assert list(world.digests) == [1]
    assert world.digests == again.digests


@pytest.mark.system
def test_what_is_broken_is_told_with_the_shortest_schedule_and_the_command() -> None:
    with pytest.raises(WorldBroken) as broken:
        World(CALM, "tests/test_mine.py::test_it").run(nothing, expect=never)
    text = str(broken.value)
    assert "seed 4 breaks expectation" in text
    assert "kube_actors promises" not in text
    assert "it never comes true" in text
    assert "no fault at all" in text
    assert "python -m pytest tests/test_mine.py::test_it --world-seed 4" in text
    assert broken.value.shrunk.after.faults == ()


def test_a_broken_promise_of_the_cluster_says_that_it_is_not_the_operators(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    finding = Finding("world", 1, "damage-refused", "store/1 serves", 9, 1.0)
    run = Run("world", 1, (finding,), 9, 1.0, "", Schedule())
    monkeypatch.setattr(World, "_live", lambda *_: run)
    with pytest.raises(WorldBroken) as broken:
        World(QUICK).run(nothing)
    first, second, third, *_ = str(broken.value).splitlines()
    assert first == "seed 1 breaks damage-refused at 1.0 s: store/1 serves"
    assert second == f"  kube_actors promises: {INVARIANTS['damage-refused']}"
    assert third.startswith("  This promise is ours, not your operator's: please report it")


@pytest.mark.parametrize(
    ("broken", "shown"), [("time-passes", "quiescence"), ("damage-refused", "internal-error")]
)
def test_the_report_names_an_invariant_of_operator_tests(broken, shown, monkeypatch, tmp_path):
    run = Run(
        "world", 1, (Finding("world", 1, broken, "it broke", 9, 1.0),), 9, 1.0, "", Schedule()
    )
    monkeypatch.setattr(World, "_live", lambda *_: run)
    with pytest.raises(WorldBroken):
        World(QUICK, trying=OperatorSearch(reports=tmp_path)).run(nothing)
    assert shown in (tmp_path / "report.html").read_text()


@pytest.mark.system
def test_what_must_hold_always_is_judged_at_every_change() -> None:
    seen: list[str] = []

    def no_lease(change: Change) -> None:
        seen.append(change.resource)
        assert change.resource != "coordination.k8s.io/leases", "a Lease was written"

    with pytest.raises(WorldBroken, match="a Lease was written"):
        World(CALM).run(nothing, always=no_lease)
    assert "core/nodes" in seen


@pytest.mark.system
def test_an_operator_that_asks_the_machine_for_the_time_is_told_so() -> None:
    async def asks(client: Client) -> None:
        time.time()

    with pytest.raises(WorldBroken, match=r"called time\.time in a simulated run"):
        World(CALM).run(asks)


async def names_its_child_afterwards(client: Client) -> None:
    """Forgets a child that it made when it ends before it has written the name down."""
    while True:
        parent = await client.get("configmaps", "parent", "default")
        if "child" not in (parent.get("data") or {}):
            child = await client.create(config_map(generateName="child-"))
            await client.patch(
                "configmaps", "parent", {"data": {"child": child["metadata"]["name"]}}, "default"
            )
        await anyio.sleep(0.5)


async def names_its_child_first(client: Client) -> None:
    while True:
        try:
            await client.create(config_map(name="child-1"))
        except StatusError as error:
            if error.reason != "AlreadyExists":
                raise
        await anyio.sleep(0.5)


def config_map(**meta: str) -> dict[str, object]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "default", **meta}}


async def a_parent(client: Client) -> None:
    await client.apply(config_map(name="parent"))


async def one_child(client: Client) -> None:
    found = (await client.list("configmaps", "default"))["items"]
    names = [obj["metadata"]["name"] for obj in found]
    children = [name for name in names if name.startswith("child-")]
    assert len(children) == 1, f"{len(children)} children"


@pytest.mark.system
def test_an_operator_is_killed_between_a_write_and_what_should_follow_it(tmp_path: Path) -> None:
    calm = evolve(CALM, seeds=[3])
    world = World(calm, trying=OperatorSearch(reports=tmp_path))
    with pytest.raises(WorldBroken, match=r"breaks expectation .* 2 children") as broken:
        world.run(names_its_child_afterwards, setup=a_parent, expect=one_child)
    assert [each.verb for each in broken.value.shrunk.after.faults] == ["kill-operator"]
    before, after = (tmp_path / "report.html").read_text().split('class="diverged"')
    assert "kill-operator" in before
    assert "create configmaps default/child-" in before
    assert re.match(r"[^@]*@\d+ configmaps default/child-\w+ is created", after)
    assert "store/1" in (tmp_path / "finding-1.html").read_text()
    World(calm).run(names_its_child_first, setup=a_parent, expect=one_child)


@pytest.mark.soak
def test_the_kill_after_a_write_is_found_from_any_seed(first_seed: int) -> None:
    world = World(evolve(CALM, seeds=range(first_seed, first_seed + 200)))
    with pytest.raises(WorldBroken, match=r"breaks expectation .* 2 children") as broken:
        world.run(names_its_child_afterwards, setup=a_parent, expect=one_child)
    fixed = World(evolve(CALM, seeds=[broken.value.run.seed]))
    fixed.run(names_its_child_first, setup=a_parent, expect=one_child)


@pytest.mark.parametrize(
    ("options", "says"),
    [({"faults": ("melt",)}, "melt"), ({"faults": ("dead",)}, "alone"), ({"seeds": ()}, "seed")],
)
def test_settings_that_make_no_world_are_refused(options: dict[str, object], says: str) -> None:
    with pytest.raises(ValueError, match=says):
        WorldSettings(**options)  # type: ignore[arg-type]


TEST = """
import anyio
import pytest


async def nothing(client):
    await anyio.sleep_forever()


@pytest.mark.world(seeds=2, masters=1, nodes=1, seconds=1, faults=["crash"])
def test_it(world):
    world.run(nothing)
    print("seeds", list(world.digests))


@pytest.mark.world(sees=2)
def test_a_slip(world):
    pass


@pytest.mark.world(seeds=1, masters=1, nodes=1, seconds=1, faults=["crash"])
def test_broken(world):
    async def wrong(client):
        raise KeyError("mine")

    world.run(wrong)
"""


@pytest.mark.system
def test_the_plugin_gives_the_fixture_and_its_options(
    pytester: pytest.Pytester, request: pytest.FixtureRequest
) -> None:
    pytester.makepyfile(TEST)
    loaded = request.config.pluginmanager.has_plugin("kube_actors")
    plugin = () if loaded else ("-p", "kube_actors.testing.plugin")
    plugin += ("-p", "no:asyncio")  # It warns about its settings, and warnings are errors here.
    for option in ("--kube-actors-seed", "--world-seed"):
        ran = pytester.runpytest(*plugin, "-s", option, "7", "-k", "test_it")
        ran.assert_outcomes(passed=1)
        ran.stdout.fnmatch_lines(["*seeds [[]7[]]*"])
    broken = pytester.runpytest(*plugin, "-k", "broken")
    broken.assert_outcomes(failed=1)
    broken.stdout.fnmatch_lines(["*WorldBroken: seed 0 breaks crash*KeyError: 'mine'*"])
    broken.stdout.no_fnmatch_line("*def _tell*")  # our own insides would bury it
    slip = pytester.runpytest(*plugin, "-k", "slip")
    slip.assert_outcomes(errors=1)
    slip.stdout.fnmatch_lines(["*test_a_slip*", "*sees*did you mean seeds*"])


def test_loading_the_plugin_does_not_load_the_simulator() -> None:
    program = "import sys, kube_actors.testing.plugin; print('trio' in sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert done.stdout == "False\n"
