"""The options of ``chaos run`` that describe the test, and the ``Plan`` that they make."""

from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors._base.near_miss import did_you_mean
from kube_actors.api import release_of
from kube_actors.cli.flags import (
    EXTRA_MOUNT,
    EXTRA_MOUNT_HELP,
    ISOLATION,
    ISOLATION_HELP,
    KUBERNETES_VERSION,
)
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import NODES, Duration, InputPath, Limit, Share, is_given
from kube_actors.cli.protocol import OPTION_HELP, PROTOCOL_HELP, protocol_of
from kube_actors.cli.user_ids import map_user_ids

if TYPE_CHECKING:
    from kube_actors.api import Object
    from kube_actors.campaign.suite import TestCase
    from kube_actors.chaos import Limits, Plan, Result
    from kube_actors.cli.pod_programs import Choice
    from kube_actors.node.images import ImagePolicy

_RATE_MAX = 1000
_MANY: dict[str, Any] = {"multiple": True}
_PATHS = _MANY | {"type": InputPath(dir_okay=True)}
_FILE: dict[str, Any] = {"type": InputPath()}
_LIMIT = {"type": Duration(zero_okay=True)}
_OPTIONS: dict[str, tuple[str, dict[str, Any]]] = {
    "-f --filename": ("Manifests, a Helm chart or a kustomization.", _PATHS | {"required": True}),
    "--upgrade-from": (
        "An earlier version of the chart or the manifests. Test the upgrade from it, under load, "
        "and the rollback.",
        _PATHS,
    ),
    "-n --namespace": (
        "The namespace for objects that do not specify a namespace.",
        {"default": "default"},
    ),
    "--values": ("A Helm values file for the chart.", _MANY | _FILE),
    "--set": ("Set a Helm value for the chart.", _MANY | {"metavar": "KEY=VALUE"}),
    "--config": ("A cluster file, with zones, runtimes and images.", _FILE),
    "--runtime": (
        "oci runs the real images, from Docker, Podman or their registries, and skips idle time.",
        {"type": click.Choice(["oci", "runc", "crun"])},
    ),
    "--images": (
        "An image catalogue: a file that maps image names to the programs that pods run.",
        _FILE,
    ),
    "--kubernetes-version": KUBERNETES_VERSION,
    "--masters": ("1, 3 or 5.", {"default": 3}),
    "--nodes": ("The number of nodes.", {"default": 3, "type": NODES}),
    "--protocol": (PROTOCOL_HELP, {"metavar": "NAME"}),
    "--protocol-option": (OPTION_HELP, _MANY | {"metavar": "NAME=VALUE"}),
    "--real-time": ("Run real pods in real time, without skipping idle time.", {"is_flag": True}),
    "--skip-idle/--no-skip-idle": (
        "Run real pods, and skip the time in which all processes are idle [default: on if "
        "--images needs real pods].",
        {"default": None},
    ),
    "--no-jumps": (
        "Set up the cluster as --skip-idle does, but never skip time. Use this to confirm a "
        "result.",
        {"is_flag": True},
    ),
    "--pod-network": (
        "The network of real pods. With namespaces, network faults affect the pods' "
        "traffic, and pods get private (RFC 1918) addresses unless your files mention "
        "240.0.0.0/8. private and reserved (240.0.0.0/8) are namespaces with that address "
        "range [default: namespaces on skipped time, else loopback].",
        {"type": click.Choice(["loopback", "namespaces", "private", "reserved"])},
    ),
    "--isolation": (ISOLATION_HELP, ISOLATION),
    "--extra-mount": (EXTRA_MOUNT_HELP, EXTRA_MOUNT),
    "--probe": ("Measure availability by sending GET requests to [NS/]SERVICE:PORT[/PATH].", _MANY),
    "--exclude": (
        "Leave this Service out of the test: send it no requests, and ignore its outages.",
        _MANY | {"metavar": "[NS/]SERVICE"},
    ),
    "--requests": (
        "A file with a write request and a read request. Fail if an acknowledged write is "
        "lost or duplicated.",
        _FILE,
    ),
    "--client": (
        "A Python file with client functions, which test a set, registers, transactions, "
        "locks, a queue or unique IDs.",
        _FILE,
    ),
    "--suite": (
        "Your own tests of the application, such as 'pytest tests/smoke'. Fail if a test passes "
        "before the faults, and keeps failing after them.",
        {"metavar": "COMMAND"},
    ),
    "--rate": (
        (
            "Requests per second to each Service [default: 10; real pods: 1, "
            "unless --max-errors is 0]."
        ),
        {"type": Limit()},
    ),
    "--max-outage": ("Fail if a Service is down for longer than this, such as 30s.", _LIMIT),
    "--max-errors": (
        "Fail if more than this number or percentage of a Service's requests fail in a run.",
        {"metavar": "N|N%"},
    ),
    "--max-drain": ("Fail if a pod blocks a node drain for longer than this.", _LIMIT),
    "--max-stale": (
        "Fail if reads miss a written value for longer than this, or return a value that "
        "later vanishes.",
        _LIMIT,
    ),
    "--always": ("A file of checks that must hold after every change.", _PATHS),
    "--expect": ("A file of checks that must hold after recovery.", _PATHS),
    "--model": (
        "The consistency model for checking the client's operations or the pods' history, "
        "such as list-append/serializable or file.py:Class [default: the first model "
        "that fits the operations].",
        {},
    ),
    "--schedule": (
        "Inject the faults of this schedule or Chaos Mesh file instead of generated faults.",
        _MANY | _FILE,
    ),
    "--duration": (
        "How long each run with random faults keeps injecting them.",
        {"default": 120.0, "type": Duration()},
    ),
    "--recover": (
        "How long the application may take to start, and to recover from faults.",
        {"default": 600.0, "type": Duration()},
    ),
}


class NeedsRealPods(Exception):
    """A program did what virtual time cannot simulate. The message says what."""


def plan_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that ``read_plan`` reads."""
    for flags, (text, settings) in reversed(_OPTIONS.items()):
        command = click.option(*flags.split(), help=text, **settings)(command)
    return command


def plan_words(options: dict[str, Any], without: Collection[str] = ()) -> list[str]:
    """Return the arguments of the same plan, but for its faults and the flags ``without``."""
    chosen = options["chosen_flags"]
    words = ["--no-skip-idle"] if options["skip_idle"] is False else []
    for flag in (flags.split()[-1] for flags in _OPTIONS):
        name = flag[2:].replace("-", "_")
        if flag not in ("--schedule", *chosen, *without) and "/" not in flag and is_given(name):
            for value in options[name] if isinstance(options[name], tuple) else [options[name]]:
                words += [flag] if value is True else [flag, str(value)]
    return [*words, *chosen]


def read_plan(options: dict[str, Any], faults: Sequence[str]) -> "Plan":
    """Read every file that the options name, choose the kind of time, and say what will run.

    Raises ValueError, OSError or StatusError.
    """
    from kube_actors import chaos, operators
    from kube_actors.chaos.plan import check_model
    from kube_actors.cli.application_versions import read_versions
    from kube_actors.cli.image_catalogue import read_images

    _check_faults(faults)
    if faults and options["schedule"]:
        raise ValueError("--fault selects generated faults and cannot be used with --schedule")
    if options["client"] and options["requests"]:
        raise ValueError("--client and --requests cannot be combined: give only one of them")
    if options["max_stale"] is not None and not (options["client"] or options["requests"]):
        raise ValueError("--max-stale checks reads, so it needs --client or --requests")
    if options["client"] or options["suite"]:
        from kube_actors.cluster.kind_replacement import require_hiding

        require_hiding()
    client = options["client"] and chaos.read_client(options["client"])
    check_model(options["model"] or "", client)
    if not 0.1 <= (options["rate"] or 1) <= _RATE_MAX:
        raise ValueError(
            f"--rate: expected 0.1 to {_RATE_MAX:,} requests a second, got {options['rate']}"
        )
    has_limit = options["max_outage"] is not None or options["max_errors"] is not None
    if (options["rate"] or 1) < 1 and has_limit:
        raise ValueError(
            "a --rate below 1 could miss an outage: raise it, or omit --max-outage and --max-errors"
        )
    in_file = _read_cluster_file(options["config"])
    map_user_ids(_runtimes(options, in_file))
    files, namespace = options["schedule"], options["namespace"]
    warnings: list[str] = []
    schedule = chaos.read_faults(
        files, duration_s=options["duration"], namespace=namespace, warn=warnings.append
    )
    echo(*(f"warning: {text}" for text in warnings), err=True)
    if warnings and not schedule.entries:
        raise ValueError(
            "--schedule: all Chaos Mesh experiments in the file are skipped, so "
            "no fault would be injected"
        )
    kubernetes = (options | in_file | _version_flag(options))["kubernetes_version"]
    version, old_version = read_versions(options, release_of(kubernetes))
    plan = chaos.Plan(
        version.manifests,
        charts=version.charts,
        upgrade_from=old_version,
        suite=() if options["suite"] is None else _build_suite(options["suite"]),
        always=operators.read_checks(options["always"]),
        expect=operators.read_checks(options["expect"]),
        schedule=schedule if files else None,
        faults=faults,
        probes=[chaos.Probe.parse(text, namespace) for text in options["probe"]],
        masters=options["masters"],
        nodes=options["nodes"],
        duration_s=options["duration"],
        recover_s=options["recover"],
        cluster={"images": read_images(options["images"]), "kubernetes_version": kubernetes},
        namespace=namespace,
        limits=_read_limits(options),
        rate=options["rate"],
        requests=options["requests"] and chaos.read_requests(options["requests"], namespace),
        model=options["model"] or "",
        excluded=options["exclude"],
        jumps=not options["no_jumps"],
        client=client,
    )
    if plan.workload and options["max_stale"] is not None:
        raise ValueError(
            "--max-stale applies only to a client with just write() and read(); remove it, "
            "because this workload's model checks the reads"
        )
    return choose_pods(plan, options)


def _check_faults(words: Sequence[str]) -> None:
    """Raise ValueError for a word of ``--fault`` that names no fault or group of faults."""
    from kube_actors.faults import CATALOGUE

    known = {*CATALOGUE, *(spec.group for spec in CATALOGUE.values())}
    for word in words:
        if word not in known:
            raise ValueError(f"--fault {word} is not a fault or group{did_you_mean(word, known)}")


def _build_suite(command: str) -> "list[TestCase]":
    """Build the programs of ``--suite``, which last until the command ends. Raises ValueError."""
    from kube_actors.campaign.suite import build
    from kube_actors.cluster import cluster_directory

    if not command.strip():
        raise ValueError("--suite needs a test command, such as 'pytest tests/smoke'")
    directory = click.get_current_context().with_resource(cluster_directory(None))
    if not (programs := build(command, directory, {})):
        raise ValueError(f"--suite: `{command}` selects no test")
    return programs


def choose_pods(plan: "Plan", options: dict[str, Any], need: str = "") -> "Plan":
    """Set the plan's kind of time, and print it and what runs for each image. Raises ValueError.

    ``need`` is a reason against virtual time that only a run has shown. The options get the flags
    that repeat the choice.
    """
    from attrs import evolve

    from kube_actors.chaos.plan import asks_for_upgrade
    from kube_actors.cli import pod_programs
    from kube_actors.cli.application_versions import with_upgrade
    from kube_actors.client import objects_of

    in_file = _read_cluster_file(options["config"])
    runtimes = _runtimes(options, in_file)
    images = in_file.get("images", {}) | plan.cluster["images"]
    objects = objects_of(plan.manifests)
    objects += objects_of(plan.upgrade_from.manifests) if plan.upgrade_from else ()
    usages = pod_programs.survey(objects, images)
    real = sorted(runtimes - {"simulated"})
    runtime = options["runtime"]
    may_choose = (
        bool(options["images"] or plan.client or plan.suite) and "simulated" not in runtimes
    )
    network = options["pod_network"] or in_file.get("pod_network")
    settings = in_file | _node_settings(options)
    if settings.get("isolation") == "none" or runtimes & {"cri", "simulated"}:
        network = network or "loopback"
    elif (plan.client or runtime) and options["real_time"]:
        network = network or "namespaces"
    needs = [need, runtime and f"--runtime {runtime} runs real containers"]
    needs += (f"the cluster file asks for real pods (runtime {name})" for name in real)
    needs += ["the --client file runs as a real process"] if plan.client else []
    needs += ["the tests of --suite run as real processes"] if plan.suite else []
    needs += ["extra mounts need real pods"] if settings.get("extra_mounts") else []
    choice = pod_programs.choose_time(
        usages,
        pod_programs.THIS_MACHINE,
        real_time=options["real_time"],
        skip_idle=options["skip_idle"],
        may_choose=may_choose or bool(runtime or settings.get("extra_mounts")),
        pod_network=network,
        need=next(filter(None, needs), ""),
    )
    _check_choice(choice, options, real)
    options["chosen_flags"] = choice.flags
    hooks = [hook for chart in plan.charts for hook in chart.hooks]
    pod_programs.check_entries([*objects, *hooks], plan.cluster["images"])
    if choice.time == "virtual":
        pod_programs.check_scripts(objects, {u.image for u in usages if u.kind == "python"})
    elif "simulated" not in runtimes:
        pod_programs.check_scripts(objects, {usage.image for usage in usages})
    if choice.time == "virtual":
        plan = with_upgrade(plan, by_default=False)
    elif plan.charts:
        plan = with_upgrade(plan, by_default=runtimes != {"simulated"})
        objects += hooks
        usages = pod_programs.survey([*objects, *plan.upgrade_objects], images)
    if asks_for_upgrade(plan) and not (plan.upgrade_from or plan.upgrades_to_itself):
        raise ValueError("the fault upgrade needs --upgrade-from, or a Helm chart")
    paths = {"manifests": options["filename"], "catalogue": options["images"]}
    if options["no_jumps"] and choice.time == "skipped":
        choice = evolve(
            choice,
            notes=(
                *choice.notes,
                "--no-jumps: no idle time is skipped, so every wait takes its real time",
            ),
        )
    lines = pod_programs.explain_choice(
        usages, choice, runtimes, **paths, is_fetching=bool(runtime)
    )
    echo(*lines, err=True)
    cluster = _read_cluster(options, choice.pod_network, is_virtual=choice.time == "virtual")
    if runtime:
        plan, cluster["local_images"] = _fetch_images(plan, objects, images)
    if protocol := protocol_of(options):
        cluster["protocol"] = protocol
    plan = evolve(plan, cluster=cluster | {"images": images})
    if choice.time != "virtual" and choice.adapts_manifests and not runtime:
        _warn_of_scripted_hooks(plan, {each.image for each in usages if each.kind == "unknown"})
    return pod_programs.apply_choice(plan, usages, choice, runtimes)


def _fetch_images(
    plan: "Plan", objects: "Sequence[Object]", entries: Mapping[str, object]
) -> "tuple[Plan, ImagePolicy]":
    """Fetch the images. An upgrade that is only a default is left out if it lacks an image."""
    from attrs import evolve

    from kube_actors.chaos.plan import asks_for_upgrade
    from kube_actors.cli.pod_programs import fetch_images

    if asks_for_upgrade(plan):
        return plan, fetch_images([*objects, *plan.upgrade_objects], entries)
    policy = fetch_images(objects, entries)
    try:
        more = fetch_images(plan.upgrade_objects, {**entries, **dict(policy.fetched)})
    except ValueError as error:
        echo(f"warning: the chart's upgrade to itself is not tested: {error}", err=True)
        return evolve(plan, upgrades_to_itself=False), policy
    return plan, evolve(policy, fetched=(*policy.fetched, *more.fetched))


def _warn_of_scripted_hooks(plan: "Plan", scripted_images: set[str]) -> None:
    """Name the hooks that succeed without doing their work, on which the chart may depend."""
    from kube_actors.chaos import HOOK
    from kube_actors.cli import pod_programs

    hooks = [hook for chart in plan.charts for hook in chart.hooks]
    hooks += (
        obj for obj in plan.upgrade_objects if HOOK in (obj["metadata"].get("annotations") or ())
    )
    for name, hook in {
        f"{h['kind'].lower()}/{h['metadata'].get('name')}": h for h in hooks
    }.items():
        if scripted_images & {each.image for each in pod_programs.survey([hook], {})}:
            echo(
                f"warning: the Helm hook {name} is simulated and runs no program, so whatever it "
                "would create is missing; --runtime oci runs its image"
            )


def _runtimes(options: dict[str, Any], in_file: dict[str, Any]) -> set[str]:
    groups = (group.runtime for group in in_file.get("node_groups", ()))
    return set(filter(None, (options["runtime"] or in_file.get("runtime"), *groups)))


def _check_choice(choice: "Choice", options: dict[str, Any], real: Sequence[str]) -> None:
    """Raise ValueError for an option that needs another time. ``real`` has the real runtimes."""
    for name in ("client", "suite"):
        if choice.time == "virtual" and options[name]:
            problem = f"--{name} needs real pods, run with idle time skipped"
            raise ValueError("; ".join((problem, *choice.notes)))
    if choice.time == "virtual" and real:
        path = "--runtime" if options["runtime"] else options["config"]
        raise ValueError(f"{path}: the runtime {real[0]} needs --real-time or --skip-idle")
    if choice.time == "virtual" and options["pod_network"] not in (None, "loopback"):
        raise ValueError(
            "--pod-network needs --real-time or --skip-idle: simulated pods have their own network"
        )
    if options["no_jumps"] and "--skip-idle" not in choice.flags:
        raise ValueError("--no-jumps only applies to runs that skip idle time: add --skip-idle")


def require_simulated(result: "Result", options: dict[str, Any]) -> None:
    """Raise NeedsRealPods if virtual time was this command's choice, and the run shows it wrong."""
    from kube_actors.cli import pod_programs

    if "--no-skip-idle" in options["chosen_flags"]:
        need = pod_programs.unsupported_program(result.pod_logs)
        if need and not pod_programs.THIS_MACHINE.process_obstacle():
            raise NeedsRealPods(need)


def _read_cluster_file(path: Path | None) -> dict[str, Any]:
    from kube_actors.cluster import read_cluster_file

    in_file = read_cluster_file(path) if path else {}
    for name in sorted(in_file.keys() & {"data_dir", "listen", "seed"}):
        field = name.replace("_d", "D")
        raise ValueError(
            f"{path}: remove {field}, because each run creates its own temporary cluster"
        )
    return in_file


def _read_cluster(options: dict[str, Any], pod_network: str, *, is_virtual: bool) -> dict[str, Any]:
    """Return the arguments of the cluster file, if there is one. A flag overrides it."""
    from kube_actors.cluster import cluster_arguments

    given = {name: options[name] for name in filter(is_given, ("masters", "nodes"))}
    given |= {"pod_network": pod_network} | ({"runtime": "simulated"} if is_virtual else {})
    flags = _node_settings(options) | _version_flag(options)
    return cluster_arguments(options["config"], given | flags) if options["config"] else flags


def _version_flag(options: dict[str, Any]) -> dict[str, str]:
    """Return the argument of ``Cluster`` for ``--kubernetes-version``, if that is given."""
    return {name: options[name] for name in filter(is_given, ("kubernetes_version",))}


def _node_settings(options: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments of ``Cluster`` that flags give for every node."""
    settings = {
        "runtime": options["runtime"],
        "isolation": is_given("isolation") and options["isolation"],
        "extra_mounts": options["extra_mount"],
    }
    return {name: value for name, value in settings.items() if value}


def _read_limits(options: dict[str, Any]) -> "Limits":
    from kube_actors.chaos import Limits

    errors = share = None
    if (text := options["max_errors"]) is not None:
        try:
            if text.isdecimal():
                errors = int(text)
            else:
                share = Share().convert(text, None, None)
        except click.BadParameter:
            raise ValueError(
                f"--max-errors: expected a count or a share such as 1%, got {text!r}"
            ) from None
    return Limits(options["max_outage"], errors, share, options["max_drain"], options["max_stale"])
