"""Host names on the simulated network: a pod's hosts file, its search path, and stand-ins."""

import socket
from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import Final

from kube_actors.api import Object
from kube_actors.cluster.programs.objects import STAND_IN, NetworkObjects
from kube_actors.node import names_of
from kube_actors.proxy.dns import Zone
from kube_actors.simulation.network import OutsideName

DOMAIN: Final = "cluster.local"


class NoReadyEndpoints(socket.gaierror, ConnectionRefusedError):
    """A headless Service has no address. ``HttpClient`` promises a refusal for any such Service."""


def hosts_file(pod: Object, ip: str) -> dict[str, list[str]]:
    """Return the addresses that a pod knows without DNS: its full name's, and ``hostAliases``."""
    spec, found = pod["spec"], dict[str, list[str]]()
    if full_name := names_of(pod, DOMAIN)[1]:
        found[full_name] = [ip]
    for alias in spec.get("hostAliases") or ():
        for name in alias.get("hostnames") or ():
            found.setdefault(name, []).append(alias["ip"])
    return found


def search_path(pod: Object | None) -> tuple[str, ...]:
    """Return the DNS search domains of a pod, or of a client that is not a pod."""
    namespace = pod["metadata"]["namespace"] if pod else "default"
    config = (pod["spec"].get("dnsConfig") if pod else None) or {}
    added = (domain.removesuffix(".") for domain in config.get("searches") or ())
    return f"{namespace}.svc.{DOMAIN}", f"svc.{DOMAIN}", DOMAIN, *added


class Names:
    """Answers as cluster DNS would; ``address`` is the name server's, and gives the IP family."""

    def __init__(self, objects: NetworkObjects, address: str) -> None:
        self._objects, self._zone = objects, Zone(DOMAIN, address, objects)
        self._kinds = ("AAAA", "A") if ":" in address else ("A", "AAAA")

    def resolve(self, name: str, searches: Sequence[str]) -> list[str]:
        """Return the addresses of a lower-case name. Raises ``socket.gaierror``."""
        name = name.removesuffix(".")
        candidates = [*(f"{name}.{domain}" for domain in searches), name]
        for candidate in candidates:
            addresses, alias = self._look_up(candidate)
            if addresses or alias:
                return addresses or self._stand_in(alias) or _fail_outside(alias)
        if addresses := self._stand_in(name):
            return addresses
        for candidate in candidates:
            match candidate.removesuffix(f".{DOMAIN}").split("."):
                case [*pod, service, namespace, "svc"] if self._objects.service(namespace, service):
                    error = socket.gaierror if pod else NoReadyEndpoints
                    raise error(socket.EAI_NONAME, f"{name} has no ready endpoints")
        is_inside = "." not in name or name.endswith((".svc", f".{DOMAIN}"))
        if is_inside or self._objects.has_namespace(name.rpartition(".")[2]):
            raise socket.gaierror(socket.EAI_NONAME, f"{name} is not a Service of this cluster")
        return _fail_outside(name)

    def _look_up(self, name: str) -> tuple[list[str], str]:
        """Return the addresses of a full name, or else the outside name that it is an alias of."""
        for kind in self._kinds:
            answer = self._zone.answer(name, kind)
            if answer is None or not answer.exists:
                break
            addresses = [record.data for record in answer.records if record.type == kind]
            if addresses or answer.alias:
                return addresses, answer.alias
        return [], ""

    def _stand_in(self, name: str) -> list[str]:
        known = self._objects.stand_ins()
        matches = (service for glob, service in known.items() if fnmatchcase(name, glob))
        if not (service := known.get(name) or next(matches, "")):
            return []
        if addresses := self._look_up(f"{service}.svc.{DOMAIN}")[0]:
            return addresses
        raise NoReadyEndpoints(socket.EAI_NONAME, f"{service}, for {name}, has no ready endpoints")


def _fail_outside(name: str) -> list[str]:
    raise OutsideName(
        socket.EAI_NONAME,
        f"{name} is outside the simulated cluster; to stand in for it, give a Service the "
        f"annotation {STAND_IN}: {name}",
    )
