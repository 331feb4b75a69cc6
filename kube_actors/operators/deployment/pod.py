"""Emulates the kubelet and the Services for the operator's pod."""

import re
from collections.abc import Callable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path, PurePosixPath

import anyio
from anyio.abc import ByteStream
from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import Object, StatusError, containers_of
from kube_actors.apiserver.webhooks import Hook, Route
from kube_actors.node import DEFAULT_CAPACITY, StandalonePod
from kube_actors.node import volumes as volume_sources
from kube_actors.node.env import MissingReference, Sources, environment, expand_all, references
from kube_actors.operators.deployment.arguments import program_arguments
from kube_actors.operators.deployment.deployment import Deployment
from kube_actors.operators.deployment.volumes import (
    FILES_MAX,
    hash_volumes,
    read_volumes,
    unseen_mounts,
    writable_mounts,
)
from kube_actors.operators.deployment.webhooks import selects
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.runners.command import Command
from kube_actors.operators.runners.image import OperatorImage
from kube_actors.operators.runners.protocol import Operator, OperatorInstance, Resumable, Stage
from kube_actors.simulation.files import PLACEHOLDER

_LOOPBACK = "127.0.0.1"
_SYNC_S, _SYNC_VIRTUAL_S = 0.5, 10.0
_RETRY_S = 60.0
_CONDITIONS = ("PodScheduled", "Initialized", "ContainersReady", "Ready")


class Pod:
    """Emulates the operator's pod for one run: its environment, volumes and webhook routing.

    Without a ``deployment``, the operator gets only its credentials. ``writable`` lists the mount
    paths of the volumes that it can write to.
    """

    def __init__(self, operator: Operator, deployment: Deployment | None, stage: Stage) -> None:
        self._operator = operator
        self._deployment = deployment
        self._pod = deployment.pod if deployment else None
        self.writable = writable_mounts(self._pod) if self._pod else []
        self._is_process = isinstance(operator, Command)
        self._instance: OperatorInstance | None = None
        self._instance_count = 0
        self._has_answered: dict[int, bool] = {}
        is_isolated = stage.servers or stage.real_network or "sandbox" in operator.arguments
        private = not deployment.host_network if deployment else bool(is_isolated)
        self.has_private_network = private
        self._stage = evolve(stage, private_network=private)
        self._client = stage.cluster.client.with_timeouts(attempt_s=_RETRY_S, retry_s=_RETRY_S)
        stage.cluster.app.webhook_routers.append(self._route)

    async def prepare(self) -> None:
        """Resolve the container's environment, arguments and volumes; keep the volumes in sync.

        Raises:
            ValueError: The pod needs a ConfigMap or Secret that does not exist.
        """
        deployment, pod = self._deployment, self._pod
        if not deployment:
            return
        for note in deployment.notes:
            self._stage.note(note)
        if not pod:
            self._stage = evolve(self._stage, files=deployment.files)
            return
        is_image = isinstance(self._operator, OperatorImage)
        for path in () if is_image else unseen_mounts(pod, is_process=self._is_process):
            self._stage.note(
                f"files in the volume at {path} are not compared, as this machine has that "
                "directory: mount the volume elsewhere"
            )
        metadata = pod["metadata"]
        container = pod["spec"]["containers"][0]
        nodes = (await self._client.list("nodes"))["items"]
        node = nodes[0]["metadata"]["name"] if nodes else ""
        stored = await self._get("Pod", metadata["name"])
        if stored and self._stage.real_network:
            await self._report_running(stored, self._stage.real_network.address)
        pod = {
            "metadata": {"uid": "", **(stored or pod)["metadata"]},
            "spec": pod["spec"] | {"nodeName": node},
        }
        services = (await self._client.list("services", metadata["namespace"]))["items"]
        # The runner sets the variables that lead to the API server.
        self._services = tuple(svc for svc in services if svc["metadata"]["name"] != "kubernetes")
        if isinstance(self._operator, OperatorImage):
            containers = StandalonePod(pod, self._operator.image_ids, self._stage.token)
            self._stage = evolve(self._stage, pod=containers)
        try:
            sources = await self._sources(pod)
            env = {"HOSTNAME": metadata["name"], **environment(pod, container, sources)}
            self._files = {**deployment.files, **self._resolve_volumes(pod, sources)}
        except MissingReference as error:
            raise ValueError(
                f"the operator's pod cannot start: {error}; add it with --setup"
            ) from None
        command, words = (expand_all(container.get(key) or (), env) for key in ("command", "args"))
        args = [] if deployment.no_args else program_arguments(command, words, env)
        # These describe the image, or would lead to another cluster.
        excluded = (
            "PATH",
            "HOME",
            "PYTHONPATH",
            "KUBERNETES_SERVICE_HOST",
            "KUBERNETES_SERVICE_PORT",
        )
        env = {name: value for name, value in env.items() if name not in excluded}
        own = (svc for svc in self._services if selects(svc, pod))
        ports = [port["targetPort"] for svc in own for port in svc["spec"].get("ports") or ()]
        uses_443 = 443 in ports or bool(re.search(r"\b443\b", str(pod["spec"]["containers"])))
        self._stage = evolve(
            self._stage, env=env, args=args, files=self._files, uses_port_443=uses_443
        )
        if any(map(volume_sources.references, pod["spec"].get("volumes") or ())):
            self._stage.tasks.start_soon(self._sync_volumes, pod)

    def _resolve_volumes(self, pod: Object, sources: Sources) -> dict[str, bytes]:
        """Return the files of the pod's volumes; none for an image, which gets real volumes."""
        if self._stage.pod:
            self._stage.pod.resolve(sources)
        return {} if self._stage.pod else volume_files(pod, sources)

    @property
    def _written_root(self) -> Path:
        directory, containers = self._stage.directory, self._stage.pod
        return containers.written_root(directory) if containers else directory / "mounts"

    async def _report_running(self, pod: Object, address: str) -> None:
        """Set the operator's pod to Running, since no kubelet starts it."""
        status = {
            "phase": "Running",
            "podIP": address,
            "podIPs": [{"ip": address}],
            "conditions": [{"type": name, "status": "True"} for name in _CONDITIONS],
        }
        name, namespace = pod["metadata"]["name"], self._stage.namespace
        await self._client.patch("pods", name, {"status": status}, namespace, subresource="status")

    async def follow_files(
        self, report: Callable[[dict[str, str]], None], period_s: float, ignored: Sequence[str]
    ) -> None:
        """Periodically pass the files that the operator has written to its volumes to ``report``.

        Files that match a glob pattern in ``ignored`` are left out.
        """

        def is_compared(path: str) -> bool:
            return path not in self._files and not any(fnmatchcase(path, glob) for glob in ignored)

        is_cut = False
        while True:
            await anyio.sleep(period_s)
            files = read_volumes(self._written_root, self.writable)
            if len(files) == FILES_MAX and not is_cut:
                is_cut = True
                self._stage.note(f"only the first {FILES_MAX:,} files of the operator are compared")
            report({path: content for path, content in files.items() if is_compared(path)})

    def file_hashes(self) -> dict[str, str]:
        """Hash every file that the operator wrote, even those not compared between runs."""
        hashes = hash_volumes(self._written_root, self.writable)
        return {path: digest for path, digest in hashes.items() if path not in self._files}

    def life(self) -> OperatorInstance:
        """Create a new instance of the operator in this pod, for its next start."""
        self._instance = self._operator.life(self._stage)
        self._instance_count = self._instance_count + 1
        return self._instance

    def suspend(self) -> bool:
        """End the operator's process before the test run is forked.

        Returns True if ``resume`` can rebuild the operator in the fork.
        """
        # Only the last instance is rebuilt, so the files of an earlier one would be missing.
        suspended = isinstance(self._instance, Resumable) and self._instance.suspend()
        return self._instance_count == (1 if suspended else 0)

    def resume(self, directory: Path) -> bool:
        """Rebuild the suspended operator in ``directory``; True if its state was restored."""
        self._stage = evolve(self._stage, directory=directory)
        return not isinstance(self._instance, Resumable) or self._instance.resume(directory)

    async def _get(self, kind: str, name: str) -> Object | None:
        try:
            return await self._client.get(kind, name, self._stage.namespace)
        except StatusError as error:
            if error.code != 404:
                raise
        return None

    async def _sources(self, pod: Object) -> Sources:
        """Fetch the ConfigMaps and Secrets that the pod refers to, if they exist."""
        needed = [
            each for container in containers_of(pod["spec"]) for each in references(container)
        ]
        for volume in pod["spec"].get("volumes") or ():
            needed += volume_sources.references(volume)
        fetched = {
            reference: await self._get(reference.kind, reference.name) for reference in needed
        }
        objects = {reference: obj for reference, obj in fetched.items() if obj}
        address = self._stage.real_network.address if self._stage.real_network else _LOOPBACK
        return Sources(objects, self._services, DEFAULT_CAPACITY, address, address)

    async def _sync_volumes(self, pod: Object) -> None:
        """Keep the volumes up to date, since an operator may fill a Secret that it mounts."""
        next_change = self._stage.next_change if self._is_process else None
        while True:
            await anyio.sleep(_SYNC_S if self._is_process else _SYNC_VIRTUAL_S)
            outdated = next_change("secrets", "configmaps") if next_change else None
            try:
                files = self._resolve_volumes(pod, await self._sources(pod))
            except MissingReference, StatusError, ActorError:
                continue
            changed = {path: data for path, data in files.items() if self._files.get(path) != data}
            self._files.update(changed)
            self._stage.write_files(changed)
            if self._stage.pod:
                self._stage.pod.write_volumes(self._stage.directory)
            if outdated:
                await outdated.wait()

    def _route(self, hook: Hook, service: Object | None) -> Route | None:
        """Return the route by which the API server calls a webhook in the operator.

        Returns None if the webhook's Service leads elsewhere, or its URL can be reached directly.
        """
        if hook.service is None:
            # A process on the machine's network is reached at the URL itself.
            direct = self._is_process and not self._stage.private_network
            port = None if direct else hook.port
        else:
            port = target_port(self._pod, service, hook.port) if self._pod and service else None
        if not port:
            return None
        return Route(partial(self._open, port), self._is_process)

    async def _open(self, port: int) -> ByteStream:
        self._has_answered.setdefault(port, False)
        stream = await self._stage.ports.open(port)
        self._has_answered[port] = True
        return stream

    def incidents(self) -> Iterator[Incident]:
        """Yield incidents for unreachable webhook ports, crashing sidecars and missing images."""
        silent = (port for port, has_answered in self._has_answered.items() if not has_answered)
        yield from (Incident(IncidentType.WEBHOOK_SILENT, str(port)) for port in silent)
        crashing = StandalonePod.crashing_sidecars(self._stage.directory)
        yield from (Incident(IncidentType.SIDECAR_CRASHING, name) for name in crashing)
        if isinstance(self._operator, OperatorImage) and self._stage.pod:
            missing = [f"the sidecar {name}" for name in self._stage.pod.left_out()]
            if missing:
                yield Incident(IncidentType.IMAGE_MISSING, " and ".join(missing))


def target_port(pod: Object, service: Object, port: int) -> int | None:
    """Return the pod's port to which a Service's port leads; None if it does not reach the pod."""
    if not selects(service, pod):
        return None
    spec = service["spec"]
    ports = (
        each for container in containers_of(pod["spec"]) for each in container.get("ports") or ()
    )
    ports_by_name = {port.get("name"): port.get("containerPort") for port in ports}
    target = next(
        (entry["targetPort"] for entry in spec.get("ports") or () if entry["port"] == port), None
    )
    return ports_by_name.get(target) if isinstance(target, str) else target


def volume_files(pod: Object, sources: Sources) -> dict[str, bytes]:
    """Return the files in the container's volumes by absolute path. Raises MissingReference."""
    volumes = {volume.get("name"): volume for volume in pod["spec"].get("volumes") or ()}
    files: dict[str, bytes] = {}
    for mount in pod["spec"]["containers"][0].get("volumeMounts") or ():
        volume = volumes.get(mount.get("name"), {})
        sub_path = PurePosixPath(mount.get("subPath", ""))
        mount_path = PurePosixPath("/", mount.get("mountPath", ""))
        contents = volume_sources.contents(pod, volume, sources)
        mounted = {
            str(mount_path / PurePosixPath(path).relative_to(sub_path)): file.data
            for path, file in contents.items()
            if PurePosixPath(path).is_relative_to(sub_path)
        }
        if mounted:
            files |= mounted
        # An empty volume at /tmp must not replace the machine's, where the operator may be.
        elif str(mount_path) != "/tmp":
            files[str(mount_path / PLACEHOLDER)] = b""
    return files
