"""Runs admission on a write: built-in plugins, policies and webhooks.

The function ``changed`` is the mutating phase, before validation. ``validate`` is the validating
phase, before an object is stored or deleted. ``mutate_body`` and ``validate_body`` handle
subresource bodies, and ``connected`` handles CONNECT options. A denial raises the same
``StatusError`` as kube-apiserver; policy and webhook steps are skipped if there are none.
``plan_renewal`` is the fast path for Lease renewals.
"""

from kube_actors.apiserver.verbs.admission import resource_quota
from kube_actors.apiserver.verbs.admission.pipeline import (
    changed,
    connected,
    mutate_body,
    validate,
    validate_body,
)
from kube_actors.apiserver.verbs.admission.renewal import plan_renewal

__all__ = [
    "changed",
    "mutate_body",
    "connected",
    "validate",
    "validate_body",
    "plan_renewal",
    "resource_quota",
]
