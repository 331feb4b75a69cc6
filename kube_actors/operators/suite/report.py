"""Words the results of a suite's search: for the terminal, as a ``CampaignVerdict``, and as a page.

Nothing here is escaped yet: names and assertions are the user's own text.
"""

import json
import os
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import Final

from kube_actors.campaign import CampaignVerdict, Finding, NextCommand, RunSummary
from kube_actors.campaign.redaction import truncated
from kube_actors.campaign.report import Block, Code, Report, Section, Table, Text
from kube_actors.campaign.suite import Failure
from kube_actors.faults import Evidence
from kube_actors.operators.plan import FAULTS
from kube_actors.operators.record.incidents import HOT_LOOP_WINDOW_S
from kube_actors.operators.record.record import NOISE
from kube_actors.operators.suite import judge
from kube_actors.operators.suite.judge import FLAKY
from kube_actors.operators.suite.kinds import EVENT
from kube_actors.operators.suite.record import (
    DELAYS_S,
    ERROR,
    ERROR_LASTS_S,
    LASTS_S,
    LEFTOVERS,
    LOST_DEPENDENT,
    REQUEST_FAULTS,
    SLOW_COLLECTOR,
    SLOW_TERMINATION,
    Call,
    Point,
    Run,
)
from kube_actors.operators.suite.tally import Found, LeftOut, Tally

Commands = Callable[..., str]
"""Returns the user's command with these words in place of the options that select runs."""

_MESSAGE_LINES: Final = 6
_LISTED_MAX: Final = 5
_LEFT_OUT_MAX: Final = 20
_LIFECYCLE: Final = {
    LEFTOVERS: (
        "at `{request}`, an earlier owner of that name has left {leftovers}, for {lasts}",
        "when an object is deleted and created again before the garbage collector has run",
    ),
    LOST_DEPENDENT: (
        "the object is deleted just after `{request}`",
        "when a pod is evicted, or somebody deletes the object",
    ),
    SLOW_TERMINATION: (
        "the object stays Terminating for {lasts} after `{request}`",
        "during a grace period, or while another controller's finalizer holds the object",
    ),
    SLOW_COLLECTOR: (
        "after `{request}`, the dependents stay for {lasts}, and then go from the newest",
        "when the garbage collector is busy; it promises no order",
    ),
}
"""What each lifecycle fault does, and how a real cluster gets into that state."""
_ROWS_BEFORE, _ROWS_AFTER, _OUTPUT_LINES = 25, 40, 300


def _count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def _request(call: Call) -> str:
    verb, resource, fields = call.kind
    return " ".join(filter(None, (fields[0] if verb == EVENT else verb, resource, call.name)))


def _changes(call: Call) -> str:
    fields = call.kind.fields if call.kind.is_change and call.kind.verb != "create" else ()
    parents = {name.rpartition(".")[0] for name in fields}
    return ", ".join(name for name in fields if name not in parents)


def _place(failure: Failure) -> str:
    is_inside = failure.location.startswith(os.getcwd() + os.sep)
    return os.path.relpath(failure.location) if is_inside else failure.location


def _assertion(failure: Failure) -> Iterator[str]:
    lines = [line for line in failure.message.splitlines() if line.strip()]
    yield f"assertion: {_place(failure)}" if failure.location else "the test ended with:"
    yield from (f"  {truncated(line, 200)}" for line in lines[:_MESSAGE_LINES])
    if len(lines) > _MESSAGE_LINES:
        yield f"  … and {_count(len(lines) - _MESSAGE_LINES, 'more line')}"


def describe(found: Found) -> str:
    """Return what is wrong, in one line."""
    (invariant, subject), run = found.bug.symptom, found.bug.run
    if invariant == "quiescence":
        return (
            f"`{subject}` was sent {judge.HOT_LOOP_WRITES} times within {HOT_LOOP_WINDOW_S} s, "
            f"in the test `{found.test}`"
        )
    if invariant == "finalizers":
        stuck = next(each for each in run.terminating if each.resource == subject)
        finalizers = ", ".join(stuck.finalizers)
        return f"{subject} {stuck.name} is stuck on {finalizers}, after the test `{found.test}`"
    if invariant == "permissions":
        return f"the operator's role does not allow `{subject}`, in the test `{found.test}`"
    if invariant == FLAKY and run.hit:
        return f"the test `{found.test}` races with `{_request(run.hit)}`"
    return f"the test `{found.test}` fails"


def _fault_lines(point: Point, hit: Call, run: Run) -> Iterator[str]:
    changes = f", which changes {_changes(hit)}" if _changes(hit) and hit.kind.verb != EVENT else ""
    if point.fault in _LIFECYCLE:
        effect, cause = _LIFECYCLE[point.fault]
        keys = (
            [key.split("/") for key, _ in run.plan.leftovers.objects] if run.plan.leftovers else []
        )
        leftovers = ", ".join(
            f"{count} {name}" for name, count in Counter(k[3] for k in keys).items()
        )
        words = {"request": _request(hit), "lasts": f"{LASTS_S:g} s", "leftovers": leftovers}
        yield f"{point.fault}: {effect.format(**words)}"
        yield f"a real cluster does this {cause}"
    elif point.fault in DELAYS_S:
        what = "watch event" if hit.kind.verb == EVENT else "write"
        yield f"the {what} `{_request(hit)}`{changes} comes {DELAYS_S[point.fault]:g} s late"
    else:
        effect = FAULTS[point.fault].effect.rsplit(maxsplit=2)[0]
        lasts = point.fault == ERROR and hit.kind.is_change
        duration = f", for up to {ERROR_LASTS_S} s" if lasts else ""
        yield f"{point.fault}: {effect} `{_request(hit)}`{changes}{duration}"


def _permission_lines(permission: str, call: Call) -> Iterator[str]:
    verb, _, qualified = permission.partition(" ")
    resource, _, group = qualified.partition(".")
    yield f"the operator sent `{_request(call)}`, which the test does not wait for"
    if resource.endswith("/finalizers"):
        yield "blockOwnerDeletion needs this where OwnerReferencesPermissionEnforcement is on"
    rule = {"apiGroups": [group], "resources": [resource], "verbs": [verb]}
    yield f"add to the role in config/rbac: {json.dumps(rule)}"


def _evidence(found: Found) -> Iterator[str]:
    bug, run = found.bug, found.bug.run
    if bug.symptom.invariant == "permissions" and run.hit:
        yield from _permission_lines(bug.symptom.subject, run.hit)
        return
    if found.point and run.hit:
        yield from _fault_lines(found.point, run.hit, run)
    if run.outcome.failure:
        yield from _assertion(run.outcome.failure)
    yield from bug.differences[:_LISTED_MAX]
    if bug.given_s:
        if found.point and found.point.fault in REQUEST_FAULTS and not judge.retry_of(run):
            yield "the request was not repeated before the test ended"
        yield f"the same happens if the operator gets {bug.given_s:.0f} s to recover"
    elif bug.is_undecided and run.hit:
        waited_s = judge.failed_s(run) - run.hit.at_s
        yield f"the run failed {waited_s:.1f} s after the fault, and could not be made to last"
    same, runs = bug.recurrence
    with_fault = " with the fault, and in none without" if run.hit else ", without any fault"
    if bug.symptom.invariant == FLAKY:
        with_fault = " with the delay"
    yield f"seen in {same} of {runs} runs{with_fault}"


def _replay(found: Found, commands: Commands) -> str:
    point = ["--inject", str(found.point)] if found.point else []
    return commands("--scenario", found.test, *point)


def _details(group: Sequence[Found]) -> list[str]:
    first, *others = group
    lines = list(_evidence(first))
    for found in others:
        if not (found.point and found.bug.run.hit):
            continue  # Only bugs with a fault share a group.
        request = truncated(_changes(found.bug.run.hit) or found.point.kind.resource, 80)
        lines.append(f"also {found.id}: {found.point.fault} at {request}")
        lines.append(f"  in `{found.test}`")
    return lines


def finding_of(group: Sequence[Found], commands: Commands) -> Finding:
    """Return a group of bugs in the form that all bug finders share."""
    found, run = group[0], group[0].bug.run
    return Finding(
        found.test,
        seed=0,
        property=found.bug.symptom.invariant,
        text=describe(found),
        step=0,
        time_s=judge.failed_s(run),
        faults=(str(found.point),) if found.point else (),
        replay=_replay(found, commands),
        details=tuple(_details(group)),
        ids=tuple(each.id for each in group),
    )


def _labelled(tally: Tally) -> Iterator[tuple[str, Sequence[Found]]]:
    yield from ((f"{number:2}.", group) for number, group in enumerate(tally.findings, 1))
    yield from (("undecided:", group) for group in tally.undecided)
    yield from (("accepted:", group) for group in tally.accepted_findings)


def _left_out(name: str, left_out: LeftOut) -> str:
    if left_out.is_skipped:
        return f"`{name}` is skipped, or is expected to fail"
    result = "sometimes fails" if left_out.has_passed else "fails"
    reason = truncated(" ".join(left_out.failure.message.split()), 160)
    place = f"{_place(left_out.failure)}: " if left_out.failure.location else ""
    return f"`{name}` {result} without faults: {place}{reason}"


def terminal_lines(tally: Tally, commands: Commands) -> Iterator[str]:
    """Yield the lines that come before the verdict."""
    left_out = [f"left out: {_left_out(*each)}" for each in tally.left_out.items()]
    yield from left_out[:_LEFT_OUT_MAX]
    if more := left_out[_LEFT_OUT_MAX:]:
        yield f"left out: {_count(len(more), 'more test')}, which --report lists"
    if varying := [name for name, each in tally.left_out.items() if each.has_passed]:
        yield f"to find out why it varies: {commands('--scenario', varying[0], '--flakes')}"
    if tally.left_out and not tally.passed:
        name, first = next(iter(tally.left_out.items()))
        yield f"the output of `{name}` ends with:"
        yield from (f"  {text}" for text in first.output[-20:])
        yield from (f"note: {note}" for note in sorted(tally.notes))
    yield from _earlier(tally)
    yield Evidence(injected=tally.faults).lines()[0]
    for label, group in _labelled(tally):
        if label != "accepted:":
            yield ""
            yield f"{label} {group[0].bug.symptom.invariant}: {describe(group[0])}"
            yield from (f"    {line}" for line in _details(group))
            yield f"    replay: {_replay(group[0], commands)}"
            yield f"    id: {group[0].id}"


def _earlier(tally: Tally) -> Iterator[str]:
    if tally.earlier:
        points = _count(tally.earlier, "injection point")
        yield f"continued after {points} of earlier commands; --no-cache starts again"


def _headline(tally: Tally) -> str:
    faults = tally.faults.total()
    if tally.findings:
        return f"{_count(len(tally.findings), 'finding')} in {_count(faults, 'run')} with faults"
    bug = "new bug" if tally.accepted_findings else "bug"
    return "" if tally.is_inconclusive else f"no {bug} in {_count(faults, 'run')} with faults"


def _untested(tally: Tally) -> Iterator[str]:
    """Yield a line for each thing that the user asked for, and that was not tested."""
    if tally.is_inconclusive and not tally.findings:
        yield _why_inconclusive(tally)
    elif tally.missing_faults and not tally.findings:
        yield (
            f"no run injected {', '.join(sorted(tally.missing_faults))} into the operator "
            "(search for longer, or leave the fault out)"
        )
    for found, *_ in tally.undecided:
        yield f"{describe(found)}, but the operator may not be to blame (accept {found.id} if so)"
    if failing := [name for name, each in tally.left_out.items() if not each.is_skipped]:
        names = ", ".join(f"`{name}`" for name in failing[:_LISTED_MAX])
        more = ", …" * (len(failing) > _LISTED_MAX)
        yield f"{_count(len(failing), 'test')} that failed without faults: {names}{more}"


def _why_inconclusive(tally: Tally) -> str:
    if tally.left_out and not tally.passed:
        return "no test passes without faults"
    if tally.passed and tally.passed <= tally.silent:
        return "no test that has run makes a request to a cluster of kube_actors"
    if not tally.faults:
        return "no run reached a fault (check --inject, --fault and --time)"
    return (
        "no fault is known to have hit an operator, as when the tests call Reconcile themselves "
        "and start no manager"
    )


def _not_measured(tally: Tally) -> Iterator[str]:
    if skipped := sum(each.is_skipped for each in tally.left_out.values()):
        yield f"not measured: {_count(skipped, 'test')} that the suite skips"
    yield from (f"not measured: permissions, since {note}" for note in sorted(tally.role_notes))
    for name in sorted(tally.unrestartable):
        yield f"not measured: crashes in `{name}`, which fails after any restart of the operator"


def _runs(tally: Tally, findings: Sequence[Finding]) -> Iterator[RunSummary]:
    for name in dict.fromkeys(
        (*tally.tests, *tally.injected, *(each.scenario for each in findings))
    ):
        own = [finding for finding in findings if finding.scenario == name]
        if own:
            yield from (RunSummary(name, each.text, details=each.lines()[1:]) for each in own)
        elif name in tally.left_out:
            yield RunSummary(name, skipped=_left_out(name, tally.left_out[name]))
        elif faults := tally.injected.get(name):
            yield RunSummary(name, details=Evidence(injected=faults).lines()[:1])
        else:
            yield RunSummary(name, skipped="no fault was injected")


def verdict_of(tally: Tally, commands: Commands, error: str = "") -> CampaignVerdict:
    """Return the verdict of a search, which ``error`` may have ended."""
    findings = [finding_of(group, commands) for group in tally.findings]
    return CampaignVerdict(
        _headline(tally),
        runs=list(_runs(tally, findings)),
        findings=findings,
        exemptions=tally.exempted,
        not_measured=list(_not_measured(tally)),
        searched=tally.searched,
        evidence=Evidence(injected=tally.faults),
        notes=[*_earlier(tally), *sorted(tally.notes)],
        ending=tally.ending,
        error=error,
        accepted=[finding_of(group, commands) for group in tally.accepted_findings],
        untested=list(_untested(tally)),
        suggestion=_next_command(tally, commands),
    )


def _next_command(tally: Tally, commands: Commands) -> NextCommand | None:
    if tally.findings:
        found = tally.findings[0][0]
        # A fix may change the operator's requests, so the fault is tried at all of them.
        fault = ["--fault", found.point.fault] if found.point else []
        fault = ["--flakes"] if found.bug.symptom.invariant == FLAKY else fault
        return NextCommand(
            "after a fix, repeat finding 1", commands("--scenario", found.test, *fault)
        )
    if any(share.done < share.total for share in tally.searched[1:][-1:]) or (
        tally.searched and tally.searched[0].done + len(tally.left_out) < len(tally.tests)
    ):
        return NextCommand("search for longer", commands("--time", "30m"))
    return None


def page(tally: Tally, verdict: CampaignVerdict, commands: Commands) -> Report:
    """Return the HTML report."""
    blocks: list[Block] = []
    for label, group in _labelled(tally):
        found = group[0]
        parts: list[Block] = [
            Code("\n".join(_details(group))),
            Code(_replay(found, commands), "Replay", copy=True),
            Code("\n".join(each.id for each in group), "Id, for --accepted", copy=True),
            Table(("time", "request", "changes", "status"), list(_rows(found.bug.run))),
            _output(found.bug.run.outcome.texts),
        ]
        title = f"{label.strip()} {found.bug.symptom.invariant}: {describe(found)}"
        blocks.append(Section(title, parts, folded=label == "accepted:"))
    for name, left_out in tally.left_out.items():
        parts = [Code("\n".join(_assertion(left_out.failure))), _output(left_out.output)]
        blocks.append(Section(f"Left out: {name}", parts, folded=True))
    rows = [(name, counts.total()) for name, counts in tally.injected.items()]
    blocks.append(Section("Faults by test", [Table(("test", "faults"), rows)], folded=True))
    return Report("kube-actors test --suite", verdict, blocks, commands())


def _output(lines: Sequence[str]) -> Section:
    return Section("The test's output", [Code("\n".join(lines[-_OUTPUT_LINES:]))], folded=True)


def _rows(run: Run) -> Iterator[Sequence[str | Text]]:
    """Yield table rows for the API requests around a run's fault; repeats share a row."""
    calls = [
        call
        for call in run.calls
        if call is run.hit or (call.kind.verb != EVENT and call.kind.resource not in NOISE)
    ]
    groups = [
        list(group)
        for _, group in groupby(
            calls, lambda call: (call.kind, call.name, call.code, call is run.hit)
        )
    ]
    at = next((index for index, group in enumerate(groups) if group[0] is run.hit), len(groups))
    for group in groups[max(at - _ROWS_BEFORE, 0) : at + _ROWS_AFTER]:
        call = group[0]
        request = _request(call) + (f" ×{len(group)}" if len(group) > 1 else "")
        status = str(call.code or "")
        if call is run.hit and run.plan.point:
            status = f"{status} ← {run.plan.point.fault}".strip()
        tone = "fault" if call is run.hit else "" if call.kind.is_change else "faint"
        yield [Text(text, tone) for text in (f"{call.at_s:.3f} s", request, _changes(call), status)]
