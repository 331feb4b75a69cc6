"""Provides substitutes for cloud StorageClasses, whose provisioners do not run here."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, Final, Literal

import anyio
from anyio.abc import TaskGroup

from kube_actors.api import Object, StatusError
from kube_actors.api.storage import (
    LOCAL_PROVISIONER,
    NO_PROVISIONER,
    PROVISIONED_BY,
    SIMULATED_VOLUMES,
)
from kube_actors.apiserver import AdmissionContext, Mutating
from kube_actors.chaos.plan import DEFAULT_CLASS
from kube_actors.chaos.record import SimulatedClass
from kube_actors.client import Client
from kube_actors.serialization import remove_tree

_KINDS: Final = {
    "local": r"local|hostpath|lvm|zfs|directpv",
    "shared": r"nfs|smb|efs|fsx|file|cephfs|gluster|gcsfuse|s3|blob|manila",
    "zonal": r"ebs\.csi|aws-ebs|gce-pd|pd\.csi|azure-disk|disk\.csi\.azure|cinder",
}
"""The kinds of volume, by words in the names of well-known provisioners."""
_REGIONAL: Final = re.compile(r"regional-pd|_zrs|high-availability", re.IGNORECASE)
_PROVISIONING_S: Final = 30.0
"""How long a provisioner that runs in one of the user's pods has to create its first volume."""
_POLL_S: Final = 2.0
_ZONAL_NAMES: Final = re.compile(r"^(gp|io)[0-9]|ebs|-rwo$|^managed|^pd-")
"""The names of the classes for disks that AWS, Google and Azure define."""
_NEVER_RUNS: Final = re.compile(r"csi|^kubernetes\.io/")
"""Matches the provisioners that cannot work here: CSI drivers and in-tree plugins."""
_IS_DEFAULT: Final = "storageclass.kubernetes.io/is-default-class"
_UNDEFINED: Final = "undefined.invalid"
_SHARED_PROVISIONER: Final = "kube-actors.io/shared"
_SHARED_PATH: Final = "/mnt/kube-actors-shared"
_RENAMED_DEFAULT: Final = "kube-actors-standard"


def volume_kind(storage_class: Object) -> str:
    """Guess the kind of a class's volumes from its provisioner and parameters."""
    name = storage_class["provisioner"].lower()
    kind = next((kind for kind, words in _KINDS.items() if re.search(words, name)), "network")
    is_regional = _REGIONAL.search(str(storage_class.get("parameters")))
    return "network" if kind == "zonal" and is_regional else kind


def _annotations(obj: Object) -> dict[str, str]:
    return (obj.get("metadata") or {}).get("annotations") or {}


def _is_foreign(found: Object) -> bool:
    provisioner = found.get("provisioner")
    if not isinstance(provisioner, str):
        return False  # The API rejects it.
    return provisioner != NO_PROVISIONER and not provisioner.startswith("kube-actors.")


def _claim_specs(value: Any) -> Iterator[Object]:
    """Yield each PVC spec that names a StorageClass, also within templates and custom resources."""
    if isinstance(value, dict) and isinstance(value.get("storageClassName"), str):
        yield value
    elif isinstance(value, dict | list):
        for child in value.values() if isinstance(value, dict) else value:
            yield from _claim_specs(child)


def undefined_classes(objects: Sequence[Object]) -> list[Object]:
    """Build a StorageClass for each class name that PVCs use, but no StorageClass or PV defines."""
    taken = {"", DEFAULT_CLASS}
    for obj in objects:
        if obj.get("kind") == "StorageClass":
            taken.add((obj.get("metadata") or {}).get("name", ""))
        elif obj.get("kind") == "PersistentVolume":
            taken |= {spec["storageClassName"] for spec in _claim_specs(obj)}
    kinds: dict[str, str] = {}
    for spec in _claim_specs(list(objects)):
        name = spec["storageClassName"]
        if name in taken or not re.fullmatch(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?", name):
            continue
        kinds.setdefault(name, "zonal" if _ZONAL_NAMES.search(name) else "network")
        if "ReadWriteMany" in str(spec.get("accessModes")):
            kinds[name] = "shared"
    return [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": name, "annotations": {SIMULATED_VOLUMES: kind}},
            "provisioner": _UNDEFINED,
            "volumeBindingMode": "WaitForFirstConsumer",
        }
        for name, kind in kinds.items()
    ]


class Storage:
    """Provides volumes for the PVCs in ``objects``, in place of their cloud provisioners.

    Call ``prepare`` before the objects are applied.

    Simulated pods get simulated volumes. For real pods, an admission function replaces a class's
    provisioner by a built-in provisioner. A dry run that plans the pod placement has simulated
    pods, but places their volumes as it would for real pods.

    Attributes:
        notes: The storage classes that are simulated, each with its provisioner and kind of volume.
        provisioner: The built-in provisioner that stands in for the others, with real pods.
    """

    def __init__(
        self, objects: Sequence[Object], pods: Literal["simulated", "real", "rehearsal"]
    ) -> None:
        self._pods, self._undefined = pods, undefined_classes(objects)
        self._defined = [
            obj
            for obj in objects
            if obj.get("kind") == "StorageClass" and "name" in (obj.get("metadata") or ())
        ]
        self._foreign = list(filter(_is_foreign, (*self._defined, *self._undefined)))
        # One of the user's pods may be the provisioner of these classes.
        self._awaited = {
            found["metadata"]["name"]
            for found in self._foreign
            if pods == "real"
            and SIMULATED_VOLUMES not in _annotations(found)
            and not _NEVER_RUNS.search(found["provisioner"])
        }
        self._simulated: dict[str, str] = {}
        self._directory: Path | None = None
        self.notes: list[SimulatedClass] = []
        self.provisioner = LOCAL_PROVISIONER

    def admission(self) -> list[Mutating]:
        """Return the admission functions that replace cloud provisioners in StorageClasses."""
        admit = self._mark if self._pods == "simulated" else self._admit
        return [Mutating("storageclasses", admit)] if self._foreign else []

    def _mark(self, found: Object, request: AdmissionContext) -> None:
        if kind := self._simulated.get(request.name):
            found["metadata"]["annotations"] = {SIMULATED_VOLUMES: kind, **_annotations(found)}

    def _admit(self, found: Object, request: AdmissionContext) -> None:
        if not _is_foreign(found) or request.name in self._awaited:
            return
        annotations = found["metadata"]["annotations"] = dict(_annotations(found))
        is_shared = (annotations.pop(SIMULATED_VOLUMES, "") or volume_kind(found)) == "shared"
        if is_shared and self._pods == "rehearsal":
            annotations[SIMULATED_VOLUMES] = "shared"
            return
        has_disks = self.provisioner != LOCAL_PROVISIONER
        kind = "shared directory" if is_shared else "disk" if has_disks else "directory"
        if request.operation == "CREATE" and not request.dry_run:
            self._note(found, kind)
        for key in ("parameters", "mountOptions", "allowedTopologies"):
            found.pop(key, None)
        found["provisioner"] = _SHARED_PROVISIONER if is_shared else self.provisioner
        found["volumeBindingMode"] = "Immediate" if is_shared else "WaitForFirstConsumer"

    def _note(self, found: Object, kind: str) -> None:
        provisioner = "" if found["provisioner"] == _UNDEFINED else found["provisioner"]
        self.notes.append(SimulatedClass(found["metadata"]["name"], provisioner, kind))

    async def prepare(self, client: Client, of_charts: Sequence[Object] = ()) -> None:
        """Create the StorageClasses that PVCs name but no manifest defines.

        Also let a default class in the manifests override the built-in default class.

        ``of_charts`` are the objects that Helm will create.
        """
        defaults = [each for each in self._defined if _annotations(each).get(_IS_DEFAULT) == "true"]
        is_displaced = any(
            each["metadata"]["name"] == DEFAULT_CLASS
            and (each.get("provisioner") != LOCAL_PROVISIONER or each in of_charts)
            for each in self._defined
        )
        if is_displaced:
            built_in = await client.get("storageclasses", DEFAULT_CLASS)
            await client.delete("storageclasses", DEFAULT_CLASS)
            if not defaults:
                metadata = {"name": _RENAMED_DEFAULT, "annotations": _annotations(built_in)}
                await client.create({**built_in, "metadata": metadata})
        elif defaults and all(each["metadata"]["name"] != DEFAULT_CLASS for each in defaults):
            patch = {"metadata": {"annotations": {_IS_DEFAULT: "false"}}}
            await client.patch("storageclasses", DEFAULT_CLASS, patch)
        # A claim that precedes the default class would get none.
        await client.apply([each for each in defaults if each not in of_charts])
        for found in self._undefined:
            await client.create(found)
            if self._pods == "simulated":
                self._note(found, _annotations(found)[SIMULATED_VOLUMES])

    async def simulate(self, client: Client, *, has_programs: bool) -> None:
        """For simulated pods, provide simulated volumes for classes that nothing provisions."""
        classes = [each for each in self._foreign if SIMULATED_VOLUMES not in _annotations(each)]
        if classes and has_programs:
            active = await _active_provisioners(client)
            classes = [found for found in classes if found["provisioner"] not in active]
        for found in classes:
            name, kind = found["metadata"]["name"], volume_kind(found)
            self._simulated[name] = kind
            patch = {"metadata": {"annotations": {SIMULATED_VOLUMES: kind}}}
            with suppress(StatusError):  # It is marked when Helm or an upgrade creates it.
                await client.patch("storageclasses", name, patch)
            self._note(found, kind)

    def provision(self, client: Client, tasks: TaskGroup) -> None:
        """For real pods, start the tasks that provide volumes for cloud StorageClasses.

        The tasks stand in for each provisioner that stays idle, and create the volumes that nodes
        share.
        """
        for name in sorted(self._awaited):
            tasks.start_soon(self._replace_if_idle, client, name)
        if self._directory:
            tasks.start_soon(self._share, client, self._directory)

    def extra_mounts(self) -> list[str]:
        """Create the directory for the volumes that real nodes share, and return its mount."""
        kinds = (_annotations(c).get(SIMULATED_VOLUMES) or volume_kind(c) for c in self._foreign)
        if self._pods != "real" or "shared" not in kinds:
            return []
        self._directory = self._directory or Path(mkdtemp(prefix="kube-actors-shared-"))
        return [f"{self._directory}:{_SHARED_PATH}"]

    async def _replace_if_idle(self, client: Client, name: str) -> None:
        found: list[Object] = []
        while not found:
            await anyio.sleep(_POLL_S)
            classes = await client.items("storageclasses")
            found = [each for each in classes if each["metadata"]["name"] == name]
        if found[0]["provisioner"] not in await _active_provisioners(client):
            self._awaited.remove(name)
            # A StorageClass's provisioner is immutable.
            await client.delete("storageclasses", name)
            metadata = {"name": name, "annotations": _annotations(found[0])}
            await client.create({**found[0], "metadata": metadata})

    async def _share(self, client: Client, directory: Path) -> None:
        """Keep creating a host-directory volume for each unbound PVC of a shared StorageClass."""
        while True:
            await anyio.sleep(_POLL_S)
            shared = {note.name for note in self.notes if note.kind == "shared directory"}
            with suppress(StatusError):  # A fault has hit the API.
                for claim in await client.items("persistentvolumeclaims"):
                    spec = claim["spec"]
                    if spec.get("storageClassName") in shared and not spec.get("volumeName"):
                        await client.apply(_shared_volume(claim, directory))

    def remove_files(self) -> None:
        """Remove the host directories that back shared volumes, once the cluster has stopped."""
        if self._directory:
            remove_tree(self._directory)


async def _active_provisioners(client: Client) -> set[str | None]:
    await anyio.sleep(_PROVISIONING_S)
    volumes = (await client.list("persistentvolumes"))["items"]
    return {_annotations(volume).get(PROVISIONED_BY) for volume in volumes}


def _shared_volume(claim: Object, directory: Path) -> Object:
    """Create a host directory for a PVC, and return a hostPath PersistentVolume for it."""
    spec, path = claim["spec"], directory / f"pvc-{claim['metadata']['uid']}"
    path.mkdir(exist_ok=True)
    path.chmod(0o777)
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": path.name, "annotations": {PROVISIONED_BY: _SHARED_PROVISIONER}},
        "spec": {
            "capacity": {"storage": spec["resources"]["requests"]["storage"]},
            "accessModes": spec["accessModes"],
            "storageClassName": spec["storageClassName"],
            "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
            "hostPath": {"path": f"{_SHARED_PATH}/{path.name}"},
        },
    }
