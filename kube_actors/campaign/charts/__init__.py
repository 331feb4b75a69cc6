"""Renders a Helm chart, a kustomization or plain manifests, for the test commands.

Helm runs against a stub API server with fixed responses, and builds a chart's dependencies in a
copy of the chart. The test commands are ``kube-actors chaos run`` and ``kube-actors test``.
"""

from kube_actors.campaign.charts.admission import is_webhook, pod_obstacles
from kube_actors.campaign.charts.dependencies import with_dependencies
from kube_actors.campaign.charts.hooks import is_hook_workload, is_post_install_workload
from kube_actors.campaign.charts.rendering import (
    chart_field,
    default_values,
    defined_kinds,
    find_chart,
    in_install_order,
    is_rendered,
    release_name,
    render,
    render_each,
    render_upgrade,
)
from kube_actors.campaign.charts.values import setting_value

__all__ = [
    "is_post_install_workload",
    "chart_field",
    "release_name",
    "render_upgrade",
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
