"""Reads the results of tests from a Go test binary's output, and from Ginkgo's report."""

import json
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

from attrs import evolve

from kube_actors.campaign.suite.cases import UNFINISHED, Failure, TestCase, TestResult

# Under -test.v=test2json, ^V marks Go's own lines, and since Go 1.27 ^O and ^N enclose the message
# of Error or Fatal. ^[ escapes these. Output that lacks its newline precedes a mark in its line.
_MARK: Final = re.compile(r"\x1b([\x16\x0f\x0e\x1b])|[\x16\x0f\x0e]")
_EVENT: Final = re.compile(r"(?<!\x1b)\x16(?:===|---) ([A-Z]+):? *(\S*)")
_MESSAGE: Final = re.compile(r"(?:^|(?<!\x1b)(\x0f)) {4}(\S.*?\.go):(\d+): ?(.*)")
_CONTINUATION: Final = " " * 8
_MESSAGE_MAX: Final = 20_000
_SPEC_DELIMITER: Final = "-" * 30
_SPEC_END: Final = re.compile(r"[•S] (?:\[([A-Z]+)\].* )?\[[\d.]+ seconds\]$")
_SPEC_FAILURE: Final = re.compile(r"(?ms)^  \[[A-Z]+\] (.*?)\n  In \[[^\n]*\] at: ([^\n]+):(\d+) @")


def without_marks(text: str) -> str:
    """Return a Go test's output line without the markers that ``-test.v=test2json`` adds."""
    return _MARK.sub(r"\1", text)


class FunctionReader:
    """Follows the top-level test functions through the lines of ``-test.v=test2json``.

    Attributes:
        panic: The panic, if no test has begun or passed since.
    """

    def __init__(self, directory: str) -> None:
        self._directory, self._current = directory, ""
        self._results: dict[str, TestResult] = {}
        self._errors: dict[str, Failure] = {}
        """The first error or panic of each top-level test."""
        self._logs: dict[str, Failure] = {}
        """The last other message of each test or subtest."""
        self._continued: tuple[dict[str, Failure], str] | None = None
        self._subtests: dict[str, dict[str, bool]] = {}
        self._failed: dict[str, Failure] = {}
        self.panic: Failure | None = None

    def feed(self, at_s: float, text: str) -> None:
        """Read the next line."""
        top_level = self._current.partition("/")[0]
        continued, self._continued = self._continued, None
        if event := _EVENT.search(text):
            self._on_event(at_s, event[1], event[2])
        elif continued and text.startswith(_CONTINUATION):
            messages, key = self._continued = continued
            message = f"{messages[key].message}\n{without_marks(text[len(_CONTINUATION) :])}"
            messages[key] = evolve(messages[key], message=message[:_MESSAGE_MAX])
        elif text.startswith("panic: "):
            self.panic = Failure(text[:_MESSAGE_MAX], at_s, test=self._current)
            self._errors.setdefault(top_level, self.panic)
        elif (match := _MESSAGE.search(text)) and top_level not in self._errors:
            is_error, path, line, message = match.groups()
            if not os.path.isabs(path):  # -trimpath has replaced the directory.
                path = os.path.join(self._directory, os.path.basename(path))
            self._continued = (self._errors, top_level) if is_error else (self._logs, self._current)
            messages, key = self._continued
            message = without_marks(message[:_MESSAGE_MAX])
            messages[key] = Failure.at_line(message, at_s, path, int(line), self._current)

    def _on_event(self, at_s: float, event: str, name: str) -> None:
        top_level, is_subtest, _ = name.partition("/")
        if event != "FAIL" or top_level not in self._failed:
            self._current = name or self._current
        if event in ("RUN", "PASS"):
            self.panic = None
        if event == "FAIL":
            unexplained = Failure(f"{name} failed without a message", at_s, test=name)
            self._failed.setdefault(top_level, self._logs.get(name, unexplained))
        has_ended = event in ("PASS", "FAIL", "SKIP")
        if is_subtest:
            if has_ended:
                self._subtests.setdefault(top_level, {})[name] = event == "PASS"
        elif event in ("RUN", "CONT"):
            self._results[name] = TestResult(name, at_s)
        elif event == "PAUSE":  # A parallel test begins when it continues.
            self._results.pop(name, None)
        elif has_ended and name in self._results:
            subtests = self._subtests.get(name, {})
            parents = {each.rpartition("/")[0] for each in subtests}
            leaves = [subtests[each] for each in subtests if each not in parents]
            is_skipped = event == "SKIP" or (event == "PASS" and not any(leaves or [True]))
            result = self._results[name]
            self._results[name] = TestResult(name, result.began_s, at_s, None, is_skipped, subtests)
            if event != "FAIL":
                self._errors.pop(name, None)

    def results(self) -> list[TestResult]:
        """Return the tests that have begun. One without a marked error has its last message."""
        found = []
        for name, result in self._results.items():
            has_passed = result.ended_s != UNFINISHED and name not in self._failed
            failure = None if has_passed else self._errors.get(name) or self._failed.get(name)
            failure = failure and evolve(failure, message=failure.message.strip())
            found.append(evolve(result, failure=failure))
        return found


class SpecReader:
    """Follows specs through the lines of ``-ginkgo.v``, since a crash leaves no report."""

    def __init__(self, test: TestCase) -> None:
        self._names = {" ".join(name.split()): name for name, _ in test.members}
        self._block = ""
        """The start of the output since the last delimiter, or since the end of the last spec."""
        self.results: list[TestResult] = []

    def feed(self, at_s: float, text: str) -> None:
        """Read the next line."""
        last = self.results[-1] if self.results else None
        if last and last.ended_s == UNFINISHED:
            if end := _SPEC_END.search(text):
                is_skipped, self._block = end[1] == "SKIPPED", ""
                failure = Failure(text, at_s, test=last.name) if end[1] and not is_skipped else None
                self.results[-1] = TestResult(last.name, last.began_s, at_s, failure, is_skipped)
        elif text == _SPEC_DELIMITER:
            if last and last.failure and (match := _SPEC_FAILURE.search(self._block)):
                message, path, line = match.groups()
                failure = Failure.at_line(message, last.ended_s, path, int(line), last.name)
                self.results[-1] = last if last.failure.location else evolve(last, failure=failure)
            self._block = _SPEC_DELIMITER
        elif self._block.startswith(_SPEC_DELIMITER) and re.fullmatch(r".+\.go:\d+", text):
            title, self._block = " ".join(self._block.removeprefix(_SPEC_DELIMITER).split()), ""
            while title and title not in self._names:  # Labels follow the spec's text.
                title = title.rpartition(" [")[0]
            if title:
                self.results.append(TestResult(self._names[title], at_s))
        elif len(self._block) < _MESSAGE_MAX:
            self._block += f"{text}\n"


def spec_path(spec: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the texts of a spec's containers and its own text, from Ginkgo's report."""
    return tuple(filter(None, (*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"])))


def read_report(report: bytes, began_at: float) -> tuple[list[TestResult], Failure | None]:
    """Return the specs that have run, and the first failure of any node, from Ginkgo's report.

    ``began_at`` is the run's Unix time.
    """

    def seconds(moment: str) -> float:
        return datetime.fromisoformat(moment).timestamp() - began_at

    results, first = [], None
    with suppress(ValueError, KeyError, TypeError):
        for spec in json.loads(report)[0]["SpecReports"]:
            name, is_skipped, failure = " ".join(spec_path(spec)), spec["State"] == "skipped", None
            if (cause := spec.get("Failure")) and not is_skipped:
                at_s = seconds(cause.get("TimelineLocation", {}).get("Time") or spec["EndTime"])
                message = " ".join((cause["Message"], cause.get("ForwardedPanic", ""))).strip()
                path, line = cause["Location"]["FileName"], cause["Location"]["LineNumber"]
                failure = Failure.at_line(message, at_s, path, line, name)
                first = first or failure
            if spec["LeafNodeType"] == "It" and (
                spec.get("NumAttempts") or spec["State"] == "passed"
            ):
                times = (seconds(spec["StartTime"]), seconds(spec["EndTime"]))
                results.append(TestResult(name, *times, failure, is_skipped))
    return results, first
