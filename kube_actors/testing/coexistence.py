"""Lets a suite and its other plugins keep the names that this plugin uses too.

pytest has no public way to ask who owns a name. Where its private attributes are missing, these
functions leave our names as those of any other plugin.
"""

from types import ModuleType
from typing import Any

import pytest


def rank_lowest(config: pytest.Config, plugin: ModuleType) -> None:
    """Let every other plugin's fixtures override those of ``plugin``; call before the session.

    Among plugins the last one wins, in the order in which pytest replays their registrations.
    """
    history = getattr(config.pluginmanager.hook.pytest_plugin_registered, "_call_history", [])
    history.sort(key=lambda call: call[0].get("plugin") is not plugin)


def has_option(parser: pytest.Parser, name: str) -> bool:
    """Check whether a command-line option has been added, in any group."""
    groups = [*getattr(parser, "_groups", ()), getattr(parser, "_anonymous", None)]
    return any(name in option.names() for group in groups if group for option in group.options)


def has_setting(parser: pytest.Parser, name: str) -> bool:
    """Check whether a setting of the configuration file has been added."""
    return name in getattr(parser, "_inidict", ())


def own_marker(item: Any, name: str) -> pytest.Mark | None:
    """Return a test's closest marker ``name``, unless it is another project's.

    It is theirs if they have declared it too, and the test's module imports nothing of ours.
    """
    marker: pytest.Mark | None = item.get_closest_marker(name)
    if marker is None:
        return None
    lines = (line for line in item.config.getini("markers") if "kube_actors" not in line)
    if all(line.partition(":")[0].partition("(")[0].strip() != name for line in lines):
        return marker
    imported = vars(item.module).values() if getattr(item, "module", None) else ()
    return marker if any(map(_is_ours, imported)) else None


def _is_ours(value: object) -> bool:
    is_module = issubclass(type(value), ModuleType)
    origin = getattr(value, "__name__" if is_module else "__module__", "")
    return str(origin).partition(".")[0] == "kube_actors"
