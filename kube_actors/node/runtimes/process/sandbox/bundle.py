"""Runs a container from an image with runc or crun, as an OCI Runtime Specification 1.0 bundle.

The OCI runtime stays in the foreground as the program's proxy, so it is managed like any other
process. It runs inside the namespaces that we create for the container, so nothing outlives them.
"""

import hashlib
import os
import subprocess
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

import orjson

from kube_actors.host import has_subordinate_ids, mapped_ranges
from kube_actors.host.features import oci_program
from kube_actors.node.env import valid_utf8
from kube_actors.node.images import StoredImage, owned_root
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.process.sandbox.namespaces import PodNamespaces
from kube_actors.node.runtimes.process.sandbox.volumes import Volumes, clean, declared_volumes
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount, RuntimeRefused
from kube_actors.node.runtimes.security import CAPABILITIES, MASKED_PATHS, READ_ONLY_PATHS, User
from kube_actors.serialization import remove_tree

_WITHOUT_CGROUPS = {"runc": "--rootless=true", "crun": "--cgroup-manager=disabled"}
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_RUN = ("--log", "log", "--log-format", "json", "run", "--no-new-keyring")
# Wait for the PID file: after a cancelled start, a container counts as running while it is still
# being created.
_ONCE_MADE = ("sh", "-c", 'until [ -e pid ]; do sleep 0.01; done; exec "$@"', "sh")
_USUAL = (
    ("/dev", "tmpfs", "tmpfs", "nosuid,mode=755,size=65536k"),
    ("/dev/pts", "devpts", "devpts", "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620"),
    ("/sys", "bind", "/sys", "rbind"),
)


@cache
def oci_version(handler: str) -> str:
    """Return the version of a handler's OCI runtime, or "" if it is missing or unknown."""
    if program := oci_program(handler):
        with suppress(OSError, IndexError, subprocess.SubprocessError):
            # Pass an existing --root: crun creates its state directory even for --version.
            command = [program, "--root", "/", "--version"]
            return subprocess.check_output(command, text=True, timeout=5).split()[2]
    return ""


def _propagation(mounts: Sequence[Mount]) -> str:
    return "rshared" if any(each.propagation == "Bidirectional" for each in mounts) else "rslave"


class BundleSandbox:
    """A container sandbox as an OCI bundle in ``directory``, run by ``program`` (runc or crun).

    Raises RuntimeRefused, OSError.
    """

    env: Mapping[str, str] = {"PATH": DEFAULT_PATH}

    def __init__(
        self,
        pod: PodNamespaces,
        directory: Path,
        config: ContainerConfig,
        image: StoredImage,
        program: str,
    ) -> None:
        self._pod, self._directory, self._config, self._image = pod, directory, config, image
        self._command = [program, "--root", "state", _WITHOUT_CGROUPS[Path(program).name]]
        uid, gid, groups = image.user(config.security.user, config.security.group)
        self._rootless = "users" not in pod.launcher.can
        needed = [("uid", uid), *(("gid", each) for each in (gid, *config.security.groups))]
        for kind, number in () if self._rootless else needed:
            if not any(0 <= number - first < count for first, count in mapped_ranges(kind)):
                text = f"the {kind.upper()} {number} is beyond this user's IDs in /etc/sub{kind}"
                raise RuntimeRefused("CreateContainerError", text)
        self._root, self._owners = image.root, ""
        if has_subordinate_ids():
            self._root, self._owners = owned_root(image)
        self.user = User.of(uid, gid, () if self._rootless else (*groups, *config.security.groups))
        self._volumes = Volumes(config, directory / "message", (pod.shared_memory,))
        self._declared = declared_volumes(image, self._volumes)
        self.termination_message = self._volumes.termination_message

    def start(self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin) -> ProcessGroup:
        """Write the OCI bundle's config.json and spawn runc or crun to run the container.

        The process waits until ``open_gate`` is called on the returned group.
        """
        spec = self._spec() | {"process": self._process(argv, env, stdin)}
        (self._directory / "config.json").write_bytes(orjson.dumps(spec))
        order = self._order(*_RUN, "--pid-file", "pid", "container")
        order |= {
            "bundle": str(self._directory),
            "image": str(self._root),
            "owners": self._owners,
            "volumes": list(self._declared.values()),
            "mounts": self._volumes.order,
        }
        order |= {"map_user": (0, 0)} if self._rootless else {}
        group = self._pod.start(self._config, order, stdin)
        group.stands_in = True
        return group

    def start_beside(
        self, argv: Sequence[str], env: Mapping[str, str], running: ProcessGroup, stdin: Stdin
    ) -> ProcessGroup:
        """Spawn a command in the running container, using the OCI runtime's ``exec``."""
        process = orjson.dumps(self._process(argv, env, stdin))
        # Name the file by its hash, so that repeated probes reuse one file.
        name = f"{hashlib.sha256(process).hexdigest()}.json"
        (staged := self._directory / f"{threading.get_ident()}.new").write_bytes(process)
        staged.replace(self._directory / name)
        terminal = ("--tty",) if stdin is Stdin.TERMINAL else ()
        # With --log, runc prints errors without a timestamp and level.
        order = self._order("--log", os.devnull, "exec", *terminal, "--process", name, "container")
        order["argv"][:0] = _ONCE_MADE
        order["detached"] = not terminal
        joined = (*self._pod.beside(running), (running.pidfd, ("user",) if self._rootless else ()))
        group = self._pod.launcher.start(order, stdin, joined)
        group.stands_in, group.kills_on_sigusr1 = True, not terminal
        return group

    def is_made(self) -> bool:
        """Check whether runc or crun has started the container's program, by its PID file."""
        return (self._directory / "pid").exists()

    def has_ended(self, runtime: ProcessGroup) -> bool:
        """Check whether the container's program has started and exited, even if runc still runs.

        ``runtime`` is the runc or crun process, in whose ``/proc`` the program is looked up.
        """
        with suppress(OSError, ValueError):
            pid = int((self._directory / "pid").read_text())
            processes = Path(f"/proc/{runtime.pid}/root/proc")
            return processes / str(pid) not in processes.iterdir()
        return False

    def failure(self) -> str:
        """Return the exited OCI runtime's error if it failed to start the program, else ""."""
        with suppress(OSError, LookupError, ValueError):
            if not self.is_made():
                last = (self._directory / "log").read_text(errors="replace").splitlines()[-1]
                return str(orjson.loads(last)["msg"])
        return ""

    def remove(self) -> None:
        """Delete the bundle, including everything that the container wrote."""
        remove_tree(self._directory)

    def _order(self, *arguments: str) -> dict[str, Any]:
        argv = [*self._command, *arguments]
        return {"argv": argv, "env": {"PATH": DEFAULT_PATH}, "directory": str(self._directory)}

    def _process(self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin) -> dict[str, Any]:
        security, user = self._config.security, self.user
        ours = int(Path("/proc/self/status").read_text().partition("CapBnd:")[2].split()[0], 16)
        held = [
            f"CAP_{name}" for name in security.capabilities if ours >> CAPABILITIES.index(name) & 1
        ]
        return {
            # JSON cannot hold other bytes; containerd, too, hands runc U+FFFD for each.
            "args": [valid_utf8(each) for each in argv],
            "env": [valid_utf8(f"{name}={value}") for name, value in env.items()],
            "cwd": clean(self._config.working_dir or self._image.program.working_dir),
            "terminal": stdin is Stdin.TERMINAL,
            "user": {
                "uid": user.uid,
                "gid": user.gid,
                "additionalGids": [] if self._rootless else user.groups,
            },
            "capabilities": dict.fromkeys(("bounding", "effective", "permitted"), held),
            "noNewPrivileges": security.no_new_privileges,
        }

    def _spec(self) -> dict[str, Any]:
        security = self._config.security
        volumes = (
            (
                path,
                "bind",
                f"{self._directory}/mounts/{number}",
                f"rbind,{_propagation([each])}" + (",ro" if each.read_only else ""),
            )
            for number, (path, each) in enumerate(self._volumes.mounts.items())
        )
        declared = (
            (path, "bind", f"{self._directory}/declared/{number}", "bind")
            for number, path in enumerate(self._declared)
        )
        by_depth = sorted((*declared, *volumes), key=lambda mount: mount[0].count("/"))
        alone = self._pod.is_alone(self._config)
        own = ("mount", "uts", *(("pid",) if alone else ()))
        processes = (
            ("/proc", "proc", "proc", "nosuid") if alone else ("/proc", "bind", "/proc", "rbind")
        )
        linux: dict[str, Any] = {
            "namespaces": [{"type": name} for name in own],
            "rootfsPropagation": _propagation(self._config.mounts),
        }
        if not security.privileged:
            linux |= {"maskedPaths": MASKED_PATHS, "readonlyPaths": READ_ONLY_PATHS}
        if security.denied_calls:
            denied = {"names": security.denied_calls, "action": "SCMP_ACT_ERRNO"}
            linux["seccomp"] = {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [denied]}
        return {
            "ociVersion": "1.0.2",
            "root": {"path": "rootfs", "readonly": security.read_only_root},
            "hostname": self._pod.hostname,
            "mounts": [
                {"destination": path, "type": kind, "source": source, "options": options.split(",")}
                for path, kind, source, options in (processes, *_USUAL, *by_depth)
            ],
            "linux": linux,
        }
