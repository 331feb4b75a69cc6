"""An operator as it ships: the containers of its Deployment, from their images."""

import os
from collections.abc import Callable, Mapping, Sequence
from copy import copy
from pathlib import Path

from attrs import evolve

from kube_actors.api import Object
from kube_actors.host.features import NAMESPACES, NETWORK_NAMESPACES
from kube_actors.node import find_image, find_images
from kube_actors.operators.runners.command import Command, Process
from kube_actors.operators.runners.namespaces import Namespaces
from kube_actors.operators.runners.protocol import ACCOUNT, OperatorInstance, Stage, given_arguments
from kube_actors.serialization import checked

_HOSTS, _RESOLVER = "/etc/hosts", "/etc/resolv.conf"


@checked
class OperatorImage(Command):
    """An operator that runs from the images of the test's ``deployment``, with its sidecars.

    The operator's container gets ``env`` over its own variables, and ``args`` after its own
    arguments. ``pace``, ``skip_idle`` and ``copies`` are as for a ``Command``.

    Attributes:
        find_image: Returns the ID of a container's image in the store, or raises ValueError.
        image_ids: In an ``OperatorTest``, the image of each container that runs, by its name.
        is_runtime_dropped: Whether this is a trial that simulates the other pods, although the
            test will run real ones.
    """

    is_runtime_dropped = False

    def __init__(
        self,
        *,
        env: Mapping[str, str] | None = None,
        args: Sequence[str] = (),
        pace: float = 1.0,
        skip_idle: bool | None = None,
        copies: Mapping[str, str | Path] | None = None,
    ) -> None:
        arguments = given_arguments(OperatorImage, locals())
        super().__init__("image", env, pace, skip_idle=skip_idle, copies=copies)
        self.arguments, self._args = arguments, args
        self.find_image: Callable[[Object], str] = find_image
        self.image_ids: dict[str, str] = {}
        self._remarks: list[str] = []

    @checked
    def of_pod(self, pod: Object) -> "OperatorImage":
        """Fetch the pod's images, and return the operator that runs them. Raises ValueError."""
        if obstacle := NAMESPACES.obstacle() or NETWORK_NAMESPACES.obstacle():
            raise ValueError(f"the operator's image needs {NAMESPACES.name}: {obstacle}")
        bound, name = copy(self), pod["spec"]["containers"][0].get("image")
        bound.image_ids, notes = find_images(pod, self.find_image)
        bound._remarks = [f"the operator runs from its image {name}", *notes]
        return bound

    def life(self, stage: Stage) -> OperatorInstance:
        """Return a new instance of the operator: its container and its sidecars."""
        own = {**self._copied, **stage.files}
        hosts = f"127.0.0.1 localhost {stage.env['HOSTNAME']}\n::1 localhost\n".encode()
        resolver = {} if stage.real_network else {_RESOLVER: b""}
        namespaces = Namespaces(evolve(stage, files={**resolver, _HOSTS: hosts, **own}))

        def sources(*paths: str) -> dict[str, Path]:
            return {path: stage.directory / "mounts" / path.lstrip("/") for path in paths}

        def command() -> list[str]:
            assert stage.pod
            env = namespaces.environment()
            shared = sources(ACCOUNT, _HOSTS, _RESOLVER)
            if authority := env.get("SSL_CERT_FILE"):
                shared[authority] = Path(authority)
            env["KUBERNETES_SERVICE_HOST"] = "127.0.0.1"
            env["KUBERNETES_SERVICE_PORT"] = str(namespaces.api_port)
            words = stage.pod.command(
                stage.directory,
                env={"PYTHONUNBUFFERED": "1", **env},
                shared=shared,
                main_env=self._env,
                main_files=sources(*own),
                more_arguments=self._args,
            )
            return namespaces.command(words, is_pod=True)

        for text in self._remarks:
            stage.note(text)
        return Process(namespaces, command, {"PATH": os.defpath}, stage, self._notes)

    def in_real_time(self) -> "OperatorImage":
        """Return a copy of this operator that neither speeds up the clock nor skips idle time."""
        other = copy(self)
        other.pace, other.linger_s, other._wants_skipping = 1.0, 0.0, False
        return other
