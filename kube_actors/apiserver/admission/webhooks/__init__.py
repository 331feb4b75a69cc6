"""Mutating and validating admission webhooks: configurations, requests and responses.

``AdmissionWebhooks`` tracks the stored configurations. ``review`` builds the AdmissionReview,
``parse_review_response`` verifies the response as kube-apiserver does, and ``ReinvocationContext``
decides on reinvocation. All of it is pure: the verb handlers make the calls.
"""

from kube_actors.apiserver.admission.webhooks.registered import AdmissionWebhooks, Webhook
from kube_actors.apiserver.admission.webhooks.reinvocation import ReinvocationContext
from kube_actors.apiserver.admission.webhooks.reviews import (
    JSON_PATCH,
    AdmissionResponse,
    InvalidWebhookResponse,
    parse_review_response,
    review,
)

__all__ = [
    "JSON_PATCH",
    "AdmissionWebhooks",
    "ReinvocationContext",
    "InvalidWebhookResponse",
    "AdmissionResponse",
    "Webhook",
    "parse_review_response",
    "review",
]
