"""A pod in the process runtime: its namespaces, images and container sandboxes."""

import hashlib
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from attrs import Factory, define, evolve

from kube_actors.node.images import (
    PYTHON,
    BadImage,
    Catalogue,
    Image,
    ImageStore,
    PythonImage,
    StoredImage,
    missing_names,
    resolve_user,
    script_directories,
)
from kube_actors.node.runtimes.process.applets import add_applets
from kube_actors.node.runtimes.process.cgroups import Cgroup
from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.sandbox import (
    BundleSandbox,
    ContainerSandbox,
    LinkedSandbox,
    MountedSandbox,
    PodNamespaces,
    SingleUserSandbox,
)
from kube_actors.node.runtimes.properties import REPORTS, do_all_containers_report, report_env
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    ContainerStatus,
    ImageStatus,
    Mount,
    RuntimeRefused,
    SandboxConfig,
    SandboxStatus,
    refused_as,
)
from kube_actors.node.runtimes.security import Security
from kube_actors.serialization import remove_tree

if TYPE_CHECKING:
    from kube_actors.node.images.stock import Server

_LINKS = "/run/kube-actors/bin"


@define
class ProcessPod:
    """A pod's state in the process runtime.

    ``oci`` is the path of runc or crun, or None if host programs substitute for images. ``images``
    stay locked against garbage collection until the pod is removed. ``pulls`` holds the pending and
    failed pulls, and ``looked_up`` the images that local engines were asked for. The entries of
    ``winners`` run as on a node without images.
    """

    config: SandboxConfig
    status: SandboxStatus
    namespaces: PodNamespaces | None
    oci: str | None
    node_dir: Path
    winners: Catalogue | None = None
    looked_up: set[str] = Factory(set)
    containers: list[ProcessContainer] = Factory(list)
    images: list[tuple[str, StoredImage]] = Factory(list)
    pulls: dict[str, ImageStatus] = Factory(dict)

    @property
    def alive(self) -> bool:
        """Check whether any of the pod's processes has not been reaped yet."""
        held = self.namespaces is not None and self.namespaces.alive
        return held or any(each.group for each in self.containers)

    def runs_image(self, name: str) -> bool:
        """Check whether a container with this image gets the real one, if that can be had."""
        return bool(self.oci) and not (self.winners and self.winners.key_for(name, stock=False))

    def stored(self, name: str) -> StoredImage | None:
        """Return the image that ``name`` last resolved to for this pod, or None."""
        return dict(self.images).get(name)

    def hold(self, name: str, image: StoredImage) -> None:
        """Record which stored image the pod uses for an image name from now on.

        The image stays open, which protects it from garbage collection.
        """
        if (known := self.stored(name)) and known.id == image.id:
            image.close()
        else:
            self.images.append((name, image))

    def create(
        self,
        config: ContainerConfig,
        catalogue: Catalogue,
        cgroups: Sequence[Path],
        now: float,
        clock: Callable[[], float],
    ) -> ProcessContainer:
        """Create a container and its files on disk, without starting it. Raises RuntimeRefused."""
        key = f"{self.config.directory}/{config.name}/{config.attempt}/{self.status.created_at}"
        digest = hashlib.sha256(key.encode()).hexdigest()
        is_oci = self.runs_image(config.image)
        stored = self.stored(config.image) if is_oci else None
        entry = catalogue.find(config.image, stock=not is_oci)
        image = stored.program if stored else entry or Image()
        scheme, ref = ("oci", stored.id) if stored else ("process", f"process://{config.image}")
        status = ContainerStatus.of(config, f"{scheme}://{digest}", ref, now)
        with refused_as("CreateContainerError", BadImage):
            if server := not stored and _server(image, catalogue, config.image, is_oci):
                image, config = self._stock(server, image, config)
            elif not is_oci and catalogue.is_busybox(config.image):
                image, config = self._applets(image, config)
            config = evolve(config, security=_security(config.security, image, stored))
            config = evolve(config, mounts=tuple(map(self._resolve_image_volume, config.mounts)))
            ours = hashlib.sha256(str(self.config.directory).encode()).hexdigest()
            cgroup = Cgroup(cgroups, ours[:16], digest[:16])
            if self.namespaces is not None:
                config = evolve(
                    config, managed=(*cgroup.read_only_mounts(config.limits), *config.managed)
                )
            if missing_names() and not is_oci:
                links = Mount(_LINKS, self._link_python(), True)
                config = evolve(config, managed=(links, *config.managed))
            if isinstance(image, PythonImage) or do_all_containers_report(self.node_dir):
                config = self._with_report_folder(config, digest)
            if isinstance(image, PythonImage):
                image, config = self._python(image, config)
            place = self._container_sandbox(config, image, stored)
            return ProcessContainer(
                config, self.config, image, place, self._env(is_oci=is_oci), status, cgroup, clock
            )

    def kill(self) -> None:
        """Kill all of the pod's processes at once; exits are recorded when they are reaped."""
        for container in self.containers:
            if container.group is not None:
                container.group.kill()
        if self.namespaces is not None:
            self.namespaces.end()

    def release(self) -> None:
        """Release the pod's log handles, cgroups, image locks and namespaces."""
        for container in self.containers:
            container.log.end()
            container.cgroup.remove()
        for _, image in self.images:
            image.close()
        if self.namespaces is not None:
            self.namespaces.close()

    def remove_files(self) -> None:
        """Delete the pod's directory and garbage-collect unused images; call after ``release``."""
        assert self.config.directory is not None
        remove_tree(self.config.directory)
        if self.images:
            with suppress(OSError):
                ImageStore().collect()

    def _resolve_image_volume(self, mount: Mount) -> Mount:
        if not mount.image:
            return mount
        if self.namespaces is None:
            # Through a symbolic link, the pod could modify an image that all pods share.
            raise OSError("image volumes need namespaces")
        stored = self.stored(mount.image)
        if stored is None or not (part := stored.find(str(mount.host_path))).exists():
            raise OSError(f'image "{mount.image}" has no "{mount.host_path}"')
        return Mount(mount.container_path, part, True, stored.root)

    def _with_report_folder(self, config: ContainerConfig, digest: str) -> ContainerConfig:
        """Give a container a folder for its properties and its history, which outlives the pod."""
        name = f"{self.config.namespace}_{self.config.name[:100]}_{config.name}_{digest[:16]}"
        folder = self.node_dir / "reports" / name
        folder.mkdir(parents=True, exist_ok=True)
        folder.chmod(0o777)
        if self.namespaces is None:
            return evolve(config, env=(*config.env, *report_env(str(folder)).items()))
        managed = (Mount(REPORTS, folder), *config.managed)
        return evolve(config, managed=managed, env=(*config.env, *report_env().items()))

    def _python(self, image: PythonImage, config: ContainerConfig) -> tuple[Image, ContainerConfig]:
        from kube_actors.node.runtimes.process.python_images import prepare

        pod = self.config
        assert pod.directory is not None
        own = pod.directory / "images" / config.name
        return prepare(
            image, config, own, self.node_dir, has_namespaces=self.namespaces is not None
        )

    def _stock(
        self, server: "Server", entry: Image, config: ContainerConfig
    ) -> tuple[Image, ContainerConfig]:
        from kube_actors.node.runtimes.process.stock_images import Surroundings, prepare

        assert self.config.directory is not None
        namespaces = self.namespaces
        surroundings = Surroundings(
            self.config.ip,
            self._env()["PATH"],
            has_namespaces=namespaces is not None,
            has_users=namespaces is not None and "users" in namespaces.launcher.can,
            has_own_ports=namespaces is not None and bool(namespaces.network),
        )
        own = self.config.directory / "images" / config.name
        return prepare(server, entry, config, own, surroundings)

    def _applets(self, image: Image, config: ContainerConfig) -> tuple[Image, ContainerConfig]:
        path, has_namespaces = self._env()["PATH"], self.namespaces is not None
        return add_applets(image, config, self.node_dir, path, has_namespaces=has_namespaces)

    def _container_sandbox(
        self, config: ContainerConfig, image: Image, stored: StoredImage | None
    ) -> ContainerSandbox:
        assert self.config.directory is not None
        own = self.config.directory / "containers" / config.name / str(config.attempt)
        if self.namespaces is None:
            config = evolve(config, mounts=(*_directories(image), *config.mounts))
            return LinkedSandbox(
                own, config, config.working_dir or image.working_dir, self.config.namespace
            )
        if self.oci and not self.namespaces.is_alone(config):
            # Drop SYS_PTRACE: it could trace runc, which has the host's files and full privileges.
            dropped = (*config.security.drop, "SYS_PTRACE")
            config = evolve(config, security=evolve(config.security, drop=dropped))
        if stored and self.oci:
            has_users = "users" in self.namespaces.launcher.can
            if has_users or stored.user(config.security.user, config.security.group)[:2] == (0, 0):
                return BundleSandbox(self.namespaces, own, config, stored, self.oci)
            return SingleUserSandbox(self.namespaces, own, config, stored, self.node_dir)
        config = evolve(config, managed=(*_directories(image), *config.managed))
        return MountedSandbox(
            self.namespaces, own, config, image, self.node_dir, bare=self.runs_image(config.image)
        )

    def _link_python(self) -> Path:
        """Return a directory in which ``python`` and ``python3`` are our interpreter."""
        assert self.config.directory is not None
        directory = self.config.directory / "bin"
        if not directory.exists():
            directory.mkdir()
            directory.chmod(0o755)
            for name in missing_names():
                (directory / name).symlink_to(PYTHON)
        return directory

    def _env(self, *, is_oci: bool = False) -> dict[str, str]:
        path = [*script_directories(), os.environ.get("PATH", os.defpath)]
        if missing_names() and not is_oci:
            path.insert(0, _LINKS if self.namespaces else str(self._link_python()))
        own = {
            "PATH": ":".join(path),
            "HOSTNAME": self.config.hostname or self.config.name,
            "KUBE_ACTORS_NODE_DIR": str(self.node_dir),
            "KUBE_ACTORS_POD_DIR": str(self.config.directory),
        }
        if is_oci and self.winners:
            return own  # A bug finder must not supply what the manifests lack.
        return own | {
            "POD_IP": self.config.ip,
            "POD_NAME": self.config.name,
            "POD_NAMESPACE": self.config.namespace,
            "NODE_NAME": self.config.node_name,
        }


def _server(entry: Image, catalogue: Catalogue, name: str, is_oci: bool) -> "Server | None":
    """Return the stock server that a container runs or builds on. Raises RuntimeRefused."""
    try:
        return entry.base_server() or (None if is_oci else catalogue.stock_server(name))
    except ValueError as error:
        raise RuntimeRefused("CreateContainerError", f"the image's base: {error}") from None


def _security(requested: Security, image: Image, stored: StoredImage | None) -> Security:
    """Check a container's security context, and fill in the user of its catalogue entry."""
    uid = stored.user(requested.user, 0)[0] if stored else os.geteuid()
    effective = requested
    if requested.user is None and image.user is not None:
        try:
            uid, gid = resolve_user(image.user)
        except ValueError as error:
            raise RuntimeRefused("CreateContainerError", f"the image's user: {error}") from None
        effective = evolve(
            requested, user=uid, group=gid if requested.group is None else requested.group
        )
    if stored and stored.user_name and requested.non_root and requested.user is None:
        raise RuntimeRefused(
            "CreateContainerConfigError",
            f"container has runAsNonRoot and image has non-numeric user ({stored.user_name}), "
            "cannot verify user is non-root",
        )
    if text := requested.refusal(uid):
        raise RuntimeRefused("CreateContainerConfigError", text)
    return effective


def _directories(image: Image) -> list[Mount]:
    return [Mount(path, Path(ours).absolute(), True) for path, ours in image.directories.items()]
