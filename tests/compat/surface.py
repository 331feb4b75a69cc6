"""The names, parameters, commands and flags that the importable kube_actors offers, one a line.

A line is a promise: every later release must produce it too, or satisfy it through an old name.
"""

import importlib
import inspect
import pkgutil
from functools import reduce

import click

PUBLIC = [
    "actor",
    "api",
    "client",
    "client.remote",
    "cluster",
    "etcd",
    "faults",
    "lab",
    "lab.real",
    "campaign",
    "consensus",
    "replicated",
    "selftest",
    "operators",
    "plugins",
    "raft",
    "simulation",
    "store",
    "testing",
    "trials",
]
"""Packages whose signatures and class members are public, besides ``kube_actors`` itself. Of the
other packages only the names in ``__all__`` are."""

_VARIADIC = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)


def find(path):
    """Look up ``package:name.member`` as a program would."""
    package, _, dotted = path.partition(":")
    name, *members = dotted.split(".")
    package = f"kube_actors.{package}".rstrip(".")
    return reduce(getattr, members, getattr(__import__(package, fromlist=[name]), name))


def signature(thing):
    """Return the signature of a function or class; None for anything else."""
    if inspect.isfunction(thing) or inspect.isclass(thing):
        try:
            return inspect.signature(thing)
        except ValueError:
            pass
    return None


def _line(path):
    thing = find(path)
    if (found := signature(thing)) is None:
        return path
    words = [
        ("*" if each.kind is each.KEYWORD_ONLY else "")
        + each.name
        + ("" if each.default is each.empty else "?")
        for each in found.parameters.values()
        if each.kind not in _VARIADIC
    ]
    return " ".join([path, "async" if inspect.iscoroutinefunction(thing) else "def", *words])


def python_lines():
    """Yield ``path``, or ``path def|async parameters``: ``*`` is keyword-only, ``?`` optional."""
    root = importlib.import_module("kube_actors")
    packages = [each.name for each in pkgutil.iter_modules(root.__path__) if each.ispkg]
    for package in dict.fromkeys(["", *packages, *PUBLIC]):
        module = f"kube_actors.{package}".rstrip(".")
        if package.startswith("_") or not importlib.util.find_spec(module):
            continue
        for name in getattr(importlib.import_module(module), "__all__", ()):
            path = f"{package}:{name}"
            if package and package not in PUBLIC:
                yield path
                continue
            yield _line(path)
            for base in getattr(find(path), "__mro__", ()):
                if base.__module__.startswith("kube_actors"):
                    yield from (_line(f"{path}.{each}") for each in vars(base) if each[0] != "_")


def command_lines(command=None, typed="$"):
    """Yield ``$ command``, ``$ command --flag`` and ``$ command [--flag] choice``."""
    command = command or importlib.import_module("kube_actors.cli").main
    yield typed
    for parameter in command.params:
        is_option = isinstance(parameter, click.Option)
        flags = [*parameter.opts, *parameter.secondary_opts] if is_option else []
        yield from (f"{typed} {flag}" for flag in flags)
        for choice in getattr(parameter.type, "choices", ()):
            yield " ".join([typed, *flags[:1], choice])
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from command_lines(command.get_command(context, name), f"{typed} {name}")


def pytest_lines():
    """Yield ``pytest --flag`` and ``pytest fixture`` for the plugin."""
    plugin = importlib.import_module("kube_actors.testing.plugin")
    flags = []

    class Parser:
        def getgroup(self, *_):
            return self

        def addoption(self, *names, **_):
            flags.extend(names)

        addini = addoption

    plugin.add_options(Parser())
    plugin.add_other_spellings(Parser())
    yield from (f"pytest {flag}" for flag in flags if " " not in flag)
    for each in vars(plugin).values():
        if type(each).__name__ == "FixtureFunctionDefinition" and each.name[0] != "_":
            yield f"pytest {each.name}"
