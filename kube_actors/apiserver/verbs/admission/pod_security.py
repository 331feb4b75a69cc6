"""Run PodSecurity admission, before validating policies and webhooks."""

from functools import partial
from typing import Any

from kube_actors.api import Object, errors
from kube_actors.apiserver.admission.pod_security.evaluation import (
    evaluate_namespace,
    evaluate_pod,
    evaluate_template,
    violations,
)
from kube_actors.apiserver.admission.pod_security.policy import LevelVersion
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.call import Call

_TEMPLATES: dict[tuple[str, str], tuple[str, ...]] = {
    ("", "podtemplates"): ("template",),
    ("", "replicationcontrollers"): ("spec", "template"),
    ("apps", "daemonsets"): ("spec", "template"),
    ("apps", "deployments"): ("spec", "template"),
    ("apps", "replicasets"): ("spec", "template"),
    ("apps", "statefulsets"): ("spec", "template"),
    ("batch", "cronjobs"): ("spec", "jobTemplate", "spec", "template"),
    ("batch", "jobs"): ("spec", "template"),
}
# The other pod subresources take no Pod body, or change nothing that PodSecurity checks.
_SUBRESOURCES = ("", "ephemeralcontainers", "resize")


async def validate(call: Call, obj: Object, old: Object | None) -> None:
    """Check a pod, workload or namespace against the Pod Security Standards.

    Raises ``StatusError`` 403 for a pod, 422 for invalid namespace labels.
    """
    kind, subresource = call.kind, call.target.subresource
    key = kind.group, kind.plural
    if key == ("", "pods") and subresource in _SUBRESOURCES:
        outcome = evaluate_pod(_labels(call), obj, old)
        if outcome.refusal and await call.caught_up(call.server.cache.revision):
            outcome = evaluate_pod(_labels(call), obj, old)
    elif subresource:
        return
    elif key in _TEMPLATES:
        template: Any = obj
        for field in _TEMPLATES[key]:
            template = template.get(field) or {}
        outcome = evaluate_template(_labels(call), template)
    elif key == ("", "namespaces"):
        await _validate_namespace(call, obj, old)
        return
    else:
        return
    for name, value in outcome.notes.items():
        call.annotate(name, value)
    if outcome.refusal:
        raise errors.forbidden(kind, obj["metadata"].get("name", ""), outcome.refusal)
    call.warnings.extend(outcome.warnings)


def _labels(call: Call) -> Any:
    entry = call.server.cache.resource("", "namespaces").get("", call.namespace)
    return {} if entry is None else entry.labels


async def _validate_namespace(call: Call, obj: Object, old: Object | None) -> None:
    former = None if old is None else old["metadata"].get("labels") or {}
    causes, demand = evaluate_namespace(obj["metadata"].get("labels") or {}, former)
    name = obj["metadata"]["name"]
    if causes:
        raise errors.invalid(call.kind, name, causes)
    if demand is not None:
        entries = list(call.server.cache.resource("", "pods").entries(name))
        # This may decode thousands of pods, so run it off the event loop.
        work = partial(_violations, name, demand, entries)
        call.warnings.extend(await call.server.side_thread.run(work) if entries else ())


def _violations(namespace: str, demand: LevelVersion, entries: list[Entry]) -> tuple[str, ...]:
    return violations(namespace, demand, (entry.decode() for entry in entries))
