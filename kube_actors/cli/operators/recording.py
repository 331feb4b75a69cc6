"""``kube-actors test --record``: take the scenario from a client, and then search it."""

import inspect
import os
import shlex
import sys
from collections.abc import Callable
from functools import wraps
from itertools import count
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from kube_actors.cli.interrupts import sigterm_as_interrupt
from kube_actors.cli.operators.configuration import ConfiguredCommand
from kube_actors.cli.operators.deployment import make_deployment
from kube_actors.cli.operators.runner import make_runner
from kube_actors.cli.operators.stand_ins import fetch_images_of
from kube_actors.cli.output import echo

_STEM = "kube-actors-scenario"
_SHELLS = ("sh", "bash", "dash", "zsh", "fish", "ksh")
_TIME_S = 300.0
_LOG_LINES = 10
_RUN_OPTIONS = ("seed", "seeds", "runs", "place", "inject")
_OPTION = click.option(
    "--record",
    is_flag=False,
    flag_value="sh",
    metavar="[-- COMMAND]",
    help="Run COMMAND, or a shell, in a cluster with the operator. Save the command's writes and "
    f"waits as a scenario in {_STEM}.yaml, and test that scenario.",
)


class RecordingCommand(ConfiguredCommand):
    """A command whose ``--record`` takes the words after ``--`` as its value."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Join the client's words, which would otherwise be the operator's arguments."""
        end = args.index("--") if "--" in args else len(args)
        if "--record" in args[:end]:
            at = args.index("--record")
            if at + 1 == end or args[at + 1].startswith("-"):
                words = args[end + 1 :] or [os.environ.get("SHELL") or "sh"]
                args = [*args[:at], f"--record={shlex.join(words)}", *args[at + 1 : end]]
        return super().parse_args(ctx, args)


def record_option(command: Callable[..., None]) -> Callable[..., None]:
    """Add ``--record``. The command gets the recorded file as its last ``--step``."""

    @wraps(command)
    def record_first(record: str | None, **options: Any) -> None:
        if record is None or options["listing"]:
            return command(**options)
        ctx = click.get_current_context()
        if __name__ not in ctx.meta:  # Discovery may start the command again, as a process.
            with sigterm_as_interrupt(lambda: None):
                ctx.meta[__name__] = _record(record, dict(options))
            options["build"] = None
        added: dict[str, Any] = {"steps": (*options["steps"], str(ctx.meta[__name__]))}
        if all(options[name] in (None, ()) for name in _RUN_OPTIONS):
            added |= {"explore": True, "time": options["time"] or _TIME_S}
        # Replay commands name the file, and do not record again.
        ctx.params |= added
        ctx.set_parameter_source("steps", ParameterSource.COMMANDLINE)
        ctx.set_parameter_source("record", ParameterSource.DEFAULT)
        return command(**options | added)

    return _OPTION(record_first)


def _record(line: str, options: dict[str, Any]) -> Path:
    """Record a shell command line in a file that does not exist yet, and return its path."""
    from kube_actors import operators
    from kube_actors.cluster.kind_replacement import require_hiding

    paths = (
        Path(f"{_STEM}-{number}.yaml" if number > 1 else f"{_STEM}.yaml") for number in count(1)
    )
    path = next(path for path in paths if not os.path.lexists(path))
    is_shell = line == os.environ.get("SHELL") or os.path.basename(line) in _SHELLS

    def started(kubeconfig: Path) -> None:
        advice = "; use kubectl, and then `exit`" if is_shell else ""
        echo(f"the operator runs in the namespace {test.namespace}", err=True)
        program = line.partition(" ")[0]  # Its arguments may hold a password.
        echo(f"recording {program}, with KUBECONFIG={kubeconfig}{advice}", err=True)

    try:
        require_hiding()
        operator = make_runner(options.pop("operator"), options["python"], options["pace"], options)
        options["deployment"] = make_deployment(options)
        names = options.keys() & inspect.signature(operators.OperatorTest).parameters
        given = {name: options[name] for name in names if options[name] not in (None, ())}
        if options["save_stand_ins"]:
            given.setdefault("stand_ins", {})
        test = operators.OperatorTest(operator, **given)
        test.drafts_stand_ins = bool(options["save_stand_ins"])
        fetch_images_of(test)
        echo("starting the operator in real time", err=True)
        recording = operators.record_scenario(test, ("/bin/sh", "-c", line), path, started)
    except operators.StartFailure as error:
        echo(*f"error: {error}".splitlines(), err=True)
        sys.exit(2)
    except (ValueError, OSError) as error:
        raise click.UsageError(f"--record: {error}") from None
    finally:
        if path.exists():
            echo(f"saved to {path}; test it again with `--step {path} --explore`", err=True)
    echo(*(f"note: {note}" for note in recording.notes), err=True)
    if recording.exit_code and not is_shell:
        echo(*(f"operator: {text}" for text in recording.log.splitlines()[-_LOG_LINES:]), err=True)
        problem = f"the command exited with {recording.exit_code}, so its steps may be incomplete"
        echo(f"error: {problem}; nothing was tested", err=True)
        sys.exit(2)
    return path
