"""kube-scheduler's default filter and score plugins, one per file.

``node`` has the plugins that read a single node, ``volumes`` the volume plugins, ``inter_pod`` the
inter-pod plugins, and ``profile`` their configuration. They are pure: they read the snapshot and
return a filter failure or a score.
"""

from kube_actors.scheduler.plugins.custom import (
    EXTENSION_POINTS,
    CustomPlugins,
    NodeView,
    ObjectSource,
    PluginFailed,
    Reservation,
    SchedulerPlugin,
)
from kube_actors.scheduler.plugins.dynamic_resources import (
    DEVICE_PLUGIN,
    DeviceChoice,
    choose_devices,
    pre_filter_devices,
    rules_of_devices,
)
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.scheduler.plugins.inter_pod import (
    INTER_POD_PLUGINS,
    inter_pod_rules,
    inter_pod_scores,
)
from kube_actors.scheduler.plugins.node import NOT_NAMED_BY_AFFINITY, filter_and_score, filter_node
from kube_actors.scheduler.plugins.profile import (
    DEFAULT_PROFILE,
    WEIGHTS,
    Profile,
    Scoring,
    Strategy,
)
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.plugins.volumes import (
    VOLUME_PLUGINS,
    VolumeChoice,
    choose_volumes,
    pre_filter_volumes,
    rules_of_volumes,
)

__all__ = [
    "INTER_POD_PLUGINS",
    "CustomPlugins",
    "EXTENSION_POINTS",
    "PerNodeFilter",
    "NodeView",
    "ObjectSource",
    "PluginFailed",
    "SchedulerPlugin",
    "DEFAULT_PROFILE",
    "DEVICE_PLUGIN",
    "NOT_NAMED_BY_AFFINITY",
    "VOLUME_PLUGINS",
    "WEIGHTS",
    "DeviceChoice",
    "Extender",
    "Profile",
    "Reservation",
    "Rule",
    "Scoring",
    "Strategy",
    "VolumeChoice",
    "filter_and_score",
    "choose_devices",
    "choose_volumes",
    "inter_pod_rules",
    "inter_pod_scores",
    "pre_filter_volumes",
    "filter_node",
    "rules_of_devices",
    "rules_of_volumes",
    "pre_filter_devices",
]
