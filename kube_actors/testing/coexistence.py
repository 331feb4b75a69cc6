"""Lets a suite and its other plugins keep the names that this plugin uses too.

pytest has no public way to ask who owns a name. Where its private attributes are missing, these
functions leave our names as those of any other plugin.
"""

import inspect
import re
import sys
from collections.abc import Collection
from types import ModuleType
from typing import Any

import pytest


def rank_lowest(config: pytest.Config, plugin: ModuleType) -> None:
    """Let every other plugin's fixtures override those of ``plugin``; call before the session.

    Among plugins the last one wins, in the order in which pytest replays their registrations.
    """
    history = getattr(config.pluginmanager.hook.pytest_plugin_registered, "_call_history", [])
    history.sort(key=lambda call: call[0].get("plugin") is not plugin)


def has_setting(parser: pytest.Parser, name: str) -> bool:
    """Check whether a setting of the configuration file has been added."""
    return name in getattr(parser, "_inidict", ())


def is_own_marker(item: Any, marker: pytest.Mark, keywords: Collection[str]) -> bool:
    """Tell our marker of an async test, which takes these keywords, from another project's.

    It is ours if the test's module imports this package. Otherwise it must fit ours; if the suite
    has declared it too, it needs a keyword, or a helper that has imported this package.
    """
    imported = vars(item.module).values() if getattr(item, "module", None) else ()
    if any(map(_is_ours, imported)):
        return True
    lines = (line for line in item.config.getini("markers") if "kube_actors" not in line)
    is_declared = any(re.match(rf"\s*{marker.name}\b", line) for line in lines)
    is_async = inspect.iscoroutinefunction(
        inspect.unwrap(item.obj, stop=inspect.iscoroutinefunction)
    )
    fits = is_async and not marker.args and marker.kwargs.keys() <= {*keywords}
    return fits and bool(marker.kwargs or not is_declared or "kube_actors.cluster" in sys.modules)


def _is_ours(value: object) -> bool:
    is_module = issubclass(type(value), ModuleType)
    origin = getattr(value, "__name__" if is_module else "__module__", "")
    return str(origin).partition(".")[0] == "kube_actors"
