"""Matches a failed pod against a Job's ``podFailurePolicy``.

The first rule that matches decides; a pod that no rule matches counts as a failure
(pkg/controller/job/pod_failure_policy.go).
"""

from collections.abc import Mapping
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.controllers.workloads.job.records import JobPod


@frozen
class FailurePolicyMatch:
    """The result of matching a failed pod against a Job's ``podFailurePolicy``.

    ``action`` is FailJob, FailIndex, Ignore or Count, or "" if no rule matched. ``message`` says
    why the rule matched.
    """

    action: str = ""
    message: str = ""

    @property
    def counted(self) -> bool:
        """True if the pod's failure counts toward the Job's ``backoffLimit``."""
        return self.action != "Ignore"


def match_failure_policy(spec: Mapping[str, Any], pod: JobPod) -> FailurePolicyMatch:
    """Match a failed pod against the ``podFailurePolicy`` in a Job's ``spec``."""
    for place, rule in enumerate((spec.get("podFailurePolicy") or {}).get("rules") or ()):
        action = rule["action"]
        where = f"matching {action} rule at index {place}"
        codes = rule.get("onExitCodes")
        if codes is not None:
            for name, code in pod.exits:
                if _matches(codes, name, code):
                    who = f"Container {name} for pod {pod.namespace}/{pod.name}"
                    return FailurePolicyMatch(action, f"{who} failed with exit code {code} {where}")
            continue
        for wanted in rule.get("onPodConditions") or ():
            if (wanted["type"], wanted.get("status", "True")) in pod.conditions:
                who = f"Pod {pod.namespace}/{pod.name}"
                return FailurePolicyMatch(action, f"{who} has condition {wanted['type']} {where}")
    return FailurePolicyMatch()


def _matches(codes: Mapping[str, Any], name: str, code: int) -> bool:
    if codes.get("containerName") not in (None, name):
        return False
    return bool((code in codes["values"]) == (codes["operator"] == "In"))
