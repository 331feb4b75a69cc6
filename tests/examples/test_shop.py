"""The shop's search finds each of its bugs, and passes the shop without them."""

import subprocess
import sys
from pathlib import Path

import pytest

SHOP = Path(__file__).parents[2] / "examples" / "shop"
pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs fork and namespaces")
BROKEN = {
    "retry": "an order is charged once",
    "fsync": "a confirmed order is kept",
    "fencing": "the account is never overdrawn",
}
FIXES = {"retry": "a repeated charge is ignored", "fencing": "a former leader is fenced off"}
"""What the fixed shop reports when a fix has taken effect."""


def search(*arguments):
    command = [sys.executable, SHOP / "search.py", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.system
@pytest.mark.parametrize(("bug", "seed"), [("retry", "0"), ("fencing", "8"), ("fsync", "6")])
def test_a_seed_shows_the_bug_and_passes_without_it(bug, seed):
    found = search("--bug", bug, "--seed", seed, "--runs", "1")
    assert f"seed {seed}: always {BROKEN[bug]!r}" in found.stderr
    fixed = search("--seed", seed, "--runs", "1")
    assert (fixed.returncode, BROKEN[bug] in fixed.stdout) == (0, True), fixed.stderr
    if bug in FIXES:
        assert FIXES[bug] in fixed.stdout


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
