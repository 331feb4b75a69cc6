"""Chooses the HTTP pages that the default load requests from a pod, as a visitor would. Pure."""

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple
from urllib.parse import quote, urljoin, urlsplit

from attrs import frozen

from kube_actors.api import Object, containers_of
from kube_actors.chaos.plan.application import Objects

_OTHER_PROTOCOLS: Final = frozenset(
    {22, 25, 53, 1433, 1883, 2181, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11211, 26379, 27017}
)
"""The usual ports of servers that do not speak HTTP. Some of them log a request as an attack."""
_PROBES: Final = ("readinessProbe", "livenessProbe", "startupProbe")
_MONITORING: Final = re.compile("metrics|prometheus|telemetry")
_PUBLIC_PATHS_MAX: Final = 3
_TOO_MANY_REQUESTS: Final = 429
"""Too Many Requests, which our own load may cause."""
_SAFE: Final = "/?&=%:@+,;"


class Page(NamedTuple):
    """An HTTP GET that the load generator sends, and how it was answered before any fault.

    Attributes:
        usual_statuses: The statuses that the page got before the faults.
        usual_path: The path, without a query, at which its redirects ended before the faults.
        is_readiness: True if a pod's readiness probe requests the page.
        must_succeed: True if only a status of 2xx or 3xx is a success, as for ``--probe``.
        is_shallow: True if its redirects are not followed and a chunked body is not awaited,
            because that fails on the healthy application too. The body may be an endless stream.
    """

    path: str
    headers: tuple[tuple[str, str], ...] = ()
    usual_statuses: frozenset[int] = frozenset()
    is_readiness: bool = False
    must_succeed: bool = False
    is_shallow: bool = False
    usual_path: str = ""

    def change(self, status: int, path: str) -> str:
        """Describe how a response's status or final path differs from before the faults, or ""."""
        if status < 400 <= min(self.usual_statuses, default=0):
            return ""  # The site was still warming up.
        if status // 100 not in {usual // 100 for usual in self.usual_statuses}:
            return f"got status {status} for {self.path}"
        final = path.partition("?")[0]
        return "" if final == self.usual_path else f"were led from {self.path} to {final}"

    def is_lost(self, status: int, path: str) -> bool:
        """Check whether a page that used to work now gives a client error or a new redirect."""
        if max(self.usual_statuses, default=400) >= 300 or status == _TOO_MANY_REQUESTS:
            return False
        was_direct = self.usual_path == self.path.partition("?")[0]
        return status >= 400 or (was_direct and bool(self.change(status, path)))

    def accepts(self, status: int) -> bool:
        """Check whether a response with this status counts as a success."""
        if self.must_succeed:
            return 200 <= status < 400
        return status < 500 or status in self.usual_statuses


@frozen
class Visit:
    """The HTTP pages that the load generator fetches from a Service, counted as one request.

    Without ``pages``, the request only opens a connection. ``unanswered`` has the paths that are
    skipped, because they got no response before the faults.
    """

    pages: tuple[Page, ...] = ()
    uses_tls: bool = False
    unanswered: tuple[str, ...] = ()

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
        return is_root_broken or min(statuses, default=0) >= 400


def _routes(service: str, objects: Objects) -> Iterator[tuple[Object, Object]]:
    """Yield each rule and path of an Ingress that leads to a Service."""
    for ingress in objects.get("ingresses", ()):
        if ingress["apiVersion"] != "networking.k8s.io/v1":
            continue  # A custom resource, such as Knative's, has the same plural.
        for rule in ingress.get("spec", {}).get("rules") or ():
            for path in rule.get("http", {}).get("paths", ()):
                name = path["backend"].get("service", {}).get("name")
                if service == f"service/{ingress['metadata']['namespace']}/{name}":
                    yield rule, path


def public_host(service: str, objects: Objects) -> str:
    """Return a host name under which an Ingress leads to a Service, or ""."""
    hosts = (rule.get("host") for rule, _ in _routes(service, objects))
    return str(next(filter(None, hosts), "")).replace("*", "www")


def public_paths(service: str, objects: Objects) -> list[str]:
    """Return the first few paths that an Ingress routes to a Service, skipping regex paths."""
    paths = (path.get("path") or "/" for _, path in _routes(service, objects))
    literal = (path for path in paths if re.fullmatch(r"(/[\w.~-]+)+/?", path, re.ASCII))
    return list(dict.fromkeys(literal))[:_PUBLIC_PATHS_MAX]


def main_port(service: str, spec: Object, objects: Objects) -> Object | None:
    """Return the Service's TCP port to which the load generator sends its requests.

    A port that an Ingress routes to is preferred, and then a port that is not for metrics.
    """
    backends = (path["backend"]["service"].get("port", {}) for _, path in _routes(service, objects))
    routed = {value for port in backends for value in port.values()}

    def rank(port: Object) -> tuple[bool, bool]:
        is_routed = not routed.isdisjoint((port.get("name"), port["port"]))
        return not is_routed, bool(_MONITORING.search(port.get("name", "")))

    ports = (port for port in spec.get("ports", ()) if port["protocol"] == "TCP")
    return min(ports, key=rank, default=None)


def pages_of(pod: Object, port: int, host: str = "", paths: Sequence[str] = ()) -> list[Page]:
    """Return the pages that the load generator fetches: ``/``, and the pod's HTTP probe paths.

    Only probes of ``port`` count. ``host`` is the site's public name, if it is known, and ``paths``
    are further public pages.
    """
    probed: dict[str, Page] = {}
    for kind, action in _http_probes(pod, port):
        path = "/" + quote(action.get("path", "").removeprefix("/"), safe=_SAFE)
        pairs = ((each["name"], each["value"]) for each in action.get("httpHeaders") or ())
        printable = tuple(pair for pair in pairs if "".join(pair).isprintable())
        probed.setdefault(path, Page(path, printable, is_readiness=kind == "readinessProbe"))
    # A site that accepts only its public name has that name in its probes.
    hosts = [pair for page in probed.values() for pair in page.headers if pair[0].lower() == "host"]
    hosts += [("Host", host)] if host else []
    root = probed.pop("/", Page("/"))
    headers = dict([*hosts[:1], *root.headers])
    public = (Page(path, tuple(hosts[:1])) for path in paths if path not in probed)
    return [Page("/", tuple(headers.items())), *public, *probed.values()]


def probe_pages(path: str, pod: Object | None, port: int, host: str = "") -> list[Page]:
    """Return the alternative ways to send a ``--probe`` request, the strictest first.

    They differ in the ``Host`` header, and in whether redirects are followed. The first has the
    same ``Host`` header as the default load. The last has the name of the Service as its ``Host``.
    """
    public = pages_of(pod, port, host)[0].headers if pod else ()
    public = tuple(pair for pair in public if pair[0].lower() == "host")
    return [
        Page(path, headers, must_succeed=True, is_shallow=is_shallow)
        for headers in dict.fromkeys((public, ()))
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
    for _, action in _http_probes(pod, port):
        return str(action.get("scheme", "HTTP"))
    return "" if port in _OTHER_PROTOCOLS else None


def _http_probes(pod: Object, port: int) -> Iterator[tuple[str, Object]]:
    for container in containers_of(pod["spec"]):
        numbers = {each.get("name"): each["containerPort"] for each in container.get("ports", ())}
        for kind in _PROBES:
            action = container.get(kind, {}).get("httpGet")
            is_local = action and not action.get("host")
            if is_local and numbers.get(action["port"], action["port"]) == port:
                yield kind, action
