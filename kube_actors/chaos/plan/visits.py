"""Chooses the HTTP pages that the default load requests from a pod, as a visitor would. Pure."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple
from urllib.parse import quote, urljoin, urlsplit

from attrs import frozen

from kube_actors.api import Object, containers_of
from kube_actors.chaos.plan.application import Objects, name_of
from kube_actors.chaos.plan.plan import REQUEST_S

_OTHER_PROTOCOLS: Final = frozenset(
    {22, 25, 53, 1433, 1883, 2181, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11211, 26379, 27017}
)
"""The usual ports of servers that do not speak HTTP. Some of them log a request as an attack."""
_PROBES: Final = ("readinessProbe", "livenessProbe", "startupProbe")
_MONITORING: Final = re.compile("metrics|prometheus|telemetry")
_GRPC_CHECK: Final = "/grpc.health.v1.Health/Check"
_PUBLIC_PATHS_MAX: Final = 3
_BAD_REQUEST, _NOT_IMPLEMENTED = 400, 501
_SAFE: Final = "/?&=%:@+,;"


class Page(NamedTuple):
    """An HTTP GET that the load generator sends, and how it was answered before any fault.

    Attributes:
        usual_statuses: The statuses that the page got before the faults.
        usual_path: The path, without a query, at which its redirects ended before the faults.
        is_readiness: True if a pod's readiness probe requests the page.
        must_succeed: True if only a status of 2xx or 3xx is a success, as for ``--probe``.
        is_shallow: True if its redirects are not followed and a body without a length is not
            awaited, because that fails on the healthy application too. The body may be a stream.
        is_probe: True if the request has the kubelet's default headers, and not a visitor's.
        is_slow: True if its latency before the faults called for more than the default timeout.
        has_body: True if no response had an empty body before the faults.
        grpc_service: If set, the request is a gRPC health check of this service, and no GET.
        wants_other_request: True if its status 400 may only mean that the load has sent the wrong
            request: an API or a WebSocket server answers, or the site's host name is unknown.
    """

    path: str
    headers: tuple[tuple[str, str], ...] = ()
    usual_statuses: frozenset[int] = frozenset()
    is_readiness: bool = False
    must_succeed: bool = False
    is_shallow: bool = False
    usual_path: str = ""
    is_probe: bool = False
    timeout_s: float = REQUEST_S
    is_slow: bool = False
    has_body: bool = False
    grpc_service: str | None = None
    wants_other_request: bool = False

    @property
    def has_worked(self) -> bool:
        """True if some pod answered with a status of 2xx or 3xx before the faults."""
        return min(self.usual_statuses, default=400) < 400

    def change(self, status: int, path: str, *, is_empty: bool = False) -> str:
        """Describe how a response differs from the responses before the faults, or return ""."""
        if status < 400 <= min(self.usual_statuses, default=0):
            return ""  # The site was still warming up.
        if status // 100 not in {usual // 100 for usual in self.usual_statuses}:
            return f"got status {status} for {self.path}"
        if (final := path.partition("?")[0]) != self.usual_path:
            return f"were led from {self.path} to {final}"
        return f"got an empty body for {self.path}" if is_empty and self.has_body else ""

    def is_lost(self, status: int, path: str, *, is_empty: bool = False) -> bool:
        """Check whether a page that worked gives a client error, a new redirect or no body."""
        if (usual := max(self.usual_statuses, default=400)) >= 300:
            return usual < 400 <= status
        was_direct = self.usual_path == self.path.partition("?")[0]
        is_blank = is_empty and self.has_body and status < 300
        return status >= 400 or is_blank or (was_direct and bool(self.change(status, path)))

    def accepts(self, status: int) -> bool:
        """Check whether a response with this status counts as a success."""
        if self.must_succeed:
            return 200 <= status < 400
        return status < 500 or status in self.usual_statuses


@frozen
class Visit:
    """The HTTP pages that the load generator fetches from a Service, counted as one request.

    Without ``pages``, the request only opens a connection. ``unanswered`` has the paths that are
    skipped, because they got no response before the faults. ``failure`` is the result of
    ``why_unusable``, and ``error_path`` that of ``path_with_server_errors``.
    """

    pages: tuple[Page, ...] = ()
    uses_tls: bool = False
    unanswered: tuple[str, ...] = ()
    failure: str = ""
    error_path: str = ""

    @property
    def is_broken(self) -> bool:
        """True if the site was broken before any fault: ``/`` failed, or all pages did."""
        root = [status for page in self.pages if page.path == "/" for status in page.usual_statuses]
        statuses = [status for page in self.pages for status in page.usual_statuses]
        # A server without any page may answer 501 Not Implemented.
        has_server_error = any(status >= 500 and status != 501 for status in root)
        leads_nowhere = any(
            page.path == "/" and page.is_shallow and {s // 100 for s in page.usual_statuses} == {3}
            for page in self.pages
        )
        is_root_broken = "/" in self.unanswered or has_server_error or leads_nowhere
        return bool(self.failure) or is_root_broken or min(statuses, default=0) >= 400


def why_unusable(pages: Sequence[Page], failures: Mapping[str, str], public: Sequence[str]) -> str:
    """Return what visitors got if a Service certainly served no page before any fault; else "".

    ``failures`` says why a path got no complete response, and ``public`` has the paths of the
    Ingresses. A status such as 401, 404 or 405 is no proof: an API may want credentials, another
    path or a POST.
    """
    failures = dict(failures)
    for page in (page for page in pages if page.path not in failures):
        status = min(page.usual_statuses)
        if page.has_worked and page.path in ("/", *public):
            return ""
        is_rejected = status == _BAD_REQUEST and not page.wants_other_request
        if is_rejected or (status >= 500 and status != _NOT_IMPLEMENTED):
            failures[page.path] = f"got status {status}"
    paths = public or ["/"]
    return f"{failures[paths[0]]} for {paths[0]}" if failures.keys() >= set(paths) else ""


def path_with_server_errors(pages: Sequence[Page], public: Sequence[str]) -> str:
    """Return a path of visitors on which some pod gave a server error before any fault, or "".

    The load must accept that status as usual, so it cannot see what a fault does to the page.
    """
    for page in pages:
        errors = {status for status in page.usual_statuses if status >= 500} - {_NOT_IMPLEMENTED}
        if errors and page.path in (public or ["/"]):
            return page.path
    return ""


class IngressRoute(NamedTuple):
    """A path of an Ingress, or its default backend. ``port`` is a Service port's name or number."""

    ingress: str
    host: str
    path: str
    service: str
    port: str | int | None


def ingress_routes(objects: Objects) -> Iterator[IngressRoute]:
    """Yield each route of an Ingress that names a Service."""
    for ingress in objects.get("ingresses", ()):
        if ingress["apiVersion"] != "networking.k8s.io/v1":
            continue  # A custom resource, such as Knative's, has the same plural.
        spec, namespace = ingress.get("spec", {}), ingress["metadata"]["namespace"]
        default: dict[str, Any] = {
            "http": {"paths": [{"backend": spec.get("defaultBackend") or {}}]}
        }
        for rule in (*(spec.get("rules") or ()), default):
            for path in rule.get("http", {}).get("paths", ()):
                if service := path["backend"].get("service"):
                    port = service.get("port", {})
                    yield IngressRoute(
                        name_of(ingress),
                        rule.get("host") or "",
                        path.get("path") or "/",
                        f"service/{namespace}/{service['name']}",
                        port.get("name") or port.get("number"),
                    )


def _routes(service: str, objects: Objects) -> Iterator[IngressRoute]:
    return (route for route in ingress_routes(objects) if route.service == service)


def is_for_metrics(port: Object) -> bool:
    """Check whether the name of a Service's port says that the port serves only monitoring."""
    return bool(_MONITORING.search(port.get("name", "")))


def public_host(service: str, objects: Objects) -> str:
    """Return a host name under which an Ingress leads to a Service, or ""."""
    hosts = (route.host for route in _routes(service, objects))
    return next(filter(None, hosts), "").replace("*", "www")


def public_paths(service: str, objects: Objects) -> list[str]:
    """Return the first few paths that an Ingress routes to a Service, skipping regex paths."""
    paths = (route.path for route in _routes(service, objects))
    literal = (path for path in paths if re.fullmatch(r"(/[\w.~-]+)+/?", path, re.ASCII))
    return list(dict.fromkeys(literal))[:_PUBLIC_PATHS_MAX]


def main_port(service: str, spec: Object, objects: Objects) -> Object | None:
    """Return the Service's TCP port to which the load generator sends its requests.

    A port that an Ingress routes to is preferred, and then a port that is not for metrics.
    """
    routed = {route.port for route in _routes(service, objects)} - {None}

    def rank(port: Object) -> tuple[bool, bool]:
        is_routed = not routed.isdisjoint((port.get("name"), port["port"]))
        return not is_routed, is_for_metrics(port)

    ports = (port for port in spec.get("ports", ()) if port["protocol"] == "TCP")
    return min(ports, key=rank, default=None)


def pages_of(pod: Object, port: int, host: str = "", paths: Sequence[str] = ()) -> list[Page]:
    """Return the pages that the load generator fetches: ``/``, and the pod's HTTP probe paths.

    Only probes of ``port`` count. ``host`` is the site's public name, if it is known, and ``paths``
    are further public pages.
    """
    probed: dict[str, Page] = {}
    for page, action in _probes(pod, port, "httpGet"):
        path = "/" + quote(action.get("path", "").removeprefix("/"), safe=_SAFE)
        pairs = ((each["name"], each["value"]) for each in action.get("httpHeaders") or ())
        printable = tuple(pair for pair in pairs if "".join(pair).isprintable())
        probed.setdefault(path, page._replace(path=path, headers=printable))
    # A site that accepts only its public name has that name in its probes.
    hosts = [pair for page in probed.values() for pair in page.headers if pair[0].lower() == "host"]
    hosts += [("Host", host)] if host else []
    root = probed.pop("/", Page("/"))
    root = root._replace(headers=tuple(dict([*hosts[:1], *root.headers]).items()))
    public = (Page(path, tuple(hosts[:1])) for path in paths if path not in probed)
    return [root._replace(is_readiness=False), *public, *probed.values()]


def grpc_check(pod: Object, port: int) -> Page | None:
    """Return the health check that a ``grpc`` probe sends to a pod's port, if there is a probe."""
    for page, action in _probes(pod, port, "grpc"):
        return page._replace(path=_GRPC_CHECK, grpc_service=action.get("service") or "")
    return None


def request_headers(page: Page, service: str, address: str) -> tuple[tuple[str, str], ...]:
    """Return the headers of a request to ``address``, a pod of the Service named ``service``.

    As for the kubelet, a page's own header replaces a default, and an empty value removes it.
    """
    host, agent = (address, "kube-probe/1.37") if page.is_probe else (service, "kube-actors")
    own = (pair for pair in page.headers if pair[1] or pair[0].lower() != "host")
    pairs = ("Host", host), ("User-Agent", agent), ("Accept", "*/*"), *own, ("Connection", "close")
    return tuple(pair for pair in {pair[0].lower(): pair for pair in pairs}.values() if pair[1])


def probe_pages(path: str, pod: Object | None, port: int, host: str = "") -> list[Page]:
    """Return the alternative ways to send a ``--probe`` request, the strictest first.

    They differ in the ``Host`` header, and in whether redirects are followed. The first has the
    site's public name, the next have the name of the Service, and the last have the pod's address.
    """
    pages = pages_of(pod, port, host) if pod else [Page("/")]
    public = tuple(pair for pair in pages[0].headers if pair[0].lower() == "host")
    timeout_s = next((page.timeout_s for page in pages if page.path == path), REQUEST_S)
    page = Page(path, must_succeed=True, timeout_s=timeout_s)
    return [
        page._replace(headers=headers, is_probe=is_probe, is_shallow=is_shallow)
        for headers, is_probe in dict.fromkeys(((public, False), ((), False), ((), True)))
        for is_shallow in (False, True)
    ]


def redirected_path(page: Page, location: str, service: str, port: int) -> str | None:
    """Return the path to which a page redirects; None if it leads to another host or port.

    ``service`` is ``service/NAMESPACE/NAME``, and ``port`` is the port that served the page.
    """
    _, namespace, name = service.split("/")
    sent = next((value for header, value in page.headers if header.lower() == "host"), name)
    try:
        origin = urlsplit(f"http://{sent}")
        url = urlsplit(urljoin(f"http://{sent}{page.path}", location))
        is_same_port = url.port in (None, origin.port, port)
    except ValueError:
        return None
    suffixes = ("", f".{namespace}", f".{namespace}.svc", f".{namespace}.svc.cluster.local")
    is_same_host = url.hostname in (origin.hostname, *(name + suffix for suffix in suffixes))
    if not (is_same_host and is_same_port and url.scheme in ("http", "https")):
        return None
    path = (url.path or "/") + (f"?{url.query}" if url.query else "")
    return quote(path, safe=_SAFE, encoding="latin-1", errors="replace")


def declared_scheme(pod: Object, port: int) -> str | None:
    """Return the protocol of a pod's port, judging by the pod's probes and by the port number.

    The result is "HTTP", "HTTPS", "" for a well-known port of another protocol, or None if the
    protocol is unknown.
    """
    for _, action in _probes(pod, port, "httpGet"):
        return str(action.get("scheme", "HTTP"))
    return "" if port in _OTHER_PROTOCOLS else None


def _probes(pod: Object, port: int, handler: str) -> Iterator[tuple[Page, Object]]:
    """Yield a page without a path, and the ``handler`` field, for each such probe of a port."""
    for container in containers_of(pod["spec"]):
        numbers = {each.get("name"): each["containerPort"] for each in container.get("ports", ())}
        for kind in _PROBES:
            action = container.get(kind, {}).get(handler)
            is_local = action and not action.get("host")
            if is_local and numbers.get(action["port"], action["port"]) == port:
                timeout_s = max(REQUEST_S, container[kind].get("timeoutSeconds", 0))
                is_readiness = kind == "readinessProbe"
                yield (
                    Page("", is_readiness=is_readiness, is_probe=True, timeout_s=timeout_s),
                    action,
                )
