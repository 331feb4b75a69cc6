"""Reads controller switches, in the syntax of kube-controller-manager's ``--controllers``.

"*" is every controller, "NAME" switches one on and "-NAME" off. Unlike there, a list that switches
nothing on starts from all controllers, so "-*" is needed for none.
"""

from collections.abc import Collection, Sequence
from difflib import get_close_matches
from typing import Final

LOAD_BALANCER: Final = "service-lb"
"""The controller of LoadBalancer Services, which runs outside the controller manager."""
_OF_API_SERVER: Final = frozenset(("crd-naming", "crd-finalizer"))
"""Kubernetes runs these in kube-apiserver, so only their own names switch them off."""
_HELPERS: Final = {
    "job": ("job-tracking",),
    "node-lifecycle": ("node-eviction",),
    "resourceclaim": ("resourceclaim-reservation",),
}
"""The further parts of what is one controller in Kubernetes."""
_UPSTREAM: Final = {
    "certificatesigningrequest-signing": "certificate-signing-request",
    "endpointslice-mirroring": "endpointslicemirroring",
    "persistentvolume-attach-detach": "attachdetach",
    "replicationcontroller": "replication",
}
"""Kubernetes' names, without their suffix "-controller", where ours differ."""


def switched_on(switches: Sequence[str], known: Collection[str]) -> frozenset[str]:
    """Return the names among ``known`` that run. Raises ValueError for a wrong switch."""
    on: set[str] = set()
    off: set[str] = set()
    for switch in switches:
        name = switch.removeprefix("-")
        if name == switch and f"-{name}" in switches:
            raise ValueError(f"{name!r} is switched both on and off: remove one")
        if name != "*":
            (on if name == switch else off).update(_expand(switch, known))
    starts_full = "*" in switches or not (on or "-*" in switches)
    return frozenset(known if starts_full else on | _OF_API_SERVER.intersection(known)) - off


def _expand(switch: str, known: Collection[str]) -> tuple[str, ...]:
    given = switch.removeprefix("-")
    name = given.removesuffix("-controller")
    name = _UPSTREAM.get(name, name)
    if name not in known:
        similar = "".join(f"did you mean {each!r}? " for each in get_close_matches(name, known, 1))
        raise ValueError(
            f"there is no controller {given!r}; {similar}Use '*', '-*', NAME or -NAME with "
            f"the built-in controllers: {', '.join(sorted(known))}"
        )
    return (name,) if switch == f"-{name}" else (name, *_HELPERS.get(name, ()))
