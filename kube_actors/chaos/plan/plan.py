"""The configuration of a chaos test: what it runs, and the limits that it checks."""

import re
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from attrs import Factory, frozen

from kube_actors.api import DEFAULT_RELEASE, Object, Release, release_of
from kube_actors.campaign import Check
from kube_actors.campaign.suite import TestCase
from kube_actors.chaos.plan.workloads import choose_workload
from kube_actors.cluster import PodNetworkName
from kube_actors.faults import Schedule
from kube_actors.node.images import SCRIPTED_IMAGE

VALUE: Final = "$VALUE"
"""The placeholder in a ``Request`` that is replaced by each write's unique value."""
REQUEST_S: Final = 2.0
"""How long the load waits for a response."""
DEFAULT_CLASS: Final = "standard"
SETTLE_S: Final = 120.0
WATCH_S: Final = 20.0
_RATE: Final = 10.0
_FIRST_WRITE_S: Final = 60.0

Functions = Mapping[str, tuple[str, ...]]
"""The names of the positional parameters of each function that a client file defines."""


@frozen
class Probe:
    """An HTTP GET through a Service, which must respond with a status of 2xx or 3xx."""

    namespace: str
    service: str
    port: int
    path: str

    @classmethod
    def parse(cls, text: str, namespace: str = "default") -> "Probe":
        """Parse ``[NAMESPACE/]SERVICE:PORT[/PATH]``. Raises ValueError."""
        found = re.fullmatch(r"(?:([a-z0-9-]+)/)?([a-z0-9-]+):([0-9]{1,5})(/[!-~]*)?", text)
        if found is None:
            raise ValueError(f"{text!r} is not a probe: write [NAMESPACE/]SERVICE:PORT[/PATH]")
        return cls(found[1] or namespace, found[2], int(found[3]), found[4] or "/")

    @property
    def service_name(self) -> str:
        """The probe's Service, as ``service/NAMESPACE/NAME``."""
        return f"service/{self.namespace}/{self.service}"

    def __str__(self) -> str:
        return f"{self.namespace}/{self.service}:{self.port}{self.path}"


@frozen
class Request:
    """An HTTP request through a Service. Its path, headers and body may contain ``VALUE``."""

    target: Probe
    method: str
    headers: Mapping[str, str]
    body: str

    @property
    def has_value(self) -> bool:
        """True if the request contains the placeholder ``VALUE``."""
        return any(VALUE in text for text in (self.target.path, self.body, *self.headers.values()))


@frozen
class Requests:
    """The HTTP write and read of ``--requests``.

    The write stores a unique value. The read returns all values. If the read contains the
    placeholder ``VALUE``, it returns only that value.

    Attributes:
        acknowledgements: The statuses that acknowledge a write.
        occurrences: How many times a value that was written once appears in the read's response.
        settle_s: For how long the read must not change before a missing write counts as lost.
        watch_s: For how long the read must not change if no write is missing, to catch late
            duplicates.
    """

    write: Request
    read: Request
    acknowledgements: Collection[int]
    occurrences: int
    settle_s: float
    watch_s: float


@frozen
class ClientFile:
    """A ``--client`` file, and the Python interpreter that runs it.

    ``settings`` has the file's constants ``SETTLE`` and ``WATCH`` as written, or None. If
    ``functions`` is not given, the file defines ``write`` and ``read``. The fields that also exist
    in ``Requests`` mean the same as there.
    """

    path: Path
    interpreter: str = sys.executable
    settle_s: float = SETTLE_S
    watch_s: float = WATCH_S
    occurrences: int = 1
    settings: Mapping[str, object] = Factory(dict)
    functions: Functions = Factory(dict)

    @property
    def takes_address(self) -> bool:
        """True if the client file's ``connect`` takes the address of one data store member."""
        return bool(self.functions.get("connect"))


WriteCheck = Requests | ClientFile


@frozen
class Chart:
    """A Helm chart of the application. On virtual time, only hooks and upgrades need Helm.

    Attributes:
        path: Its directory or archive, with all dependencies.
        options: Helm's options for the namespace and the values.
        span: Where its rendered objects are in the plan's manifests. These objects replace the
            chart wherever Helm does not run.
        hooks: Its install hooks that are Jobs or Pods, or that Helm deletes again, as rendered.
        upgrades_earlier: It is another version of an earlier chart, whose release it upgrades.
    """

    path: Path
    release: str
    options: Sequence[str]
    span: range
    hooks: Sequence[Object] = ()
    upgrades_earlier: bool = False


@frozen
class Version:
    """One version of the application. The fields mean the same as in ``Plan``."""

    manifests: Sequence[Any]
    charts: Sequence[Chart] = ()


@frozen
class Limits:
    """The limits on the harm to each Service in one run. None means no limit.

    Attributes:
        outage_s: The longest time in which no request succeeds.
        errors: The number of failed requests.
        error_share: Their share of all requests, from 0 to 1.
        drain_s: The time for which a pod may hold up a drain.
        stale_s: The time for which reads may lack a value that was acknowledged or read.
    """

    outage_s: float | None = None
    errors: int | None = None
    error_share: float | None = None
    drain_s: float | None = None
    stale_s: float | None = None

    @property
    def on_requests(self) -> str:
        """The name of the option that limits failed requests: "max-outage" or "max-errors".

        It is "" if the user set neither option.
        """
        if self.outage_s is not None:
            return "max-outage"
        return "" if (self.errors, self.error_share) == (None, None) else "max-errors"

    def errors_allowed(self, sent: int) -> int | None:
        """Return how many of ``sent`` requests may fail; None if any number may."""
        share = None if self.error_share is None else int(self.error_share * sent)
        return min((count for count in (self.errors, share) if count is not None), default=None)


@frozen
class Plan:
    """The configuration of a chaos test: manifests, checks, faults and cluster.

    The fields are the arguments of ``kube-actors chaos run``. Without a ``schedule``, faults are
    generated.

    Attributes:
        cluster: Further arguments of ``Cluster``, such as ``images``. They override the fields.
        namespace: The namespace of manifests that name none.
        rate: The requests per second to each Service: by default 10, or 1 in real time.
        model: The checker of the client file's workload, or else of the pods' history.
        skip_idle: With ``real_time``, jump over the time in which the cluster and all pods wait.
        requests: The writes to send as load, and the read that checks them after recovery.
        repeats: How often a failing run is repeated; by default twice with ``skip_idle``, else
            never. ``confirm`` uses its own default.
        excluded: The Services that get no load and no verdict, as ``[NAMESPACE/]NAME``.
        jumps: If False, use the same set-up as ``skip_idle``, but wait in real time.
        client: A file of functions to use in place of ``requests``; it needs real pods.
        charts: The charts from which parts of ``manifests`` were rendered, in order.
        adapt: Applies the changes that were made to ``manifests`` to a pod, workload or volume that
            Helm creates.
        patches: The remedies already applied to ``manifests``. They are also applied to the objects
            that Helm creates.
        upgrade_from: The version that is installed for a run with the fault ``upgrade``.
        upgrades_to_itself: Without ``upgrade_from``, that fault upgrades the charts to themselves.
        upgrade_objects: What Helm creates only in an upgrade or a rollback, such as hooks.
        has_upgrade: The run has the fault ``upgrade``.
        installs_with_wait: Install the charts with ``helm install --wait``.
        suite: The programs of the user's tests, which must pass again after the faults.
        on_clock_held: Is called with each reason that keeps the clock from skipping idle time, as
            soon as it is known, in the process that makes the run.
        volume_copies: A directory in which FUSE volumes are saved as faults leave them. The caller
            removes it.
        accepted: The ids of the findings that do not fail a run.
    """

    manifests: Sequence[Any]
    always: Sequence[Check] = ()
    expect: Sequence[Check] = ()
    schedule: Schedule | None = None
    faults: Sequence[str] = ()
    probes: Sequence[Probe] = ()
    masters: int = 3
    nodes: int = 3
    duration_s: float = 120.0
    recover_s: float = 600.0
    real_time: bool = False
    pod_network: PodNetworkName = "loopback"
    backend: str = "asyncio"
    cluster: Mapping[str, Any] = Factory(dict)
    namespace: str = "default"
    limits: Limits = Factory(Limits)
    rate: float | None = None
    model: str = ""
    skip_idle: bool = False
    requests: Requests | None = None
    repeats: int | None = None
    excluded: Sequence[str] = ()
    jumps: bool = True
    client: ClientFile | None = None
    charts: Sequence[Chart] = ()
    adapt: Callable[[Object], Object] | None = None
    patches: Sequence[Object] = ()
    upgrade_from: Version | None = None
    upgrades_to_itself: bool = False
    upgrade_objects: Sequence[Object] = ()
    has_upgrade: bool = False
    installs_with_wait: bool = False
    suite: Sequence[TestCase] = ()
    on_clock_held: Callable[[str], object] | None = None
    volume_copies: Path | None = None
    accepted: Collection[str] = ()

    @property
    def installed_charts(self) -> Sequence[Chart]:
        """The charts to install with Helm; on virtual time, only for an upgrade or for hooks."""
        needs_helm = any(chart.upgrades_earlier or chart.hooks for chart in self.charts)
        return self.charts if self.real_time or self.has_upgrade or needs_helm else ()

    @property
    def kubernetes(self) -> Release:
        """The version of Kubernetes that ``cluster`` asks for."""
        return release_of(self.cluster.get("kubernetes_version", DEFAULT_RELEASE))

    @property
    def scripts_real_pods(self) -> bool:
        """True if some image is replaced by a process that gives only empty responses."""
        return SCRIPTED_IMAGE in self.cluster.get("images", {}).values()

    @property
    def write_check(self) -> WriteCheck | None:
        """The ``--client`` or ``--requests`` file whose acknowledged writes are checked, if any."""
        return self.client or self.requests

    @property
    def checks_data(self) -> bool:
        """True if the test checks data: a client's writes, or the operations that the pods log."""
        return bool(self.write_check or self.model)

    @property
    def workload(self) -> str:
        """The kind of operations that ``--client`` runs, such as ``register`` or ``lock``.

        It is "" for plain ``write`` and ``read`` functions, and without a client file.
        """
        return choose_workload(self.client.functions, self.model) if self.client else ""

    @property
    def load_rate(self) -> float:
        """The number of requests that the load generator sends per second.

        Real pods get fewer requests by default, unless no request may fail: a gap of half a second
        in a rollout must then show. With a limit on outages or errors the rate is at least 1, so
        that no outage is missed.
        """
        allows_no_error = 0 in (self.limits.errors, self.limits.error_share)
        rate = self.rate or (1 if self.real_time and not allows_no_error else _RATE)
        limits = (self.limits.outage_s, self.limits.errors, self.limits.error_share)
        return rate if limits == (None, None, None) else max(rate, 1)

    @property
    def first_write_timeout_s(self) -> float:
        """The timeout for the client's first successful write and read, before any fault."""
        return min(_FIRST_WRITE_S, self.recover_s)

    @property
    def read_timeout_s(self) -> float:
        """The timeout for reading the data back after the faults."""
        check = self.write_check
        return self.recover_s + (max(check.settle_s, check.watch_s) if check else 0)

    @property
    def excluded_services(self) -> list[str]:
        """The ``excluded`` Services, as ``service/NAMESPACE/NAME``."""
        names = (text if "/" in text else f"{self.namespace}/{text}" for text in self.excluded)
        return [f"service/{name}" for name in names]
