"""Non-resource endpoints: discovery, OpenAPI, version, health and metrics."""

from kube_actors.apiserver.non_resource import routes

__all__ = ["routes"]
