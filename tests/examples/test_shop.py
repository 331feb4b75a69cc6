"""The shop's search finds each of its bugs, and passes the shop without them."""

import runpy
import subprocess
import sys
from pathlib import Path

import anyio
import pytest

SHOP = Path(__file__).parents[2] / "examples" / "shop"
pytestmark = pytest.mark.linux("namespaces")
BROKEN = {
    "retry": "an order is charged once",
    "fsync": "a confirmed order is kept",
    "fencing": "the account is never overdrawn",
}
FIXES = {"retry": "a repeated charge is ignored", "fencing": "a former leader is fenced off"}
"""What the fixed shop reports when a fix has taken effect."""
SEED = 191
"""Its first fault outlasts the Lease, and the customer is not on the node of the orders."""


def search(*arguments):
    command = [sys.executable, SHOP / "search.py", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


async def pause_the_leader_within_a_payout(cluster):
    async def lease():
        return (await cluster.client.get("leases", "payouts", "default"))["spec"]

    with cluster.faults.pause("pod[app=payouts]"):  # The balance grows meanwhile.
        await anyio.sleep(15)
        before = renewed = await lease()
    while renewed == before:
        await anyio.sleep(1)
        renewed = await lease()
    await anyio.sleep(1)
    return cluster.faults.pause(f"pod/default/{renewed['holderIdentity']}")


async def pause_the_bank(cluster):
    return cluster.faults.pause("pod[app=bank]")


async def cut_the_power_of_the_orders(cluster):
    pod = await cluster.client.get("pods", "orders-0", "default")
    return cluster.faults.kill(f"node/{pod['spec']['nodeName']}")


@pytest.fixture
def aimed_search(monkeypatch):
    """One run of the search, whose first three faults each aim at one bug."""
    search = runpy.run_path(str(SHOP / "search.py"))
    aimed = iter([pause_the_leader_within_a_payout, pause_the_bank, cut_the_power_of_the_orders])

    def next_fault(cluster):
        return next(aimed, search["any_fault"])(cluster)

    search["main"].__globals__["any_fault"] = next_fault

    def run(*arguments):
        monkeypatch.setattr(sys, "argv", ["search.py", f"--seed={SEED}", "--runs=1", *arguments])
        search["main"]()

    return run


@pytest.mark.system
def test_a_run_shows_each_bug(aimed_search):
    with pytest.raises(SystemExit, match=f"seed {SEED}: always") as found:
        aimed_search(*(f"--bug={bug}" for bug in BROKEN))
    assert [text for text in BROKEN.values() if f"always {text!r}" not in found.value.code] == []


@pytest.mark.system
def test_the_fixed_shop_passes_that_run_and_needs_its_fixes(aimed_search, capsys):
    aimed_search()
    held = capsys.readouterr().out
    assert [text for text in (*BROKEN.values(), *FIXES.values()) if text not in held] == []


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("bug", BROKEN)
def test_the_search_finds_a_bug_from_any_seed(bug, first_seed):
    found = search("--bug", bug, "--seed", str(first_seed), "--runs", "200")
    assert f"always {BROKEN[bug]!r}" in found.stderr, f"from seed {first_seed}"


@pytest.mark.soak
@pytest.mark.timeout(3600)
def test_the_fixed_shop_passes_100_new_seeds_and_needs_its_fixes(first_seed):
    done = search("--seed", str(first_seed), "--runs", "100")
    assert (done.returncode, done.stdout.count("passed")) == (0, 100), done.stderr
    assert [fix for fix in FIXES.values() if fix not in done.stdout] == [], (
        f"from seed {first_seed}"
    )


def test_the_shop_knows_nothing_of_the_simulation():
    sources = [path.read_text() for path in SHOP.glob("src/*.py")]
    assert [text.count("kube_actors") for text in sources] == [0] * 4
