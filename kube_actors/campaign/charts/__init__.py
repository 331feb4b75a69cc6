"""Renders a Helm chart, a kustomization or plain manifests, for the test commands.

Helm runs against a stub API server with fixed responses, and builds a chart's dependencies in a
copy of the chart. The test commands are ``kube-actors chaos run`` and ``kube-actors test``.
"""

from kube_actors.campaign.charts.admission import is_webhook, pod_obstacles
from kube_actors.campaign.charts.dependencies import with_dependencies
from kube_actors.campaign.charts.hooks import is_hook_workload
from kube_actors.campaign.charts.rendering import (
    default_values,
    defined_kinds,
    find_chart,
    in_install_order,
    is_rendered,
    render,
    render_each,
)
from kube_actors.campaign.charts.values import setting_value

__all__ = [
    "default_values",
    "defined_kinds",
    "find_chart",
    "in_install_order",
    "is_hook_workload",
    "is_rendered",
    "is_webhook",
    "pod_obstacles",
    "render",
    "render_each",
    "setting_value",
    "with_dependencies",
]
