"""Only the judge decides, and only the report words the result."""

import ast
from pathlib import Path

import pytest

import kube_actors.operators

PACKAGE = Path(kube_actors.operators.__file__).parent
DECISIONS = {"Symptom", "Ruling", "Exempted", "Exemption", "violate", "exempted_as"}
FIXED_TEXTS = {"judge/exemptions.py", "judge/identifiers.py"}
"""The table of exemptions, and the stored format of ids."""


def modules(*folders):
    for path in sorted(PACKAGE.rglob("*.py")):
        name = path.relative_to(PACKAGE).as_posix()
        if not folders or name.partition("/")[0] in folders:
            yield name, ast.parse(path.read_text("utf-8"))


def callee(node):
    return getattr(node.func, "attr", getattr(node.func, "id", ""))


def calls(tree, names):
    found = (node for node in ast.walk(tree) if isinstance(node, ast.Call))
    return [f"{callee(node)}:{node.lineno}" for node in found if callee(node) in names]


def sentences(tree):
    """List the strings of five words or more, except docstrings, patterns and error messages."""
    skipped = set()
    for node in ast.walk(tree):
        is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        is_call = isinstance(node, ast.Call) and callee(node) in ("compile", "InvalidTest")
        if is_docstring or is_call or isinstance(node, ast.Raise):
            skipped.update(ast.walk(node))
    constants = (node for node in ast.walk(tree) if isinstance(node, ast.Constant))
    texts = (node.value for node in constants if node not in skipped)
    return [text for text in texts if isinstance(text, str) and len(text.split()) >= 5]


def test_only_the_judge_package_detects_violations_and_grants_exemptions():
    outside = ((name, tree) for name, tree in modules() if not name.startswith("judge/"))
    assert {name: found for name, tree in outside if (found := calls(tree, DECISIONS))} == {}


def test_only_the_diagnosis_and_record_modules_construct_violations():
    makers = {"JudgedViolation", "OperatorViolation", "Violation"}
    assert {name for name, tree in modules() if calls(tree, makers)} == {
        "record/record.py",  # ``Record.violate``, which programs may call
        "report/diagnosis.py",
    }


@pytest.mark.parametrize("folder", ["judge", "search"])
def test_the_judge_and_search_packages_contain_no_user_facing_sentences(folder):
    checked = ((name, tree) for name, tree in modules(folder) if name not in FIXED_TEXTS)
    found = {name: texts for name, tree in checked if (texts := sentences(tree))}
    found.pop("search/acceptance.py", None)  # It has the header of the file of accepted findings.
    assert found == {}


def test_the_layering_checks_detect_a_misplaced_violation_and_misplaced_user_facing_text():
    tree = ast.parse('record.violate("alive", "it has ended too often")')
    assert (calls(tree, DECISIONS), sentences(tree)) == (["violate:1"], ["it has ended too often"])
