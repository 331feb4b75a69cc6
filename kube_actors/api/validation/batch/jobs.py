"""Validation of Jobs."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.copy_on_write import dropped
from kube_actors.api.validation.batch.policies import failure_policy, success_policy
from kube_actors.api.validation.metadata import label_selector, selects
from kube_actors.api.validation.numbers import named, none_negative, one_of, unchanged
from kube_actors.api.validation.pods.pods import template
from kube_actors.api.validation.workloads import UNMATCHED, template_labels

_JOB_NUMBERS = (
    "parallelism",
    "completions",
    "activeDeadlineSeconds",
    "backoffLimit",
    "backoffLimitPerIndex",
    "maxFailedIndexes",
    "ttlSecondsAfterFinished",
)
_PARALLELISM_MAX = 100_000
_FAILED_INDEXES_MAX = 100_000
_MANY_COMPLETIONS = 100_000
_MAX_WITH_MANY = 10_000
_MANAGED_BY_MAX = 63
_SUSPENDED_MUTABLE = ("nodeSelector", "tolerations", "schedulingGates")


def job(obj: Tree) -> Causes:
    """Validate a Job (``ValidateJob``); its selector must match the template's labels."""
    spec = obj.get("spec") or {}
    yield from job_spec(spec, "spec")
    if spec.get("completionMode") == "Indexed" and spec.get("completions", 0) > 0:
        name = obj["metadata"].get("name", "")
        if names.dns1123_label(last := f"{name}-{spec['completions'] - 1}"):
            yield Cause.invalid(
                "metadata.name", name, f"will not able to create pod with invalid DNS label: {last}"
            )
    selector, found = spec.get("selector"), template_labels(spec.get("template"))
    if selector is None:
        yield Cause.required("spec.selector")
    else:
        yield from label_selector(selector, "spec.selector")
    if selector is None or not selects(selector, found):
        yield Cause.invalid("spec.template.metadata.labels", found or None, UNMATCHED)
    if selector is not None and not spec.get("manualSelector") and "uid" in obj["metadata"]:
        # Otherwise a copy of another Job would adopt that Job's pods.
        own = own_labels(obj["metadata"])
        for key, value in own.items():
            if found.get(key, value) != value:
                path = f"spec.template.metadata.labels[{key}]"
                yield Cause.invalid(path, found, f"must be '{value}'")
        if not selects(selector, own):
            yield Cause.invalid("spec.selector", selector, "`selector` not auto-generated")


def own_labels(metadata: Tree) -> dict[str, str]:
    """Return the ``controller-uid`` and ``job-name`` labels by which a Job selects its pods.

    They are not used for a Job with ``manualSelector``.
    """
    own = {"controller-uid": metadata["uid"], "job-name": metadata.get("name", "")}
    return {**{f"batch.kubernetes.io/{key}": value for key, value in own.items()}, **own}


def job_spec(spec: Tree, path: str) -> Causes:
    """Validate a Job's spec, except for the selector, which the server generates."""
    yield from none_negative(spec, _JOB_NUMBERS, path)
    yield from one_of(spec, "completionMode", path, ("NonIndexed", "Indexed"))
    if spec.get("completionMode") == "Indexed" and spec.get("completions") is None:
        yield Cause.required(f"{path}.completions", "when completion mode is Indexed")
    yield from _indexed(spec, path)
    if spec.get("managedBy") is not None:
        yield from _managed_by(spec["managedBy"], f"{path}.managedBy")
    policies = ("Failed",) if "podFailurePolicy" in spec else ("Failed", "TerminatingOrFailed")
    yield from one_of(spec, "podReplacementPolicy", path, policies)
    if spec.get("podFailurePolicy") is not None:
        yield from failure_policy(spec, path)
    if spec.get("successPolicy") is not None:
        yield from success_policy(spec, path)
    yield from template(spec.get("template"), f"{path}.template")
    inner = (spec.get("template") or {}).get("spec") or {}
    policy, here = inner.get("restartPolicy"), f"{path}.template.spec.restartPolicy"
    if policy in {None, "", "Always"}:
        yield Cause.required(here, 'valid values: "OnFailure", "Never"')
    elif policy not in {"OnFailure", "Never"}:
        yield Cause.not_supported(here, policy, ("OnFailure", "Never"))
    elif policy != "Never" and spec.get("podFailurePolicy") is not None:
        detail = 'only "Never" is supported when podFailurePolicy is specified'
        yield Cause.invalid(here, policy, detail)


def _indexed(spec: Tree, path: str) -> Causes:
    """Validate the limits of an Indexed Job, and reject per-index limits in other Jobs."""
    failed, per_index = spec.get("maxFailedIndexes"), spec.get("backoffLimitPerIndex")
    if failed is not None and per_index is None:
        detail = "when maxFailedIndexes is specified"
        yield Cause.required(f"{path}.backoffLimitPerIndex", detail)
    if spec.get("completionMode") != "Indexed":
        for key in ("backoffLimitPerIndex", "maxFailedIndexes"):
            if spec.get(key) is not None:
                detail = "requires indexed completion mode"
                yield Cause.invalid(f"{path}.{key}", spec[key], detail)
        return
    parallelism, completions = spec.get("parallelism") or 0, spec.get("completions") or 0
    if parallelism > _PARALLELISM_MAX:
        detail = f"must be less than or equal to {_PARALLELISM_MAX} when completion mode is Indexed"
        yield Cause.invalid(f"{path}.parallelism", parallelism, detail)
    if failed is not None and spec.get("completions") is not None and failed > completions:
        detail = "must be less than or equal to completions"
        yield Cause.invalid(f"{path}.maxFailedIndexes", failed, detail)
    if failed is not None and failed > _FAILED_INDEXES_MAX:
        detail = f"must be less than or equal to {_FAILED_INDEXES_MAX}"
        yield Cause.invalid(f"{path}.maxFailedIndexes", failed, detail)
    if per_index is None or completions <= _MANY_COMPLETIONS:
        return
    if failed is None:
        detail = f"must be specified when completions is above {_MANY_COMPLETIONS}"
        yield Cause.required(f"{path}.maxFailedIndexes", detail)
    for key in ("parallelism", "maxFailedIndexes"):
        if (spec.get(key) or 0) > _MAX_WITH_MANY:
            detail = (
                f"must be less than or equal to {_MAX_WITH_MANY} when completions are above"
                f" {_MANY_COMPLETIONS} and used with backoff limit per index"
            )
            yield Cause.invalid(f"{path}.{key}", spec[key], detail)


def _managed_by(name: str, path: str) -> Causes:
    host, slash, rest = name.partition("/")
    if not name:
        yield Cause.required(path)
    elif not (slash and host and rest):
        detail = 'must be a domain-prefixed path (such as "acme.io/foo")'
        yield Cause.invalid(path, name, detail)
    else:
        yield from named(host, path, names.dns1123_subdomain)
    if len(name) > _MANAGED_BY_MAX:
        yield Cause.too_long(path, _MANAGED_BY_MAX)


def job_update(new: Tree, old: Tree) -> Causes:
    """Validate a Job update; ``completions`` may change only in an elastic Indexed Job.

    The template may change only while the Job is suspended, and only in its labels, annotations,
    scheduling directives and container resources (KEP-5440, enabled since 1.36).
    Source: Kubernetes' ``ValidateJobUpdate``.
    """
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    elastic, completions = spec.get("completionMode") == "Indexed", spec.get("completions")
    if elastic and completions not in (before.get("completions"), spec.get("parallelism")):
        detail = "can only be modified in tandem with spec.parallelism"
        yield Cause.invalid("spec.completions", completions, detail)
    keys = ["selector", "completionMode", "podFailurePolicy", "backoffLimitPerIndex"]
    keys += ["managedBy", "successPolicy"]
    for key in keys if elastic else ["completions", *keys]:
        yield from unchanged(spec.get(key), before.get(key), f"spec.{key}")
    template, earlier = spec.get("template") or {}, before.get("template") or {}
    if not _rests(old):
        if template != earlier:
            yield Cause.invalid("spec.template", spec.get("template"), "field is immutable")
    elif _fixed(template) != _fixed(earlier):
        yield Cause.invalid("spec.template.spec", template.get("spec"), "field is immutable")


def _rests(obj: Tree) -> bool:
    """Check whether a Job is suspended without active pods, before or after it started."""
    status = obj.get("status") or {}
    held = {each.get("type"): each.get("status") for each in status.get("conditions") or ()}
    stopped = not status.get("startTime") or held.get("Suspended") == "True"
    return bool((obj.get("spec") or {}).get("suspend")) and stopped and not status.get("active")


def _fixed(template: Tree) -> Tree:
    spec = dropped(template.get("spec") or {}, *_SUSPENDED_MUTABLE)
    return {
        **spec,
        "affinity": dropped(spec.get("affinity") or {}, "nodeAffinity"),
        **{
            key: [dropped(each, "resources") for each in spec.get(key) or ()]
            for key in ("initContainers", "containers")
        },
    }
