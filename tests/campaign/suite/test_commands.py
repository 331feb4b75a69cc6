"""Which commands are split into tests, and into which tests."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from kube_actors.campaign.suite import Line, Outcome, SuiteError, TestCase, go, list_tests
from kube_actors.campaign.suite.commands import recognize
from tests.campaign.suite.runs import GO_PROJECT, listed, run


@pytest.mark.parametrize(
    ("line", "framework"),
    [
        ("go test ./...", "go"),
        ("cd 'my operator' && ASSETS=\"$(setup use -p path)\" go test -run 'A|B' .", "go"),
        ("/usr/local/go/bin/go -C sub test", "go"),
        ("bin/ginkgo -r", "ginkgo"),
        ("go run -mod=mod github.com/onsi/ginkgo/v2/ginkgo@v2.34.0 $PACKAGES", "ginkgo"),
        ("ginkgo watch -r", "command"),
        ("ginkgo -v e2e.test", "command"),
        ("gotestsum --format testname -- -run X ./...", "go"),
        ("go run gotest.tools/gotestsum@latest", "go"),
        ("gotestsum --raw-command -- ./run.sh", "command"),
        ("uv run --group test pytest", "pytest"),
        ("uv -q run --with 'x >= 1' --frozen --extra y python -X dev -m pytest", "pytest"),
        ("uv run --with pytest pytest", "pytest"),
        ("uv run --with pytest ./run.sh", "command"),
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


@pytest.mark.system("go")
@pytest.mark.parametrize(
    "flags",
    [
        "-r --label-filter slow -p --seed 3",
        "run --procs 2 --skip-package ./orders,plain --cover=false --repeat 1 ./...",
        "--focus orders --focus=logs --skip paid --timeout 1m -v orders test/e2e",
    ],
)
def test_a_ginkgo_command_lists_the_specs_of_ginkgos_own_dry_run(flags, tmp_path, monkeypatch):
    monkeypatch.chdir(GO_PROJECT)
    serial = re.sub(r"^run |-p |--procs 2 ", "", flags).replace("-r ", "-r --skip-package=plain ")
    dry_run = f"go tool ginkgo --dry-run --output-dir={tmp_path} --json-report=all.json {serial}"
    subprocess.run(dry_run.split(), check=True)
    expected = {
        " ".join(" ".join((*spec["ContainerHierarchyTexts"], spec["LeafNodeText"])).split())
        for suite in json.loads((tmp_path / "all.json").read_text())
        for spec in suite["SpecReports"] or ()
        if (spec["LeafNodeType"], spec["State"]) == ("It", "passed")
    }
    assert expected
    for program in ("go tool ginkgo", "not/installed/ginkgo"):
        tests = listed(f"{program} {flags}", tmp_path).values()
        assert {test.name for test in tests if test.framework == "ginkgo"} == expected, program


@pytest.mark.system("go")
def test_an_installed_ginkgo_leaves_no_files_and_its_specs_run(tmp_path, monkeypatch):
    monkeypatch.chdir(GO_PROJECT)
    ginkgo = subprocess.check_output(["go", "tool", "-n", "ginkgo"], text=True).strip()
    files = set(Path().rglob("*"))
    tests = listed(f"{ginkgo} --junit-report out.xml --until-it-fails test/e2e", tmp_path)
    assert (list(tests), set(Path().rglob("*"))) == (["The shop opens", "TestBeside"], files)
    outcome = run(tests["The shop opens"])
    assert ([each.name for each in outcome.results], outcome.failure) == (["The shop opens"], None)
    assert "GOFLAGS" not in tests["TestBeside"].variables


@pytest.mark.system("go")
@pytest.mark.parametrize(
    "command",
    [
        "go tool gotestsum --format dots -- -run Parallel -skip B ./plain",
        "go run gotest.tools/gotestsum --rerun-fails --packages ./plain -- -run '[/]|l(A|/)'",
        "go -C plain test -count 3 -json -run 'lA/x|lA/y'",
    ],
)
def test_go_and_gotestsum_list_the_tests_that_their_flags_select(command, tmp_path, monkeypatch):
    monkeypatch.chdir(GO_PROJECT)
    (test,) = listed(command, tmp_path).values()
    assert [each.name for each in run(test).results] == ["TestParallelA"]


@pytest.mark.system("go")
@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("go tool ginkgo --no-such-flag", "flag provided but not defined"),
        ("not/installed/ginkgo -v ./typo", "typo"),
        ("not/installed/gotestsum", "install the program"),
    ],
)
def test_a_command_that_cannot_build_quotes_the_reason(command, message, tmp_path, monkeypatch):
    monkeypatch.chdir(GO_PROJECT)
    with pytest.raises(SuiteError, match=message):
        listed(command, tmp_path)
