"""Where a program is that has a say in scheduling, and what it is asked."""

import ssl

import attrs

from kube_actors.api import Object, containers_of


@attrs.frozen
class Extender:
    """A verb is a path below ``url``; "" is not asked. An ``ignorable`` one may be away.

    With ``resources`` it is asked only about pods that want one of them; those that it
    ``counts_alone`` nodes need not have. ``names_only``: it knows the nodes, and is not sent them.
    """

    url: str
    filter_verb: str = ""
    prioritize_verb: str = ""
    bind_verb: str = ""
    preempt_verb: str = ""
    weight: int = 1
    timeout_s: float = 5.0
    names_only: bool = False
    ignorable: bool = False
    resources: frozenset[str] = frozenset()
    counts_alone: frozenset[str] = frozenset()
    tls: ssl.SSLContext | None = None

    def cares_for(self, pod: Object) -> bool:
        """Say whether it is asked about this pod."""
        asked = (each["resources"].get("requests", ()) for each in containers_of(pod["spec"]))
        return not self.resources or not all(map(self.resources.isdisjoint, asked))
