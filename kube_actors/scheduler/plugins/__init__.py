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
    rules_of_devices,
    unclaimed,
)
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.scheduler.plugins.inter_pod import AROUND, inter_pod_rules, inter_pod_scores
from kube_actors.scheduler.plugins.node import UNNAMED, ask, refuse
from kube_actors.scheduler.plugins.profile import (
    DEFAULT_PROFILE,
    WEIGHTS,
    Profile,
    Scoring,
    Strategy,
)
from kube_actors.scheduler.plugins.rule import EachNode, Rule
from kube_actors.scheduler.plugins.volumes import (
    VOLUME_PLUGINS,
    VolumeChoice,
    choose_volumes,
    obstacle,
    rules_of_volumes,
)

__all__ = [
    "AROUND",
    "CustomPlugins",
    "EXTENSION_POINTS",
    "EachNode",
    "NodeView",
    "ObjectSource",
    "PluginFailed",
    "SchedulerPlugin",
    "DEFAULT_PROFILE",
    "DEVICE_PLUGIN",
    "UNNAMED",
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
    "ask",
    "choose_devices",
    "choose_volumes",
    "inter_pod_rules",
    "inter_pod_scores",
    "obstacle",
    "refuse",
    "rules_of_devices",
    "rules_of_volumes",
    "unclaimed",
]
