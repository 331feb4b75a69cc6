"""Parsing of the scheduler configuration's top level and its profiles."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any, Literal

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api.manifest import load_configuration, read_configuration
from kube_actors.scheduler.configuration.arguments import Arguments, settings_of
from kube_actors.scheduler.configuration.extenders import GivenExtender, extender_of
from kube_actors.scheduler.configuration.points import (
    PREEMPTION,
    Plugins,
    check_custom_names,
    check_plugins,
    custom_of,
    weights_of,
)
from kube_actors.scheduler.configuration.process import (
    Election,
    GivenConnection,
    GivenElection,
    Rate,
    election_of,
    rate_of,
)
from kube_actors.scheduler.plugins.custom import SchedulerPlugin
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.scheduler.plugins.profile import DEFAULT_PROFILE, Profile
from kube_actors.scheduler.queue import QueueTimes
from kube_actors.serialization import Malformed, StrictConverter

_BOUNDARY = StrictConverter(camel=True)


@frozen
class SchedulerConfiguration:
    """Parsed scheduler configuration: one profile per ``schedulerName``, and backoff times.

    ``rate`` limits the scheduler's API requests; None means unlimited.
    """

    profiles: tuple[Profile, ...] = (DEFAULT_PROFILE,)
    queue_times: QueueTimes = attrs.field(factory=QueueTimes)
    extenders: tuple[Extender, ...] = ()
    election: Election = attrs.field(factory=Election)
    rate: Rate | None = None

    def with_plugins(self, plugins: Sequence[SchedulerPlugin]) -> "SchedulerConfiguration":
        """Return a copy in which every profile also runs these plugins. Raises ValueError."""
        profiles = [attrs.evolve(each, custom=(*each.custom, *plugins)) for each in self.profiles]
        for each in profiles:
            check_custom_names(each.custom)
        return attrs.evolve(self, profiles=tuple(profiles))


@frozen
class _Profile:
    scheduler_name: str = "default-scheduler"
    percentage_of_nodes_to_score: int | None = None
    plugins: Plugins = attrs.field(factory=Plugins)
    plugin_config: tuple[Arguments, ...] = ()


@frozen(kw_only=True)
class _File:
    """The schema of a KubeSchedulerConfiguration file.

    ``parallelism`` has no effect: it is an upper bound, and only one task schedules.
    ``enableProfiling``, ``enableContentionProfiling`` and ``delayCacheUntilActive`` have no effect
    either: this scheduler has no pprof endpoints, and no cache before it leads. Both true and false
    are accepted for them, since one is kube-scheduler's default and the other is what happens here.
    """

    api_version: Literal["kubescheduler.config.k8s.io/v1"]
    kind: Literal["KubeSchedulerConfiguration"]
    percentage_of_nodes_to_score: int = 0
    pod_initial_backoff_seconds: int = 1
    pod_max_backoff_seconds: int = 10
    profiles: tuple[_Profile, ...] = (_Profile(),)
    extenders: tuple[GivenExtender, ...] = ()
    leader_election: GivenElection = attrs.field(factory=GivenElection)
    client_connection: GivenConnection = attrs.field(factory=GivenConnection)
    parallelism: int = 16
    enable_profiling: bool = True
    enable_contention_profiling: bool = True
    delay_cache_until_active: bool = False


def load_scheduler(
    path: str | Path, plugins: Sequence[SchedulerPlugin] = ()
) -> SchedulerConfiguration:
    """Load a KubeSchedulerConfiguration file, whose profiles may enable the given ``plugins``.

    Raises InvalidConfiguration with the file and field path.
    """
    check_custom_names(plugins)
    return load_configuration(Path(path), partial(_configuration, plugins))


def read_scheduler(text: bytes, plugins: Sequence[SchedulerPlugin] = ()) -> SchedulerConfiguration:
    """Parse a KubeSchedulerConfiguration, whose profiles may enable the given ``plugins``.

    ``text`` is YAML or JSON. Raises InvalidConfiguration.
    """
    check_custom_names(plugins)
    return read_configuration(text, partial(_configuration, plugins))


def _configuration(custom: Sequence[SchedulerPlugin], value: Any) -> SchedulerConfiguration:
    file = _BOUNDARY.read(_File, value)
    names = [profile.scheduler_name for profile in file.profiles]
    if not names or len(set(names)) != len(names):
        raise Malformed(
            "profiles", "there must be at least one profile, and each needs a unique schedulerName"
        )
    profiles = tuple(
        _profile(profile, file, custom, f"profiles[{number}]")
        for number, profile in enumerate(file.profiles)
    )
    first_s, most_s = file.pod_initial_backoff_seconds, file.pod_max_backoff_seconds
    if not 0 < first_s <= most_s:
        text = "must not be less than podInitialBackoffSeconds, which must be above 0"
        raise Malformed("podMaxBackoffSeconds", text)
    extenders = tuple(extender_of(each, f"extenders[{n}]") for n, each in enumerate(file.extenders))
    if sum(bool(each.bind_verb) for each in extenders) > 1:
        raise Malformed("extenders", "only one extender can implement bind")
    if file.parallelism < 1:
        raise Malformed("parallelism", "must be greater than 0")
    return SchedulerConfiguration(
        profiles,
        QueueTimes(float(first_s), float(most_s)),
        extenders,
        election_of(file.leader_election),
        rate_of(file.client_connection),
    )


def _profile(
    profile: _Profile, file: _File, custom: Sequence[SchedulerPlugin], path: str
) -> Profile:
    percentage = profile.percentage_of_nodes_to_score
    check_plugins(profile.plugins, custom, f"{path}.plugins")
    if len({each.name for each in profile.plugin_config}) < len(profile.plugin_config):
        raise Malformed(f"{path}.pluginConfig", "a plugin is listed twice: merge its entries")
    settings: dict[str, Any] = {
        "name": profile.scheduler_name,
        "weights": weights_of(profile.plugins, f"{path}.plugins"),
        "preempts": profile.plugins.has(PREEMPTION, "postFilter"),
        "percentage_of_nodes_to_score": file.percentage_of_nodes_to_score
        if percentage is None
        else percentage,
    }
    for number, each in enumerate(profile.plugin_config):
        settings |= settings_of(each, f"{path}.pluginConfig[{number}]")
    try:
        return Profile(**settings, custom=custom_of(profile.plugins, custom))
    except ValueError as error:
        raise Malformed(path, str(error)) from None
