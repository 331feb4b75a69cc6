"""The connections that scripted containers refused, because they have no sockets."""

import logging
from typing import NamedTuple

from kube_actors.api import Object, containers_of

logger = logging.getLogger(__name__)


class Refusal(NamedTuple):
    """A port of a scripted image, and the first pod that was refused there; None is the test."""

    source: Object | None
    image: str
    port: int


def owner_of_port(pod: Object, port: int) -> Object | None:
    """Return the container that declares a port, or None."""
    for container in containers_of(pod["spec"]):
        if any(known["containerPort"] == port for known in container.get("ports") or ()):
            return container
    return None


class Refusals:
    """Records and logs a refusal once for each program, scripted image and port."""

    def __init__(self) -> None:
        self.found: dict[tuple[object, ...], Refusal] = {}

    def add(self, source: Object | None, image: str, port: int) -> None:
        """Note that a pod, or the embedding program, connected to a scripted container."""
        metadata = source["metadata"] if source else {}
        name = metadata.get("generateName") or metadata.get("name")
        if (key := (metadata.get("namespace"), name, image, port)) not in self.found:
            self.found[key] = Refusal(source, image, port)
            logger.warning(
                "%s was refused at port %d of a scripted pod, which has no sockets: "
                "to run %s, name its program in images",
                "pod {namespace}/{name}".format_map(metadata) if source else "a request",
                port,
                image,
            )
