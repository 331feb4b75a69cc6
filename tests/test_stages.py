"""The way from a record to a report never turns back, in either bug finder."""

import ast
from pathlib import Path

import pytest

import kube_actors

PACKAGE = Path(kube_actors.__file__).parent
FINDERS = ("chaos", "operators")
EVIDENCE = ("record", "verdict")
"""The names under which reports hold what the run observed, and what the judge decided."""
MUTATORS = {"add", "append", "clear", "extend", "insert", "pop", "remove", "setdefault", "update"}


def modules(*folders):
    paths = sorted(path for folder in folders for path in (PACKAGE / folder).rglob("*.py"))
    assert paths
    return {path.relative_to(PACKAGE).as_posix(): ast.parse(path.read_bytes()) for path in paths}


def imported_reports(tree):
    names = []
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom):
            names += (f"{node.module}.{alias.name}" for alias in node.names)
        elif isinstance(node, ast.Import):
            names += (alias.name for alias in node.names)
    return [name for name in names if "report" in name.split(".")]


def is_within_evidence(node):
    """Check for an expression such as ``record.exits`` or ``result.verdict.findings[0]``."""
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
        if getattr(node, "attr", getattr(node, "id", "")) in EVIDENCE:
            return True
    return False


def writes_to_evidence(tree):
    """List the lines that assign to a record or verdict, or call a method that changes one."""
    lines = []
    for node in ast.walk(tree):
        is_stored = isinstance(getattr(node, "ctx", None), ast.Store | ast.Del)
        is_mutator = isinstance(node, ast.Attribute) and node.attr in MUTATORS
        if (is_stored or is_mutator) and is_within_evidence(node):
            lines.append(node.lineno)
    return lines


@pytest.mark.parametrize("finder", FINDERS)
def test_no_plan_record_run_or_judge_imports_a_report(finder):
    stages = modules(*(f"{finder}/{stage}" for stage in ("plan", "record", "run", "judge")))
    assert {name: found for name, tree in stages.items() if (found := imported_reports(tree))} == {}


@pytest.mark.parametrize("finder", [*FINDERS, "campaign"])
def test_no_report_writes_to_a_record_or_a_verdict(finder):
    reports = modules(f"{finder}/report")
    assert {name: at for name, tree in reports.items() if (at := writes_to_evidence(tree))} == {}


def test_only_the_shared_report_assembles_junit():
    users = [path for path in PACKAGE.rglob("*.py") if b'"testcase"' in path.read_bytes()]
    assert users == [PACKAGE / "campaign/report/junit.py"]


@pytest.mark.parametrize(
    "code",
    [
        "record.violations[name] = text",
        "result.record.notes += [note]",
        "verdict.findings.append(finding)",
        "del self.record.exits[0]",
    ],
)
def test_the_check_notices_each_kind_of_write(code):
    assert writes_to_evidence(ast.parse(code)) == [1]


def test_the_check_notices_each_kind_of_import():
    code = "from a.report.page import b; from a import report; import a.report; import reporter"
    assert len(imported_reports(ast.parse(code))) == 3
