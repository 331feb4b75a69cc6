"""The shop's search finds each of its bugs, and passes the shop without them."""

import subprocess
import sys
from pathlib import Path

import pytest

SHOP = Path(__file__).parents[2] / "examples" / "shop"
pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs fork and namespaces")
LONG = [pytest.mark.system, pytest.mark.timeout(3600)]


def search(*arguments):
    command = [sys.executable, SHOP / "search.py", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("bug", "broken"),
    [
        ("retry", "an order is charged once"),
        pytest.param("fsync", "a confirmed order is kept", marks=LONG),
        pytest.param("fencing", "the account is never overdrawn", marks=LONG),
    ],
)
def test_a_bug_is_found_and_its_seed_passes_without_it(bug, broken):
    found = search("--bug", bug)
    assert f"always {broken!r}" in found.stderr
    fixed = search("--seed", str(found.stdout.count("passed")), "--runs", "1")
    assert (fixed.returncode, broken in fixed.stdout) == (0, True), fixed.stderr


@pytest.mark.system
@pytest.mark.timeout(3600)
def test_the_fixed_shop_passes_100_seeds_and_needs_its_fixes():
    done = search("--runs", "100")
    assert (done.returncode, done.stdout.count("passed")) == (0, 100), done.stderr
    assert "a former leader is fenced off" in done.stdout
    assert "a repeated charge is ignored" in done.stdout


def test_the_shop_knows_nothing_of_the_simulation():
    sources = [path.read_text() for path in SHOP.glob("src/*.py")]
    assert [text.count("kube_actors") for text in sources] == [0] * 4
