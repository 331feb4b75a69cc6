"""Options of ``kube-actors test`` that come from a configuration file or from the repository.

They are put before the user's own on the command line, so a replay command needs neither source.
"""

import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from kube_actors.cli.output import echo
from kube_actors.cli.parameters import InputPath

DEFAULT_FILE = Path("kube-actors-test.yaml")
Setting = tuple[str, str | bool]
"""An option's name without dashes, and one value."""

_ARGUMENTS = "arguments"
_ACTIONS = ("config", "discover", "save-config", "dry-run", "list", "save-stand-ins")
_ONE_RUN = ("seed", "point", "inject", "scenario", "list-scenarios")
_OF_PYTHON = ("python", "interpreter", "workdir", "copy")
_MERGED = ("env", "set", "values", "setup", "copy", "ignore")
_OPTIONS = (
    click.option(
        "--config",
        type=InputPath(),
        help=f"A YAML file of these options [default without an operator: {DEFAULT_FILE}].",
    ),
    click.option(
        "--discover",
        is_flag=True,
        help="Find the missing options in this repository [default without an operator or file].",
    ),
    click.option("--save-config", is_flag=True, help=f"Write the options to {DEFAULT_FILE}."),
    click.option("--dry-run", is_flag=True, help="Print the complete command, and run nothing."),
)


def configuration_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that ``ConfiguredCommand`` handles itself."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


class ConfiguredCommand(click.Command):
    """A command whose missing options are read from a file, or are discovered."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Keep the words, to parse them again with the added options."""
        ctx.meta[_key(ctx)] = list(args)
        return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        """Complete the options, and run the command with them."""
        given = _given(ctx)
        if "list" in given:
            return self._run(ctx)
        path = given.get("config")
        if not path and given.keys().isdisjoint(("python", "operator", "discover")):
            path = DEFAULT_FILE if DEFAULT_FILE.exists() else None
        if "save-config" in given and DEFAULT_FILE.exists() and path != DEFAULT_FILE:
            ctx.fail(f"--save-config would replace {DEFAULT_FILE}: remove it first")
        if path:
            echo(f"options from {path}", err=True)
            ctx = self._with(ctx, _read_file(ctx, path))
        if "discover" in given or _given(ctx).keys().isdisjoint(("python", "operator")):
            return self._discover(ctx)
        return self._finish(ctx)

    def _discover(self, ctx: click.Context) -> Any:
        from kube_actors.operators import NeedsProcess

        completed = self._with(ctx, _discovered(ctx, as_process=False))
        # Only with its deployment is a process kept off the machine's network.
        may_switch = "from" in _given(completed) and _given(ctx).keys().isdisjoint(_OF_PYTHON)
        try:
            return self._finish(completed)
        except click.UsageError as error:
            if not (may_switch and isinstance(error.__context__, NeedsProcess)):
                raise
            echo(error.message, err=True)
        return self._finish(self._with(ctx, _discovered(ctx, as_process=True)))

    def _finish(self, ctx: click.Context) -> Any:
        given, settings = _given(ctx), list(_settings(ctx))
        if "save-config" in given:
            _save(ctx, [setting for setting in settings if setting[0] not in _ONE_RUN])
        if "dry-run" in given:
            echo(shlex.join(["kube-actors", "test", *_words(ctx, settings, [])]))
            return None
        return self._run(ctx)

    def _with(self, ctx: click.Context, settings: Sequence[Setting]) -> click.Context:
        taken = _given(ctx).keys() - set(_MERGED)
        if taken & {"python", "operator"}:
            taken |= {"python", "operator"}
        added = [setting for setting in settings if setting[0] not in taken]
        return self.make_context(ctx.info_name, _words(ctx, added, ctx.meta[_key(ctx)]), ctx.parent)

    def _run(self, ctx: click.Context) -> Any:
        for name in ("config", "discover", "save_config", "dry_run"):
            del ctx.params[name]
            ctx.set_parameter_source(name, ParameterSource.DEFAULT)
        return super().invoke(ctx)


def _key(ctx: click.Context) -> str:
    return f"{__name__}.{id(ctx)}"  # Contexts share their parent's ``meta``.


def _parameters(ctx: click.Context) -> dict[str, click.Parameter]:
    return {parameter.opts[0].lstrip("-"): parameter for parameter in ctx.command.params}


def _given(ctx: click.Context) -> dict[str, Any]:
    return {
        key: ctx.params[name]
        for key, parameter in _parameters(ctx).items()
        if ctx.get_parameter_source(name := parameter.name or "") is ParameterSource.COMMANDLINE
        and ctx.params[name] != ()
    }


def _settings(ctx: click.Context) -> Iterator[Setting]:
    for name, given in _given(ctx).items():
        for value in given if isinstance(given, tuple) else [given]:
            if name not in _ACTIONS:
                yield name, value if isinstance(value, bool) else str(value)


def _words(ctx: click.Context, settings: Sequence[Setting], own: Sequence[str]) -> list[str]:
    words, arguments = list[str](), []
    for name, value in settings:
        if name == _ARGUMENTS:
            arguments.append(str(value))
        elif isinstance(value, bool):
            words += [f"--{name}"] if value else _parameters(ctx)[name].secondary_opts
        else:
            words += [f"--{name}", value]
    return [*words, *own, *(["--"] if arguments and "--" not in own else []), *arguments]


def _discovered(ctx: click.Context, *, as_process: bool) -> list[Setting]:
    from kube_actors.api import StatusError
    from kube_actors.operators.discovery import discover

    given, settings = _given(ctx), list[Setting]()
    # Generated scenarios choose their own runs.
    has_runs = any(
        given.get(name, 0) not in (0, "0") for name in ("seed", "seeds", "runs", "point")
    )
    try:
        for option, value, reason in discover(given, as_process=as_process):
            if option in given and option not in _MERGED:
                continue
            if not settings:
                echo("found in this repository (--save-config keeps it):", err=True)
            settings.append(("step" if option == "example" and has_runs else option, value))
            echo(f"  {shlex.join(_words(ctx, settings[-1:], []))}  # {reason}", err=True)
    except (ValueError, OSError, StatusError) as error:
        ctx.fail(str(error))
    return settings


def _read_file(ctx: click.Context, path: Path) -> list[Setting]:
    from kube_actors.serialization import InputError, read_document

    try:
        return read_document(path).convert(lambda value: list(_parse(ctx, value)))
    except InputError as error:
        ctx.fail(str(error))


def _parse(ctx: click.Context, options: Any) -> Iterator[Setting]:
    from difflib import get_close_matches

    known = {name: option for name, option in _parameters(ctx).items() if name not in _ACTIONS}
    if not isinstance(options, dict | None):
        raise ValueError("expected options with their values, such as `python: operator.py`")
    for name, given in (options or {}).items():
        if name not in known:
            hint = "".join(
                f"; did you mean {close}?" for close in get_close_matches(name, known, 1)
            )
            raise ValueError(f"{name}: there is no such option{hint}")
        try:
            yield from ((name, value) for value in _values(ctx, known[name], given))
        except click.BadParameter as error:
            raise ValueError(f"{name}: {error.message}") from None


def _values(ctx: click.Context, parameter: click.Parameter, given: Any) -> list[str | bool]:
    if isinstance(parameter, click.Option) and parameter.is_flag:
        if not isinstance(given, bool):
            raise click.BadParameter("expected true or false")
        return [given]
    if isinstance(given, Mapping) and parameter.opts[0] in ("--env", "--set"):
        given = [f"{name}={_word(value)}" for name, value in given.items()]
    is_repeatable = parameter.multiple or parameter.nargs < 0
    words = list(map(_word, given if is_repeatable and isinstance(given, list) else [given]))
    for word in words:
        parameter.type.convert(word, parameter, ctx)
    return [*words]


def _word(value: Any) -> str:
    if not isinstance(value, str | int | float):
        raise click.BadParameter("expected a string or a number")
    if "\xa0" in str(value):
        raise click.BadParameter("it has a no-break space, U+00A0: use an ordinary one")
    return str(value).lower() if isinstance(value, bool) else str(value)


def _save(ctx: click.Context, settings: Sequence[Setting]) -> None:
    from kube_actors.api.manifest import dump_yaml

    options: dict[str, Any] = {}
    for name, value in settings:
        is_list = name == _ARGUMENTS or _parameters(ctx)[name].multiple
        options[name] = [*options.get(name, ()), value] if is_list else value
    heading = "# The options of `kube-actors test`. Paths are relative to where it runs.\n"
    try:
        DEFAULT_FILE.write_text(heading + dump_yaml(options), encoding="utf-8")
    except OSError as error:
        ctx.fail(f"--save-config: {DEFAULT_FILE} cannot be written: {error.strerror}")
    echo(f"saved to {DEFAULT_FILE}", err=True)
