"""Declarations of the options that several commands share. ``options`` parses their values."""

from collections.abc import Callable
from functools import reduce
from pathlib import Path
from typing import Any, TypeVar

import click

from kube_actors.api import DEFAULT_RELEASE, SUPPORTED_VERSIONS, release_of
from kube_actors.cli.parameters import InputPath, Number, UserPath

F = TypeVar("F", bound=Callable[..., Any])

DIRECTORY = UserPath(file_okay=False, path_type=Path)
FILE = UserPath(dir_okay=False, path_type=Path)
EXISTING = click.Path(exists=True, path_type=Path)
quick = click.option(
    "--quick",
    is_flag=True,
    help=(
        "Shorten the cluster's timeouts, "
        "so that it detects a failed node or master in seconds instead of minutes."
    ),
)
dashboard = click.option(
    "--dashboard", is_flag=True, help="Serve the dashboard on loopback and print its URL."
)
output = click.option(
    "-o", "--output", type=click.Choice(["text", "json"]), default="text", help="Output format."
)
backend = click.option(
    "--backend",
    type=click.Choice(["asyncio", "trio"]),
    default="asyncio",
    show_default=True,
    help="The async library that runs the event loop.",
)


def together(*options: Callable[[Any], Any]) -> Callable[[F], F]:
    """Return a decorator that adds several options to a command, in this order."""
    return lambda command: reduce(lambda inner, option: option(inner), reversed(options), command)


def log(command: Any) -> Any:
    """Add the options of the event log on stderr."""
    written = click.Choice(["text", "json"])
    least = click.Choice(["debug", "info", "warning", "error"])
    command = click.option(
        "--log-level", type=least, default="info", show_default=True, help="Minimum level to log."
    )(command)
    return click.option(
        "--log-format",
        type=written,
        default="text",
        show_default=True,
        help="Format of the event log on stderr (elections, members, nodes, crashes).",
    )(command)


quota = click.option(
    "--store-quota",
    default="2Gi",
    show_default=True,
    metavar="SIZE",
    help="Store size, including history, above which writes are rejected; 0: no limit.",
)
"""Adds the option of the store's size limit."""


etcd_listener = together(
    click.option(
        "--etcd-listen",
        metavar="https://HOST:PORT|unix:PATH",
        help="Serve the store through the etcd v3 API: over https to clients with a certificate "
        "from `pki issue --etcd`, or on a Unix socket to the current user. `up` serves "
        "member 1 at this address, and the other members at the next ports, or at PATH.2 "
        "and so on.",
    ),
    click.option(
        "--etcd-allow-subject",
        "etcd_subjects",
        multiple=True,
        metavar="NAME",
        help="With https, also accept a client certificate of the cluster CA that has this "
        "common name.",
    ),
    click.option(
        "--etcd-insecure-admit-every-local-process",
        "etcd_insecure",
        is_flag=True,
        help="Allow --etcd-listen HOST:PORT without TLS, on a loopback address: every process on "
        "the machine, including pods, can then read and write all data, including Secrets.",
    ),
)
"""Adds the options of the etcd endpoint: its address and who may connect."""


def _version(context: click.Context, option: click.Parameter, text: str) -> str:
    try:
        release_of(text)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None
    return text


KUBERNETES_VERSION: tuple[str, dict[str, Any]] = (
    f"The version of Kubernetes, whose kinds and feature gates apply: {SUPPORTED_VERSIONS}.",
    {"default": DEFAULT_RELEASE.minor, "metavar": "VERSION", "callback": _version},
)
"""The help and the other settings of ``--kubernetes-version``."""
kubernetes_version = click.option(
    "--kubernetes-version", help=KUBERNETES_VERSION[0], show_default=True, **KUBERNETES_VERSION[1]
)

api = together(
    kubernetes_version,
    click.option(
        "--authentication-config",
        type=FILE,
        help="OpenID Connect providers whose users may log in: an apiserver.config.k8s.io/v1 "
        "AuthenticationConfiguration.",
    ),
    click.option(
        "--enable-admission-plugins",
        type=click.Choice(["OwnerReferencesPermissionEnforcement", "PodNodeSelector"]),
        multiple=True,
        help="Admission plugins to enable in addition to kube-apiserver's defaults.",
    ),
    click.option(
        "--event-ttl",
        default="1h",
        show_default=True,
        metavar="DURATION",
        help="How long an Event is kept after its last write; 0: forever.",
    ),
    click.option(
        "--scheduler-config",
        type=FILE,
        help="Profiles of the scheduler: a kubescheduler.config.k8s.io/v1 "
        "KubeSchedulerConfiguration.",
    ),
    click.option(
        "--audit-policy-file",
        type=FILE,
        help="An audit.k8s.io/v1 Policy file. Regardless of the policy, the bodies of "
        "Secrets, ConfigMaps and tokens are never logged.",
    ),
    click.option("--audit-log-path", type=FILE, help="Audit log file, in JSON lines."),
    click.option(
        "--audit-log-maxsize",
        type=click.IntRange(0),
        default=0,
        help="Megabytes at which the audit log is rotated; 0 means 100.",
    ),
    click.option(
        "--audit-log-maxbackup",
        type=click.IntRange(0),
        default=0,
        help="Rotated audit logs to keep; 0 keeps all.",
    ),
    click.option(
        "--audit-log-maxage",
        type=click.IntRange(0),
        default=0,
        help="Days to keep rotated audit logs; 0 keeps all.",
    ),
    click.option(
        "--audit-log-mode",
        type=click.Choice(["blocking", "batch"]),
        default="blocking",
        show_default=True,
        help="blocking: responses wait for the log; batch: events are dropped under overload.",
    ),
)
"""Adds kube-apiserver's audit, authentication and admission flags, and the scheduler's."""


NODE_OPTIONS = (
    *("runtime", "isolation", "cri_socket", "eviction_hard", "eviction_soft"),
    *("eviction_soft_grace_period", "eviction_max_pod_grace_period", "extra_mounts"),
)
"""The options of ``runtime`` that a node takes as they are."""


ISOLATION: dict[str, Any] = {
    "type": click.Choice(["required", "auto", "none"]),
    "default": "required",
}
ISOLATION_HELP = (
    "Let real pods run without namespaces, where they can change your files: if the machine "
    "forbids namespaces (auto), or always (none)."
)
EXTRA_MOUNT: dict[str, Any] = {"multiple": True, "metavar": "PATH[:NODE_PATH][:ro]"}
EXTRA_MOUNT_HELP = "Let hostPath volumes reach this path of the machine; may be repeated."


def runtime(command: Any) -> Any:
    """Add the container runtime and eviction options."""
    runtimes = click.Choice(["process", "simulated", "oci", "runc", "crun", "cri"])
    for name, kind, default, meaning in (
        (
            "cri-socket",
            str,
            "/run/containerd/containerd.sock",
            "The CRI socket that --runtime cri connects to.",
        ),
        (
            "eviction-max-pod-grace-period",
            Number("s", whole=True),
            0,
            "Pod grace period in a soft eviction, in seconds.",
        ),
        (
            "eviction-soft-grace-period",
            str,
            "",
            "Grace period per soft threshold: 'pid.available=1m30s'.",
        ),
        (
            "eviction-soft",
            str,
            "",
            "Soft thresholds for evicting pods, which apply only after their grace period.",
        ),
        (
            "eviction-hard",
            str,
            "",
            "Hard eviction thresholds: 'nodefs.available<10%,pid.available<100'.",
        ),
        (
            "runtime",
            runtimes,
            "process",
            "How to run containers: as host processes, simulated, with runc or crun (oci), "
            "or through a CRI socket.",
        ),
    ):
        option = click.option(
            f"--{name}", type=kind, default=default, show_default=True, help=meaning
        )
        command = option(command)
    command = together(
        click.option("--isolation", **ISOLATION, show_default=True, help=ISOLATION_HELP),
        click.option("--extra-mount", "extra_mounts", **EXTRA_MOUNT, help=EXTRA_MOUNT_HELP),
    )(command)
    command = click.option(
        "--local-images/--no-local-images",
        default=None,
        help="With --runtime oci, take images from your Docker or Podman, and pull with your "
        "login [default: on, unless other machines can reach the cluster].",
    )(command)
    return click.option(
        "--images",
        type=InputPath(),
        help="An image catalogue, YAML or JSON: maps image names to programs.",
    )(command)


joining = together(
    log,
    click.option(
        "--name", required=True, help="This process's name, as on its certificate from `pki issue`."
    ),
    click.option(
        "--join",
        multiple=True,
        required=True,
        metavar="NAME[@NUMBER]=HOST:PORT",
        help="The name and peer address of each master; give every process the same list.",
    ),
    click.option(
        "--pki",
        required=True,
        type=UserPath(exists=True, file_okay=False, path_type=Path),
        help="The certificate directory created by `pki init` and `pki issue`.",
    ),
    quick,
    backend,
)
"""Adds the options shared by ``master`` and ``node``."""
