"""Rejects the ``simulate`` annotations that would script nothing. Kubernetes has no such rule."""

from collections.abc import Iterator

from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.script_annotations import annotation_problem


def script_annotations(kind: Kind, obj: Object, old: Object | None = None) -> Causes:
    """Check the annotations of an object and of its pod template, except those that ``old`` has."""
    for path, subject, key, text in _annotations(kind, obj):
        problem = annotation_problem(subject, key, text)
        if problem and not (old and (path, subject, key, text) in _annotations(kind, old)):
            yield Cause.invalid(f"{path}[{key}]", text, problem)


def _annotations(kind: Kind, obj: Object) -> Iterator[tuple[str, str | None, str, str]]:
    """Yield each annotation's path, the kind that it is on, its key and its value."""
    metadata = obj.get("metadata") or {}
    # Controllers copy annotations: from a custom resource to its pods, and from owner to dependent.
    may_be_passed_on = kind.definition is not None or metadata.get("ownerReferences")
    for key, text in (metadata.get("annotations") or {}).items():
        yield "metadata.annotations", None if may_be_passed_on else kind.kind, key, text
    if kind.definition is None:
        path, template = _pod_template(kind, obj)
        for key, text in ((template.get("metadata") or {}).get("annotations") or {}).items():
            yield f"{path}.metadata.annotations", "Pod", key, text


def _pod_template(kind: Kind, obj: Object) -> tuple[str, Tree]:
    """Return the path and the value of a workload's pod template; other kinds have an empty one."""
    path = "spec.jobTemplate.spec.template" if kind.kind == "CronJob" else "spec.template"
    template = obj
    for name in path.split("."):
        template = template.get(name) or {}
    return path, template
