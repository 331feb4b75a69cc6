"""Stand-ins for the ``etcd`` and ``kube-apiserver`` that controller-runtime's envtest starts.

Each ``kube-apiserver`` is a control plane with a store of its own. The ``etcd`` only responds to
health checks, takes that store down when it stops, and keeps a snapshot of the store while the
suite restarts its API server.
"""

import os
import re
import shutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import AsyncExitStack
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import anyio
import attrs

from kube_actors._base.frozen import define
from kube_actors.api import DEFAULT_RELEASE, Release, release_of
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.stand_ins.apiserver_flags import read_apiserver_flags
from kube_actors.cluster.stand_ins.control_plane import ControlPlane, run_control_plane, serving
from kube_actors.cluster.stand_ins.go_flags import split_flags
from kube_actors.cluster.stand_ins.server import Invocation, Program, Refused
from kube_actors.cluster.stand_ins.worker import run_in_child

_HELP: Final = "A stand-in of kube_actors; see `kube-actors run --help`."
"""envtest passes some flags only if the help lists them, and the stand-ins need none of those."""
_ETCD_FLAGS: Final = (
    *("listen-*-urls", "*advertise-*-urls", "data-dir", "wal-dir", "name", "initial-cluster*"),
    *(
        "log*",
        "debug",
        "unsafe-no-fsync",
        "snapshot-count",
        "heartbeat-interval",
        "election-timeout",
    ),
)
"""Patterns of the flags that are honoured, or that change nothing for a client of the API."""
_VERSION: Final = "ENVTEST_K8S_VERSION"
"""The variable in which kubebuilder's Makefiles have the version for ``setup-envtest``."""
_EXPORTED_VERSION: Final = f"KUBE_ACTORS_{_VERSION}"
_NOT_THE_API: Final = (
    "this etcd is a stand-in of kube_actors, and responds only to /health; the objects of its API "
    "server are not stored here"
)


@define
class _Etcd:
    """A running stand-in for etcd. ``snapshot`` has what its last API server stored."""

    snapshot: bytes | None = attrs.field(default=None, repr=False)
    is_in_use: bool = False
    stopped: anyio.Event = attrs.field(factory=anyio.Event)


class Envtest:
    """The programs of envtest. Each control plane runs the built-in ``controllers``, or none.

    ``on_start`` gets each control plane before the control plane serves its first request.
    Without it, control planes that run at the same time get a process each.
    ``release`` is the version that the user has chosen; without it, the suite's Makefile chooses.
    Raises InvalidConfig if a controller is unknown.
    """

    def __init__(
        self,
        controllers: Sequence[str] = (),
        on_start: Callable[[Cluster], object] | None = None,
        release: Release | None = None,
    ) -> None:
        self._on_start, self._release = on_start, release
        self._controllers = ClusterConfig(controllers=tuple(controllers or ["-*"])).controllers
        self._etcd_by_url: dict[str, _Etcd] = {}
        self._served_here = 0
        self.unused = (
            "the command started no control plane of kube_actors. Either it ran no envtest suite "
            "(pass -count=1 if Go has cached the result), or the suite sets UseExistingCluster or "
            "DownloadBinaryAssets, or the Path of its API server"
        )
        """Why nothing has been tested on a stand-in; empty once a control plane has served."""

    @property
    def programs(self) -> Mapping[str, Program]:
        """The stand-ins, by the name of the program that each replaces."""
        return {
            "etcd": self._run_etcd,
            "kube-apiserver": self._run_apiserver,
            "kubectl": _no_kubectl,
        }

    def environment(self, scripts: Path) -> dict[str, str | None]:
        """Return the variables that lead envtest and ``setup-envtest`` to ``scripts``."""
        if kubectl := shutil.which("kubectl"):
            (scripts / "kubectl").unlink()
            (scripts / "kubectl").symlink_to(Path(kubectl).absolute())
        # setup-envtest does not pass its version on. make reads this as an assignment on its
        # command line, so it exports the expanded value to every recipe.
        export = f"{_EXPORTED_VERSION}=$$({_VERSION})"
        return {
            "MAKEFLAGS": f"{os.environ.get('MAKEFLAGS', '')} {export}".strip(),
            # These two take precedence over the KUBEBUILDER_ASSETS that a Makefile sets.
            "TEST_ASSET_ETCD": str(scripts / "etcd"),
            "TEST_ASSET_KUBE_APISERVER": str(scripts / "kube-apiserver"),
            # setup-envtest prints this directory, if all three programs are in it.
            "KUBEBUILDER_ASSETS": str(scripts),
            "ENVTEST_USE_ENV": "true",
            "ENVTEST_INSTALLED_ONLY": "true",
            "USE_EXISTING_CLUSTER": None,
        }

    async def _run_etcd(self, invocation: Invocation) -> int:
        flags, _ = split_flags(invocation.arguments)
        if flags.keys() & {"help", "h", "version"}:
            await invocation.print(_HELP)
            return 0
        for name in flags:
            if name and not any(fnmatchcase(name, pattern) for pattern in _ETCD_FLAGS):
                raise Refused(f"--{name} is not supported")
        urls = flags.get("listen-client-urls", ["http://localhost:2379"])[-1].split(",")
        etcd = _Etcd()
        async with AsyncExitStack() as stack:
            for url in urls:
                if not url.startswith("http://"):
                    raise Refused(f"--listen-client-urls takes only http:// URLs, not {url!r}")
                await stack.enter_async_context(serving(_health, urlsplit(url).netloc, None))
                self._etcd_by_url[url] = etcd
                stack.callback(self._etcd_by_url.pop, url)
            await invocation.stop_requested.wait()
        etcd.stopped.set()
        return 0

    async def _run_apiserver(self, invocation: Invocation) -> int:
        if {"--help", "-h", "--version"} & {*invocation.arguments}:
            await invocation.print(_HELP)
            return 0
        release = self._release or _release_of_makefile(invocation.environment)
        flags = read_apiserver_flags(invocation.arguments, invocation.directory, release)
        if switch := re.search(r"api/(all|alpha|beta)(?!=[f0])", " ".join(invocation.arguments)):
            invocation.report(
                f"warning: --runtime-config {switch[0]} adds only the alpha and beta APIs that "
                "kube_actors implements, and only with their feature gates"
            )
        known = (self._etcd_by_url[url] for url in flags.etcd_servers if url in self._etcd_by_url)
        etcd = next(known, None) or _Etcd()
        if etcd.is_in_use:
            raise Refused("--etcd-servers: a second API server on one etcd is not supported")
        etcd.is_in_use = True
        try:
            arguments, directory = tuple(invocation.arguments), invocation.directory
            plane = ControlPlane(arguments, directory, release, self._controllers, etcd.snapshot)
            etcd.snapshot = await self._run(plane, invocation.stop_requested, etcd.stopped)
        finally:
            etcd.is_in_use = False
        return 0

    async def _run(
        self, plane: ControlPlane, stop: anyio.Event, etcd_stopped: anyio.Event
    ) -> bytes | None:
        """Run a control plane in this process, or in a child if one already runs here."""
        if self._served_here and self._on_start is None and (os.process_cpu_count() or 1) > 1:
            return await run_in_child(plane, stop, etcd_stopped, self._note_use)
        self._served_here += 1
        try:
            return await run_control_plane(plane, stop, etcd_stopped, self._started)
        finally:
            self._served_here -= 1

    def _note_use(self) -> None:
        self.unused = ""

    def _started(self, cluster: Cluster) -> None:
        self._note_use()
        if self._on_start is not None:
            self._on_start(cluster)


def _release_of_makefile(environment: Mapping[str, str]) -> Release:
    """Return the version that the suite asks of ``setup-envtest``, or the default.

    Raises Refused.
    """
    selector = (environment.get(_EXPORTED_VERSION) or environment.get(_VERSION, "")).strip()
    if selector in ("", "latest", "latest-on-disk"):
        return DEFAULT_RELEASE
    try:
        # A selector such as 1.35.x, 1.35.*! or ~1.35.1 allows several patches of one version.
        return release_of(re.sub(r"^~|(\.[x*])?!?$", "", selector))
    except ValueError as error:
        raise Refused(f"{_VERSION}: {error}; --kubernetes-version overrides it") from None


async def _health(scope: Any, _: Any, send: Any) -> None:
    """The ASGI application of the stand-in for etcd."""
    status, body = (200, '{"health":"true"}') if scope["path"] == "/health" else (501, _NOT_THE_API)
    await send({"type": "http.response.start", "status": status, "headers": []})
    await send({"type": "http.response.body", "body": body.encode()})


async def _no_kubectl(_: Invocation) -> int:
    raise Refused("kubectl is not part of kube_actors: install it in a directory of $PATH")
