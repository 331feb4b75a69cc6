"""Keeps this process away from the developer's own clusters while a test uses one of ours.

A client that was configured before the fixture began has another server's address. An audit hook
(PEP 578) refuses its connections, and subprocesses whose command line names such a kubeconfig. The
hook is installed only if there is a cluster to protect.
"""

import os
import re
import socket
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from kube_actors.client.kubeconfig import BadKubeconfig, merge_files
from kube_actors.cluster.kind_replacement import OWN_KUBECONFIG, client_environment
from kube_actors.host import names_cluster, user_kubeconfigs

Server = tuple[str, int]

_STARTS = ("subprocess.Popen", "os.system", "os.posix_spawn")
_EVENTS = frozenset(("socket.connect", "socket.getaddrinfo", "http.client.send", *_STARTS))
_CLIENTS = frozenset(("kubectl", "helm", "oc", "helmfile", "flux", "kapp", "skaffold"))
"""Programs that surely read the default kubeconfig."""
_SELECTING = ("KUBECONFIG", "KUBERNETES_SERVICE_HOST")
_SEPARATORS = re.compile(r"""[\s"'=:;&|<>()]+""")
"""What ends a path in a shell's command line, in a flag, or in a list of paths."""
_HOME = re.compile(r"^(~|\$HOME|\$\{HOME\})(?=/)")
_TO_ALLOW = "To allow it, set `kube_actors_guard = false` in pytest's configuration"


class WrongCluster(RuntimeError):
    """A test that has a cluster fixture tried to reach another cluster.

    It is not an OSError, so that clients neither retry nor hide it.
    """


def server_of(url: str) -> Server:
    """Return the host and port of a kubeconfig's ``server``. Raises ValueError."""
    parts = urlsplit(url if "//" in url else f"https://{url}")
    return parts.hostname or "", parts.port or (80 if parts.scheme == "http" else 443)


def _names_in(texts: Iterable[str]) -> set[str]:
    """Return the texts, and their words that may be paths."""
    return {name for text in texts for name in (text, *_SEPARATORS.split(text)) if name}


def _real_path(path: str) -> str:
    return os.path.realpath(os.path.expanduser(path))


def _other_kubeconfigs(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the kubeconfigs with clusters that clients find, each by its real path."""
    paths = [*user_kubeconfigs(environment), "~/.kube/config"]
    paths += filter(None, environment.get("KUBECONFIG", "").split(os.pathsep))
    found = {_real_path(path): path for path in paths if names_cluster(_real_path(path))}
    found.pop(_real_path(environment.get(OWN_KUBECONFIG, "")), None)
    return found


def other_servers(environment: Mapping[str, str]) -> dict[Server, str]:
    """Return the API servers that clients find in this environment, each with its source."""
    servers = {}
    for path in _other_kubeconfigs(environment).values():
        with suppress(BadKubeconfig):
            for cluster in merge_files([Path(os.path.expanduser(path))]).clusters.values():
                with suppress(ValueError):
                    servers[server_of(cluster.text("server"))] = path
    with suppress(KeyError, ValueError):
        port = int(environment["KUBERNETES_SERVICE_PORT"])
        servers[environment["KUBERNETES_SERVICE_HOST"], port] = "$KUBERNETES_SERVICE_HOST"
    return servers


class ClientGuard:
    """Protects the clusters that ``environment``, from before any fixture, leads to."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        self._environment = environment
        self._servers = other_servers(environment)
        self._kubeconfigs = _other_kubeconfigs(environment)
        self._active: list[tuple[Server, Path, pytest.MonkeyPatch]] = []
        self._is_watching = False
        self._install = cache(lambda: sys.addaudithook(self._audit))

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Refuse the other clusters during the block, also while the test's has not started."""
        if self._servers:
            self._install()
        self._is_watching = True
        try:
            yield
        finally:
            self._is_watching = False

    @contextmanager
    def allowing_only(self, url: str, kubeconfig: Path) -> Iterator[None]:
        """Refuse the other clusters during the block. ``url`` is the test cluster's."""
        with pytest.MonkeyPatch.context() as patches:
            self._active.append(entry := (server_of(url), kubeconfig, patches))
            try:
                if self._servers:
                    self._install()
                    self._end_connections()
                yield
            finally:
                self._active.remove(entry)

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event not in _EVENTS or not (self._active or self._is_watching):
            return
        if event == "subprocess.Popen":
            self._update_copy(arguments[3])
            self._check_command(*arguments[1:4])
        elif event == "os.system":
            self._check_command(arguments[0], None, None)
        elif event == "os.posix_spawn":
            self._check_command(arguments[1], None, arguments[2])
        elif event == "socket.getaddrinfo":
            self._check(arguments)
        elif event == "socket.connect":
            self._check(arguments[1])
        else:
            connection = arguments[0]
            self._check((connection.host, connection.port))
            self._check((connection._tunnel_host, connection._tunnel_port))

    def _check(self, address: object) -> None:
        if not isinstance(address, tuple) or len(address) < 2 or not str(address[1]).isdecimal():
            return
        host = os.fsdecode(address[0]) if isinstance(address[0], bytes) else str(address[0])
        server = host.lower(), int(address[1])
        if server in self._servers and all(server != entry[0] for entry in self._active):
            raise WrongCluster(
                f"this test has a kube_actors cluster, but a client tried to reach {host}:"
                f"{server[1]}, a cluster in {self._servers[server]}. Create the client in the "
                "test, or run `pytest --kube-actors`, which sets $KUBECONFIG before any import. "
                f"{_TO_ALLOW}"
            )

    def _check_command(self, words: Any, directory: Any, environment: Any) -> None:
        """Refuse a subprocess whose arguments or ``$KUBECONFIG`` name a protected kubeconfig."""
        variables = os.environ if environment is None else environment
        words = [words] if isinstance(words, str | bytes) else words
        names = _names_in(map(os.fsdecode, words))
        default = os.fsdecode(variables.get("KUBECONFIG", ""))
        is_client = any(os.path.basename(name) in _CLIENTS for name in names)
        if is_client and names.isdisjoint(("--kubeconfig", "KUBECONFIG")):
            names |= _names_in([default or "~/.kube/config"])
        elif self._active:  # Before that, every subprocess inherits the user's variable.
            names |= _names_in([default])
        home = os.fsdecode(variables.get("HOME") or os.path.expanduser("~"))
        for name in names:
            path = os.path.join(os.fsdecode(directory or ""), _HOME.sub(lambda _: home, name))
            is_file = os.path.isfile(path)  # False for a text that cannot be a path.
            if is_file and (found := self._kubeconfigs.get(os.path.realpath(path))):
                raise WrongCluster(
                    f"this test has a kube_actors cluster, but a subprocess was given {found}, "
                    "your own kubeconfig. Let it use the $KUBECONFIG that the cluster's fixture "
                    "sets, and let a fixture that starts it request that fixture. Or run "
                    f"`kube-actors run -- pytest`, which hides your file. {_TO_ALLOW}"
                )

    def _update_copy(self, environment: object) -> None:
        """Lead a subprocess to the test cluster, unless its environment chooses another itself.

        The environment may have been copied too early, or be made without ``$KUBECONFIG``.
        """
        if (
            self._active
            and isinstance(environment, dict)
            and environment.get("HOME") == self._environment.get("HOME")
            and all(
                environment.get(key) in (None, "", self._environment.get(key)) for key in _SELECTING
            )
        ):
            _, kubeconfig, patches = self._active[-1]
            set_variables(patches, environment, kubeconfig)

    def _end_connections(self) -> None:
        """Shut down pooled connections to the other clusters, which would need no ``connect``."""
        for name in os.listdir("/dev/fd") if os.path.isdir("/dev/fd") else ():
            with suppress(OSError):
                blocking = os.get_blocking(int(name))
                connection = socket.socket(fileno=int(name))
                try:
                    if socket.getdefaulttimeout() is not None:  # The constructor has applied it.
                        os.set_blocking(int(name), blocking)
                    self._check(connection.getpeername())
                except WrongCluster:
                    connection.shutdown(socket.SHUT_RDWR)
                finally:
                    connection.detach()


def set_variables(
    patches: pytest.MonkeyPatch, environment: Mapping[str, str], kubeconfig: Path
) -> None:
    """Change an environment so that it leads to ``kubeconfig``, until ``patches`` are undone."""
    for name, value in client_environment(kubeconfig).items():
        if value is None:
            patches.delitem(environment, name, raising=False)
        else:
            patches.setitem(environment, name, value)
