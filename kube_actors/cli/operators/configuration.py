"""Options of ``kube-actors test`` that come from a configuration file or from the repository.

They are put before the user's own on the command line, so a replay command needs neither source.
"""

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click
from click.core import ParameterSource

from kube_actors.cli.backups import keep_comments
from kube_actors.cli.flags import together
from kube_actors.cli.operators.deployment import make_deployment
from kube_actors.cli.operators.error_report import OUTDATED_REPORT, reporting_errors
from kube_actors.cli.operators.file_options import copy_pipes, repeat_file_options
from kube_actors.cli.operators.once import RESULTS, once
from kube_actors.cli.operators.runner import make_runner
from kube_actors.cli.operators.stand_ins import fetch_images_of
from kube_actors.cli.output import echo, redacted_output
from kube_actors.cli.parameters import InputPath
from kube_actors.cli.sections import SectionedCommand

if TYPE_CHECKING:
    from kube_actors.campaign.redaction import Redactor
    from kube_actors.operators import OperatorTest
    from kube_actors.operators.discovery import Choice

DEFAULT_FILE = Path("kube-actors-test.yaml")
Setting = tuple[str, str | bool]
"""An option's name without dashes, and one value."""

_INPUTS, _INLINE_MAX = Path(".kube-actors-inputs"), 300
_MANIFESTS = ("setup", "example", "step")
_SAVED = f"{__name__}.saved"
_ARGUMENTS = "arguments"
_ACTIONS = ("config", "discover", "save-config", "dry-run", "list", "save-stand-ins", "record")
_ONE_RUN = ("seed", "point", "inject", "scenario", "list-scenarios")
_RUNS = ("seed", "seeds", "runs", "point")
_OF_TRIALS = (
    *("setup", "nodes", "account", "stand_ins", "images", "runtime", "quiet_s", "settle_s"),
    "kubernetes_version",
)
_PROGRAMS = ("python", "operator", "operator-image", "suite")
_AS_TYPED = ("env", "set", _ARGUMENTS)
_TO_COMPLETE = (
    "example: FILE         # a custom resource that the operator acts on",
    "step: [FILE]          # or any other objects",
    "setup: [FILE]         # the CRDs, Secrets and other objects that the operator needs",
    "env: {NAME: VALUE}    # its variables",
    "runtime: oci          # real images for the pods that the operator calls",
    "stand-ins: FILE       # scripted servers; --save-stand-ins FILE drafts the file",
)
_MERGED = ("env", "set", "values", "setup", "copy", "certificate", "ignore")
configuration_options = together(
    click.option(
        "--config",
        type=InputPath(),
        help="Read these options from a YAML file [default if no operator is given: "
        f"{DEFAULT_FILE}].",
    ),
    click.option(
        "--discover",
        is_flag=True,
        help="Detect missing options from the repository in the current directory "
        "[default: on if neither an operator nor a file is given].",
    ),
    click.option("--save-config", is_flag=True, help=f"Write the options to {DEFAULT_FILE}."),
    click.option(
        "--dry-run", is_flag=True, help="Print the command with all options; run nothing."
    ),
)
"""Adds the options that ``ConfiguredCommand`` handles itself."""


class ConfiguredCommand(SectionedCommand):
    """A command whose missing options are read from a file, or are discovered."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Keep the words, to parse them again with the added options."""
        ctx.meta[_key(ctx)] = list(args)
        if OUTDATED_REPORT in ctx.meta:  # ``invoke`` is adding options, and reports their errors.
            return super().parse_args(ctx, args)
        # The words are split first, since the value of any other option may be invalid.
        with suppress(click.UsageError):
            ctx.meta[OUTDATED_REPORT] = self.make_parser(ctx).parse_args([*args])[0].get("report")
        with reporting_errors(ctx):
            ctx.meta[_key(ctx)] = words = copy_pipes(repeat_file_options(args))
            return super().parse_args(ctx, list(words))

    def invoke(self, ctx: click.Context) -> Any:
        """Complete the options, and run the command with them."""
        ctx.meta[OUTDATED_REPORT] = ctx.params["report"]
        with redacted_output(), reporting_errors(ctx):
            return self._complete(ctx)

    def _complete(self, ctx: click.Context) -> Any:
        given = _given(ctx)
        if "list" in given:
            return self._run(ctx)
        path = given.get("config")
        if not path and given.keys().isdisjoint((*_PROGRAMS, "discover")):
            path = DEFAULT_FILE if DEFAULT_FILE.exists() else None
        if "save-config" in given and DEFAULT_FILE.exists() and path != DEFAULT_FILE:
            ctx.fail(f"--save-config would replace {DEFAULT_FILE}: remove it first")
        if path == DEFAULT_FILE and DEFAULT_FILE.is_file():
            with suppress(OSError):  # Reading the options reports it.
                ctx.meta[_SAVED] = DEFAULT_FILE.read_bytes()
        if path:
            echo(f"options from {path}", err=True)
            ctx = self._with(ctx, _read_file(ctx, path))
            ctx.meta[OUTDATED_REPORT] = ctx.params["report"]
        if "suite" in _given(ctx):
            if given.keys() & {"discover", "record"}:
                ctx.fail("omit --discover and --record: --suite needs neither")
            return self._finish(ctx)
        # A trial names a CRD that an image lacks. The replay of a run needs no trial.
        tries_image = "operator-image" in given and given.keys().isdisjoint(_ONE_RUN)
        if "discover" in given or tries_image or _given(ctx).keys().isdisjoint(_PROGRAMS):
            return self._discover(ctx)
        return self._finish(ctx)

    def _discover(self, ctx: click.Context) -> Any:
        from kube_actors.api import StatusError
        from kube_actors.operators import NeedsProcess, discovery, read_deployment

        given = _given(ctx)
        if suite := discovery.envtest_command(discovery.Repository()):
            echo("this repository has an envtest suite, with which faults find more:", err=True)
            echo(_suite_command(suite), err=True)
        try:
            if "dry-run" in given:
                return self._finish(self._with(ctx, _shown(ctx, discovery.discover(given))))
            candidates = discovery.Candidates(given, partial(once, read_deployment))
            selection = discovery.Selection(
                candidates, partial(self._trial_test, ctx), partial(echo, err=True)
            )
            choices = selection.choose()
        except discovery.NothingWorks as error:
            if str(error).startswith("operator image: "):  # No further option would help.
                ctx.fail(str(error))
            closest = [each[:2] for each in _adapted(ctx, error.choices)]
            _give_up(self._with(ctx, closest), error, suite)
        except (ValueError, OSError, StatusError) as error:
            ctx.fail(str(error))
        try:
            return self._finish(self._with(ctx, _shown(ctx, choices)))
        except click.UsageError as error:
            # A later scenario may do what the trial did not.
            process = isinstance(error.__context__, NeedsProcess) and selection.as_process()
            if not process:
                raise
            echo(error.message, err=True)
        return self._finish(self._with(ctx, _shown(ctx, process)))

    def _trial_test(self, ctx: click.Context, choices: "Sequence[Choice]") -> "OperatorTest":
        """Return the operator and the cluster of a candidate. Raises ValueError."""
        from kube_actors.operators import OperatorImage, OperatorTest

        try:
            options = dict(self._with(ctx, [choice[:2] for choice in choices]).params)
            runner = make_runner(options["operator"], options["python"], options["pace"], options)
            deployment = make_deployment(options)
        except click.UsageError as error:
            raise ValueError(error.message) from None
        cluster = {name: options[name] for name in _OF_TRIALS if options[name] not in (None, ())}
        # With a step, the installation's own custom objects are a part of the set-up.
        make = partial(OperatorTest, runner, deployment=deployment, steps=["wait 1s"])
        test = make(**cluster)
        if isinstance(runner, OperatorImage) and test.runtime and not _has_real_setup(test):
            # An input is not passed over for an image that the user lacks.
            runner.is_runtime_dropped = True
            cluster["runtime"] = None
            return make(**cluster)
        return test

    def _finish(self, ctx: click.Context) -> Any:
        given, settings = _given(ctx), list(_settings(ctx))
        if "save-config" in given:
            _save(ctx, _file_text(ctx))
        if "dry-run" in given:
            action = [f"--record={given['record']}"] if "record" in given else []
            echo(_redactor(ctx).command(["kube-actors", "test", *_words(ctx, settings, action)]))
            return None
        return self._run(ctx)

    def _with(self, ctx: click.Context, settings: Sequence[Setting]) -> click.Context:
        taken = _given(ctx).keys() - set(_MERGED)
        if taken.intersection(_PROGRAMS):
            taken.update(_PROGRAMS)
        if _given(ctx).get("runs") == 0:  # The user asks for no faults.
            taken.add("explore")
        added = [setting for setting in settings if setting[0] not in taken]
        words = _words(ctx, added, ctx.meta[_key(ctx)])
        completed = self.make_context(ctx.info_name, words, ctx.parent)
        completed.meta[RESULTS] = ctx.meta.setdefault(RESULTS, {})
        return completed

    def _run(self, ctx: click.Context) -> Any:
        for name in ("config", "discover", "save_config", "dry_run"):
            del ctx.params[name]
            ctx.set_parameter_source(name, ParameterSource.DEFAULT)
        try:
            return super().invoke(ctx)
        except click.UsageError as error:
            if ctx.params["operator_image"] and _lacks_image(error):
                advice = "without --runtime, all pods but the operator's are simulated"
                ctx.fail(f"{error.message}; {advice}")
            raise


def _lacks_image(error: click.UsageError) -> bool:
    """Check whether a test has ended because the image of another pod could not be fetched."""
    from kube_actors.operators.plan import ImageUnusable

    return isinstance(error.__context__, ImageUnusable) and "could not be fetched" in error.message


def _has_real_setup(test: "OperatorTest") -> bool:
    """Check whether the test's set-up has pods, and all of their images can be fetched."""
    try:
        fetch_images_of(test)
    except ValueError:
        return False
    return bool(test.image_policy.fetched)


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


def _adapted(ctx: click.Context, choices: "Iterable[Choice]") -> "Iterator[Choice]":
    """Yield the choices that the user has left open, in the form that the user's search takes."""
    from kube_actors.operators.discovery import Choice

    given, has_steps = _given(ctx), False
    # Generated scenarios choose their own runs.
    has_runs = any(given.get(name, 0) not in (0, "0") for name in _RUNS)
    for choice in choices:
        has_steps |= choice.option == "step"
        if choice.option == "example" and has_runs:
            yield choice._replace(option="step")
        elif choice.option not in given or choice.option in _MERGED:
            yield choice
    if has_steps and given.keys().isdisjoint((*_RUNS, "inject", "explore")):
        yield Choice(
            "explore", True, "the input is not a custom resource, so no scenarios can be generated"
        )
        if "time" not in given:
            yield Choice(
                "time", "5m", "the search stops after the same time as a search with --example"
            )


def _shown(ctx: click.Context, choices: "Iterable[Choice]") -> list[Setting]:
    settings = list[Setting]()
    for option, value, reason in _adapted(ctx, choices):
        if not settings:
            echo("options found in this repository (--save-config saves them):", err=True)
        if option in _MANIFESTS and _given(ctx).keys().isdisjoint(("dry-run", "save-config")):
            value = _as_file(option, str(value))
        settings.append((option, value))
        echo(f"  {shlex.join(_words(ctx, settings[-1:], []))}  # {reason}", err=True)
    return settings


def _as_file(option: str, value: str) -> str:
    """Save long inline objects, which every replay command would repeat, and return the path."""
    from hashlib import sha256

    from kube_actors.api.manifest import dump_yaml
    from kube_actors.campaign.charts import render
    from kube_actors.serialization import FileKind, write_output

    if len(value) <= _INLINE_MAX or not value.startswith("{"):
        return value
    path = _INPUTS / f"{option}-{sha256(value.encode()).hexdigest()[:8]}.yaml"
    content = "---\n".join(map(dump_yaml, render(value))).encode()
    try:
        write_output(path, content, FileKind.unchanged(content))
    except FileExistsError:
        echo(f"note: {path} was edited and is not used; to use it, add --{option} {path}", err=True)
        return value
    except OSError:
        return value
    return path.as_posix()


def _suite_command(suite: str) -> str:
    return f"  {shlex.join(['kube-actors', 'test', '--suite', suite])}"


def _give_up(ctx: click.Context, error: Exception, suite: str) -> NoReturn:
    """Print why no candidate works, and the options of the closest as a file to complete."""
    text = _file_text(ctx)
    text += "".join(f"# {line}\n" for line in _TO_COMPLETE if line.split(":")[0] not in _given(ctx))
    lines = [
        *f"error: {error}".splitlines(),
        "",
        "If the operator has tests that use a cluster, inject faults under them:",
        _suite_command(suite or "COMMAND"),
        "",
        f"Or complete this template, and save it as {DEFAULT_FILE}:",
        "",
    ]
    lines += text.splitlines()
    if "record" not in _given(ctx):
        lines += ["", "Or record the inputs from a shell:"]
        lines.append("  kube-actors test --record -- COMMAND")
    if _given(ctx).get("sandbox"):
        lines += ["", "If the operator needs this machine's servers or sockets, add --no-sandbox."]
    echo(*lines, err=True)
    if "save-config" in _given(ctx):
        _save(ctx, text)
    ctx.exit(2)


def _read_file(ctx: click.Context, path: Path) -> list[Setting]:
    from kube_actors.serialization import InputError, read_document

    try:
        document = read_document(path)
        return document.convert(lambda value: list(_parse(ctx, value, document.as_typed())))
    except InputError as error:
        ctx.fail(str(error))


def _parse(ctx: click.Context, options: Any, typed: Any) -> Iterator[Setting]:
    from difflib import get_close_matches

    known = {name: option for name, option in _parameters(ctx).items() if name not in _ACTIONS}
    if not isinstance(options, dict | None):
        raise ValueError("expected options with their values, such as `python: operator.py`")
    for key, given in (options or {}).items():
        # In a file of an earlier release, a bare number of seeds is a count.
        is_count = key == "seeds" and str(given).isdecimal()
        if is_count and "seed" in (options or {}):
            continue
        name = "runs" if is_count else key
        if name not in known:
            hint = "".join(
                f"; did you mean {close}?" for close in get_close_matches(name, known, 1)
            )
            raise ValueError(f"{name}: there is no such option{hint}")
        if name == "set" and isinstance(given, dict):
            given = _helm_values(typed[name], given, (options or {}) | _given(ctx))
        elif name in _AS_TYPED and given is not None:
            given = typed[name]
        try:
            yield from ((name, value) for value in _values(ctx, known[name], given))
        except click.BadParameter as error:
            raise ValueError(f"{name}: {error.message}") from None


def _helm_values(
    typed: Mapping[str, Any], parsed: Mapping[str, Any], options: Mapping[str, Any]
) -> dict[str, Any]:
    """Give each value under ``set`` the type that it has in the chart of ``options``."""
    from kube_actors.campaign.charts import default_values, setting_value
    from kube_actors.operators.discovery import Repository

    sources = options.get("from") or Repository().charts
    charts = sources if isinstance(sources, list | tuple) else [sources]
    defaults = [values for chart in charts for values in default_values(chart)]
    if len(typed) == len(parsed):  # YAML reads a key such as `on` as `true`.
        parsed = dict(zip(typed, parsed.values(), strict=True))
    return {key: setting_value(key, text, parsed.get(key), defaults) for key, text in typed.items()}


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
        raise click.BadParameter(
            "the value contains a no-break space, U+00A0: replace it with an ordinary space"
        )
    return str(value).lower() if isinstance(value, bool) else str(value)


def _file_text(ctx: click.Context) -> str:
    from kube_actors.api.manifest import dump_yaml

    options: dict[str, Any] = {}
    for name, value in _settings(ctx):
        is_list = name == _ARGUMENTS or _parameters(ctx)[name].multiple
        if isinstance(number := _given(ctx)[name], int | float) and not isinstance(number, bool):
            if name not in _ONE_RUN:
                options[name] = int(number) if number % 1 == 0 else number
        elif name not in _ONE_RUN:
            options[name] = [*options.get(name, ()), value] if is_list else value
    heading = "# The options of `kube-actors test`. Paths are relative to the working directory.\n"
    return heading + dump_yaml(options)


def _redactor(ctx: click.Context) -> "Redactor":
    """Return the command's redactor, which knows the Secrets of the options' manifests."""
    from kube_actors.api import StatusError, release_of
    from kube_actors.campaign.charts import render
    from kube_actors.campaign.redaction import current_redactor

    given, kubernetes = _given(ctx), release_of(ctx.params["kubernetes_version"])
    values, settings = given.get("values", ()), given.get("set", ())
    for name in ("from", *_MANIFESTS):
        sources = given.get(name, ())
        for source in sources if isinstance(sources, tuple) else [sources]:
            with suppress(ValueError, OSError, StatusError):  # A run reports what is wrong.
                render(source, values=values, settings=settings, kubernetes=kubernetes)
    return current_redactor()


def _save(ctx: click.Context, text: str) -> None:
    from kube_actors.serialization import FileKind, write_output

    old, has_secret = ctx.meta.get(_SAVED, b""), _redactor(ctx).text(text) != text
    try:
        keep_comments(DEFAULT_FILE, old, text)
        write_output(DEFAULT_FILE, text, FileKind.unchanged(old), private=has_secret)
        ctx.meta[_SAVED] = text.encode()
    except FileExistsError:
        ctx.fail(
            f"--save-config: {DEFAULT_FILE} has changed while this command ran, so it was "
            "not overwritten: run the command again"
        )
    except OSError as error:
        ctx.fail(f"--save-config: {DEFAULT_FILE} cannot be written: {error.strerror}")
    echo(f"saved to {DEFAULT_FILE}", err=True)
