"""``kube-actors sim check``: judge a history of operations from a file."""

import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import click

from kube_actors.cli.output import echo_report
from kube_actors.host import peak_memory_bytes

if TYPE_CHECKING:
    from kube_actors.simulation import linearizability

UNDECIDED_EXIT = 3
MODELS = ("register", "cas-register", "key-value", "set", "append")


@click.command()
@click.argument("history", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option("--model", type=click.Choice(MODELS), required=True, help="What the object is.")
@click.option(
    "--format",
    "form",
    type=click.Choice(["auto", "edn", "json", "log"]),
    default="auto",
    show_default=True,
    help="Jepsen's EDN or its log, or JSON lines with the same fields.",
)
@click.option(
    "--keyed/--not-keyed",
    default=None,
    help="Values are pairs [key value], or not; found out when not said.",
)
@click.option("--strict-cas", is_flag=True, help="A failed cas saw another value.")
@click.option(
    "--initial",
    metavar="VALUE",
    help='What is there before the first write, in EDN; "" is the empty text. [default: nil]',
)
@click.option(
    "--timeout",
    "timeout_s",
    type=click.FloatRange(min=0, min_open=True),
    default=60.0,
    show_default=True,
    metavar="SECONDS",
    help="Give up, unknown, after this long.",
)
@click.option(
    "--memory",
    "memory_mib",
    type=click.FloatRange(min=0, min_open=True),
    default=2048.0,
    show_default=True,
    metavar="MIB",
    help="Give up, unknown, when this process has grown so large.",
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
    """Judge whether a HISTORY of concurrent operations is linearizable.

    A transaction (:txn with :append, :r, :w) is one operation if it stays on one key; over several
    keys it is refused.

    Exits with 0 when it is, 1 when it is not, 2 for a file that is no history and 3 when it is
    unknown: time or memory did not suffice to decide.
    """
    from kube_actors.simulation import linearizability

    specification = _specification(model, initial, strict_cas=strict_cas)
    expired = _budget(timeout_s, memory_mib)
    try:
        text = history.read_text(encoding="utf-8")
        events = linearizability.read_history(text, format=form, keyed=keyed)
        judgement = linearizability.check(events, specification, expired=expired)
    except UnicodeDecodeError as error:
        text = f"not text in UTF-8: {error.reason} at byte {error.start}"
        raise click.UsageError(f"{history}: {text}") from None
    except OSError as error:
        raise click.UsageError(f"{history}: {error.strerror}") from None
    except linearizability.HistoryError as error:
        raise click.UsageError(f"{history}: {error}") from None
    echo_report(linearizability.explain(judgement, specification))
    if judgement.verdict is linearizability.Verdict.NOT:
        sys.exit(1)
    if judgement.verdict is linearizability.Verdict.UNDECIDED:
        sys.exit(UNDECIDED_EXIT)


def _specification(model: str, initial: str | None, *, strict_cas: bool) -> "linearizability.Model":
    """Return the model with what was asked of it. Raises UsageError."""
    from kube_actors.simulation import linearizability

    if strict_cas and model != "cas-register":
        raise click.UsageError("--strict-cas is for --model cas-register")
    if initial is None:
        first = None
    elif model in ("set", "append"):
        raise click.UsageError(f"--initial is for registers and key-value, not for {model}")
    else:
        try:
            first = linearizability.read_value(initial)
        except linearizability.EdnError as error:
            raise click.UsageError(f"--initial: {error}") from None
        if first is not None and not isinstance(first, int | float | str | bool):
            raise click.UsageError(f"--initial: {initial} is no scalar")
    if model == "register":
        return linearizability.Register(first)
    if model == "cas-register":
        return linearizability.CasRegister(strict=strict_cas, first=first)
    if model == "key-value":
        return linearizability.KeyValue(first)
    return linearizability.MODELS[model]


def _budget(timeout_s: float, memory_mib: float) -> Callable[[], bool]:
    """Say when to give up: the time is over, or this process has grown too large."""
    end_s = time.monotonic() + timeout_s

    def is_over() -> bool:
        return time.monotonic() > end_s or peak_memory_bytes() > memory_mib * 2**20

    return is_over
