"""Plugins enabled at each scheduling framework extension point.

Score plugins and preemption are configurable. Filter, sort and bind plugins always run, in
kube-scheduler's order: a file may list them but must not disable them.
"""

from collections.abc import Sequence
from typing import Any

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.plugins.custom import EXTENSION_POINTS, SchedulerPlugin
from kube_actors.scheduler.plugins.profile import WEIGHTS
from kube_actors.scheduler.plugins.volumes import VOLUME_PLUGINS
from kube_actors.serialization import Malformed, shown

PREEMPTION = "DefaultPreemption"
_RESERVING = ("VolumeBinding", "DynamicResources")
_PREPARING = (
    *("NodeAffinity", "NodePorts", "NodeResourcesFit", *VOLUME_PLUGINS),
    *("PodTopologySpread", "InterPodAffinity", "DynamicResources"),
)
_FIXED: dict[str, tuple[str, ...]] = {
    "preEnqueue": ("SchedulingGates",),
    "queueSort": ("PrioritySort",),
    "preFilter": _PREPARING,
    "filter": ("NodeUnschedulable", "NodeName", "TaintToleration", *_PREPARING),
    "reserve": _RESERVING,
    "permit": (),
    "preBind": _RESERVING,
    "bind": ("DefaultBinder",),
    "postBind": (),
}
_KNOWN = frozenset((*WEIGHTS, PREEMPTION, *(name for some in _FIXED.values() for name in some)))


@frozen
class _Named:
    name: str
    weight: int = 0


@frozen
class _PluginSet:
    enabled: tuple[_Named, ...] = ()
    disabled: tuple[_Named, ...] = ()

    def has(self, name: str, *, otherwise: bool = True) -> bool:
        if any(each.name == name for each in self.enabled):
            return True
        return otherwise and not any(each.name in (name, "*") for each in self.disabled)


@frozen
class Plugins:
    """A profile's ``plugins``; an extension point's own setting overrides ``multiPoint``."""

    multi_point: _PluginSet = _PluginSet()
    pre_enqueue: _PluginSet = _PluginSet()
    queue_sort: _PluginSet = _PluginSet()
    pre_filter: _PluginSet = _PluginSet()
    filter: _PluginSet = _PluginSet()
    post_filter: _PluginSet = _PluginSet()
    pre_score: _PluginSet = _PluginSet()
    score: _PluginSet = _PluginSet()
    reserve: _PluginSet = _PluginSet()
    permit: _PluginSet = _PluginSet()
    pre_bind: _PluginSet = _PluginSet()
    bind: _PluginSet = _PluginSet()
    post_bind: _PluginSet = _PluginSet()

    def at(self, point: str) -> _PluginSet:
        """Return the plugin set of an extension point, given its name in the file."""
        found: _PluginSet = getattr(
            self, "".join(c if c.islower() else f"_{c.lower()}" for c in point)
        )
        return found

    def has(self, name: str, point: str) -> bool:
        """Check whether a default plugin is still enabled at an extension point."""
        return self.at(point).has(name, otherwise=self.multi_point.has(name))


def check_plugins(plugins: Plugins, custom: Sequence[SchedulerPlugin], path: str) -> None:
    """Raise Malformed if a plugin is unknown or a mandatory one is disabled."""
    known = (*_KNOWN, *(each.name for each in custom))
    offered = {
        "multiPoint": known,
        **_FIXED,
        "filter": (*_FIXED["filter"], *(each.name for each in custom if each.filter)),
        "preEnqueue": (*_FIXED["preEnqueue"], "DynamicResources", PREEMPTION),
        "postFilter": (PREEMPTION, "DynamicResources"),
        "preScore": WEIGHTS,
        "score": (*WEIGHTS, *(each.name for each in custom if each.score)),
        "reserve": (*_RESERVING, *(own.name for own in custom if own.reserve or own.unreserve)),
        "permit": tuple(own.name for own in custom if own.permit),
    }
    for point, names in offered.items():
        for each in plugins.at(point).enabled:
            if each.name not in names:
                there = ", ".join(sorted(names)) or "none"
                text = f"there is no plugin {shown(each.name)} for this point; there are: {there}"
                raise Malformed(f"{path}.{point}", text)
        for each in plugins.at(point).disabled:
            if each.name not in (*known, "*"):
                text = f"there is no plugin {shown(each.name)} to disable: leave this out"
                raise Malformed(f"{path}.{point}", text)
    for point, names in _FIXED.items():
        for name in names:
            if not plugins.has(name, point):
                where = point if plugins.multi_point.has(name) else "multiPoint"
                text = f"{name} cannot be left out: only scores and {PREEMPTION} can be disabled"
                raise Malformed(f"{path}.{where}", text)


def weights_of(plugins: Plugins, path: str) -> dict[str, int]:
    """Return the weight of each score plugin; raises Malformed."""
    # A plugin enabled without a weight gets weight 1, whatever its default.
    named = {e.name: e.weight or 1 for e in (*plugins.multi_point.enabled, *plugins.score.enabled)}
    weights = {
        name: named.get(name, usual) if plugins.has(name, "score") else 0
        for name, usual in WEIGHTS.items()
    }
    for name, weight in weights.items():
        if weight and not plugins.pre_score.has(name):
            raise Malformed(f"{path}.preScore", f"{name} still scores: disable its score too")
    return weights


def check_custom_names(custom: Sequence[SchedulerPlugin]) -> None:
    """Raise ValueError unless each of the user's plugins has a name of its own."""
    taken = set(_KNOWN)
    for each in custom:
        if not isinstance(each, SchedulerPlugin):
            raise ValueError(f"{each!r} is not a SchedulerPlugin")
        if each.name in taken:
            raise ValueError(f"two scheduler plugins are named {each.name}: rename yours")
        taken.add(each.name)


def custom_of(plugins: Plugins, custom: Sequence[SchedulerPlugin]) -> tuple[SchedulerPlugin, ...]:
    """Return the user's plugins that a profile enables, each with only its enabled functions."""
    weights = {e.name: e.weight for e in (*plugins.multi_point.enabled, *plugins.score.enabled)}
    found = []
    for each in custom:
        everywhere = plugins.multi_point.has(each.name, otherwise=False)
        functions: dict[str, Any] = {
            name: getattr(each, name)
            if plugins.at(point).has(each.name, otherwise=everywhere)
            else None
            for name, point in EXTENSION_POINTS.items()
        }
        if any(functions.values()):
            weight = weights.get(each.name) or each.weight
            found.append(attrs.evolve(each, **functions, weight=weight))
    return tuple(found)
