"""Tries the likeliest ways to run the operator, and keeps the first in which it does real work."""

import math
import os
import re
import time
from collections.abc import Callable, Iterator, Sequence
from textwrap import shorten
from typing import NamedTuple

from attrs import evolve

from kube_actors.api import StatusError
from kube_actors.campaign.charts import defined_kinds, render
from kube_actors.operators.discovery import repairs
from kube_actors.operators.discovery.choices import Candidate, Candidates, no_installation
from kube_actors.operators.discovery.defects import Defects
from kube_actors.operators.discovery.inputs import Input, input_options
from kube_actors.operators.discovery.observation import (
    Grade,
    Observation,
    Reaction,
    assess,
    denied_requests,
)
from kube_actors.operators.discovery.python import to_process
from kube_actors.operators.discovery.repository import Choice, NotDiscovered
from kube_actors.operators.discovery.trial import Trial
from kube_actors.operators.judge import JudgedRecord
from kube_actors.operators.plan import NeedsProcess, OperatorTest, has_custom_group
from kube_actors.operators.record.logs import last_error
from kube_actors.operators.report import describe_start_cause, describe_start_failure
from kube_actors.operators.runners.sandbox import require_sandbox

_RUNS_MAX, _REPAIRS_MAX, _STARTED_MAX = 24, 8, 3
_FAILURES_MAX = 2
"""After this many failed starts, a program is tried only without the operator's manifests."""
_INPUTS_MAX, _REJECTED_MAX = 16, 24
_ALTERNATIVES_MAX = 3
"""How many more sample inputs are tried once the operator has done some work."""
_TIME_MIN_S = 60.0
"""The least time for finding the operator; a shorter ``--time`` would often not suffice."""
_LINE_MAX = 300
_OF_KOPF = ("customresourcedefinitions", "namespaces")
_OF_PYTHON = ("python", "interpreter", "workdir")
_ISOLATION = Choice(
    "from",
    "{apiVersion: v1, kind: Namespace, metadata: {name: default}}",
    "dummy manifests, because only an operator with --from is kept off this machine's network",
)


class NothingWorks(NotDiscovered):
    """The operator did no real work, however it was run.

    ``choices`` are the test options that came closest to working.
    """

    def __init__(self, message: str, choices: Sequence[Choice]) -> None:
        super().__init__(message)
        self.choices = choices


class _Result(NamedTuple):
    """The best result of one way to run the operator; ``grade`` is None if it did not start."""

    grade: Grade | None
    text: str
    candidate: Candidate
    inputs: Sequence[Choice] = ()


class Selection:
    """Chooses among the possible ways to run the operator, by trying each in short runs.

    Args:
        candidates: The ranked candidates, with the user's options.
        make_test: Builds the operator, and returns the test with these further options. It raises
            ValueError if the options cannot be used.
        show: Called with a line of text about each attempt.
        clock: Returns the time in seconds.
    """

    def __init__(
        self,
        candidates: Candidates,
        make_test: Callable[[Sequence[Choice]], OperatorTest],
        show: Callable[[str], None],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._candidates = candidates
        self._make_test = make_test
        self._show = show
        self._clock = clock
        self._runs = 0
        self._left_s = max(candidates.given.get("time") or math.inf, _TIME_MIN_S)
        self._results: list[_Result] = []
        self._lacking: tuple[str, _Result] | None = None
        """A missing dependency, with the result that shows it."""
        self._defective: _InputSearch | None = None
        """The search for sample inputs that has revealed an error in the operator's manifests."""

    def choose(self) -> list[Choice]:
        """Return options with which the operator works, or starts if it needs no input.

        Raises:
            NotDiscovered: There is no candidate. The subclass NothingWorks means that none works.
            ValueError: The user's own manifests cannot be rendered, or there is no sandbox.
        """
        given, errors = self._candidates.given, list[str]()
        # Stand-ins are drafted for an operator that cannot work yet.
        is_lenient = "save-stand-ins" in given or {"goal", "progress"} & {*given.get("without", ())}

        self._show("looking for the operator in this repository")
        if given.get("sandbox") is False:
            self._show(
                "--no-sandbox: programs that are tried as the operator can reach your "
                "files, processes and servers"
            )
        elif "host-network" in given:
            self._show(
                "--host-network: a program that is tried as the operator can reach your servers"
            )

        def pass_over(error: str) -> None:
            errors.append(error)
            self._show(f"passed over {shorten(error, _LINE_MAX)}")

        for candidate in filter(self._is_promising, self._candidates.ranked(pass_over)):
            if self._left_s <= 0:
                self._show(
                    f"the search for the operator has used up --time; not tried: {candidate}"
                )
                break
            if any(choice[:2] == ("sandbox", True) for choice in candidate.choices):
                require_sandbox()
            is_fallback = self._results or errors
            last = self._try(self._isolated(candidate) if is_fallback else candidate)
            self._results.append(last)
            if last.grade is not None:
                self._lacking = None
            elif name := repairs.missing_dependency(last.text, self._candidates.repository):
                self._lacking = name, last
            grades = [result.grade for result in self._results if result.grade is not None]
            is_enough = max(grades, default=0) >= (Grade.FAILS if is_lenient else Grade.STATUS)
            if is_enough or len(grades) == _STARTED_MAX or self._runs >= _RUNS_MAX:
                break
        if not self._results:
            raise no_installation(errors)
        best = self._best()
        choices = [*best.candidate.choices, *best.inputs]
        notes = list(self._defective.defects.found) if self._defective else []
        if best.grade is None and not best.candidate.is_image:
            notes.append(self._candidates.image_advice(self._results[0].candidate))
        if best.grade is None and self._lacking:
            name, result = self._lacking
            advice = f"the dependency {name} is missing, so no other program is tried: install it"
            raise NothingWorks("\n".join([result.text, advice, *notes]), result.candidate.choices)
        if not is_lenient and (best.grade is None or best.grade < Grade.UNFINISHED):
            prefix = "" if best.grade is None else "the operator starts, but does no real work: "
            raise NothingWorks("\n".join([prefix + best.text, *notes]), choices)
        if best.grade is Grade.UNFINISHED:
            self._show(
                "the operator finishes its work on none of the tried inputs; "
                f"going on {shorten(best.text, _LINE_MAX)}"
            )
        return choices

    def as_process(self) -> list[Choice] | None:
        """Return the chosen options with the Python program as an ordinary process, if possible."""
        best = self._best()
        process = self._to_process(best.candidate)
        return [*process.choices, *best.inputs] if process else None

    def _best(self) -> _Result:
        """Return the result of the best candidate for running the operator.

        If no result is usable, prefer a candidate that was given sample objects, then any that
        started.
        """
        return max(
            self._results, key=lambda r: (_merit(r.grade), bool(r.inputs), r.grade is not None)
        )

    def _is_promising(self, candidate: Candidate) -> bool:
        """Check whether a candidate is still worth running, given the earlier candidates' results.

        Once a program has reacted, other programs with the same manifests are skipped. So is a
        candidate that would hide an error in the manifests. After a missing dependency, only the
        same program in another environment is tried.
        """
        if candidate.is_image and self._results:
            return False
        if self._defective:
            is_other = candidate.deployment is not self._defective.candidate.deployment
            if self._defective.is_denied or (is_other and not candidate.has_roles):
                return False
        if self._lacking:
            tried = [_environment(result.candidate) for result in self._results]
            is_same = _module(candidate) == _module(self._lacking[1].candidate)
            return is_same and _environment(candidate) not in tried
        same = [each for each in self._results if _module(each.candidate) == _module(candidate)]
        failures = [each for each in same if each.grade is None]
        if len(failures) >= _FAILURES_MAX and candidate.deployment:
            return False
        for result in self._results:
            is_same_pod = result.candidate.deployment is candidate.deployment
            if result.inputs and is_same_pod and _module(result.candidate) == _module(candidate):
                return False
            if result.grade is None or result.grade < Grade.FAILS:
                continue
            if is_same_pod:
                return False
            if result.grade is Grade.FAULTY and not candidate.has_roles:
                return False
        return True

    def _to_process(self, candidate: Candidate) -> Candidate | None:
        is_python = any(choice.option == "python" for choice in candidate.program)
        if not (is_python and self._candidates.given.keys().isdisjoint(_OF_PYTHON)):
            return None
        return evolve(candidate, program=list(to_process(candidate.program)))

    def _isolated(self, candidate: Candidate) -> Candidate:
        """Give the user's ``--operator`` command a private network, even without manifests."""
        if candidate.deployment or "operator" not in self._candidates.given:
            return candidate
        return evolve(candidate, installation=[_ISOLATION])

    def _try(self, candidate: Candidate) -> _Result:
        """Try a candidate way to run the operator, adding options for whatever proves missing."""
        self._show(f"trying {candidate}")
        search = _InputSearch(self._candidates, candidate, self._show)
        for _ in range(_REPAIRS_MAX):
            candidate = search.candidate
            try:
                failure = self._run(search)
            except NeedsProcess as error:
                self._show(f"  {(failure := str(error))}")
                if process := self._to_process(candidate):
                    search = _InputSearch(self._candidates, process, self._show)
                    continue
                break
            for defect in search.defects.found:
                self._show(f"  {defect}")
                self._defective = search
            result = _Result(None, failure, candidate) if failure else search.result()
            if search.repairs:
                self._show(f"  again with {', '.join(map(_describe, search.repairs))}")
                if result.grade is not None and result.grade >= Grade.UNFINISHED:
                    self._results.append(result)
                repaired = evolve(candidate, extras=[*candidate.extras, *search.repairs])
                if not repaired.deployment and any(
                    c.option == "certificate" for c in search.repairs
                ):
                    repaired = evolve(repaired, installation=[_ISOLATION])
                search = _InputSearch(self._candidates, repaired, self._show)
            elif failure or search.is_finished:
                return result
        return _Result(None, failure, candidate) if failure else result

    def _run(self, search: "_InputSearch") -> str:
        """Start the operator in one trial run; return why it did not start, or "" if it did."""
        self._runs += 1
        test, record = None, JudgedRecord(0)
        try:
            test = self._make_test(search.candidate.choices)
            trial = Trial(test, search)
            began_s = self._clock()
            record = trial.execute()
            self._left_s -= self._clock() - began_s
        except NeedsProcess:
            raise
        except (ValueError, OSError, StatusError) as error:
            failure = summary = str(error)
        else:
            if trial.has_started:
                return ""
            failure = describe_start_failure(record, test)
            summary = describe_start_cause(record)
            if (logged := last_error(record.output)) and logged.text[:20] not in summary:
                summary = f"the operator logs {logged.text}; {summary}"
        self._show(f"  {shorten(summary, _LINE_MAX)}")
        if test:
            search.note_denials(record)
            search.propose_definitions(record)
            search.propose(
                repairs.repair_start(summary, record, test, self._candidates.inputs), record
            )
        return failure


def _module(candidate: Candidate) -> list[str]:
    """Return a program's module name, so that a file and its ``-m`` form count as one program."""
    lines = [str(c.value) for c in candidate.program if c.option in ("python", "operator")]
    return re.split(r"[./ ]", "".join(lines).removesuffix(".py"))[-2:]


def _merit(grade: Grade | None) -> int:
    return grade if grade and grade >= Grade.UNFINISHED else 0


def _describe(choice: Choice) -> str:
    if choice.option == "arguments":
        return f"the argument {choice.value}"
    is_short = isinstance(choice.value, str) and not choice.value.startswith("{")
    return (
        f"--{choice.option} {choice.value}" if is_short else f"--{choice.option} ({choice.reason})"
    )


def _environment(candidate: Candidate) -> list[str]:
    return [str(choice.value) for choice in candidate.program if choice.option == "interpreter"]


class _InputSearch:
    """Chooses the inputs (sample objects) to apply while one way to run the operator is tried.

    Attributes:
        repairs: The command-line options to add before further inputs are tried.
        is_finished: False while inputs are left, as when an input has ended a trial early.
        defects: The errors in the operator's manifests, which must not be worked around.
        is_denied: True once an input needs a permission that the roles lack. That input is kept.
        lacks_definition: True once an image has asked for a kind that nothing defines.
    """

    def __init__(
        self, candidates: Candidates, candidate: Candidate, show: Callable[[str], None]
    ) -> None:
        self.candidate = candidate
        self.repairs: list[Choice] = []
        self.is_finished = self.is_denied = self.lacks_definition = False
        self.defects = Defects(candidate.deployment, candidates.inputs)
        self._candidates = candidates
        self._show = show
        self._tried: list[tuple[Input, Reaction]] = []
        self._repaired: list[Input] = []
        self._custom: list[Input] = []
        self._seen: Observation | None = None
        self._start: Reaction | None = None

    def propose(self, choices: Iterator[Choice], record: JudgedRecord) -> None:
        """Add new test options for the next trial run.

        Options that would override an environment variable that the user set, or hide an error in
        the manifests, are left out.
        """
        given = self._candidates.given.get("env", ())
        variables = tuple(f"{text.partition('=')[0]}=" for text in given)
        for choice in choices:
            known = [each[:2] for each in (*self.candidate.choices, *self.repairs)]
            is_new = choice[:2] not in known and not str(choice.value).startswith(variables)
            if self.candidate.is_image and not os.path.exists(str(choice.value)):
                self._name_definitions(choice)  # Nothing is made up for an operator as it ships.
            elif is_new and self.defects.allows_option(choice, record):
                self.repairs.append(choice)

    def _name_definitions(self, choice: Choice) -> None:
        for obj in render(str(choice.value)) if choice.option == "setup" else ():
            for version, kind in defined_kinds(obj):
                text = f"the operator needs the CRD of {kind} ({version}), which its manifests lack"
                self.defects.found[f"{text}: give that CRD with --setup FILE"] = None
                self.lacks_definition = True

    def propose_definitions(self, record: JudgedRecord) -> None:
        """Propose the CRDs that the operator asked for and did not find."""
        self.propose(repairs.missing_definitions(record, self._candidates.repository), record)

    def note_denials(self, record: JudgedRecord, namespaces: Sequence[str] = ()) -> bool:
        """Record a run's 403 responses as errors in the operator's RBAC roles, if it has roles.

        With ``namespaces``, only requests in those namespaces count. Returns True if an error is
        new.
        """
        count = len(self.defects.found)
        for line in denied_requests(record) if self.candidate.has_roles else ():
            if not namespaces or line.namespace in namespaces:
                self.defects.found[
                    f"the operator's roles do not allow `{line.verb} {line.resource}`"
                ] = None
        return len(self.defects.found) > count

    def next_input(self, seen: Observation, record: JudgedRecord) -> Input | None:
        """Return the most promising untried sample objects; None if more tries would not help."""
        self._seen = seen
        if self._start is None:
            self._start = assess(record)
            self.note_denials(record)
            denied = [f"; `{line.about}` is forbidden" for line in record.lines if line.code == 403]
            self._show(f"  {_describe_watches(seen)}{''.join(denied[-1:])}")
        grades = [reaction.grade for _, reaction in self._tried]
        # An operator may only be probing for an optional kind, unless it cannot start without.
        is_blind = all(watch.resource in _OF_KOPF for watch in seen.watches)
        is_waiting = "should be installed" in record.log or (is_blind and "Selector(" in record.log)
        if Grade.WORKS not in grades and (grades or is_waiting):
            self.propose_definitions(record)
        chosen = None
        if self._candidates.needs_inputs and not self.repairs and _may_improve(grades):
            tried = [candidate.objects for candidate, _ in self._tried]
            chosen = next((each for each in self._ranked(seen) if each.objects not in tried), None)
            if not (chosen or grades):
                self.propose_definitions(record)
        self.is_finished = chosen is None
        return chosen

    def _ranked(self, seen: Observation) -> Iterator[Input]:
        inputs = self._candidates.inputs
        yield from reversed(self._repaired)
        if self.is_denied:
            return
        self._custom = inputs.custom(seen)
        is_watched = any(kind.definition and seen.watches_of(kind) for kind in seen.kinds)
        has_worked = any(reaction.grade >= Grade.FAULTY for _, reaction in self._tried)
        # An operator may start its watches late, so one custom resource is tried in any case.
        yield from self._custom[: _INPUTS_MAX // 2 if is_watched else 1]
        if not (is_watched and has_worked):
            yield from inputs.built_in(seen)
        yield from self._custom if is_watched else ()

    def report(self, tried: Input, reaction: Reaction, seen: Observation) -> None:
        """Save the operator's reaction to ``tried``, and queue a retry with any missing objects."""
        has_roles = self.candidate.has_roles
        is_our_doing = tried.is_made_up if reaction.record.symptoms else not has_roles
        if reaction.grade is Grade.FAULTY and is_our_doing:
            reaction = reaction._replace(grade=Grade.FAILS)
        # A made-up field may name a namespace in which the operator is not meant to work.
        own = ("", seen.namespace, tried.main["metadata"].get("namespace", ""))
        is_applied = reaction.grade is not Grade.REJECTED
        if is_applied and self.note_denials(reaction.record, own if tried.is_made_up else ()):
            self.is_denied, self._tried, self._repaired = True, [], []
            reaction = reaction._replace(grade=max(reaction.grade, Grade.FAULTY))
        self._tried.append((tried, reaction))
        self._show(f"  {tried}: {shorten(reaction.text, _LINE_MAX)}")
        if reaction.grade is Grade.WORKS:
            return
        inputs, record = self._candidates.inputs, reaction.record
        if repaired := repairs.repair_input(tried, reaction, seen, inputs, self.defects):
            self._repaired.append(repaired)
        elif reaction.grade < Grade.STATUS:
            variables = repairs.missing_variables(record.log, seen.namespace, inputs.repository)
            self.propose(variables, record)

    def result(self) -> _Result:
        """Return the operator's best reaction to any of the sample objects tried so far."""
        assert self._start
        assert self._seen
        candidate = self.candidate
        if not self._candidates.needs_inputs:
            if self.lacks_definition:
                return _Result(
                    Grade.IDLE, "the operator waits for a CRD that is not installed", candidate
                )
            return _Result(
                Grade.IDLE if self.repairs else Grade.WORKS, "the operator starts", candidate
            )
        best = _Result(
            Grade.IDLE,
            f"{_describe_watches(self._seen)}; no sample object was found to test it with",
            candidate,
        )
        if self._tried:
            tried, reaction = max(self._tried, key=lambda pair: _closeness(*pair))
            options = list(input_options(tried, self._custom))
            best = _Result(reaction.grade, f"with {tried}, {reaction.text}", candidate, options)
        objects = candidate.deployment.objects if candidate.deployment else ()
        brings_input = any(has_custom_group(obj) and self._seen.kind_of(obj) for obj in objects)
        if brings_input and (best.grade or 0) < Grade.STUCK <= self._start.grade:
            return _Result(self._start.grade, self._start.text, candidate)
        return best


def _closeness(tried: Input, reaction: Reaction) -> tuple[int, ...]:
    """Rank how close sample objects came to making the operator work.

    Among reactions of equal merit, generated objects rank lower, since an error about such an
    object says little about the operator.
    """
    return (
        _merit(reaction.grade),
        bool(reaction.grade),
        not tried.is_made_up,
        reaction.grade,
        len(tried.supplied),
    )


def _may_improve(grades: Sequence[Grade]) -> bool:
    accepted = [grade for grade in grades if grade is not Grade.REJECTED]
    usable = (index for index, grade in enumerate(accepted, 1) if grade >= Grade.FAULTY)
    limit = min(_INPUTS_MAX, next(usable, _INPUTS_MAX) + _ALTERNATIVES_MAX)
    is_within = len(accepted) < limit and len(grades) - len(accepted) < _REJECTED_MAX
    return is_within and Grade.WORKS not in grades


def _describe_watches(seen: Observation) -> str:
    watches = {
        watch.resource
        + (f" in {watch.namespace}" if watch.namespace else "")
        + (f" with {watch.selector}" if watch.selector else "")
        for watch in seen.watches
    }
    return shorten(f"the operator watches {', '.join(sorted(watches)) or 'nothing'}", _LINE_MAX)
