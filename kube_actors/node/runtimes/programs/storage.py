"""The volumes of the pods that run programs on simulated nodes. They outlive a node's restarts."""

import hashlib
import itertools
from collections.abc import Mapping
from pathlib import Path
from random import Random

from kube_actors.api import Object, containers_of
from kube_actors.node.env import expand
from kube_actors.node.runtimes.protocol import ContainerConfig, RuntimeRefused
from kube_actors.serialization import remove_tree
from kube_actors.simulation.files import Mount, Volume


class Storage:
    """Keeps a cluster's volumes below ``directory``. Once it ``is_closing``, nothing is lost."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.is_closing = directory, False
        self._shared: dict[str, Volume] = {}
        self._of_pods: dict[str, dict[str, Volume]] = {}
        self._numbers = itertools.count()
        remove_tree(directory / "scratch")

    def scratch(self, *, journaled: bool = False) -> Volume:
        """Return a new, empty volume, which lasts at most as long as the cluster."""
        return Volume(self.directory / "scratch" / str(next(self._numbers)), journaled=journaled)

    def shared(self, *keys: str) -> Volume:
        """Return the volume of a claim or host path, by the first key with files, or the last."""
        key = next((each for each in keys if self._place(each).exists()), keys[-1])
        if key not in self._shared:
            self._shared[key] = Volume(self._place(key), journaled=True)
        return self._shared[key]

    def _place(self, key: str) -> Path:
        return self.directory / "volumes" / hashlib.sha256(key.encode()).hexdigest()[:32]

    def empty_dir(self, pod_uid: str, name: str) -> Volume:
        """Return an emptyDir volume on the node's disk."""
        volumes = self._of_pods.setdefault(pod_uid, {})
        if name not in volumes:
            volumes[name] = self.scratch(journaled=True)
        return volumes[name]

    def remove_pod(self, pod_uid: str) -> None:
        """Delete a pod's emptyDir volumes."""
        for volume in self._of_pods.pop(pod_uid, {}).values():
            volume.remove()

    def power_off(self, node: str, random: Random | None) -> list[str]:
        """Call ``Volume.power_off`` on each volume, and return the files that were spared."""
        return [
            path
            for volumes in (self._shared, *self._of_pods.values())
            for volume in volumes.values()
            for path in volume.power_off(node, None if self.is_closing else random)
        ]


class PodVolumes:
    """One pod's volumes, from the start of its node or its own until the end of either."""

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._volumes: dict[str, Volume] = {}
        self._read_only: frozenset[str] = frozenset()
        self._snapshots: list[Volume] = []

    def provide(
        self,
        pod: Object,
        contents: Mapping[str, Mapping[str, tuple[bytes, int]]],
        shared: Mapping[str, tuple[str, ...]],
        now_s: float,
    ) -> None:
        """Create or refresh the volumes; see ``RunsPrograms.provide``."""
        self._read_only |= frozenset(contents)
        for volume in pod["spec"].get("volumes") or ():
            name = volume["name"]
            if name in shared:
                self._volumes[name] = self._storage.shared(*shared[name])
            elif name not in self._read_only and not (volume.get("emptyDir") or {}).get("medium"):
                self._volumes[name] = self._storage.empty_dir(pod["metadata"]["uid"], name)
            elif name not in self._volumes:
                self._volumes[name] = self._storage.scratch()
            if name in contents:
                self._volumes[name].project(contents[name], now_s)

    def mounts(self, pod: Object, config: ContainerConfig, now_s: float) -> list[Mount]:
        """Return a new container's mounts. Raises RuntimeRefused."""
        containers = containers_of(pod["spec"], ephemeral=True)
        own = next((entry for entry in containers if entry["name"] == config.name), {})
        mounts = []
        for mount in own.get("volumeMounts") or ():
            volume, is_projected = self._volumes[mount["name"]], mount["name"] in self._read_only
            part = mount.get("subPath") or expand(mount.get("subPathExpr") or "", dict(config.env))
            if part.startswith("/") or ".." in part.split("/"):
                problem = f"subPath {part!r} must stay inside the volume"
                raise RuntimeRefused("CreateContainerConfigError", problem)
            if part and is_projected:  # As in Kubernetes, a subPath gets no updates.
                files, volume = volume.projected, self._storage.scratch()
                volume.project(files, now_s)
                self._snapshots.append(volume)
            read_only = bool(mount.get("readOnly")) or is_projected
            mounts.append(Mount(mount["mountPath"], volume, part, read_only))
        return mounts

    def close(self) -> None:
        """Delete the volumes that a node keeps in memory."""
        for volume in (*self._volumes.values(), *self._snapshots):
            if not volume.journaled:
                volume.remove()
