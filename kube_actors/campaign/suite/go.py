"""Builds the binaries of ``go test``, lists their tests and Ginkgo specs, and reads failures."""

import json
import mmap
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from functools import cache
from itertools import groupby
from pathlib import Path
from typing import Any, Final

from attrs import evolve

from kube_actors.campaign.suite import go_recorder
from kube_actors.campaign.suite.cases import (
    CONTAINED_MAX,
    REPORT,
    Member,
    Outcome,
    SuiteError,
    TestCase,
)
from kube_actors.campaign.suite.commands import Command
from kube_actors.campaign.suite.go_output import spec_path
from kube_actors.cluster.kind_replacement import hide_credentials

_REPLACED: Final = re.compile(
    r"--?test\.(timeout|count|cpu|v|testlogfile|outputdir|gocoverdir|\w*profile|trace|shuffle|bench)"
    r"(=|$)|--?ginkgo\.(\w+-report=|(succinct|fd)\b)"
)
"""The flags that concern a run of the whole package, name deleted files, or shorten the output."""
_OF_ONE_RUN: Final = ("-test.v=test2json", "-test.fullpath", "-test.timeout=0")
_OF_ONE_SPEC: Final = (
    "-ginkgo.no-color",
    "-ginkgo.fail-fast",
    "-ginkgo.flake-attempts=1",
    "-ginkgo.timeout=24h",
    f"-ginkgo.json-report={REPORT}",
)
_OF_BATCH: Final = ("-test.failfast=false", "-test.parallel=1")
_OF_SPEC_BATCH: Final = (
    "-ginkgo.fail-fast=false",
    "-ginkgo.seed=1",  # The seed decides the order of the top-level containers.
    # A process that dies writes no report, so the output must name each spec.
    "-ginkgo.v",
    "-ginkgo.vv=false",
)
_ARGUMENT_MAX: Final = 128 * 1024
"""Linux's limit for the bytes of one argument."""
_SPECS_PER_ARGUMENT: Final = 100


def build(command: Command, directory: Path, variables: Mapping[str, str]) -> list[TestCase]:
    """Build the packages of a command into ``directory``, and return each as one test.

    The command itself reads its flags, and hands each binary to ``go_recorder``. Raises SuiteError.
    """
    mode = "start-ginkgo" if command.framework == "ginkgo" else "start"
    recorder = shlex.join([sys.executable, "-I", "-S", go_recorder.__file__, mode, str(directory)])
    line = f"{command.setting}{recorder} {command.words}"
    with ExitStack() as stack:
        done = subprocess.run(
            [*hide_credentials(stack).prefix, "/bin/sh", "-c", line],
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
    if done.returncode:
        text = re.sub(r"\x1b\[[\d;]*m", "", done.stdout.decode(errors="replace"))
        output = text.partition("ginkgo run <FLAGS>")[0].splitlines()  # Its usage follows an error.
        raise SuiteError.quoting(f"the build failed with exit code {done.returncode}:", output)
    packages = (_package(path) for path in directory.glob("*/start.json"))
    return sorted(packages, key=lambda package: package.name)


def _package(start_file: Path) -> TestCase:
    directory, arguments, environment = json.loads(start_file.read_bytes())
    variables = {
        name: value for name, value in environment.items() if os.environ.get(name) != value
    }
    with open(arguments[0], "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as code:
        has_ginkgo = code.find(b"onsi/ginkgo/v2.RunSpecs") >= 0
        has_envtest = code.find(b"pkg/envtest.(*Environment).Start") >= 0
    kept = [word for word in arguments if not _REPLACED.match(word)]
    name = os.path.relpath(directory)
    framework: Any = "ginkgo" if has_ginkgo else "go"
    return TestCase(name, framework, (*kept, *_OF_ONE_RUN), directory, variables, has_envtest)


def list_tests(package: TestCase, execute: Callable[[TestCase], Outcome]) -> list[TestCase]:
    """Return a package's top-level tests, with Ginkgo's specs in place of the test that runs them.

    Raises SuiteError.
    """

    @cache
    def matching(pattern: str) -> list[str]:
        listing = execute(_with(package, f"-test.list={pattern or '.'}"))
        if listing.exit_code:
            raise SuiteError.quoting(
                f"the tests of {package.name} cannot be listed:", listing.texts
            )
        return [text for text in listing.texts if re.fullmatch(r"Test\w*", text)]

    # -test.list ignores -test.run and -test.skip, so it is given each of their alternatives.
    names: dict[str, list[Member]] = {}
    for top_level, subtests in _alternatives(_flag(package.arguments, "test.run")):
        for name in matching(top_level):
            names.setdefault(name, []).append(Member(name, subtests))
    for top_level, subtests in _alternatives(_flag(package.arguments, "test.skip")):
        for name in matching(top_level) if top_level and not subtests else ():
            names.pop(name, None)
    specs = list[TestCase]()
    if package.framework == "ginkgo" and names:
        dry_run = execute(_with(package, "-ginkgo.dry-run", f"-ginkgo.json-report={REPORT}"))
        if dry_run.report:
            runner = next(iter(names)) if len(names) == 1 else _spec_runner(dry_run.texts)
            if runner in names:
                del names[runner]
                specs += _specs(_with(package, f"-test.run=^{runner}$"), dry_run.report)
    plain = evolve(package, framework="go")
    return [*specs, *(evolve(plain, name=name, members=tuple(names[name])) for name in names)]


def _alternatives(pattern: str) -> Iterator[tuple[str, str]]:
    """Split a pattern of ``-run`` as Go does, into those of top-level tests and ``/subtests``."""
    parts, depth = [""], 0
    for token in re.findall(r"\\.|\[(?:\\.|\[:\w+:\]|[^\]])*\]|.", pattern):
        depth += (token == "(") - (token == ")")
        if token == "|" and not depth:
            yield parts[0], "".join(parts[1:])
            parts = [""]
        elif token == "/" and not depth:
            parts.append(token)
        else:
            parts[-1] += token
    yield parts[0], "".join(parts[1:])


def as_one_run(package: TestCase) -> TestCase:
    """Return the run of all of a package's tests, up to the first failure."""
    of_ginkgo = _OF_ONE_SPEC if package.framework == "ginkgo" else ()
    return _with(package, "-test.failfast", *of_ginkgo)


def as_batch(tests: TestCase) -> TestCase:
    """Return the run of the members in series that goes on after a failure. Raises SuiteError."""
    if any(len(word.encode()) >= _ARGUMENT_MAX for word in selection(tests)):
        raise SuiteError(
            f"the names of {len(tests.members)} tests in {tests.directory} do not fit into one"
            " argument of a process; select fewer tests"
        )
    return _with(tests, *(_OF_SPEC_BATCH if tests.framework == "ginkgo" else _OF_BATCH))


def selection(test: TestCase) -> list[str]:
    """Return the arguments with which a test binary runs exactly the members of ``test``."""
    if test.framework == "ginkgo":
        texts = sorted(f"{suite} {name}" for name, suite in test.members)
        starts = range(0, len(texts), _SPECS_PER_ARGUMENT)
        return [f"-ginkgo.focus=^{_any_of(texts[i : i + _SPECS_PER_ARGUMENT])}$" for i in starts]
    patterns = "|".join(
        f"^{_any_of([name for name, scope in test.members if scope == subtests])}${subtests}"
        for subtests in sorted({member.scope for member in test.members})
    )
    return [f"-test.run={patterns}"] if patterns else []


def _any_of(texts: Sequence[str]) -> str:
    """Return a regular expression for exactly these strings, with their common parts only once."""
    if len(set(texts)) == 1:
        return _quote_meta(texts[0])
    head = os.path.commonprefix(texts)  # noqa: RUF071
    backwards = [text.removeprefix(head)[::-1] for text in texts]
    tail = os.path.commonprefix(backwards)[::-1]  # noqa: RUF071
    middles = sorted(text.removeprefix(head).removesuffix(tail) for text in texts)
    branches = (_any_of(list(group)) for _, group in groupby(middles, lambda text: text[:1]))
    return f"{_quote_meta(head)}(?:{'|'.join(branches)}){_quote_meta(tail)}"


def _with(test: TestCase, *arguments: str) -> TestCase:
    """Return a test with further arguments. Of two values of one flag, Go takes the last."""
    return evolve(test, arguments=(*test.arguments, *arguments))


def _flag(arguments: Sequence[str], name: str) -> str:
    words = (word.lstrip("-") for word in arguments)
    values = [word.partition("=")[2] for word in words if word.startswith(f"{name}=")]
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
        spec_path(spec)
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
        parents = (path[:depth] for depth in reversed(range(1, len(path))))
        parent = next((each for each in parents if len(members[each]) > len(specs)), ())
        return evolve(
            runner,
            name=" ".join(name.split()),
            arguments=arguments,
            members=tuple(Member(" ".join(spec), suite["SuiteDescription"]) for spec in specs),
            container=container(parent) if parent else None,
        )

    @cache
    def container(path: tuple[str, ...]) -> TestCase | None:
        name = " ".join((*path, "(all specs)"))
        return as_test(name, path, members[path]) if len(members[path]) <= CONTAINED_MAX else None

    return [as_test(" ".join(path), path, [path]) for path in paths]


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
