"""Runs are made of parts: a subclass of ``ClusterRun`` has no other ancestor in this package."""

import re
from collections.abc import Iterable
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parent.parent / "kube_actors"
CLASS = re.compile(r"^ *class (\w+)(?:\(([^)]*)\))?:", re.MULTILINE)
"""Parsing the whole package would take seconds."""
TYPE_ARGUMENTS = re.compile(r"\[[^\]]*\]")


def runs_with_several_ancestors(sources: Iterable[str]) -> set[str]:
    """Return the descendants of ``ClusterRun`` that have another ancestor in ``sources``."""
    classes = [
        (name, set(re.findall(r"\w+", TYPE_ARGUMENTS.sub("", bases))))
        for source in sources
        for name, bases in CLASS.findall(source)
    ]
    others = {name for name, _ in classes} - {"ClusterRun"}
    runs = {"ClusterRun"}
    while found := {name for name, bases in classes if bases & runs} - runs:
        runs |= found
    return {name for name, bases in classes if bases & runs and bases & others}


def test_no_run_class_has_more_than_one_ancestor_of_ours() -> None:
    sources = (path.read_text("utf-8") for path in PACKAGE.rglob("*.py"))
    assert runs_with_several_ancestors(sources) == set()


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("class Record: ...\nclass A(ClusterRun[Record], Generic[T]): ...", set()),
        ("class A(runner.ClusterRun): ...\nclass B(A): ...\nclass C(B): ...", {"B", "C"}),
        ("class Mixin: ...\nclass A(Mixin, ClusterRun[int]): ...", {"A"}),
        ("class A: ...\nclass B(A): ...\nclass C(B): ...", set()),
    ],
)
def test_a_second_ancestor_is_found_in_a_chain_and_in_a_mixin(source: str, found: set[str]) -> None:
    assert runs_with_several_ancestors(["class ClusterRun: ...", source]) == found
