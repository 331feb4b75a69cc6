"""Which commands are split into tests, and how the output of Go's test binaries is read."""

import json
import re
import shlex

import pytest

from kube_actors.campaign.suite import Line, Outcome, SuiteError, TestCase, go, list_tests
from kube_actors.campaign.suite.commands import recognize


@pytest.mark.parametrize(
    ("line", "framework"),
    [
        ("go test ./...", "go"),
        ("cd 'my operator' && ASSETS=\"$(setup use -p path)\" go test -run 'A|B' .", "go"),
        ("/usr/local/go/bin/go -C sub test", "go"),
        ("bin/ginkgo -r", "go"),
        ("uv run pytest -k 'a and b' tests", "pytest"),
        (".venv/bin/python3.12 -m pytest 2>&1", "pytest"),
        ("make test", "command"),
        ("go test ./... | tee log", "command"),
        ("go test ./a && go test ./b", "command"),
        ("go testify", "command"),
        ("echo pytest", "command"),
    ],
)
def test_only_a_single_known_command_is_split(line, framework):
    assert recognize(line).framework == framework


def test_ginkgo_keeps_its_selection_and_loses_its_parallelism():
    command = recognize("ginkgo -r --procs 4 --focus 'a b' --tags=e2e --skip-package x,y test")
    expected = ["go", "test", "-tags=e2e", "./test/...", "-args", "-ginkgo.focus=a b"]
    assert (shlex.split(command.line), command.skipped_packages) == (expected, ("x", "y"))


def specs(*paths, directories=(".",)):
    reports = [
        {
            "LeafNodeType": "It",
            "State": "skipped" if path[-1] == "unfocused" else "passed",
            "ContainerHierarchyTexts": path[:-1],
            "LeafNodeText": path[-1],
        }
        for path in paths
    ]
    report = json.dumps([{"SuiteDescription": "Suite", "SpecReports": reports}]).encode()
    listing = Outcome(0, 0, output=(Line(0, "TestAll"),), report=report)
    arguments = ("a.test", "-ginkgo.focus=users")
    packages = [TestCase(each, "ginkgo", arguments, each) for each in directories]
    return list_tests(packages, lambda program: listing)


def selected(test, paths):
    patterns = [
        word.partition("=")[2]
        for word in (*test.arguments, *go.selection(test))
        if "ginkgo.focus" in word
    ]
    return [p for p in paths if any(re.search(each, " ".join(["Suite", *p])) for each in patterns)]


def test_a_spec_selects_itself_and_its_containers_select_ever_more():
    paths = [("A", "B", "x (1)"), ("A", "B", "x (1) users"), ("A", "C", "y"), ("D", "z")]
    tests = specs(*paths, ("D", "unfocused"))
    assert [selected(test, paths) for test in tests] == [[path] for path in paths]
    assert [selected(each, paths) for each in tests[0].containers] == [paths[:2], paths[:3]]
    assert [each.name for each in tests[2].containers] == ["A (all specs)"]
    assert tests[3].container is None


def test_equal_names_in_two_packages_get_their_directory():
    tests = specs(("A", "x"), ("A", "y"), directories=("one", "two"))
    assert [test.name for test in tests] == ["one: A x", "one: A y", "two: A x", "two: A y"]
    assert tests[0].container.name != tests[2].container.name


def test_a_package_that_cannot_list_its_tests_is_an_error():
    broken = Outcome(2, 0, output=(Line(0, "panic: no config"),))
    with pytest.raises(SuiteError, match=r"(?s)cannot be listed.*no config"):
        list_tests([TestCase("a", "go", ("a.test",), ".")], lambda program: broken)
