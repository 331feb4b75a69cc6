"""Shared options and input checks of the ``sim`` commands; usage errors are one line.

Exit codes: 0 nothing found, 1 violation found, 2 usage error or not tested, 130 interrupted. The
simulator is imported by the first command that uses it, not by ``--help``.
"""

import sys
import traceback
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

import click

from kube_actors import selftest
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import together
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import SEED, is_given
from kube_actors.cli.protocol import PROTOCOL_HELP
from kube_actors.faults import Schedule

FOUND_EXIT = 1

seed_options = together(
    click.argument("seed", type=SEED),
    click.option(
        "--scenario", default="raft-5", show_default=True, help="Scenario name; see `sim list`."
    ),
    click.option(
        "--mutant",
        metavar="NAME",
        help="Inject this known bug (see `sim mutants`); the scenario then "
        "defaults to the bug's own.",
    ),
    click.option(
        "--fault",
        "only",
        multiple=True,
        metavar="NAME",
        help="Inject only these faults; give the same --fault as in the `sim run` that you repeat.",
    ),
)
"""Adds the parameters that name one run."""

protocol_option = click.option(
    "--protocol",
    default="",
    metavar="NAME",
    help=f"{PROTOCOL_HELP} The scenario then defaults to cluster.",
)

import_option = click.option(
    "--import",
    "modules",
    multiple=True,
    metavar="MODULE",
    help="Import a module that registers your own scenarios.",
)


def import_modules(modules: tuple[str, ...]) -> None:
    """Import modules that register scenarios, also from the working directory.

    Raises UsageError, on one line, for whatever importing one raises.
    """
    sys.path.insert(0, "")
    for module in modules:
        try:
            import_module(module)
        except Exception as error:
            text = str(error) if isinstance(error, ImportError) else _describe(error)
            raise click.UsageError(f"--import {module}: {text}") from None


def _describe(error: Exception) -> str:
    """Describe an exception and its location in one line."""
    last = traceback.extract_tb(error.__traceback__)[-1]
    text = " ".join(str(error).split())
    return f"{type(error).__name__}: {text} ({last.filename}, line {last.lineno})"


def find_variants(
    names: Sequence[str], faults: Sequence[str], mutant: str, protocol: str = ""
) -> "list[selftest.Variant]":
    """Look up scenarios; by default the mutant's, or else those of Raft that have the faults.

    Raises UsageError.
    """
    with as_usage_error(ValueError):
        chosen = list(dict.fromkeys(names)) or (["cluster"] if protocol else [])
        if mutant and not chosen:
            chosen = [selftest.find_mutants([mutant])[0].scenario.name]
        chosen = chosen or [name for name in selftest.load_scenarios() if name.startswith("raft-")]
        found = selftest.generating(
            [selftest.Variant.find(n, faults, mutant, protocol) for n in chosen]
        )
    if idle := sorted({*names} - {variant.name for variant in found}):
        raise click.UsageError(f"{idle[0]} generates none of these faults: leave the scenario out")
    return found


def find_variant(
    name: str, faults: Sequence[str], mutant: str | None, protocol: str = ""
) -> "selftest.Variant":
    """Look up the scenario of one run; if the user named none, the mutant's. Raises UsageError."""
    context = click.get_current_context()
    if faults and context.params["schedule"]:
        raise click.UsageError(
            "--fault selects generated faults and cannot be used with --schedule"
        )
    names = () if (mutant or protocol) and not is_given("scenario") else (name,)
    return find_variants(names, faults, mutant or "", protocol)[0]


def read_schedule(path: Path | None, scenario: "selftest.Scenario", seed: int) -> Schedule | None:
    """Read the fault schedule for a simulation from a file; return None if ``path`` is None.

    Raises UsageError, naming the invalid line or fault.
    """
    if path is None:
        return None
    from kube_actors.serialization import InputError, read_bytes

    try:
        schedule = selftest.parse_schedule(read_bytes(path), scenario, seed)
    except selftest.ScheduleError as error:
        raise click.UsageError(f"{path}, {error}") from None
    except InputError as error:
        raise click.UsageError(str(error)) from None
    if not schedule.entries:
        # Not an error: `sim shrink` writes this for a seed that fails without any fault.
        echo(f"note: {path} has no faults, so none are injected", err=True)
    return schedule
