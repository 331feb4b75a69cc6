"""Validation of webhook configurations.

Source: ``pkg/apis/admissionregistration/validation`` of Kubernetes.
"""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.cel.admission import WEBHOOK
from kube_actors.api.validation.admission.requests import conditions, request_rule
from kube_actors.api.validation.client_configs import REVIEWS, client_config, review_versions
from kube_actors.api.validation.metadata import label_selector
from kube_actors.api.validation.numbers import unseen

_NO_VERSIONS = f"must specify one of {', '.join(REVIEWS)}"
_QUIET = ("None", "NoneOnDryRun")
_ONE_OF = {
    "failurePolicy": ("Fail", "Ignore"),
    "matchPolicy": ("Equivalent", "Exact"),
    "reinvocationPolicy": ("IfNeeded", "Never"),
}


def webhook_configuration(obj: Tree) -> Causes:
    """Validate the webhooks of a mutating or validating webhook configuration."""
    seen: set[str] = set()
    for index, hook in enumerate(obj.get("webhooks") or ()):
        here, name = f"webhooks[{index}]", hook.get("name") or ""
        yield from _webhook(hook, here)
        versions = hook.get("admissionReviewVersions") or []
        yield from review_versions(versions, f"{here}.admissionReviewVersions", _NO_VERSIONS)
        if name:
            yield from unseen(name, f"{here}.name", seen)


def _webhook(hook: Tree, here: str) -> Causes:
    yield from _name(hook.get("name") or "", f"{here}.name")
    for index, rule in enumerate(hook.get("rules") or ()):
        yield from request_rule(rule, f"{here}.rules[{index}]")
    yield from _chosen(hook, here, "failurePolicy", "matchPolicy")
    effects = hook.get("sideEffects")
    if effects is None:
        yield Cause.required(f"{here}.sideEffects", f"must specify one of {', '.join(_QUIET)}")
    elif effects not in _QUIET:
        yield Cause.not_supported(f"{here}.sideEffects", effects, _QUIET)
    timeout_s = hook.get("timeoutSeconds")
    if timeout_s is not None and not 1 <= timeout_s <= 30:
        detail = "the timeout value must be between 1 and 30 seconds"
        yield Cause.invalid(f"{here}.timeoutSeconds", timeout_s, detail)
    for key in ("namespaceSelector", "objectSelector"):
        yield from label_selector(hook.get(key) or {}, f"{here}.{key}")
    yield from _chosen(hook, here, "reinvocationPolicy")
    config = hook.get("clientConfig") or {}
    yield from client_config(config, f"{here}.clientConfig", checked_bundle=False)
    yield from conditions(hook.get("matchConditions") or [], WEBHOOK, f"{here}.matchConditions")


def _name(name: str, path: str) -> Causes:
    if not name:
        yield Cause.required(path)
    elif faults := names.dns1123_subdomain(name):
        yield Cause.invalid(path, name, ",".join(faults))
    elif name.count(".") < 2:
        detail = "should be a domain with at least three segments separated by dots"
        yield Cause.invalid(path, name, detail)


def _chosen(hook: Tree, here: str, *keys: str) -> Causes:
    for key in keys:
        if key in hook and hook[key] not in _ONE_OF[key]:
            yield Cause.not_supported(f"{here}.{key}", hook[key], _ONE_OF[key])
