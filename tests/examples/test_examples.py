"""Every example is run as its reader would run it."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.fork_server import preloaded_pytest

ROOT = Path(__file__).parent.parent.parent
EXAMPLES = ROOT / "examples"
SAYS = {
    "embed.py": ["hello-", "node-", "127."],
    "asgi_mount.py": ["my application", "403", '"kind":"Namespace"'],
}
"""The programs, and what each must say; they take the event loop's name."""
TESTS = {"chaos_test.py": 2, "lost_answer_test.py": 4, "operator_test.py": 2}
"""The test files, and the number of cases in each."""


def run(*command: str) -> str:
    done = subprocess.run(
        command,
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.system
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
@pytest.mark.parametrize("name", sorted(SAYS))
def test_a_program_says_what_it_promises(name: str, backend: str) -> None:
    said = run(sys.executable, "-W", "error", str(EXAMPLES / name), backend)
    assert [text for text in SAYS[name] if text not in said] == []


@pytest.mark.system
def test_the_examples_that_are_tests_pass() -> None:
    said = run(
        *preloaded_pytest(), "-rp", "-p", "no:cacheprovider", *(f"examples/{n}" for n in TESTS)
    )
    assert {name: said.count(f"PASSED examples/{name}::") for name in TESTS} == TESTS


def test_no_example_is_forgotten() -> None:
    told = {*SAYS, *TESTS}
    told.add("gang_scheduler.py")  # tests/plugins/test_reserve_and_permit.py runs it.
    told.add("workers.py")  # test_workers.py runs it.
    assert {path.name for path in EXAMPLES.glob("*.py")} == told
