"""The application under test in its cluster. It lasts for all the runs that inject faults there."""

from random import Random
from typing import Any

from attrs import evolve

from kube_actors.api import Object, containers_of
from kube_actors.campaign.redaction import Redactor, current_redactor
from kube_actors.campaign.runner import ClusterRun
from kube_actors.chaos.plan import (
    Group,
    Objects,
    disk_points_of,
    find_groups,
    find_links,
    input_objects,
    name_of,
)
from kube_actors.chaos.record import Notice, Record
from kube_actors.chaos.run.clients.data_client import DataClient
from kube_actors.chaos.run.cluster_setup import ClusterSetup
from kube_actors.chaos.run.containers import Containers
from kube_actors.chaos.run.dialer import Dialer
from kube_actors.chaos.run.disk_points import DiskPoints
from kube_actors.chaos.run.helm import Helm
from kube_actors.chaos.run.logs import Logs
from kube_actors.chaos.run.real_pods import lacks_of, real_nodes
from kube_actors.chaos.run.suite import Suite
from kube_actors.chaos.run.survey import Survey
from kube_actors.chaos.run.targets import Targets
from kube_actors.host import is_skipping, skipping_status


class Installation:
    """The application in its running cluster, and what has been learned about it without faults.

    Nothing here depends on a run's faults. ``start_application`` fills it in.

    Attributes:
        host: Owns the cluster, the background tasks and the clock.
        record: The fields with which every run's record begins, such as ``application``.
        targets: The Services and workloads to which the load sends requests.
        client: The client of ``--requests`` or ``--client``, as the current run uses it.
        points: Watches the volumes, if the first run's schedule has a ``disk-point``.
    """

    def __init__(self, host: ClusterRun[Record], setup: ClusterSetup) -> None:
        cluster = host.cluster
        self.host, self.cluster, self.setup, self.plan = host, cluster, setup, setup.plan
        self.record = Record(host.seed)
        self._secrets = input_objects(setup.upgraded)
        self.mirror, self.dialer, self.logs = cluster.mirror(), Dialer(cluster), Logs()
        self.mirror.on_write = self._remember_secret
        lag_s = cluster.config.timings.endpoint_lag_s
        self.targets = Targets(self.dialer, lag_s, Random(f"{host.seed}/load"))
        self.containers = Containers(cluster.faults.machines, host.tasks, self.logs)
        self.survey = Survey(cluster, self.objects)
        self.helm = Helm(cluster, self.mirror, self.plan)
        self.suite = Suite(cluster, self.plan.suite, self.plan.namespace)
        self.client: DataClient | None = None
        has_points = bool(disk_points_of(setup.first_schedule))
        self.points = DiskPoints(cluster, host.tasks) if has_points else None

    def objects(self) -> Objects:
        """Return the cluster's current objects, by plural."""
        return self.mirror.objects()

    def redactor(self) -> Redactor:
        """Return the redactor of the input's Secrets, and of all that the cluster has ever had."""
        objects = [obj for each in self.objects().values() for obj in each]
        redactor = Redactor.of(reversed(self._secrets), objects)
        current_redactor().update(redactor)
        return redactor

    def _remember_secret(self, obj: Object) -> None:
        if obj.get("kind") == "Secret":
            self._secrets.append(obj)

    def update_record(self, **fields: Any) -> None:
        """Set fields of ``record``."""
        self.record = evolve(self.record, **fields)

    def changed(self, plurals: set[str]) -> None:
        """Keep the load's targets and the containers up to date, after ``plurals`` have changed."""
        if "pods" in plurals:
            objects = self.objects()
            self.targets.pods_changed(objects)
            self.containers.follow(objects)
        if "endpointslices" in plurals:
            self.targets.endpoints_changed(self.objects())

    def scripted_images(self) -> frozenset[str]:
        """Return the images of the current pods that are only simulated, and run no program."""
        return frozenset(
            container["image"]
            for pod in self.objects().get("pods", ())
            for container in pod["spec"]["containers"]
            if self.dialer.is_scripted(pod, container["image"])
        )

    async def find_primaries(self) -> None:
        """Before a run's faults, find the replica groups and their primaries by their traffic."""
        plan, client, survey, app = self.plan, self.client, self.survey, self.record.application

        def groups() -> tuple[Group, ...]:
            found = find_groups(app, survey.ever, survey.lately, survey.dialled)
            # The Python programs of one application often share an image, without being replicas.
            return tuple(g for g in found if plan.real_time or len(g.workloads) == 1)

        if groups() or (client and plan.real_time):
            await survey.measure(client.burst if client else None)
        self.update_record(groups=groups(), links=find_links(app, survey.ever, self.record.links))
        # The subject is final once the load counts the client's writes under that name.
        if client and plan.client and not self.targets.by_name:
            client.subject = survey.written_to(app)

    def describe(self, *, has_started: bool) -> Record:
        """Return ``record``, with the current facts about the cluster, its pods and the machine."""
        plan, cluster, objects = self.plan, self.cluster, self.objects()
        images = {c["image"] for pod in objects.get("pods", ()) for c in containers_of(pod["spec"])}
        services = {
            address: name_of(service)
            for service in objects.get("services", ())
            if (address := service["spec"].get("clusterIP")) not in (None, "", "None")
        }
        waits = skipping_status().notes if plan.skip_idle else ()
        notices = (Notice(text, is_about_machine=True) for text in waits)
        return evolve(
            self.record,
            properties=tuple(cluster.properties.results),
            history=cluster.properties.history(),
            disk_activity=self.points.activity() if self.points else None,
            has_monitor=bool(cluster.monitor),
            refusals=tuple(cluster.scripted_refusals()),
            addresses=services | self.containers.addresses,
            real_nodes=frozenset(node.name for node in real_nodes(cluster)),
            programs=frozenset(filter(self.dialer.runs, images)),
            scripted=self.record.scripted if has_started else self.scripted_images(),
            has_skipped=plan.skip_idle and plan.jumps and is_skipping(),
            lacks={} if has_started else lacks_of(cluster),
            notes=(*self.setup.storage.notes, *self.setup.notes, *notices),
        )
