"""``kube-actors status``: show the health of a running cluster."""

import sys
from contextlib import suppress
from threading import Event
from typing import Any

import click

from kube_actors.cli.default_directory import Kubeconfig
from kube_actors.cli.output import echo, echo_json, is_terminal
from kube_actors.cli.remote import CannotReach, request_json
from kube_actors.client.admin_api import ClusterStatus, MemberState, StoreState
from kube_actors.serialization import Malformed

READ_ONLY_EXIT = 3
WATCH_S = 1.0
PODS_MAX, UNREADY_MAX = 1000, 10


def show_status(kubeconfig: Kubeconfig, output: str) -> None:
    """Print the cluster's status; exit with 3 when it is read-only."""
    answer, status = _fetch_status(kubeconfig)
    if output == "json":
        echo_json(answer)
    else:
        echo(*render_status(status))
    if status.store.without_majority:
        sys.exit(READ_ONLY_EXIT)
    if output != "json":
        with suppress(CannotReach):
            pods = request_json(kubeconfig, f"/api/v1/pods?limit={PODS_MAX}&timeout=3s")
            if lines := render_pods(pods):
                echo("", *lines)


def render_pods(listed: dict[str, Any]) -> list[str]:
    """Return lines on the pods that are not ready, with reasons; empty if all are ready."""
    # Importing the client is slow, so do it only if there are pods.
    if not listed["items"]:
        return []
    from kube_actors.client import pod_unready_reason

    problems = [
        f"{pod['metadata']['namespace']}/{pod['metadata']['name']}: {why}"
        for pod in listed["items"]
        if (why := pod_unready_reason(pod))
    ]
    if not problems:
        return []
    among = "the first " if listed["metadata"].get("continue") else ""
    head = f"{len(problems)} of {among}{len(listed['items'])} pods are not ready"
    return [head, *problems[:UNREADY_MAX]]


def watch_status(kubeconfig: Kubeconfig) -> None:
    """Show the status until Ctrl-C. Without a terminal, print its headline when it changes."""
    interactive = is_terminal()
    text = ""
    while True:
        try:
            lines = render_status(_fetch_status(kubeconfig)[1])
        except CannotReach as error:
            lines = [error.message]
        if interactive:
            click.clear()
            echo(*lines)
        elif lines[0] != text:
            text = lines[0]
            echo(text)
        Event().wait(WATCH_S)


def _fetch_status(kubeconfig: Kubeconfig) -> tuple[dict[str, Any], ClusterStatus]:
    answer = request_json(kubeconfig, "status")
    try:
        return answer, ClusterStatus.read(answer)
    except Malformed as error:
        raise CannotReach(
            "the cluster's status cannot be read; use the same release of kube-actors as "
            f"the cluster: {error}"
        ) from None


def render_status(status: ClusterStatus) -> list[str]:
    """Lay the status out for a terminal, one fact a line."""
    store = status.store
    lines = [status.headline]
    problems = [master.trouble for master in status.masters.values() if master.trouble]
    lines += [f"DEGRADED: {trouble}" for trouble in problems]
    lines += [f"partition: {' | '.join(map(','.join, sides))}" for sides in status.partitions]
    lines += ["", _row("MASTER", "UP", "STORE", "ROLE", "TERM", "COMMIT", "APPLIED", "REVISION")]
    for number, member in store.members.items():
        master = status.masters.get(f"master/{number}")
        lines.append(_member(number, master is not None and master.up, member, store))
    lines += ["", _row("NODE", "STATUS")]
    for name, node in status.nodes.items():
        state = "Ready" if node.ready else f"NotReady: {node.why}".rstrip(": ")
        if node.unschedulable:
            state += ",SchedulingDisabled"
        if node.ready and node.outdated:
            state += " (in the snapshot)"
        if not node.up:
            state += " (down)"
        lines.append(_row(name, state))
    if status.faults:
        lines += ["", _row("FAULT ID", "ACTIVE FAULT")]
        lines += [_row(number, text) for number, text in status.faults.items()]
    if status.dns:
        lines += ["", f"cluster DNS is at {status.dns}{_dns_port_note(status.dns)}"]
    return lines


def _dns_port_note(dns: str) -> str:
    """Explain that pods cannot use DNS on a port other than 53: resolv.conf has no ports."""
    if dns.endswith(":53"):
        return ""
    return ": port 53 is not available, so pods use the host's nameservers"


def member_role(number: str, member: MemberState, store: StoreState) -> str:
    """Return a store member's role, or the reason why it has none."""
    if not member.answers:
        return "unreachable"
    if store.engine:
        return "reachable"
    if member.read_only:
        return "read-only"
    return "leader" if member.leader == store.leader == int(number) else "follower"


def _member(number: str, up: bool, member: MemberState, store: StoreState) -> str:
    name = "engine" if store.engine else f"store/{number}"
    cells = [f"master/{number}", "yes" if up else "no", name, member_role(number, member, store)]
    counted = (member.term, member.commit, member.applied, member.revision)
    return _row(*cells, *map(str, counted if member.answers else ()))


def _row(*cells: str) -> str:
    return " ".join(f"{cell:<12}" for cell in cells).rstrip()
