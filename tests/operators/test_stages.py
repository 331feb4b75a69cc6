"""Only the judge decides, and only the report words the result."""

import ast
from pathlib import Path

import pytest
from attrs import fields

import kube_actors.operators
from kube_actors.operators.judge import Failure, JudgedRecord, Tally

PACKAGE = Path(kube_actors.operators.__file__).parent
DECISIONS = {
    "Symptom",
    "Exempted",
    "Exemption",
    "violate",
    "exempted_as",
    "as_note",
    "as_undecided",
}
FIXED_TEXTS = {"judge/exemptions.py", "judge/identifiers.py"}
"""The table of exemptions, and the stored format of ids."""
WORDED = {
    "Violation",
    "violations",
    "describe",
    "headline",
    "Diagnosis",
}
"""The names through which code can reach the wording of a symptom."""
RESULTS = {field.name for cls in (JudgedRecord, Failure, Tally) for field in fields(cls)}
"""The attributes of records and of the judge's results."""
MUTATORS = {"add", "append", "clear", "discard", "extend", "insert", "pop", "remove", "setdefault"}
MUTATORS |= {"sort", "update"}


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


def report_imports(tree):
    imported = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            imported += (f"{getattr(node, 'module', '')}.{each.name}" for each in node.names)
    return [name for name in imported if "report" in name.split(".")]


def reads(tree, names):
    loaded = (node for node in ast.walk(tree) if isinstance(getattr(node, "ctx", None), ast.Load))
    words = (getattr(node, "attr", getattr(node, "id", "")) for node in loaded)
    return [word for word in words if word in names]


def writes(tree):
    """List the attributes of ``RESULTS`` that code assigns, mutates or replaces in a copy."""
    targets, replaced = [], []
    for node in ast.walk(tree):
        if isinstance(getattr(node, "ctx", None), ast.Store | ast.Del):
            targets.append(node.value if isinstance(node, ast.Subscript) else node)
        elif isinstance(node, ast.Call) and callee(node) in MUTATORS:
            targets.append(getattr(node.func, "value", None))
        # ``shared`` is a ``CampaignVerdict``, which the report itself has created.
        elif isinstance(node, ast.Call) and callee(node) == "evolve":
            is_own = ast.unparse(node.args[0]) == "shared"
            replaced += [] if is_own else [keyword.arg for keyword in node.keywords]
    attributes = [node.attr for node in targets if isinstance(node, ast.Attribute)]
    return [name for name in (*attributes, *replaced) if name in RESULTS]


def test_only_the_judge_package_detects_violations_and_grants_exemptions():
    judges = ("judge/", "suite/judge.py")
    outside = ((name, tree) for name, tree in modules() if not name.startswith(judges))
    assert {name: found for name, tree in outside if (found := calls(tree, DECISIONS))} == {}


@pytest.mark.parametrize("folder", ["record", "plan", "run", "run_cache", "judge"])
def test_no_stage_before_the_report_imports_a_report(folder):
    assert {name: found for name, tree in modules(folder) if (found := report_imports(tree))} == {}


def test_the_report_changes_no_record_and_no_result_of_the_judge():
    assert {name: found for name, tree in modules("report") if (found := writes(tree))} == {}


@pytest.mark.parametrize("folder", ["record", "judge", "scenarios"])
def test_the_judge_and_the_records_read_no_worded_violation(folder):
    assert {name: found for name, tree in modules(folder) if (found := reads(tree, WORDED))} == {}


def test_the_judges_results_have_no_wording():
    for cls in (Failure, Tally):
        assert [name for name in ("text", "headline", "details") if hasattr(cls, name)] == []


@pytest.mark.parametrize("folder", ["judge", "search"])
def test_the_judge_and_search_packages_contain_no_user_facing_sentences(folder):
    checked = ((name, tree) for name, tree in modules(folder) if name not in FIXED_TEXTS)
    found = {name: texts for name, tree in checked if (texts := sentences(tree))}
    assert found == {}


def test_the_layering_checks_detect_a_misplaced_violation_and_misplaced_user_facing_text():
    tree = ast.parse('record.violate("alive", "it has ended too often")')
    assert (calls(tree, DECISIONS), sentences(tree)) == (["violate:1"], ["it has ended too often"])


@pytest.mark.parametrize(
    "source",
    [
        "record.symptoms['alive'] = symptom",
        "verdict.runs += 1",
        "verdict.findings.append(finding)",
        "del record.symptoms['alive']",
        "evolve(record, leaks=leaks)",
    ],
)
def test_the_layering_checks_detect_a_write_to_a_record_or_a_tally(source):
    assert len(writes(ast.parse(source))) == 1


def test_the_layering_checks_detect_an_imported_report_and_a_read_of_its_wording():
    tree = ast.parse("from kube_actors.operators import report\nrecord.violations['alive'].text")
    assert report_imports(tree) == ["kube_actors.operators.report"]
    assert reads(tree, WORDED) == ["violations"]
