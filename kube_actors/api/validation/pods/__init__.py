"""Validation of pods and their parts, with the messages of ``pkg/apis/core/validation``.

Containers, volumes, references and scheduling each have a module; ``updates`` defines what may
change in an existing pod. Workloads validate their templates with the same functions.
"""

from kube_actors.api.validation.pods import pods, updates
from kube_actors.api.validation.pods.annotations import (
    APP_ARMOR,
    MIRROR,
    SECCOMP,
    SECCOMP_OF_POD,
    profile_of,
)
from kube_actors.api.validation.pods.claims import VOLUME_MODES, access_modes, claim_spec
from kube_actors.api.validation.pods.containers import PROTOCOLS
from kube_actors.api.validation.pods.pods import template
from kube_actors.api.validation.pods.resources import resources
from kube_actors.api.validation.pods.scheduling import affinity, node_selector, taints, tolerations
from kube_actors.api.validation.pods.updates import differences
from kube_actors.api.validation.pods.volumes import one_source, token_lifetime

__all__ = [
    "PROTOCOLS",
    "APP_ARMOR",
    "MIRROR",
    "SECCOMP",
    "SECCOMP_OF_POD",
    "profile_of",
    "VOLUME_MODES",
    "access_modes",
    "affinity",
    "claim_spec",
    "differences",
    "node_selector",
    "one_source",
    "pods",
    "resources",
    "taints",
    "template",
    "token_lifetime",
    "tolerations",
    "updates",
]
