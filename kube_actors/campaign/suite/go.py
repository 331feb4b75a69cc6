"""Builds the binaries of ``go test``, lists their tests and Ginkgo specs, and reads failures."""

import json
import mmap
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from datetime import datetime
from functools import cache
from pathlib import Path
from typing import Any, Final

from attrs import evolve

from kube_actors.campaign.suite import go_recorder
from kube_actors.campaign.suite.cases import (
    CONTAINED_MAX,
    REPORT,
    Failure,
    Line,
    Outcome,
    SuiteError,
    TestCase,
)
from kube_actors.campaign.suite.commands import Command
from kube_actors.cluster.kind_replacement import hide_credentials

_REPLACED: Final = re.compile(
    r"-test\.(timeout|count|v|testlogfile|outputdir|gocoverdir|\w*profile|trace|shuffle)(=|$)"
    r"|--?ginkgo\.\w+-report="
)
"""The flags that concern a run of the whole package, or name files that Go has since deleted."""
_OF_ONE_RUN: Final = ("-test.v", "-test.timeout=0")
_OF_ONE_SPEC: Final = (
    "-ginkgo.no-color",
    "-ginkgo.fail-fast",
    "-ginkgo.flake-attempts=1",
    "-ginkgo.timeout=24h",
    f"-ginkgo.json-report={REPORT}",
)
_MESSAGE: Final = re.compile(r"( +)(\S+_test\.go):(\d+): ?(.*)")
_FAILING_CALL: Final = re.compile(r"\.(Error|Fatal|Fail)f?\(|\b(assert|require)\.|\bExpect\(")
_LOG_CALL: Final = re.compile(r"\.Logf?\(")


def build(command: Command, directory: Path, variables: Mapping[str, str]) -> list[TestCase]:
    """Build the packages of a ``go test`` into ``directory``, and return each as one test.

    Go itself reads the command's flags, and hands each binary to ``go_recorder``. Raises
    SuiteError.
    """
    recorder = [sys.executable, "-I", "-S", go_recorder.__file__, str(directory)]
    execute = " ".join(f'"{word}"' for word in recorder)
    environment = {**os.environ, **variables}
    ours = '-vet=off -count=1 -exec "$KUBE_ACTORS_GO_EXEC"'
    line = re.sub(r"(\bgo[\d.]*\s+(-C[ =]\S+\s+)?test(\s+-C[ =]\S+)?)", rf"\1 {ours}", command.line)
    with ExitStack() as stack:
        done = subprocess.run(
            [*hide_credentials(stack).prefix, "/bin/sh", "-c", line],
            env=environment | {"KUBE_ACTORS_GO_EXEC": execute},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
    if done.returncode:
        output = done.stdout.decode(errors="replace").splitlines()
        raise SuiteError.quoting(f"the build failed with exit code {done.returncode}:", output)
    packages = (_package(path) for path in directory.glob("*/start.json"))
    kept = (
        package
        for package in packages
        if not any(part in package.name for part in command.skipped_packages)
    )
    return sorted(kept, key=lambda package: package.name)


def _package(start_file: Path) -> TestCase:
    directory, arguments, environment = json.loads(start_file.read_bytes())
    variables = {
        name: value
        for name, value in environment.items()
        if os.environ.get(name) != value and name != "KUBE_ACTORS_GO_EXEC"
    }
    with open(arguments[0], "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as code:
        has_ginkgo = code.find(b"onsi/ginkgo/v2.RunSpecs") >= 0
        has_envtest = code.find(b"pkg/envtest.(*Environment).Start") >= 0
    kept = [word for word in arguments if not _REPLACED.match(word)]
    name = os.path.relpath(directory)
    framework: Any = "ginkgo" if has_ginkgo else "go"
    return TestCase(name, framework, (*kept, *_OF_ONE_RUN), directory, variables, name, has_envtest)


def list_tests(package: TestCase, execute: Callable[[TestCase], Outcome]) -> list[TestCase]:
    """Return a package's top-level tests, with Ginkgo's specs in place of the test that runs them.

    Raises SuiteError.
    """
    selection = _flag(package.arguments, "test.run")
    top_level, slash, subtests = selection.partition("/")
    listing = execute(_with(package, f"-test.list={top_level or '.'}"))
    if listing.exit_code:
        raise SuiteError.quoting(f"the tests of {package.name} cannot be listed:", listing.texts)
    names = [text for text in listing.texts if re.fullmatch(r"Test\w*", text)]
    specs = list[TestCase]()
    if package.framework == "ginkgo" and names:
        dry_run = execute(_with(package, "-ginkgo.dry-run", f"-ginkgo.json-report={REPORT}"))
        if dry_run.report:
            runner = names[0] if len(names) == 1 else _spec_runner(dry_run.texts)
            if runner in names:
                names.remove(runner)
                specs += _specs(_with(package, f"-test.run=^{runner}$"), dry_run.report)
    plain = evolve(package, framework="go")
    tests = (
        evolve(_with(plain, f"-test.run=^{name}${slash}{subtests}"), name=name) for name in names
    )
    return [*specs, *tests]


def as_one_run(package: TestCase) -> TestCase:
    """Return the run of all of a package's tests, up to the first failure."""
    of_ginkgo = _OF_ONE_SPEC if package.framework == "ginkgo" else ()
    return _with(package, "-test.failfast", *of_ginkgo)


def _with(test: TestCase, *arguments: str) -> TestCase:
    """Return a test with further arguments. Of two values of one flag, Go takes the last."""
    return evolve(test, arguments=(*test.arguments, *arguments))


def _flag(arguments: Sequence[str], name: str) -> str:
    values = [word.partition("=")[2] for word in arguments if word.startswith(f"-{name}=")]
    return values[-1] if values else ""


def _spec_runner(output: Iterable[str]) -> str:
    """Return the name of the test function that called ``RunSpecs``."""
    name = ""
    for text in output:
        if started := re.fullmatch(r"=== (?:RUN|CONT) +(\w+)", text):
            name = started[1]
        elif text.startswith("Running Suite: "):
            return name
    return ""


def _specs(runner: TestCase, report: bytes) -> list[TestCase]:
    """Return a test for each spec of a dry run."""
    (suite,) = json.loads(report)
    paths = dict.fromkeys(
        _path(spec)
        for spec in suite["SpecReports"] or ()
        if spec["LeafNodeType"] == "It" and spec["State"] == "passed"
    )
    members: dict[tuple[str, ...], list[tuple[str, ...]]] = {}
    for path in paths:
        for depth in range(1, len(path)):
            members.setdefault(path[:depth], []).append(path)
    # Ginkgo runs the specs that match any focus, so the user's focus must go.
    arguments = (*_without_focus(runner.arguments), *_OF_ONE_SPEC)

    def as_test(name: str, path: tuple[str, ...], specs: Sequence[tuple[str, ...]]) -> TestCase:
        texts = (" ".join((suite["SuiteDescription"], *spec)) for spec in specs)
        focus = (f"-ginkgo.focus=^{_quote_meta(text)}$" for text in texts)
        parents = (path[:depth] for depth in reversed(range(1, len(path))))
        parent = next((each for each in parents if len(members[each]) > len(specs)), ())
        return evolve(
            runner,
            name=" ".join(name.split()),
            arguments=(*arguments, *focus),
            group=" ".join((runner.group, *path[:1])),
            container=container(parent) if parent else None,
        )

    @cache
    def container(path: tuple[str, ...]) -> TestCase | None:
        name = " ".join((*path, "(all specs)"))
        return as_test(name, path, members[path]) if len(members[path]) <= CONTAINED_MAX else None

    return [as_test(" ".join(path), path, [path]) for path in paths]


def _path(spec: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(filter(None, (*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"])))


def _without_focus(arguments: Iterable[str]) -> Iterator[str]:
    remaining = iter(arguments)
    for word in remaining:
        name, equals, _ = word.lstrip("-").partition("=")
        if name != "ginkgo.focus":
            yield word
        elif not equals:
            next(remaining, None)


def _quote_meta(text: str) -> str:
    """Escape text for a regular expression of Go, which refuses some of Python's escapes."""
    return re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text)


def spec_failure(report: bytes, began_at: float) -> Failure | None:
    """Return the first failure in Ginkgo's report. ``began_at`` is the run's Unix time."""
    failures = []
    with suppress(ValueError, KeyError, TypeError):
        for spec in json.loads(report)[0]["SpecReports"]:
            if failure := spec.get("Failure"):
                moment = failure.get("TimelineLocation", {}).get("Time") or spec["EndTime"]
                at_s = datetime.fromisoformat(moment).timestamp() - began_at
                message = " ".join((failure["Message"], failure.get("ForwardedPanic", ""))).strip()
                path, line = failure["Location"]["FileName"], failure["Location"]["LineNumber"]
                failures.append(Failure.at_line(message, at_s, path, line, " ".join(_path(spec))))
    return min(failures, key=lambda failure: failure.at_s, default=None)


def passes(outcome: Outcome) -> dict[str, bool]:
    """Return for each test or spec that has passed or was skipped whether it has passed."""
    lines = (re.match(r" *--- (PASS|SKIP): (\S+)", text) for text in outcome.texts)
    found = {match[2]: match[1] == "PASS" for match in lines if match}
    for spec in (json.loads(outcome.report)[0]["SpecReports"] if outcome.report else None) or ():
        found[" ".join(_path(spec))] = spec["State"] == "passed"
    return found


def has_pass(outcome: Outcome) -> bool:
    """Check whether a spec has passed, or else a test that has no subtests."""
    if outcome.report:
        specs = json.loads(outcome.report)[0]["SpecReports"] or ()
        return any((spec["LeafNodeType"], spec["State"]) == ("It", "passed") for spec in specs)
    # Output that lacks its newline precedes the result in the same line.
    results = re.findall(r"--- (PASS|SKIP): (\S+)", "\n".join(outcome.texts))
    parents = {name.rpartition("/")[0] for _, name in results}
    return any(result == "PASS" and name not in parents for result, name in results)


def function_failure(output: Sequence[Line], directory: str) -> Failure | None:
    """Return the panic or the failed assertion in the output of ``-test.v``.

    Logs look like failures there. So this is the first message from a line that can only fail, or
    else the last message from a helper function.
    """
    failed = (re.match(r" *--- FAIL: (\S+)", text) for _, text in output)
    test, of_helper = next((match[1] for match in failed if match), ""), None
    for index, (at_s, text) in enumerate(output):
        if text.startswith("panic: "):
            return Failure(text, at_s, test=test)
        if not (match := _MESSAGE.fullmatch(text)):
            continue
        lines, indent = [match[4]], f"{match[1]}    "
        for _, continued in output[index + 1 :]:
            if not continued.startswith(indent):
                break
            lines.append(continued.removeprefix(indent))
        path = os.path.join(directory, match[2])
        failure = Failure.at_line("\n".join(lines).strip(), at_s, path, int(match[3]), test)
        if _LOG_CALL.search(failure.source):
            continue
        if _FAILING_CALL.search(failure.source):
            return failure
        of_helper = failure
    return of_helper
