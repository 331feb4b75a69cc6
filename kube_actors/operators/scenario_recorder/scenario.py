"""Records a client, writes its steps to a file, and checks that the steps can be replayed."""

import re
from collections.abc import Callable, Sequence
from copy import copy
from datetime import UTC, datetime
from pathlib import Path

from attrs import frozen

from kube_actors.api.manifest import dump_yaml
from kube_actors.operators.plan import (
    SCENARIO_FORMAT,
    InvalidTest,
    OperatorTest,
    StartFailure,
    parse_entry,
    variant,
)
from kube_actors.operators.report import describe_start_failure
from kube_actors.operators.runners.program import at_date
from kube_actors.operators.scenario_recorder.client_run import ClientRun
from kube_actors.operators.scenario_recorder.translation import Entry, translate
from kube_actors.operators.search import run_once
from kube_actors.serialization import (
    ANY_FILE,
    EMPTY_FILE,
    check_output,
    expand_home,
    make_private_directory,
    write_output,
)

_HEADING = "# A recorded scenario, which you may edit. Run it with `kube-actors test --step FILE`."


@frozen
class Recording:
    """The result of ``record_scenario``.

    Attributes:
        exit_code: The client's exit code.
        steps: The number of steps in the file.
        notes: The requests that were left out, and other things that the user should know.
        log: The operator's output.
    """

    exit_code: int
    steps: int
    notes: Sequence[str]
    log: str


def record_scenario(
    test: OperatorTest,
    command: Sequence[str],
    path: str | Path,
    started: Callable[[Path], None] = lambda kubeconfig: None,
) -> Recording:
    """Run a client against the operator in real time, and save what it wrote and waited for.

    Args:
        test: The operator and its set-up. Any steps are taken before the client starts.
        command: The client, which finds the cluster through $KUBECONFIG.
        path: The scenario file, which must not exist yet. It is written after Ctrl-C too.
        started: Called with the kubeconfig just before the client starts.

    Raises:
        InvalidTest: The operator does not start, or the client writes nothing.
        OSError: The file cannot be created.
    """
    path = expand_home(path)
    run = ClientRun(test, command, started)
    check_output(path, EMPTY_FILE)
    make_private_directory(path.parent)
    path.touch(0o600, exist_ok=False)  # Reserves the name against a second recording.
    try:
        record = run.execute()
    finally:
        entries = translate(run.transcript, test.deployment.objects if test.deployment else ())
        date_s = run.transcript.date_s
        if _kept(entries):
            write_output(path, render(entries, date_s), ANY_FILE, private=True)
        else:
            path.unlink()
    if run.exit_code is None:
        raise StartFailure(describe_start_failure(record, test))
    if not _kept(entries):
        hint = (
            "; ".join(_notes(entries))
            or "the command must use $KUBECONFIG, and create or change objects"
        )
        raise InvalidTest(f"the command exited with {run.exit_code}, and took no step: {hint}")
    if any(map(_is_wait, _kept(entries))):
        dated = copy(test)
        dated.date_s = date_s
        dated.operator = at_date(test.operator, date_s)
        _leave_out_unmet_waits(dated, entries)
        write_output(path, render(entries, date_s), ANY_FILE, private=True)
    return Recording(run.exit_code, len(_kept(entries)), _notes(entries), record.log)


def render(entries: Sequence[Entry], date_s: float | None = None) -> str:
    """Return the text of a scenario file, in which the steps that are left out are comments."""
    # Earlier releases can read a file that does not need the newest format.
    cascades = any(isinstance(each.step, str) and "--cascade" in each.step for each in entries)
    lines = [_HEADING, f"format: {SCENARIO_FORMAT if cascades else 2}"]
    if date_s is not None:
        lines.append(f"date: {datetime.fromtimestamp(date_s, UTC):%Y-%m-%dT%H:%M:%SZ}")
    lines.append("steps:")
    reason = ""
    for entry in entries:
        if entry.left_out not in ("", reason):
            lines.append(f"# Left out: {entry.left_out}.")
        text, reason = dump_yaml([entry.step]).removesuffix("\n"), entry.left_out
        lines += [f"# {line}" for line in text.splitlines()] if reason else [text]
    return "\n".join(lines) + "\n"


def _leave_out_unmet_waits(test: OperatorTest, entries: Sequence[Entry]) -> None:
    """Replay the recorded steps, and drop the wait steps that time out.

    The state that such a step waits for may have been transient.
    """
    while any(map(_is_wait, kept := _kept(entries))):
        steps = [*test.steps, *(parse_entry(entry.step) for entry in kept)]
        try:
            symptom = run_once(variant(test, steps), 1).symptoms.get("expect")
        except InvalidTest:
            return  # The search reports it.
        if symptom is None or not len(test.steps) < symptom.step <= len(steps):
            return
        unmet = kept[symptom.step - len(test.steps) - 1]
        unmet.left_out = (
            "the wait timed out in a replay: "
            "the awaited state is transient or random, or there is a bug"
        )


def _kept(entries: Sequence[Entry]) -> list[Entry]:
    return [entry for entry in entries if not entry.left_out]


def _is_wait(entry: Entry) -> bool:
    return isinstance(entry.step, str) and parse_entry(entry.step).awaited is not None


def _notes(entries: Sequence[Entry]) -> list[str]:
    notes = []
    for reason in filter(None, dict.fromkeys(entry.left_out for entry in entries)):
        first, *rest = (entry.step for entry in entries if entry.left_out == reason)
        notes.append(f"left out `{first}`{f' and {len(rest)} more' if rest else ''}: {reason}")
    if re.search(r"\bkind: Secret$", render(entries), re.MULTILINE):
        notes.append("the file holds the values of Secrets: look at them before you commit it")
    return notes
