"""Mutating and validating admission webhooks: configurations, requests and responses.

``AdmissionWebhooks`` tracks the stored configurations. ``review`` builds the AdmissionReview,
``read_answer`` verifies the response as kube-apiserver does, and ``Rounds`` decides on
reinvocation. All of it is pure: the verb handlers make the calls.
"""

from kube_actors.apiserver.admission.webhooks.registered import AdmissionWebhooks, Webhook
from kube_actors.apiserver.admission.webhooks.reinvocation import Rounds
from kube_actors.apiserver.admission.webhooks.reviews import (
    JSON_PATCH,
    Review,
    UnusableAnswer,
    Verdict,
    read_answer,
    review,
)

__all__ = [
    "JSON_PATCH",
    "AdmissionWebhooks",
    "Review",
    "Rounds",
    "UnusableAnswer",
    "Verdict",
    "Webhook",
    "read_answer",
    "review",
]
