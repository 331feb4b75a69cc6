"""Calls to webhooks: one JSON document is posted over HTTPS, one comes back, or an error says why.

A hook is a URL or a Service, whose endpoint is chosen from the watch cache as kube-apiserver's
endpoint routing does: no node has to carry the connection. Certificates are always verified, by
the hook's own bundle where it has one. A call has a deadline and an answer a size; nobody is
redirected. Connections are kept for the next call. ``WebhookFailed`` speaks client-go's words, so
that callers only put their own before them. A Service whose pods are simulated is never called:
it raises ``SimulatedBackend``, and the caller plays its ``WebhookScript``.
"""

from kube_actors.apiserver.webhooks.client import WebhookClient
from kube_actors.apiserver.webhooks.endpoints import (
    choose_endpoint,
    endpoint_of,
    endpoints,
    is_simulated,
    slices_of,
)
from kube_actors.apiserver.webhooks.failures import WebhookFailed, told
from kube_actors.apiserver.webhooks.hook import Hook, ServiceReference
from kube_actors.apiserver.webhooks.simulated import SimulatedBackend, WebhookScript

__all__ = [
    "Hook",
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
    "told",
]
