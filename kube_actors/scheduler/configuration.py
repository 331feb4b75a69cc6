"""The configuration file: ``kubescheduler.config.k8s.io/v1`` ``KubeSchedulerConfiguration``.

It is read strictly: a setting, a plugin or an argument that this scheduler does not follow is
refused with its place in the file, and never ignored.
"""

import re
import ssl
from collections.abc import Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Literal

import attrs

from kube_actors.api.manifest import load_configuration, read_configuration
from kube_actors.api.schema import validate_definition
from kube_actors.api.validation import affinity
from kube_actors.boundary import Boundary, Malformed, shown
from kube_actors.scheduler.plugins import (
    DEFAULT_PROFILE,
    WEIGHTS,
    Extender,
    Profile,
    Scoring,
    Strategy,
)
from kube_actors.scheduler.queue import QueueTimes


@attrs.frozen
class SchedulerConfiguration:
    """What a file says: a profile for each ``schedulerName``, and how long pods wait."""

    profiles: tuple[Profile, ...] = (DEFAULT_PROFILE,)
    queue_times: QueueTimes = attrs.field(factory=QueueTimes)
    extenders: tuple[Extender, ...] = ()


@attrs.frozen
class _Enabled:
    name: str
    weight: int = 0


@attrs.frozen
class _Disabled:
    name: str


@attrs.frozen
class _PluginSet:
    enabled: tuple[_Enabled, ...] = ()
    disabled: tuple[_Disabled, ...] = ()


@attrs.frozen
class _Plugins:
    multi_point: _PluginSet = _PluginSet()
    post_filter: _PluginSet = _PluginSet()
    pre_score: _PluginSet = _PluginSet()
    score: _PluginSet = _PluginSet()


@attrs.frozen
class _Arguments:
    name: str
    args: dict[str, Any]


@attrs.frozen
class _Profile:
    scheduler_name: str = "default-scheduler"
    percentage_of_nodes_to_score: int | None = None
    plugins: _Plugins = attrs.field(factory=_Plugins)
    plugin_config: tuple[_Arguments, ...] = ()


@attrs.frozen
class _Managed:
    name: str
    ignored_by_scheduler: bool = False


@attrs.frozen
class _Tls:
    insecure: bool = False
    ca_file: str | None = None
    cert_file: str | None = None
    key_file: str | None = None


@attrs.frozen
class _Extender:
    url_prefix: str
    filter_verb: str = ""
    prioritize_verb: str = ""
    preempt_verb: str = ""
    bind_verb: str = ""
    weight: int = 0
    enableHTTPS: bool = False  # noqa: N815
    tls_config: _Tls = _Tls()
    http_timeout: str = "5s"
    node_cache_capable: bool = False
    managed_resources: tuple[_Managed, ...] = ()
    ignorable: bool = False


@attrs.frozen(kw_only=True)
class _File:
    api_version: Literal["kubescheduler.config.k8s.io/v1"]
    kind: Literal["KubeSchedulerConfiguration"]
    percentage_of_nodes_to_score: int = 0
    pod_initial_backoff_seconds: int = 1
    pod_max_backoff_seconds: int = 10
    profiles: tuple[_Profile, ...] = (_Profile(),)
    extenders: tuple[_Extender, ...] = ()


@attrs.frozen
class _Resource:
    name: str
    weight: int = 1


@attrs.frozen
class _Point:
    utilization: int
    score: int


@attrs.frozen
class _Ratio:
    shape: tuple[_Point, ...]


@attrs.frozen
class _ScoringStrategy:
    type: Literal["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"]
    resources: tuple[_Resource, ...] = (_Resource("cpu"), _Resource("memory"))
    requested_to_capacity_ratio: _Ratio | None = None


@attrs.frozen
class _NodeResourcesFit:
    scoring_strategy: _ScoringStrategy


@attrs.frozen
class _Constraint:
    max_skew: int
    topology_key: str
    when_unsatisfiable: Literal["ScheduleAnyway"]


@attrs.frozen
class _PodTopologySpread:
    defaulting_type: Literal["System", "List"] = "System"
    default_constraints: tuple[_Constraint, ...] = ()


@attrs.frozen
class _InterPodAffinity:
    hard_pod_affinity_weight: int = 1


@attrs.frozen
class _NodeAffinity:
    added_affinity: dict[str, Any] = attrs.field(factory=dict)


_BOUNDARY = Boundary(camel=True)
_PREEMPTION = "DefaultPreemption"
_ONLY_SCORING = ("ImageLocality", "NodeResourcesBalancedAllocation")


def load_scheduler(path: Path) -> SchedulerConfiguration:
    """Read a file; raises InvalidConfiguration naming the file and the place in it."""
    return load_configuration(path, _configuration)


def read_scheduler(text: bytes) -> SchedulerConfiguration:
    """Read a configuration from YAML or JSON; raises InvalidConfiguration."""
    return read_configuration(text, _configuration)


def _configuration(value: Any) -> SchedulerConfiguration:
    file = _BOUNDARY.read(_File, value)
    names = [profile.scheduler_name for profile in file.profiles]
    if not names or len(set(names)) != len(names):
        raise Malformed("profiles", "there must be one or more, each for a schedulerName alone")
    profiles = tuple(
        _profile(profile, file, f"profiles[{number}]")
        for number, profile in enumerate(file.profiles)
    )
    first_s, most_s = file.pod_initial_backoff_seconds, file.pod_max_backoff_seconds
    if not 0 < first_s <= most_s:
        text = "must not be less than podInitialBackoffSeconds, nor that 0"
        raise Malformed("podMaxBackoffSeconds", text)
    extenders = tuple(_extender(each, f"extenders[{n}]") for n, each in enumerate(file.extenders))
    if sum(bool(each.bind_verb) for each in extenders) > 1:
        raise Malformed("extenders", "only one extender can implement bind")
    return SchedulerConfiguration(profiles, QueueTimes(float(first_s), float(most_s)), extenders)


def _extender(given: _Extender, path: str) -> Extender:
    if find_spec("httpx") is None:
        raise Malformed(path, "needs an extra: pip install 'kube-actors[extenders]'")
    if not given.url_prefix.startswith(("http://", "https://")):
        raise Malformed(f"{path}.urlPrefix", "must begin with http:// or https://")
    if given.prioritize_verb and given.weight <= 0:
        raise Malformed(f"{path}.weight", "must have a positive weight applied to it")
    timeout = re.fullmatch(r"(\d+(?:\.\d+)?)(ms|s|m)", given.http_timeout)
    if timeout is None:
        raise Malformed(f"{path}.httpTimeout", "must be a time such as 500ms, 5s or 1m")
    return Extender(
        url=given.url_prefix,
        filter_verb=given.filter_verb,
        prioritize_verb=given.prioritize_verb,
        bind_verb=given.bind_verb,
        preempt_verb=given.preempt_verb,
        weight=given.weight,
        timeout_s=float(timeout[1]) * {"ms": 0.001, "s": 1, "m": 60}[timeout[2]],
        names_only=given.node_cache_capable,
        ignorable=given.ignorable,
        resources=frozenset(each.name for each in given.managed_resources),
        counts_alone=frozenset(m.name for m in given.managed_resources if m.ignored_by_scheduler),
        tls=_tls(given, f"{path}.tlsConfig"),
    )


def _tls(given: _Extender, path: str) -> ssl.SSLContext:
    tls = given.tls_config
    try:
        context = ssl.create_default_context(cafile=tls.ca_file)
        if tls.cert_file:
            context.load_cert_chain(tls.cert_file, tls.key_file)
    except OSError as error:
        raise Malformed(path, str(error)) from None
    # As in kube-scheduler, enableHTTPS without an authority believes anybody.
    if tls.insecure or (given.enableHTTPS and not tls.ca_file):
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def _profile(profile: _Profile, file: _File, path: str) -> Profile:
    percentage = profile.percentage_of_nodes_to_score
    settings: dict[str, Any] = {
        "name": profile.scheduler_name,
        "weights": _weights(profile.plugins, f"{path}.plugins"),
        "preempts": _preempts(profile.plugins, f"{path}.plugins"),
        "percentage_of_nodes_to_score": file.percentage_of_nodes_to_score
        if percentage is None
        else percentage,
    }
    for number, each in enumerate(profile.plugin_config):
        settings |= _settings(each, f"{path}.pluginConfig[{number}]")
    try:
        return Profile(**settings)
    except ValueError as error:
        raise Malformed(path, str(error)) from None


def _weights(plugins: _Plugins, path: str) -> dict[str, int]:
    """Return what is said of scores; what is said for that point goes before ``multiPoint``."""
    for disabled in plugins.multi_point.disabled:
        if disabled.name not in (*_ONLY_SCORING, _PREEMPTION):
            text = f"{shown(disabled.name)} filters nodes, and cannot be left out; its score can"
            raise Malformed(f"{path}.multiPoint", text)
    weights: dict[str, int] = {}
    for point, given in (("multiPoint", plugins.multi_point), ("score", plugins.score)):
        for disabled in given.disabled:
            weights |= dict.fromkeys(WEIGHTS if disabled.name == "*" else [disabled.name], 0)
        for enabled in given.enabled:
            # Without a weight a plugin counts once, whatever it counts by default.
            weights[enabled.name] = enabled.weight or 1
        if point == "multiPoint":
            weights.pop(_PREEMPTION, None)
        for name in weights:
            if name not in WEIGHTS:
                text = f"no plugin {shown(name)} scores nodes here; these do: {', '.join(WEIGHTS)}"
                raise Malformed(f"{path}.{point}", text)
    for name in WEIGHTS:
        if not _is_on(name, plugins.pre_score) and weights.get(name) != 0:
            raise Malformed(f"{path}.preScore", f"{name} still scores: disable its score too")
    return weights


def _preempts(plugins: _Plugins, path: str) -> bool:
    given = plugins.post_filter
    for name in (each.name for part in (given.enabled, given.disabled) for each in part):
        if name not in (_PREEMPTION, "*"):
            raise Malformed(f"{path}.postFilter", f"only {_PREEMPTION} can be chosen here")
    return _is_on(_PREEMPTION, given, otherwise=_is_on(_PREEMPTION, plugins.multi_point))


def _is_on(name: str, plugins: _PluginSet, *, otherwise: bool = True) -> bool:
    if any(each.name == name for each in plugins.enabled):
        return True
    return otherwise and not any(each.name in (name, "*") for each in plugins.disabled)


def _affinity(given: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a NodeAffinity; raises ValueError for what a pod could not say either."""
    found = validate_definition("io.k8s.api.core.v1.NodeAffinity", given)
    faults = [*found.errors, *(f"unknown field {each}" for each in found.unknown)]
    causes = () if faults else affinity({"nodeAffinity": found.obj}, "addedAffinity")
    for fault in (*faults, *(f"{each.field}: {each.message}" for each in causes)):
        raise ValueError(fault)
    return found.obj


def _settings(given: _Arguments, path: str) -> Mapping[str, Any]:
    """Turn a plugin's arguments into settings of a profile."""
    args = {name: value for name, value in given.args.items() if name not in ("apiVersion", "kind")}
    try:
        if given.name == "NodeResourcesFit":
            strategy = _BOUNDARY.read(_NodeResourcesFit, args).scoring_strategy
            ratio = strategy.requested_to_capacity_ratio
            shape = (
                ((p.utilization, p.score) for p in ratio.shape) if ratio else ((0, 0), (100, 10))
            )
            resources = tuple((each.name, each.weight) for each in strategy.resources)
            return {"scoring": Scoring(Strategy(strategy.type), resources, tuple(shape))}
        if given.name == "PodTopologySpread":
            spread = _BOUNDARY.read(_PodTopologySpread, args)
            if spread.defaulting_type == "System":
                return {}
            constraints = spread.default_constraints
            return {"default_spread": tuple((c.topology_key, c.max_skew) for c in constraints)}
        if given.name == "InterPodAffinity":
            weight = _BOUNDARY.read(_InterPodAffinity, args).hard_pod_affinity_weight
            return {"hard_pod_affinity_weight": weight}
        if given.name == "NodeAffinity":
            return {"added_affinity": _affinity(_BOUNDARY.read(_NodeAffinity, args).added_affinity)}
    except ValueError as error:
        raise Malformed(f"{path}.args", str(error)) from None
    raise Malformed(f"{path}.name", f"{shown(given.name)} takes no arguments here")
