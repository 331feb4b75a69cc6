"""A pod that runs its real images without a node, so that its caller can kill and restart it."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from posixpath import normpath

from attrs import evolve

from kube_actors.api import Object, containers_of
from kube_actors.host import has_other_ids
from kube_actors.node import images, volumes
from kube_actors.node.confinement import parts_below
from kube_actors.node.env import Sources, environment, expand_all
from kube_actors.node.lifecycle.security import security_of
from kube_actors.node.runtimes import ContainerConfig, Mount, process

_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
_SHARED_MEMORY = "/dev/shm"
_IGNORED = ("startupProbe", "livenessProbe", "readinessProbe", "lifecycle")


def find_image(container: Object) -> str:
    """Bring a container's image into the store, and return its ID. Raises ValueError."""
    name, store = container.get("image", ""), images.ImageStore()
    default = "Always" if images.split_name(name)[1] == "latest" else "IfNotPresent"
    try:
        images.Fetch(store, name).from_anywhere(container.get("imagePullPolicy") or default)
    except images.BadImage as error:
        advice = "build it, or log in to its registry"
        raise ValueError(f"the image {name} could not be fetched: {error}: {advice}") from None
    if (entry := store.lookup(name)) is None:
        raise ValueError(f"the image {name} has been deleted from the image store")
    return entry.image_id


def find_images(pod: Object, find: Callable[[Object], str]) -> tuple[dict[str, str], list[str]]:
    """Return each container's image ID, and notes on how a ``StandalonePod`` differs from ``pod``.

    Raises ValueError if the main container or an init container lacks its image.
    """
    main, *sidecars = pod["spec"]["containers"]
    initial = pod["spec"].get("initContainers") or ()
    sidecars += (each for each in initial if each.get("restartPolicy") == "Always")
    needed = (main, *(each for each in initial if each not in sidecars))
    found, notes = {each.get("name", ""): find(each) for each in needed}, []
    for sidecar in sidecars:
        name = sidecar.get("name", "")
        try:
            found[name] = find(sidecar)
        except ValueError as error:
            notes.append(f"the sidecar {name} is not run, as {error}")
    running = [each for each in (*needed, *sidecars) if each.get("name", "") in found]
    if ignored := dict.fromkeys(name for each in running for name in _ignored_settings(each)):
        notes.append(f"these settings of the pod have no effect: {', '.join(ignored)}")
    if not has_other_ids() and any(_is_non_root(pod, each, found) for each in running):
        notes.append(
            "without root or subordinate IDs, a container's user owns all its files, "
            "so file permissions are not tested"
        )
    return found, notes


def _ignored_settings(container: Object) -> Iterator[str]:
    yield from (name for name in _IGNORED if container.get(name))
    if (container.get("resources") or {}).get("limits"):
        yield "limits"


def _is_non_root(pod: Object, container: Object, image_ids: Mapping[str, str]) -> bool:
    if (image := images.ImageStore().open_id(image_ids[container.get("name", "")])) is None:
        return False
    # The start of the container reports a user that the image lacks.
    with closing(image), suppress(images.BadImage):
        return image.user(security_of(pod, container).user, None)[0] != 0
    return False


class StandalonePod:
    """The volumes and the command of a pod, whose first container is its main one.

    ``image_ids`` has the stored image of each container by its name; a container without an entry
    is left out. ``token`` is that of the pod's service account. The methods keep all files below
    their ``directory``. Probes, hooks and resource limits have no effect.
    """

    def __init__(self, pod: Object, image_ids: Mapping[str, str], token: str) -> None:
        self._pod, self._image_ids, self._token = pod, image_ids, token
        self._volumes = {each["name"]: each for each in pod["spec"].get("volumes") or ()}
        every = (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])
        self._containers = [each for each in every if each["name"] in image_ids]
        self._main: Object = pod["spec"]["containers"][0]
        self._contents: dict[str, dict[str, volumes.File]] = {}
        self._environments: dict[str, dict[str, str]] = {}

    def resolve(self, sources: Sources) -> None:
        """Take the variables and the volumes' files from ``sources``. Raises MissingReference."""
        pod = self._pod
        self._environments = {e["name"]: environment(pod, e, sources) for e in self._containers}
        used = {m["name"] for each in self._containers for m in each.get("volumeMounts") or ()}
        for name, volume in self._volumes.items():
            if name in used and volumes.has_files(volume):
                issued = dict.fromkeys(volumes.tokens(volume), self._token)
                files = volumes.contents(pod, volume, sources, issued)
                # No fsGroup is applied to them, so every user of the pod may read them.
                self._contents[name] = {
                    path: volumes.File(file.data, file.mode | 0o444) for path, file in files.items()
                }

    def write_volumes(self, directory: Path) -> None:
        """Create the volumes, or update their files while the pod runs."""
        for place, name in sorted((self._place(directory, name), name) for name in self._volumes):
            place.parent.mkdir(parents=True, exist_ok=True)
            volumes.make_volume(place)
            if name in self._contents:
                volumes.write_volume(place, self._contents[name])

    @staticmethod
    def written_root(directory: Path) -> Path:
        """Return the directory that has the main container's writable volumes at their paths."""
        return directory / "written"

    def left_out(self) -> list[str]:
        """Return the names of the sidecars that do not run, because they have no image."""
        names = (each["name"] for each in containers_of(self._pod["spec"]))
        return [name for name in names if name not in self._image_ids]

    @staticmethod
    def crashing_sidecars(directory: Path) -> list[str]:
        """Return the names of the sidecars that have been in a crash loop."""
        return sorted(mark.parent.name for mark in directory.glob("containers/*/crash-loop"))

    def _place(self, directory: Path, name: str) -> Path:
        for mount in self._main.get("volumeMounts") or ():
            is_whole = not (mount.get("subPath") or mount.get("subPathExpr"))
            if mount["name"] == name and is_whole and name not in self._contents:
                return self.written_root(directory) / normpath(f"/{mount['mountPath']}").strip("/")
        return directory / "volumes" / name

    def command(
        self,
        directory: Path,
        *,
        env: Mapping[str, str],
        shared: Mapping[str, Path],
        main_env: Mapping[str, str],
        main_files: Mapping[str, Path],
        more_arguments: Sequence[str] = (),
    ) -> list[str]:
        """Return the command that runs the pod until its main container exits. Raises ValueError.

        Every container gets ``env`` below its own variables, and the ``shared`` files and
        directories at their paths. The other arguments apply to the main container alone.
        """
        self.write_volumes(directory)
        volumes.make_volume(memory := directory / "shared-memory")
        spec = self._pod["spec"]
        for source in (*shared.values(), *main_files.values()):
            for path in (source, *source.rglob("*")):
                path.chmod(0o755 if path.is_dir() else 0o644)
        is_unmounted = spec.get("automountServiceAccountToken") is False
        managed = [Mount(_SHARED_MEMORY, memory)]
        managed += (
            Mount(path, source, read_only=True)
            for path, source in shared.items()
            if not (is_unmounted and path == _ACCOUNT)
        )
        configs = {
            container["name"]: self._config(container, directory, env, managed)
            for container in self._containers
        }
        main = configs.pop(self._main["name"])
        copies = (Mount(path, source) for path, source in main_files.items())
        main = evolve(main, env=(*main.env, *main_env.items()), mounts=(*main.mounts, *copies))
        return process.pod_command(
            [*configs.values(), main],
            directory / "containers",
            hostname=self._pod["metadata"]["name"][:63],
            shares_processes=bool(spec.get("shareProcessNamespace")),
            more_arguments=more_arguments,
        )

    def _config(
        self, container: Object, directory: Path, env: Mapping[str, str], managed: Sequence[Mount]
    ) -> ContainerConfig:
        name = container["name"]
        is_init = container in (self._pod["spec"].get("initContainers") or ())
        own = self._environments[name]
        # These lead to the API server, whatever address the manifests expect.
        forced = {key: text for key, text in env.items() if key.startswith("KUBERNETES_SERVICE_")}
        return ContainerConfig(
            "",
            name,
            0,
            self._image_ids[name],
            command=tuple(container.get("command") or ()),
            args=tuple(container.get("args") or ()),
            env=tuple({**env, **own, **forced}.items()),
            working_dir=container.get("workingDir") or "",
            mounts=tuple(self._mounts(container, directory)),
            managed=tuple(managed),
            security=security_of(self._pod, container),
            init=is_init and container.get("restartPolicy") != "Always",
        )

    def _mounts(self, container: Object, directory: Path) -> Iterator[Mount]:
        env = self._environments[container["name"]]
        for mount in container.get("volumeMounts") or ():
            volume = self._place(directory, mount["name"])
            (expanded,) = expand_all([mount.get("subPathExpr") or ""], env)
            source = volume.joinpath(*parts_below(mount.get("subPath") or expanded))
            read_only = bool(mount.get("readOnly")) or mount["name"] in self._contents
            yield Mount(mount["mountPath"], source, read_only, volume)
