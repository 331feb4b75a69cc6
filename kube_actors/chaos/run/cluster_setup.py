"""Builds the cluster that a plan describes, and runs its event loop on the plan's kind of time."""

from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from typing import Any

import anyio
from attrs import evolve

from kube_actors.campaign.runner import CoalescingLoop
from kube_actors.chaos.plan import Plan, before_upgrade, has_upgrade
from kube_actors.chaos.record import Note, Notice
from kube_actors.chaos.run.manifests import all_objects, chart_admission
from kube_actors.chaos.run.placement import Placement, Rehearsal
from kube_actors.chaos.run.real_pods import pod_network_of, real_nodes
from kube_actors.chaos.run.storage import Storage
from kube_actors.cluster import Cluster, Timings
from kube_actors.faults import Schedule
from kube_actors.host import is_skipping, real_time_only, skipped_time

Main = Callable[[], Awaitable[None]]


class ClusterSetup:
    """The parts of a chaos test that must exist before its cluster does.

    Create it outside an event loop: for real pods, it rehearses their placement on virtual time.

    Attributes:
        plan: What is installed. If ``schedule`` has an upgrade, that is the earlier version.
        first_schedule: The faults of the installation's first run, if they are known.
        upgraded: What an upgrade installs.
        storage: The substitutes for the plan's StorageClasses.
        placement: Steers the first real pods to the nodes that the seed chose.
        notes: What the user should know about the set-up. Every run's record repeats these notes.
    """

    def __init__(self, plan: Plan, seed: int, schedule: Schedule | None = None) -> None:
        self.upgraded = plan = evolve(plan, has_upgrade=has_upgrade(schedule))
        self.plan = plan = before_upgrade(plan) if plan.has_upgrade else plan
        self.first_schedule = schedule or Schedule()
        self.notes: list[Note] = []
        self.placement: Placement | None = None
        cluster = Cluster(**self._arguments()) if plan.real_time else None
        is_real = cluster and real_nodes(cluster)
        later = [] if plan is self.upgraded else all_objects(self.upgraded)
        self.storage = Storage([*all_objects(plan), *later], "real" if is_real else "simulated")
        # A rehearsal would override the choices of a scheduler that the user has configured.
        if cluster and not plan.cluster.keys() & {"scheduler", "scheduler_plugins"}:
            self.placement = Placement(Rehearsal(seed, cluster.config.nodes, plan).execute())

    def make_cluster(self) -> Cluster:
        """Return the cluster, not yet started."""
        arguments = self._arguments()
        if ours := [*chart_admission(self.plan), *self.storage.admission()]:
            arguments["admission"] = [*ours, *arguments.get("admission", ())]
        if shared := self.storage.extra_mounts():
            arguments["extra_mounts"] = [*shared, *arguments.get("extra_mounts", ())]
        if self.plan.real_time:
            arguments["pod_network"] = pod_network_of(self.plan, arguments["pod_network"])
        return Cluster(**arguments)

    def _arguments(self) -> dict[str, Any]:
        plan = self.plan
        arguments: dict[str, Any] = {"masters": plan.masters, "nodes": plan.nodes}
        arguments |= {"pod_network": plan.pod_network, "timings": Timings(), **plan.cluster}
        is_fast = plan.skip_idle or not plan.real_time
        arguments["timings"] = evolve(arguments["timings"], lazy_leases=is_fast)
        if self.placement:
            plugins = arguments.get("scheduler_plugins", ())
            arguments["scheduler_plugins"] = [*plugins, self.placement.plugin]
        return arguments

    def drive(self, main: Main, drive_plainly: Callable[[Main], None]) -> None:
        """Run ``main``, with a clock that jumps over idle time if the plan has ``skip_idle``."""
        if not self.plan.skip_idle:
            drive_plainly(main)
            return
        with (
            skipped_time(lambda text: self.notes.append(Notice(text))),
            nullcontext() if self.plan.jumps else real_time_only(),
        ):
            if is_skipping() and self.plan.backend == "asyncio":
                anyio.run(main, backend_options={"loop_factory": CoalescingLoop})
            else:
                drive_plainly(main)
