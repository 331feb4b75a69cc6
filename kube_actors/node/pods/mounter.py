"""Volume manager: writes a pod's volumes before its sandbox starts, and refreshes them.

Each volume is ``volumes/<name>`` in the pod's directory. hostPath volumes lie in the node's file
system, and the runtime resolves image volumes. Disk work runs in a thread.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import Object, containers_of, parse_quantity
from kube_actors.node.config import KubeletConfig
from kube_actors.node.confinement import inside_of, parts_below, read_some, segment
from kube_actors.node.env import MissingReference, Reference, Sources, expand, valid_utf8
from kube_actors.node.pods.certificates import CertificateUnavailable
from kube_actors.node.pods.claims import ClaimNotMountable, claim_of, claimed_volume
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.host_paths import NodeFileSystem
from kube_actors.node.pods.managed_files import managed_mounts
from kube_actors.node.pods.referenced_objects import ReferencedObjects, ReferencesUnavailable
from kube_actors.node.pods.required_objects import missing_in_volumes, volume_references
from kube_actors.node.pods.tokens import TokenUnavailable
from kube_actors.node.runtimes import ExternalRuntime, MemoryVolume, Mount, RunsPrograms
from kube_actors.node.volumes import (
    File,
    certificates,
    contents,
    has_bundles,
    has_files,
    is_supported,
    make_volume,
    references,
    tokens,
    write_volume,
)
from kube_actors.serialization import remove_tree

_MEDIA = (None, "", "Memory")
_ENV_FILE_BYTES_MAX = 256 * 1024
_SHARED_MEMORY = "/dev/shm"

type _Contents = Mapping[str, Mapping[str, File]]
"""The files of volumes that are filled from the API, by volume name and path."""


class VolumeProblem(Exception):
    """A volume cannot be set up; the message names the volume and the reason."""


def _set_up_error(volume: str, why: object) -> VolumeProblem:
    return VolumeProblem(f'MountVolume.SetUp failed for volume "{volume}" : {why}')


class VolumeMounter:
    """Sets up, refreshes and removes pods' volumes: itself, or through a simulated runtime."""

    def __init__(self, config: KubeletConfig, referenced: ReferencedObjects) -> None:
        self._config = config
        self._referenced = referenced
        self._root = config.runtime.root_dir if config.runtime.uses_files else None
        self._programs = config.runtime if isinstance(config.runtime, RunsPrograms) else None
        self._claimed: dict[str, dict[str, Path | Object]] = {}
        self._node_files = None
        if self._root is not None:
            directory = self._root / "host"
            self._node_files = NodeFileSystem(
                config.node_name, config.node_ip, directory, config.extra_mounts
            )
        # Without root we cannot chown, so files that need an owner are made world-readable for an
        # external runtime, whose containers run as other users.
        runs_as_other_users = (
            self._root and isinstance(config.runtime, ExternalRuntime) and os.geteuid()
        )
        self._for_owner = 0o044 if runs_as_other_users else 0

    def is_real(self, *containers: Object) -> bool:
        """Check whether any of these containers runs actual code instead of being only simulated.

        Only such a container needs its environment variables and volume files.
        """
        if self._programs is None:
            return self._root is not None
        return any(self._programs.runs(each.get("image", "")) for each in containers)

    def mounts_for(self, pod: Object) -> bool:
        """Check whether the pod's volumes have to be set up; a simulated pod needs none."""
        return self.is_real(*containers_of(pod["spec"])) if self._programs else self.is_real()

    def pod_directory(self, entry: PodEntry) -> Path | None:
        """Return the directory for the pod's volumes, logs and containers; None if simulated."""
        return self._root / "pods" / segment(entry.uid) if self._root is not None else None

    async def write(self, entry: PodEntry, pod: Object) -> None:
        """Create the pod's volumes, or bring their contents up to date.

        Once the pod has a sandbox, a volume whose contents cannot be had keeps its files, and the
        error is raised after the other volumes are written.

        Raises VolumeProblem, MissingReference, ReferencesUnavailable, ValueError or OSError.
        """
        if not self.mounts_for(pod):
            return
        is_new = self._config.runtime.sandbox(entry.uid) is None
        files: dict[str, dict[str, File]] = {}
        problems: list[Exception] = []
        for volume in filter(has_files, pod["spec"].get("volumes") or ()):
            try:
                files[volume["name"]] = await self._contents(entry, pod, volume, not is_new)
            except (VolumeProblem, ReferencesUnavailable, ValueError) as problem:
                if is_new:
                    raise
                problems.append(problem)
        if directory := self.pod_directory(entry):
            await self._write_to_disk(directory, entry, pod, files, is_new)
        elif self._programs is not None:
            await self._provide(self._programs, entry, pod, files)
        if problems:
            raise problems[0]

    async def _write_to_disk(
        self, directory: Path, entry: PodEntry, pod: Object, files: _Contents, is_new: bool
    ) -> None:
        await self.find_claimed(entry, pod)
        wanted = {directory / "volumes" / segment(name): each for name, each in files.items()}
        empty: list[Path] = []
        for volume in pod["spec"].get("volumes") or ():
            place = directory / "volumes" / segment(volume["name"])
            if (source := self._host_source(entry, volume)) and self._node_files:
                try:
                    await run_in_thread(self._node_files.prepare, source)
                except OSError as error:
                    raise _set_up_error(volume["name"], error) from error
                continue
            if claim_of(pod, volume) or "image" in volume:
                continue
            if not is_supported(volume):
                kind = next((key for key in volume if key != "name"), "unknown")
                raise _set_up_error(
                    volume["name"], f"{kind} volumes are not supported on this node"
                )
            if has_files(volume):
                continue
            if (medium := (volume.get("emptyDir") or {}).get("medium")) not in _MEDIA:
                raise _set_up_error(volume["name"], f'unknown storage medium "{medium}"')
            empty.append(place)
        group = (pod["spec"].get("securityContext") or {}).get("fsGroup")
        # Before the sandbox, these can only be left from before the node's restart.
        lost = [*wanted, *(each.place for each in self.in_memory(entry, pod))] if is_new else []
        if wanted or empty:
            await run_in_thread(_write, wanted, empty, lost, group, self._for_owner)

    async def require_sources(self, entry: PodEntry, pod: Object) -> None:
        """Check that the ConfigMaps, Secrets and keys of a simulated pod's volumes exist.

        Raises VolumeProblem or ReferencesUnavailable.
        """
        if wanted := volume_references(pod):
            objects = await self._referenced.objects(entry, wanted)
            if missing := missing_in_volumes(pod, objects):
                raise VolumeProblem(next(iter(missing)))

    async def _provide(
        self, programs: RunsPrograms, entry: PodEntry, pod: Object, files: _Contents
    ) -> None:
        shared: dict[str, tuple[str, ...]] = {}
        for volume in pod["spec"].get("volumes") or ():
            name = volume["name"]
            if claim := claim_of(pod, volume):
                wanted = Reference("PersistentVolumeClaim", claim)
                found = (await self._referenced.objects(entry, [wanted])).get(wanted)
                if found is None or not found["spec"].get("volumeName"):
                    raise _set_up_error(name, f'persistentvolumeclaim "{claim}" is not bound')
                shared[name] = await self._storage_keys(entry, found)
            elif "hostPath" in volume:
                shared[name] = (self._host_key(volume["hostPath"]),)
            elif "emptyDir" not in volume and not has_files(volume):
                raise _set_up_error(name, "a simulated node cannot mount this kind of volume")
        projected = {
            name: {path: (file.data, file.mode) for path, file in each.items()}
            for name, each in files.items()
        }
        programs.provide(pod, projected, shared)

    async def _storage_keys(self, entry: PodEntry, claim: Object) -> tuple[str, ...]:
        """Return the storage keys of a bound claim; see ``RunsPrograms.provide``."""
        name = claim["spec"]["volumeName"]
        if name != f"pvc-{claim['metadata']['uid']}":  # No provisioner has created it.
            bound = Reference("PersistentVolume", name)
            if (volume := (await self._referenced.objects(entry, [bound])).get(bound)) and (
                source := volume["spec"].get("hostPath") or volume["spec"].get("local")
            ):
                return f"volume/{name}", self._host_key(source)
        return (f"volume/{name}",)

    def _host_key(self, source: Object) -> str:
        return f"node/{self._config.node_name}/{source['path']}"

    async def find_claimed(self, entry: PodEntry, pod: Object) -> None:
        """Resolve the pod's PersistentVolumeClaims to directories, and cache the results.

        Raises VolumeProblem or ReferencesUnavailable.
        """
        known = self._claimed.get(entry.uid, {})
        for volume in pod["spec"].get("volumes") or ():
            name, claim = volume["name"], claim_of(pod, volume)
            if not claim or name in known or self._root is None:
                continue
            try:
                known[name] = await claimed_volume(
                    entry, claim, self._referenced, self._root, self._config.runtime
                )
            except ClaimNotMountable as error:
                raise _set_up_error(name, error) from error
            self._claimed[entry.uid] = known

    async def _contents(
        self, entry: PodEntry, pod: Object, volume: dict[str, Any], is_refresh: bool
    ) -> dict[str, File]:
        config, referenced = self._config, self._referenced
        objects = await referenced.mounted(entry, references(volume), is_refresh=is_refresh)
        bundles = await referenced.bundles(entry) if has_bundles(volume) else ()
        known = Sources(objects, (), config.capacity, config.node_ip, entry.ip, bundles=bundles)
        token_requests = tokens(volume)
        try:
            issued = await referenced.tokens.issue(pod, token_requests) if token_requests else {}
            certified = referenced.certificates.issued(pod, volume["name"], certificates(volume))
            return contents(pod, volume, known, issued, certified)
        except (TokenUnavailable, CertificateUnavailable, MissingReference) as error:
            raise _set_up_error(volume["name"], error) from error

    def watch(self, entry: PodEntry, pod: Object) -> None:
        """Watch the objects that the pod mounts, so that a change refreshes its volumes."""
        for volume in pod["spec"].get("volumes") or ():
            self._referenced.mount(entry, references(volume))
            if has_bundles(volume):
                self._referenced.watch_trust_bundles(entry)

    def adopt(self, entry: PodEntry, pod: Object) -> None:
        """Resume volume watches and renewals for a pod that an earlier kubelet started."""
        self.watch(entry, pod)
        for volume in pod["spec"].get("volumes") or ():
            self._referenced.certificates.follow(pod, volume["name"], certificates(volume))

    def mounts(
        self, entry: PodEntry, pod: Object, container: dict[str, Any], env: Mapping[str, str]
    ) -> tuple[Mount, ...]:
        """Return the container's volume mounts. Raises VolumeProblem."""
        directory = self.pod_directory(entry)
        if directory is None:
            return ()
        volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
        claimed = self._claimed.get(entry.uid, {})
        mounts: list[Mount] = []
        of_node: list[Mount] = []
        for mount in container.get("volumeMounts") or ():
            volume = volumes.get(mount["name"])
            if volume is None:
                raise VolumeProblem(f'volume "{mount["name"]}" not found in pod')
            part = mount.get("subPath") or expand(mount.get("subPathExpr") or "", env)
            if "\0" in part or valid_utf8(part) != part:
                text = f'the subPath of volume "{mount["name"]}" must be UTF-8 without a zero byte'
                raise VolumeProblem(text)
            if "image" in volume:
                image = volume["image"]["reference"]
                mounts.append(Mount(mount["mountPath"], Path(part), True, image=image))
                continue
            # Volumes filled from the API are always read-only, regardless of ``readOnly``.
            read_only = bool(mount.get("readOnly")) or has_files(volume)
            target, propagation = mount["mountPath"], mount.get("mountPropagation", "None")
            if source := self._host_source(entry, volume):
                of_node += self._node_mounts(source["path"], part, target, read_only, propagation)
                continue
            place = claimed.get(volume["name"]) or directory / "volumes" / segment(volume["name"])
            assert isinstance(place, Path)
            inner = _sub_path(place, part) if part else place
            mounts.append(Mount(target, inner, read_only, place, propagation))
        if pod["spec"].get("hostIPC"):
            of_node[:0] = self._node_mounts(_SHARED_MEMORY, "", _SHARED_MEMORY, False, "None")
        # The container's own mounts replace the extra mounts that a host path brings along.
        ordered = (*sorted(of_node, key=lambda each: each.volume is not None), *mounts)
        return tuple({each.container_path: each for each in ordered}.values())

    def _host_source(self, entry: PodEntry, volume: Object) -> Object | None:
        """Return the ``hostPath`` or ``local`` source of a volume, or of its PersistentVolume."""
        source = volume.get("hostPath") or self._claimed.get(entry.uid, {}).get(volume["name"])
        return None if isinstance(source, Path) else source

    def _node_mounts(
        self, path: str, sub_path: str, target: str, read_only: bool, propagation: str
    ) -> list[Mount]:
        assert self._node_files is not None
        try:
            return self._node_files.mounts(
                path, sub_path, target, read_only=read_only, propagation=propagation
            )
        except OSError as error:
            raise VolumeProblem(f"the host path {path} cannot be mounted: {error}") from None

    def env_files(self, entry: PodEntry, container: dict[str, Any]) -> dict[tuple[str, str], bytes]:
        """Read the files that a container takes variables from, by volume and path."""
        directory, found = self.pod_directory(entry), {}
        for variable in container.get("env") or ():
            if directory and (ref := (variable.get("valueFrom") or {}).get("fileKeyRef")):
                volume, path = ref["volumeName"], ref["path"]
                with suppress(OSError):
                    parts = ("volumes", segment(volume), *parts_below(path))
                    found[volume, path] = read_some(directory, parts, _ENV_FILE_BYTES_MAX)
        return found

    def managed(
        self, entry: PodEntry, pod: Object, container: dict[str, Any], ip: str
    ) -> tuple[Mount, ...]:
        """Write the pod's /etc/hosts, /etc/hostname and /etc/resolv.conf, and return their mounts.

        The result is empty if the pod's sandbox cannot mount these files. Raises OSError.
        """
        directory, sandbox = self.pod_directory(entry), self._config.runtime.sandbox(entry.uid)
        if directory is None or sandbox is None or "hostAliases" not in sandbox.enforces:
            return ()
        return managed_mounts(directory, pod, container, ip, self._config)

    def in_memory(self, entry: PodEntry, pod: Object) -> tuple[MemoryVolume, ...]:
        """Return the pod's emptyDir volumes that have ``medium: Memory``."""
        directory = self.pod_directory(entry)
        if directory is None:
            return ()
        return tuple(
            MemoryVolume(
                directory / "volumes" / segment(volume["name"]),
                parse_quantity(volume["emptyDir"].get("sizeLimit") or 0).value(),
            )
            for volume in pod["spec"].get("volumes") or ()
            if (volume.get("emptyDir") or {}).get("medium") == "Memory"
        )

    def remove(self, entry: PodEntry) -> None:
        """Delete the pod's directory."""
        self._claimed.pop(entry.uid, None)
        directory = self.pod_directory(entry)
        if directory is not None:
            remove_tree(directory)


def _write(
    wanted: Mapping[Path, Mapping[str, File]],
    empty: list[Path],
    lost: list[Path],
    group: int | None,
    for_owner: int,
) -> None:
    for place in filter(Path.exists, lost):
        remove_tree(place)
    for place in (*empty, *wanted):
        make_volume(place, group)
    shared = 0 if group is None else 0o440
    for place, files in wanted.items():
        readable = {
            path: File(f.data, f.mode | shared | (for_owner if f.owner else 0), f.owner)
            for path, f in files.items()
        }
        write_volume(place, readable)


def _sub_path(volume: Path, part: str) -> Path:
    if part.startswith("/"):
        raise VolumeProblem(f"subPath {part!r} must stay inside the volume")
    try:
        return inside_of(volume, parts_below(part))
    except OSError as error:
        raise VolumeProblem(f"subPath {part!r} must stay inside the volume: {error}") from None
