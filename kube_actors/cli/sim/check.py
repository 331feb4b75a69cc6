"""``kube-actors sim check``: check a history file against a model."""

import sys
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.output import echo_report
from kube_actors.cli.parameters import Duration, InputPath, Limit
from kube_actors.host import peak_memory_bytes

if TYPE_CHECKING:
    from kube_actors.checkers import consistency, linearizability

    Checker = Callable[[Sequence[consistency.Call]], consistency.Anomaly | None]

UNDECIDED_EXIT = 2
_POLL_S, _GRACE_S = 0.05, 1.0
_NOTHING_COMPLETED = "no operation completed with :ok, so there is nothing to check"
_NO_READ = (
    "no read completed with :ok, so there is nothing to check: any system passes writes alone"
)
_WITHOUT_READS = ("lock", "mutex", "unique-ids", "queue")
MODELS = ("register", "cas-register", "key-value", "set", "append", "lock", "mutex")
"""The models whose histories must be linearizable."""
_OTHER_MODELS = (
    "g-set",
    "g-counter",
    "pn-counter",
    "counter",
    "broadcast",
    "unique-ids",
    "log",
    "queue",
)


class _ModelChoice(click.Choice):  # type: ignore[type-arg]
    """A model's name. An isolation level or a workload's file is checked when it is loaded."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return value if "/" in value or ":" in value else super().convert(value, param, ctx)


@click.command()
@click.argument("history", type=InputPath())
@click.option(
    "--model",
    type=_ModelChoice((*MODELS, *_OTHER_MODELS, "list-append")),
    metavar="MODEL",
    required=True,
    help=f"For linearizability: {', '.join(MODELS)}. Otherwise {', '.join(_OTHER_MODELS)}, "
    "list-append[/LEVEL], or a workload as file.py:Class.",
)
@click.option(
    "--format",
    "form",
    type=click.Choice(["auto", "edn", "json", "log"]),
    default="auto",
    show_default=True,
    help="The history's format: Jepsen's EDN, Jepsen's log, or JSON lines with the same fields.",
)
@click.option(
    "--keyed/--not-keyed",
    default=None,
    help="Whether the history's values are [key value] pairs; detected by default.",
)
@click.option(
    "--strict-cas",
    is_flag=True,
    help="Assume that a failed compare-and-set (cas) saw a value other than the expected value.",
)
@click.option(
    "--initial",
    metavar="VALUE",
    help='The value before the first write, in EDN; "" is the empty string. [default: nil]',
)
@click.option(
    "--timeout",
    "timeout_s",
    type=Duration(),
    default=60.0,
    show_default=True,
    help="Stop after this long, including the time to read and to shrink the history.",
)
@click.option(
    "--memory",
    "memory_mib",
    type=Limit(),
    default=2048.0,
    show_default=True,
    metavar="MIB",
    help="Stop, and report the result as unknown, when this process uses this much memory.",
)
def check(
    history: Path,
    model: str,
    form: str,
    keyed: bool | None,
    strict_cas: bool,
    initial: str | None,
    timeout_s: float,
    memory_mib: float,
) -> None:
    """Check a HISTORY of concurrent operations for linearizability, convergence or isolation.

    Transactions (:txn) over several keys need --model list-append. A HISTORY of - is standard
    input.

    Exit codes: 0 valid, 1 a violation, 2 an invalid history, nothing to check, or an unknown result
    (out of time or memory, or a queue that was not drained).
    """
    expired = _budget(timeout_s, memory_mib)
    specification = _specification(model, initial, strict_cas=strict_cas)
    work = _Check(history, model, specification, form, keyed, expired)
    work.start()
    while work.is_alive() and not expired():
        work.join(_POLL_S)
    work.join(_GRACE_S)
    if work.error is not None:
        raise work.error
    exit_code, report = work.result
    if not exit_code and work.read_types is not None and "ok" not in work.read_types:
        raise click.UsageError(f"{history}: {_NO_READ}")
    echo_report(report)
    if exit_code:
        sys.exit(exit_code)


class _Check(threading.Thread):
    """The thread that checks a history, and shrinks and explains a violation.

    ``result`` is always the best answer so far. The search and the shrinker stop by themselves at
    the time or memory limit. Reading a pipe, parsing and preparing the search do not, so the
    command stops waiting for this thread at that limit. ``read_types`` has the event types, such as
    "ok", of the history's reads; it is None if the model needs no read.
    """

    def __init__(
        self,
        history: Path,
        name: str,
        model: "linearizability.Model | Checker",
        form: str,
        keyed: bool | None,
        expired: Callable[[], bool],
    ) -> None:
        super().__init__(name="sim check", daemon=True)
        self._history, self._model, self._expired = history, model, expired
        self._name, self._form, self._keyed = name, form, keyed
        self.result = (
            UNDECIDED_EXIT,
            "unknown: the --timeout or --memory limit was reached while reading the file",
        )
        self.error: Exception | None = None
        self.read_types: set[str] | None = None

    def run(self) -> None:
        from kube_actors.checkers import linearizability
        from kube_actors.serialization import InputError

        try:
            self._check()
        except linearizability.HistoryError as error:
            self.error = click.UsageError(f"{self._history}: {error}")
        except InputError as error:
            self.error = click.UsageError(str(error))
        except MemoryError:
            pass
        except Exception as error:
            self.error = error

    def _check(self) -> None:
        from kube_actors.checkers import linearizability
        from kube_actors.serialization import LOG_BYTES_MAX, read_bytes

        model = self._model
        events = linearizability.read_history(
            read_bytes(self._history, LOG_BYTES_MAX),
            format=self._form,
            keyed=self._keyed,
            transactions=self._name.startswith("list-append") or ":" in self._name,
        )
        # A user's own workload may give its functions another meaning.
        if ":" not in self._name and self._name not in _WITHOUT_READS:
            self.read_types = {event.type for event in events if _is_read(event)}
        if isinstance(model, linearizability.Model):
            self._linearize(model, events)
        else:
            self._find_anomaly(model, events)

    def _linearize(
        self, model: "linearizability.Model", events: "list[linearizability.Event]"
    ) -> None:
        from kube_actors.checkers import linearizability
        from kube_actors.serialization import InputError

        if any(event.type == "fail" and model.observes_failure(event.function) for event in events):
            self.read_types = None  # With --strict-cas, a failed cas has read the value too.
        operations = linearizability.operations(events, model)
        if not any(operation.known for operation in operations):
            raise InputError(self._history, _NOTHING_COMPLETED)
        note = partial(self._note, model)
        note(
            linearizability.Judgement(
                linearizability.Linearizability.UNDECIDED, len(operations), 0, 0
            )
        )
        note(
            linearizability.check_operations(
                operations, model, expired=self._expired, on_violation=note
            )
        )

    def _find_anomaly(self, checker: "Checker", events: "list[linearizability.Event]") -> None:
        from kube_actors.checkers import consistency
        from kube_actors.serialization import InputError

        self.result = (
            UNDECIDED_EXIT,
            "unknown: the --timeout or --memory limit was reached during the check",
        )
        calls = consistency.pair_events(events)
        if not (done := sum(call.outcome == "ok" for call in calls)):
            raise InputError(self._history, _NOTHING_COMPLETED)
        anomaly = checker(calls)
        if anomaly is None and self._name in consistency.CONVERGENT:
            anomaly = checker(consistency.with_final_reads(calls))
        counts = f"{len(calls):,} operations, {done:,} completed"
        if anomaly is not None:
            self.result = 1, f"{anomaly.name}: {anomaly.text}"
        elif self._name == "queue":
            self.result = _queue_result(consistency.audit_queue(calls), counts)
        else:
            self.result = 0, f"valid for {self._name}: {counts}"

    def _note(self, model: "linearizability.Model", judgement: "linearizability.Judgement") -> None:
        from kube_actors.checkers.linearizability import Linearizability, explain

        codes = {
            Linearizability.LINEARIZABLE: 0,
            Linearizability.NOT: 1,
            Linearizability.UNDECIDED: UNDECIDED_EXIT,
        }
        self.result = codes[judgement.verdict], explain(judgement, model)


def _is_read(event: "linearizability.Event") -> bool:
    """Check whether an event belongs to an operation whose result depends on earlier writes."""
    if event.function != "txn":
        return event.function in ("read", "get", "poll", "cas")
    steps = event.value if isinstance(event.value, tuple) else ()
    return any(isinstance(step, tuple) and step[:1] in (("r",), ("read",)) for step in steps)


def _queue_result(audit: "consistency.QueueAudit", counts: str) -> tuple[int, str]:
    """Return the exit code and the report for a queue without an anomaly."""
    lines = [counts]
    if audit.duplicated:
        lines.append(f"duplicates, which are allowed: {len(audit.duplicated):,}")
    if audit.excused:
        lines.append(
            f"elements missing, but perhaps taken by unanswered dequeues: {len(audit.excused):,}"
        )
    if audit.is_drained:
        return 0, "valid for queue: " + "\n".join(lines)
    lines.append("no final dequeue or drain found the queue empty, so elements may have been lost")
    return UNDECIDED_EXIT, "unknown: " + "\n".join(lines)


def _specification(
    model: str, initial: str | None, *, strict_cas: bool
) -> "linearizability.Model | Checker":
    """Return the model configured by the options. Raises UsageError."""
    from kube_actors.checkers import consistency, linearizability

    if strict_cas and model != "cas-register":
        raise click.UsageError("--strict-cas is for --model cas-register")
    if initial is None:
        first = None
    elif model not in ("register", "cas-register", "key-value"):
        raise click.UsageError(f"--initial is for registers and key-value, not for {model}")
    else:
        with as_usage_error(linearizability.EdnError, prefix="--initial: "):
            first = linearizability.read_value(initial)
        if first is not None and not isinstance(first, int | float | str | bool):
            raise click.UsageError(f"--initial: {initial} is not a scalar")
    if model == "register":
        return linearizability.Register(first)
    if model == "cas-register":
        return linearizability.CasRegister(strict=strict_cas, first=first)
    if model == "key-value":
        return linearizability.KeyValue(first)
    if model in MODELS:
        return linearizability.MODELS["lock" if model == "mutex" else model]
    if model in consistency.CHECKERS:
        return consistency.CHECKERS[model]
    if ":" in model:
        return partial(_check_with_workload, model)
    known = ", ".join([*MODELS, *consistency.CHECKERS])
    raise click.UsageError(f"--model: {model!r} is not one of {known}, or file.py:Class")


def _check_with_workload(
    source: str, history: "Sequence[consistency.Call]"
) -> "consistency.Anomaly | None":
    from kube_actors import workloads
    from kube_actors.consensus import LabError

    with as_usage_error(LabError):
        return workloads.run_checker(workloads.find_workload(source)(workloads.Mix()), history)


def _budget(timeout_s: float, memory_mib: float) -> Callable[[], bool]:
    """Return a function that checks whether the time or memory budget is exhausted."""
    end_s = time.monotonic() + timeout_s

    def is_over() -> bool:
        return time.monotonic() > end_s or peak_memory_bytes() > memory_mib * 2**20

    return is_over
