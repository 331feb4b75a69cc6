"""Chooses the kind of time and the pod network of a chaos test. Pure."""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final, Literal

from attrs import frozen

from kube_actors.cli.pod_programs.usage import Usage
from kube_actors.cluster import PodNetworkName

_UNSUPPORTED: Final = re.compile(
    r"kube-actors: (?:the program|an exec command) cannot run in the simulation: ([^;]*)"
)
_NAMED_MAX: Final = 3


@frozen
class Machine:
    """Each function returns why the machine cannot do something, or "" if it can."""

    process_obstacle: Callable[[], str]
    skipping_obstacle: Callable[[], str]
    network_obstacle: Callable[[], str]


@frozen
class Choice:
    """How a chaos test runs.

    Attributes:
        time: "real" is also the fallback of a machine that cannot skip time.
        adapts_manifests: Whether unknown images are scripted, and host directories are created.
        flags: The options that make this choice again.
        notes: The sentences that tell the user.
    """

    time: Literal["virtual", "skipped", "real"]
    pod_network: PodNetworkName = "loopback"
    adapts_manifests: bool = True
    flags: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


def choose_time(
    usages: Sequence[Usage],
    machine: Machine,
    *,
    real_time: bool,
    skip_idle: bool | None,
    may_choose: bool,
    pod_network: PodNetworkName | None,
    need: str = "",
) -> Choice:
    """Follow the flags, or with ``may_choose`` take the first kind of time that runs every program.

    None stands for an option that is not given. ``need`` is a further reason against virtual time.
    """
    if real_time and not skip_idle:
        return Choice("real", pod_network or "loopback", adapts_manifests=False)
    if skip_idle:
        return _skipping(machine, pod_network, "")
    if skip_idle is False or not may_choose:
        return Choice("virtual")
    others = [each.image for each in usages if each.kind in ("program", "server")]
    if not (need or others):
        note = "time: virtual, because no image needs a program other than Python"
        return Choice("virtual", flags=("--no-skip-idle",), notes=(note,))
    why = need or f"{_listed(others)} cannot run on virtual time"
    if obstacle := machine.process_obstacle():
        note = f"time: virtual, although {why}: {obstacle}"
        return Choice("virtual", flags=("--no-skip-idle",), notes=(note,))
    return _skipping(machine, pod_network, why)


def _skipping(machine: Machine, pod_network: PodNetworkName | None, why: str) -> Choice:
    notes = []
    if pod_network in (None, "auto"):
        obstacle = machine.network_obstacle()
        pod_network = "loopback" if obstacle else "namespaces"
        if obstacle:
            notes.append(f"network faults do not reach the pods' traffic: {obstacle}")
    assert pod_network is not None
    network = "the loopback network" if pod_network == "loopback" else "the namespace network"
    because = f", because {why}" if why else ""
    flags = ("--skip-idle", "--pod-network", pod_network)
    if obstacle := machine.skipping_obstacle():
        notes += [f"idle time cannot be skipped: {obstacle}"]
        return Choice(
            "real", pod_network, True, flags, (f"time: real, on {network}{because}", *notes)
        )
    note = f"time: skipped, on {network}{because}"
    return Choice("skipped", pod_network, True, flags, (note, *notes))


def unsupported_program(pod_logs: Iterable[tuple[float, str, str]]) -> str:
    """Say which container first did what virtual time cannot simulate, or return ""."""
    for _, container, line in pod_logs:
        if found := _UNSUPPORTED.match(line):
            return f"{container} cannot run on virtual time: {found[1]}"
    return ""


def _listed(names: Sequence[str]) -> str:
    shown = [*names] if len(names) <= _NAMED_MAX else [*names[:2], f"{len(names) - 2} more"]
    return " and ".join(filter(None, (", ".join(shown[:-1]), shown[-1])))
