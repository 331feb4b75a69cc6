"""Measures how many random one-line changes of the package each test suite catches.

    python -m tests.support.mutation_trial --seed 1 --count 30

Each suite runs once with a probe on every chosen line, to learn which tests reach it. Each change
then meets only those tests, the cheapest first, until one fails or ``--limit`` is spent. So the
count is a lower bound. The source is changed in place and restored: use a clean checkout.
"""

import argparse
import ast
import copy
import json
import os
import random
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
RECORDS = ROOT / "build/mutation-trial"
SUITES = {"test": "not system and not soak", "test-system": "system and not soak"}
SWAPPED = {ast.Lt: ast.LtE, ast.Gt: ast.GtE, ast.Eq: ast.NotEq, ast.In: ast.NotIn}
SWAPPED |= {ast.Is: ast.IsNot, ast.And: ast.Or, ast.Add: ast.Sub}
SWAPPED |= {after: before for before, after in SWAPPED.items()}
PROBE = """
def _reached(number, seen=set(), environ=__import__("os").environ, posix=__import__("posix")):
    entry = number, environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    if entry not in seen:
        seen.add(entry)
        try:
            file = posix.open({path!r}, posix.O_WRONLY | posix.O_APPEND)
            posix.write(file, ("%d %s\\n" % entry).encode())
            posix.close(file)
        except OSError:
            pass
"""


class Change(NamedTuple):
    """Replaces the bytes from ``start`` to ``end`` in one line."""

    path: Path
    line: int
    start: int
    end: int
    new: str

    def old(self) -> str:
        return self.path.read_bytes().splitlines()[self.line - 1][self.start : self.end].decode()

    def __str__(self) -> str:
        return f"{self.path.relative_to(ROOT)}:{self.line}: {self.old()}  ->  {self.new}"


def replacements(node: ast.AST) -> Iterator[tuple[ast.AST, str]]:
    """Yield parts of a node, each with the source that changes its behaviour."""
    if isinstance(node, ast.If | ast.IfExp):
        yield node.test, f"(not ({ast.unparse(node.test)}))"
    elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call | ast.Await):
        yield node.value, "None"
    elif isinstance(node, ast.Compare) and type(node.ops[0]) in SWAPPED:
        changed = copy.copy(node)
        changed.ops = [SWAPPED[type(node.ops[0])](), *node.ops[1:]]
        yield node, f"({ast.unparse(changed)})"
    elif isinstance(node, ast.BoolOp | ast.BinOp) and type(node.op) in SWAPPED:
        changed = copy.copy(node)
        changed.op = SWAPPED[type(node.op)]()
        yield node, f"({ast.unparse(changed)})"


def possible_changes(path: Path) -> list[Change]:
    """List the changes inside a file's functions, except in f-strings."""
    found = []
    pending = [(ast.parse(path.read_bytes()), False)]
    while pending:
        node, in_function = pending.pop()
        for part, new in replacements(node) if in_function else ():
            if part.lineno == part.end_lineno:
                found.append(Change(path, part.lineno, part.col_offset, part.end_col_offset, new))
        if not isinstance(node, ast.JoinedStr):
            in_function |= isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
            pending += [(child, in_function) for child in ast.iter_child_nodes(node)]
    return sorted(found)


def choose(seed: int, count: int) -> list[Change]:
    """Draw changes uniformly from the whole package, at most one in a file."""
    changes = [
        each for path in sorted(ROOT.glob("kube_actors/**/*.py")) for each in possible_changes(path)
    ]
    random.Random(seed).shuffle(changes)
    first_in_file = {}
    for change in changes:
        first_in_file.setdefault(change.path, change)
    return list(first_in_file.values())[:count]


@contextmanager
def applied(change: Change, preamble: str = "") -> Iterator[None]:
    original = change.path.read_bytes()
    lines = original.splitlines(keepends=True)
    line = lines[change.line - 1]
    lines[change.line - 1] = line[: change.start] + change.new.encode() + line[change.end :]
    imports = [each for each in ast.parse(original).body if isinstance(each, ast.ImportFrom)]
    header = [
        ast.parse(original).body[0],
        *(each for each in imports if each.module == "__future__"),
    ]
    lines.insert(header[-1].end_lineno, preamble.encode())
    try:
        change.path.write_bytes(b"".join(lines))
        yield
    finally:
        change.path.write_bytes(original)


def pytest_runtest_logreport(report) -> None:
    """As a pytest plugin, record each test's time and outcome."""
    if "PYTEST_XDIST_WORKER" not in os.environ:
        with (RECORDS / "reports").open("a") as file:
            print(json.dumps([report.nodeid, report.duration, report.failed]), file=file)


def run_pytest(*arguments: str) -> tuple[Counter[str], list[str]]:
    """Return the seconds that each test took, and the tests that failed."""
    (RECORDS / "reports").write_text("")
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-p",
        "tests.support.mutation_trial",
        *arguments,
    ]
    with (RECORDS / "output").open("a") as output:
        code = subprocess.run(command, cwd=ROOT, stdout=output, check=False).returncode
    seconds, failed = Counter(), []
    for name, duration, has_failed in map(
        json.loads, (RECORDS / "reports").read_text().splitlines()
    ):
        seconds[name] += duration
        failed += [name] if has_failed else []
    return seconds, failed or ([f"exit code {code}"] if code else [])


def reaching_tests(changes: list[Change], suite: str) -> dict[int, dict[str, float]]:
    """Run a suite with probes. Return the passing tests that reach each change, with times."""
    (reached := RECORDS / "reached").write_text("")
    with ExitStack() as stack:
        for number, change in enumerate(changes):
            probe = change._replace(new=f"(_reached({number}) or ({change.old()}))")
            stack.enter_context(applied(probe, PROBE.format(path=str(reached))))
        workers = str(os.cpu_count() + 1)
        seconds, failed = run_pytest("-n", workers, "--dist", "worksteal", "-m", SUITES[suite])
    tests = defaultdict(dict)
    for line in reached.read_text().splitlines():
        number, _, name = line.partition(" ")
        if name in seconds and name not in failed:
            tests[int(number)][name] = seconds[name]
    return tests


def catcher(change: Change, tests: dict[str, float], limit_s: float) -> str | None:
    """Return the first test that fails under a change, or None."""
    package = f"tests/{change.path.relative_to(ROOT).parts[1]}/"
    names, spent = [], 0.0
    for name in sorted(tests, key=lambda name: (not name.startswith(package), tests[name])):
        if spent < limit_s:
            names.append(name)
            spent += tests[name]
    print(f"  {len(names)} of the {len(tests)} tests that reach it", flush=True)
    if not names:
        return None
    (RECORDS / "chosen").write_text("\n".join(names))
    timeout = 60 + 5 * max(tests[name] for name in names)
    with applied(change):
        _, failed = run_pytest("-x", f"--timeout={timeout}", f"@{RECORDS}/chosen")
    return failed[0] if failed else None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=30)
    parser.add_argument("--limit", type=float, default=120, help="seconds of tests for a change")
    parser.add_argument("--suite", choices=SUITES, action="append", help="default: both in turn")
    arguments = parser.parse_args()
    RECORDS.mkdir(parents=True, exist_ok=True)
    missed = choose(arguments.seed, arguments.count)
    for suite in arguments.suite or SUITES:
        changes, missed = missed, []
        tests = reaching_tests(changes, suite)
        for number, change in enumerate(changes):
            print(change, flush=True)
            caught = catcher(change, tests[number], arguments.limit)
            print(f"  caught by {caught}" if caught else "  MISSED", flush=True)
            missed += [] if caught else [change]
        print(f"make {suite} caught {len(changes) - len(missed)} of {len(changes)}", flush=True)


if __name__ == "__main__":
    main()
