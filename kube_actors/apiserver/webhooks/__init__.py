"""HTTPS client for admission and conversion webhooks: posts JSON and returns the response.

A webhook has a URL or a Service. A Service's endpoint is chosen from the watch cache and dialled
directly, as in kube-apiserver's endpoint routing. Certificates are always verified, with the
webhook's CA bundle if it has one. Calls have a deadline and a response size limit, and follow
redirects only within the same server. Connections are reused. ``WebhookFailed`` has client-go's
messages, so callers only add a prefix.

A simulated pod is called only if a Python coroutine acts as its container. Otherwise the client
raises ``SimulatedBackend``, and the caller simulates the response that annotations specify.
"""

from kube_actors.apiserver.webhooks.client import Route, Router, WebhookClient
from kube_actors.apiserver.webhooks.endpoints import (
    choose_endpoint,
    endpoint_of,
    endpoints,
    is_simulated,
    slices_of,
)
from kube_actors.apiserver.webhooks.failures import WebhookFailed, describe_connection_error
from kube_actors.apiserver.webhooks.hook import Hook, ServiceReference
from kube_actors.apiserver.webhooks.simulated import SimulatedBackend, WebhookScript

__all__ = [
    "Hook",
    "Route",
    "Router",
    "ServiceReference",
    "SimulatedBackend",
    "WebhookClient",
    "WebhookFailed",
    "WebhookScript",
    "choose_endpoint",
    "endpoint_of",
    "endpoints",
    "is_simulated",
    "slices_of",
    "describe_connection_error",
]
