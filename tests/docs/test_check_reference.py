"""The table of the checks of ``chaos run`` has the names that the judge gives to findings."""

import ast
from pathlib import Path

from kube_actors.chaos.judge.checks import CHECKS

CHAOS = Path(__file__).parents[2] / "kube_actors" / "chaos"
NODES = [
    node
    for folder in ("judge", "record")
    for path in (CHAOS / folder).glob("*.py")
    if path.name != "checks.py"
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
]


def strings(node: ast.AST) -> set[str]:
    """Return the strings that an expression can have as its value, if they are written in it."""
    if isinstance(node, ast.IfExp):
        return strings(node.body) | strings(node.orelse)
    return {node.value} if isinstance(node, ast.Constant) and isinstance(node.value, str) else set()


def test_every_listed_check_is_named_in_the_judge() -> None:
    assert set(CHECKS) - {text for node in NODES for text in strings(node)} == set()


def test_every_name_that_the_judge_gives_to_a_finding_is_listed() -> None:
    names: set[str] = set()
    for node in NODES:
        match node:
            case ast.Call(ast.Name("RunFinding"), [name, *_]) | ast.Assign(
                [ast.Name("invariant")], name
            ):
                names |= strings(name)
    assert len(names) > 5
    assert names - set(CHECKS) == set()
