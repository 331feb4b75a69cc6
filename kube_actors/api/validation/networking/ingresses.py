"""Validation of Ingresses and IngressClasses: hosts, paths by their type, backends."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, one_of, port

_CLASS = "kubernetes.io/ingress.class"
_PATH_TYPES = ("Exact", "ImplementationSpecific", "Prefix")
_NOT_IN_PATHS = ("//", "/./", "/../", "%2f", "%2F")
_NOT_AT_END = ("/..", "/.")


def ingress(obj: Tree) -> Causes:
    """Validate an Ingress (``ValidateIngressCreate``): it needs rules or a default backend."""
    spec = obj.get("spec") or {}
    rules = spec.get("rules") or []
    if not rules and spec.get("defaultBackend") is None:
        detail = "either `defaultBackend` or `rules` must be specified"
        yield Cause.invalid("spec", spec.get("rules"), detail)
    if "defaultBackend" in spec:
        yield from _backend(spec["defaultBackend"], "spec.defaultBackend")
    for index, rule in enumerate(rules):
        yield from _rule(rule, f"spec.rules[{index}]")
    yield from named(spec.get("ingressClassName"), "spec.ingressClassName", names.dns1123_subdomain)
    for index, tls in enumerate(spec.get("tls") or ()):
        yield from named(
            tls.get("secretName"), f"spec.tls[{index}].secretName", names.dns1123_subdomain
        )
        for place, host in enumerate(tls.get("hosts") or ()):
            yield from _host(host, f"spec.tls[{index}].hosts[{place}]")


def new_ingress(obj: Tree) -> Causes:
    """Check that a new Ingress's class annotation, if any, equals its ``ingressClassName``."""
    noted = (obj["metadata"].get("annotations") or {}).get(_CLASS)
    if noted is not None and (obj.get("spec") or {}).get("ingressClassName", noted) != noted:
        detail = "must match `ingressClassName` when both are specified"
        yield Cause.invalid(f"annotations.{_CLASS}", noted, detail)


def _host(host: str, path: str) -> Causes:
    rule = names.wildcard_subdomain if "*" in host else names.dns1123_subdomain
    yield from named(host, path, rule)


def _rule(rule: Tree, path: str) -> Causes:
    host = rule.get("host")
    if host:
        if not names.ip_address(host):
            yield Cause.invalid(f"{path}.host", host, "must be a DNS name, not an IP address")
        else:
            yield from _host(host, f"{path}.host")
    if "http" not in rule:
        return
    paths = rule["http"].get("paths") or []
    if not paths:
        yield Cause.required(f"{path}.http.paths")
    for index, each in enumerate(paths):
        here = f"{path}.http.paths[{index}]"
        yield from _path(each, here)
        yield from _backend(each.get("backend") or {}, f"{here}.backend")


def _path(each: Tree, path: str) -> Causes:
    kind, text = each.get("pathType"), each.get("path") or ""
    if kind is None:
        yield Cause.required(f"{path}.pathType", "pathType must be specified")
        return
    if kind not in _PATH_TYPES:
        yield Cause.not_supported(f"{path}.pathType", kind, _PATH_TYPES)
        return
    if kind == "ImplementationSpecific":
        if text and not text.startswith("/"):
            yield Cause.invalid(f"{path}.path", text, "must be an absolute path")
        return
    if not text.startswith("/"):
        yield Cause.invalid(f"{path}.path", text, "must be an absolute path")
    for bad in _NOT_IN_PATHS:
        if bad in text:
            yield Cause.invalid(f"{path}.path", text, f"must not contain '{bad}'")
    for bad in _NOT_AT_END:
        if text.endswith(bad):
            yield Cause.invalid(f"{path}.path", text, f"cannot end with '{bad}'")


def _backend(backend: Tree, path: str) -> Causes:
    has_resource, has_service = "resource" in backend, "service" in backend
    if has_resource and has_service:
        detail = "cannot set both resource and service backends"
        yield Cause.invalid(path, "", detail)
    elif has_resource:
        yield from _reference(backend["resource"], f"{path}.resource")
    elif has_service:
        yield from _backend_service(backend["service"], path)
    else:
        yield Cause.invalid(path, "", "resource or service backend is required")


def _reference(reference: Tree, path: str) -> Causes:
    yield from named(reference.get("apiGroup"), f"{path}.apiGroup", names.dns1123_subdomain)
    for key in ("kind", "name"):
        yield from named(reference[key], f"{path}.{key}", names.path_segment, required=True)


def _parameters(reference: Tree, path: str) -> Causes:
    yield from _reference(reference, path)
    yield from one_of(reference, "scope", path, ("Cluster", "Namespace"))
    scope, namespace = reference["scope"], reference.get("namespace")
    here, why = f"{path}.namespace", f"`parameters.scope` is set to '{scope}'"
    if scope == "Namespace" and namespace is None:
        yield Cause.required(here, why)
    elif scope == "Cluster" and namespace is not None:
        yield Cause.forbidden(here, why)
    else:
        yield from named(namespace, here, names.dns1123_label)


def _backend_service(service: Tree, path: str) -> Causes:
    name, chosen = service.get("name"), service.get("port") or {}
    yield from named(name, f"{path}.service.name", names.dns1123_label, required=True)
    if chosen.get("name") and chosen.get("number"):
        yield Cause.invalid(path, "", "cannot set both port name & port number")
    elif chosen.get("name"):
        yield from named(chosen["name"], f"{path}.service.port.name", names.port_name)
    elif chosen.get("number"):
        yield from port(chosen["number"], f"{path}.service.port.number")
    else:
        yield Cause.required(path, "port name or number is required")


def ingress_class(obj: Tree) -> Causes:
    """Validate an IngressClass (``ValidateIngressClass``): the controller is ``domain/path``."""
    controller = (obj.get("spec") or {}).get("controller") or ""
    if "parameters" in obj["spec"]:
        yield from _parameters(obj["spec"]["parameters"], "spec.parameters")
    if not controller:
        yield Cause.required("spec.controller")
        return
    domain, slash, rest = controller.partition("/")
    if not slash or not rest:
        detail = 'must be a domain-prefixed path (such as "acme.io/foo")'
        yield Cause.invalid("spec.controller", controller, detail)
    yield from named(domain, "spec.controller", names.dns1123_subdomain)
