"""The interface between a test run and the operator under test, however that is executed."""

import errno
import inspect
import io
import os
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any, Protocol, runtime_checkable

import anyio
from anyio.abc import ByteStream, TaskGroup
from attrs import field, frozen

from kube_actors.api.manifest import dump_yaml
from kube_actors.apiserver.auth import YEAR_S, KeyPair, issue_client, kubeconfig
from kube_actors.cluster import Cluster
from kube_actors.node import StandalonePod
from kube_actors.operators.record.events import Remark
from kube_actors.operators.runners.servers import Servers
from kube_actors.serialization import ANY_FILE, write_output

OUTPUT_MAX = 4 << 20
_COMMON_NAME_MAX = 64
ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"


class Output(io.BytesIO):
    """The operator's stdout and stderr across all restarts, up to about ``OUTPUT_MAX`` bytes."""

    muted = False

    def write(self, data: Any) -> int:
        """Append ``data``; discard it if the buffer is full or ``muted`` is set."""
        return len(data) if self.muted or self.tell() > OUTPUT_MAX else super().write(data)

    def close(self) -> None:
        """Do nothing, so that the operator can write here again after a restart."""


class Ports:
    """Connects the cluster to the ports of the running operator instance, as for webhooks."""

    def __init__(self) -> None:
        self.dial: Callable[[int], Awaitable[ByteStream]] | None = None
        """Set while the operator is running."""

    async def open(self, port: int) -> ByteStream:
        """Connect to a port of the operator; for a ``Program``, without TLS even if it serves TLS.

        Raises:
            OSError: The operator is down, or does not listen on that port.
        """
        if self.dial is None:
            raise ConnectionRefusedError(errno.ECONNREFUSED, "the operator is not running")
        return await self.dial(port)

    @contextmanager
    def served_by(self, dial: Callable[[int], Awaitable[ByteStream]]) -> Iterator[None]:
        """Inside the block, make ``dial`` the way to connect to the operator's ports."""
        self.dial = dial
        try:
            yield
        finally:
            self.dial = None


@frozen
class RealNetwork:
    """The network of a cluster's real pods, as an operator's process joins it.

    Attributes:
        entry: The command prefix that runs a program in that network.
        address: The process's own address.
        name_server: The address of the cluster's DNS.
        searches: The domains in which a pod of the operator's namespace looks for a short name.
    """

    entry: tuple[str, ...]
    address: str
    name_server: str
    searches: tuple[str, ...]


@frozen
class Stage:
    """The environment that one test run gives the operator: cluster, credentials and files.

    ``tasks`` and ``directory`` last as long as the run. ``note`` reports a way in which the run
    differs from a real cluster. ``env``, ``args`` and ``files`` (contents by absolute path) are
    what the operator's pod would add. With ``private_network``, a process reaches only the API
    server, ``servers``, and the pods of ``real_network``.
    """

    cluster: Cluster
    tasks: TaskGroup
    directory: Path
    namespace: str
    token: str = field(repr=False)
    output: Output
    note: Callable[[str], None]
    env: Mapping[str, str] = field(factory=dict, kw_only=True, repr=False)
    args: Sequence[str] = field(default=(), kw_only=True)
    files: Mapping[str, bytes] = field(factory=dict, kw_only=True, repr=False)
    ports: Ports = field(factory=Ports, kw_only=True)
    private_network: bool = field(default=False, kw_only=True)
    uses_port_443: bool = field(default=False, kw_only=True)
    """True if the operator may listen on port 443, which kubernetes.default then cannot use."""
    refused: Callable[[str], None] = field(default=lambda target: None, kw_only=True)
    """Gets the target of each connection that the operator fails to make."""
    remark: Callable[[Remark], None] = field(default=lambda remark: None, kw_only=True)
    """Records an event."""
    next_change: Callable[..., anyio.Event] | None = field(default=None, kw_only=True)
    """Returns an event for the next change of an object of the resources that it is given."""
    servers: Servers | None = field(default=None, kw_only=True)
    account: str = field(default="operator", kw_only=True)
    real_network: RealNetwork | None = field(default=None, kw_only=True)
    pod: StandalonePod | None = field(default=None, kw_only=True)
    """The containers of an ``OperatorImage``."""

    def account_files(self) -> dict[str, bytes]:
        """Return the service account's files, by the paths at which every pod has them."""
        return {
            f"{ACCOUNT}/token": self.token.encode(),
            f"{ACCOUNT}/namespace": self.namespace.encode(),
            f"{ACCOUNT}/ca.crt": self.cluster.keys.authority.certificate_pem,
        }

    def write_files(self, files: Mapping[str, bytes]) -> None:
        """Write files where the operator finds them at their absolute paths, even while it runs."""
        for path, content in files.items():
            target = self.directory / "mounts" / os.path.normpath(f"/{path}").lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)

    def kubeconfig(self, server: str) -> str:
        """Write the operator's kubeconfig file for ``server``, and return its path."""
        path = self.directory / "kubeconfig"
        return str(write_output(path, dump_yaml(self._config(server)), ANY_FILE, private=True))

    def _config(self, server: str) -> dict[str, Any]:
        """Return a kubeconfig with the operator's token and, for HTTPS, any client certificate."""
        return kubeconfig(
            server,
            self.cluster.keys.authority.certificate_pem,
            client=self._certificate() if server.startswith("https:") else None,
            token=self.token,
            user="operator",
            namespace=self.namespace,
        )

    def _certificate(self) -> KeyPair | None:
        """Issue the service account a client certificate, for clients that take no token."""
        user = f"system:serviceaccount:{self.namespace}:{self.account}"
        if len(user) > _COMMON_NAME_MAX:
            return None
        return issue_client(
            self.cluster.keys.authority,
            user,
            ("system:serviceaccounts", f"system:serviceaccounts:{self.namespace}"),
            now_s=30 * YEAR_S,
            valid_s=100 * YEAR_S,
            # As secret as the token, and the same whenever a seed is run again.
            entropy=Random(self.token).randbytes,
        )


def environment_without(prefixes: tuple[str, ...]) -> dict[str, str]:
    """Return this process's environment without the variables that have any of the prefixes.

    Names are converted to capitals before they are matched.
    """
    return {key: text for key, text in os.environ.items() if not key.upper().startswith(prefixes)}


def given_arguments(
    cls: Callable[..., Any], values: dict[str, Any], skip: str = ""
) -> dict[str, Any]:
    """Return the arguments in ``values`` that differ from the defaults in ``cls``'s signature."""
    parameters = inspect.signature(cls).parameters
    return {
        name: values[name]
        for name, parameter in parameters.items()
        if name != skip and values[name] != parameter.default
    }


class OperatorInstance(Protocol):
    """One instance of the operator, from its start until it exits or is killed."""

    async def run(self) -> str:
        """Run the operator and return how it ended. Nothing is left running, even if cancelled."""

    def kill(self) -> None:
        """Kill the operator at once; it sends nothing more to the cluster."""

    def busy(self) -> bool:
        """Return True if the operator is using a CPU right now, or is waiting for one."""


@runtime_checkable
class Resumable(OperatorInstance, Protocol):
    """An instance that can be ended before a run is forked, and rebuilt in each copy of the run."""

    def suspend(self) -> bool:
        """End the operator's process, hidden from the cluster; True if ``resume`` is possible."""

    def resume(self, directory: Path) -> bool:
        """Rebuild the instance in ``directory``; return whether its state is restored."""


class Operator(Protocol):
    """An operator under test, which can be started repeatedly: a ``Command`` or a ``Program``.

    ``quiet_s`` and ``settle_s`` are the defaults for those arguments of ``OperatorTest``. A
    fault-free run waits ``linger_s`` for late writes. All three are seconds on the operator's
    clock; the cluster's clock runs ``pace`` times as fast.
    """

    quiet_s: float
    settle_s: float
    linger_s: float
    pace: float
    real_time: bool
    arguments: dict[str, Any]

    def drive(self, main: Callable[[], Awaitable[None]], seed: int) -> None:
        """Run ``main`` in an event loop on real or virtual time, whichever the operator needs."""

    def cluster_options(self, seed: int) -> dict[str, Any]:
        """Return the keyword arguments for ``Cluster`` that this operator needs."""

    def life(self, stage: Stage) -> OperatorInstance:
        """Return a new instance of the operator, with no state from earlier instances."""

    def in_real_time(self) -> "Operator":
        """Return the same operator in real time, so that other clients can run beside it."""

    def lines_missed(self) -> str:
        """Describe the operator's source lines that never ran; "" if coverage is not measured."""
