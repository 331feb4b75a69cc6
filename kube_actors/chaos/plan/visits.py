"""What the default load may ask of a pod's port: the pages that a visitor would get. Pure."""

from collections.abc import Iterator
from typing import Final, NamedTuple
from urllib.parse import quote

from attrs import frozen

from kube_actors.api import Object, containers_of
from kube_actors.chaos.plan.application import Objects

_OTHER_PROTOCOLS: Final = frozenset(
    {22, 25, 53, 1433, 1883, 2181, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11211, 26379, 27017}
)
"""The usual ports of servers that do not speak HTTP. Some of them log a request as an attack."""
_PROBES: Final = ("readinessProbe", "livenessProbe", "startupProbe")


class Page(NamedTuple):
    """An HTTP GET. ``usual_statuses`` has the statuses that it got before the faults."""

    path: str
    headers: tuple[tuple[str, str], ...] = ()
    usual_statuses: frozenset[int] = frozenset()

    def accepts(self, status: int) -> bool:
        """Check whether a response with this status counts as a success."""
        return status < 500 or status in self.usual_statuses


@frozen
class Visit:
    """What one request of the load gets from a Service. Without ``pages`` it only connects."""

    pages: tuple[Page, ...] = ()
    uses_tls: bool = False


def public_host(service: str, objects: Objects) -> str:
    """Return a host name under which an Ingress leads to a Service, or ""."""
    for ingress in objects.get("ingresses", ()):
        if ingress["apiVersion"] != "networking.k8s.io/v1":
            continue  # A custom resource, such as Knative's, has the same plural.
        for rule in ingress.get("spec", {}).get("rules") or ():
            backends = (path["backend"] for path in rule.get("http", {}).get("paths", ()))
            names = (backend.get("service", {}).get("name") for backend in backends)
            targets = {f"service/{ingress['metadata']['namespace']}/{name}" for name in names}
            if service in targets and rule.get("host"):
                return str(rule["host"]).replace("*", "www")
    return ""


def pages_of(pod: Object, port: int, host: str = "") -> list[Page]:
    """Return the page ``/``, and the pages that a pod's HTTP probes get from this port.

    ``host`` is the site's public name, if it is known.
    """
    probed: dict[str, Page] = {}
    for action in _http_probes(pod, port):
        path = "/" + quote(action.get("path", "").removeprefix("/"), safe="/?&=%:@+,;")
        pairs = ((each["name"], each["value"]) for each in action.get("httpHeaders") or ())
        printable = tuple(pair for pair in pairs if "".join(pair).isprintable())
        probed.setdefault(path, Page(path, printable))
    # A site that accepts only its public name has that name in its probes.
    hosts = [pair for page in probed.values() for pair in page.headers if pair[0].lower() == "host"]
    hosts += [("Host", host)] if host else []
    root = probed.pop("/", Page("/"))
    headers = dict([*hosts[:1], *root.headers])
    return [Page("/", tuple(headers.items())), *probed.values()]


def declared_scheme(pod: Object, port: int) -> str | None:
    """Return "HTTP" or "HTTPS" by a pod's probes, "" for another protocol, or None if unknown."""
    for action in _http_probes(pod, port):
        return str(action.get("scheme", "HTTP"))
    return "" if port in _OTHER_PROTOCOLS else None


def _http_probes(pod: Object, port: int) -> Iterator[Object]:
    for container in containers_of(pod["spec"]):
        numbers = {each.get("name"): each["containerPort"] for each in container.get("ports", ())}
        for action in filter(None, (container.get(kind, {}).get("httpGet") for kind in _PROBES)):
            if numbers.get(action["port"], action["port"]) == port and not action.get("host"):
                yield action
