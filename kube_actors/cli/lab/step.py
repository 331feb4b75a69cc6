"""``kube-actors lab step``: serve a web page for stepping through a consensus protocol."""

import shlex
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.lab.subject import subject_options
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.parameters import is_given, parse_assignments

if TYPE_CHECKING:
    from kube_actors.lab import Stepper, Trace

_SHRINK_S: Final = 10.0
_SHRINK_STEPS: Final = 200_000


@click.command()
@click.argument("protocol", required=False)
@subject_options
@click.option(
    "--trace",
    type=Path,
    help="A trace file to open, such as one saved by `lab run` or `lab explore`.",
)
@click.option(
    "--port",
    default=0,
    help="The port of the stepper's web page on 127.0.0.1; by default any free port.",
)
@click.option(
    "--print",
    "prints",
    is_flag=True,
    help="Print the steps and the last state instead of serving the web page.",
)
@click.option(
    "--shrink",
    is_flag=True,
    help="Remove the trace's steps that are not needed to reproduce its violation.",
)
def step(
    protocol: str | None, trace: Path | None, port: int, prints: bool, shrink: bool, **given: Any
) -> None:
    """Step through PROTOCOL, a name or file.py:Class, or through a trace, on a web page.

    With --print, exit with 1 if the trace has a violation.
    """
    from kube_actors.lab import LabError, Stepper
    from kube_actors.lab.stepper_ui import StepperServer

    with as_usage_error(LabError):
        if trace is not None:
            for name in filter(is_given, given):
                raise LabError(
                    f"--{name.replace('_', '-')} cannot be used with --trace: a trace has its own "
                    "settings"
                )
            stepper = Stepper.replay(trace, protocol)
        elif protocol is not None:
            stepper = Stepper(
                protocol,
                given.pop("nodes"),
                parse_assignments("--option", given.pop("option")),
                **given,
            )
        else:
            raise LabError("name a protocol, or a trace with --trace")
        if shrink:
            stepper = stepper.shrink(steps_max=_SHRINK_STEPS)
        if prints:
            raise SystemExit(_print(stepper))
        server = StepperServer(stepper, port)
    with server, suppress(KeyboardInterrupt):
        echo(f"stepper: {server.url}", "Press Ctrl-C to stop.")
        server.serve_until_interrupted()


def _print(stepper: "Stepper") -> int:
    echo(*(f"{moment.depth:>4}. {moment.note}" for moment in stepper.moment.path()[1:]))
    echo_report(stepper.show())
    if violation := stepper.violation:
        echo_report(f"step {violation.step} violates {violation.invariant}: {violation.text}")
    return int(violation is not None)


def _shrink(trace: "Trace", limit_s: float) -> "Trace":
    from kube_actors.lab import LabError
    from kube_actors.lab.stepper import shrink_trace

    deadline_s = time.monotonic() + limit_s
    try:
        shorter = shrink_trace(trace, _SHRINK_STEPS, lambda: time.monotonic() > deadline_s)
    except LabError as error:
        echo(f"note: cannot shrink the steps: {error}", err=True)
        return trace
    except KeyboardInterrupt:  # The caller must still report the finding.
        echo("Shrinking the steps was interrupted; `lab step --shrink` starts it again.")
        return trace
    if shorter is not trace:
        more = "; `lab step --shrink` continues" if time.monotonic() > deadline_s else ""
        before, after = len(trace.steps), len(shorter.steps)
        if after < before:
            echo(f"The run's steps were shrunk from {before:,} to {after:,}{more}.")
        else:
            echo(f"None of the run's {before:,} steps could be removed{more}.")
    return shorter


def _is_shrunk_from(path: Path, full: "Trace") -> bool:
    """Return True if an earlier run has shrunk the same steps, and saved the result at ``path``."""
    from kube_actors.serialization import InputError, read_text

    full_path = path.with_suffix(".full.json")
    try:
        return path.is_file() and full_path.is_file() and read_text(full_path) == full.to_text()
    except InputError:
        return False


def offer_trace(trace: "Trace", path: Path | None, shrink_s: float = _SHRINK_S) -> None:
    """Save the trace of a violation, and print the ``lab step`` command that opens it.

    If ``path`` is None or cannot be written, a new temporary file is used. The trace of a seeded
    run is shrunk first, and the full one is saved beside ``path``.
    """
    from kube_actors.lab import LabError
    from kube_actors.serialization import is_stream, output_kinds, write_attachment, write_temporary

    full, trace = trace, _shrink(trace, shrink_s) if trace.subject.recorded and shrink_s else trace
    if path is not None and (shrink_s or not _is_shrunk_from(path, full)):
        try:
            trace.write(path)
            if trace is not full and not is_stream(path):
                write_attachment(
                    path.with_suffix(".full.json"), full.to_text(), output_kinds.LAB_TRACE
                )
        except (LabError, OSError) as error:
            echo(str(error), err=True)
            path = None
    if path is None:
        path = write_temporary("lab-trace-", ".json", trace.to_text())
    code = [trace.subject.name] if ":" in trace.subject.name else []
    echo(f"To step through it: kube-actors lab step {shlex.join([*code, '--trace', str(path)])}")
