"""Watches a run's pods that have real containers, and lets the operator connect to them."""

import math
import re
import socket
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Network, ip_address, ip_network
from itertools import product
from typing import Final

import anyio
from anyio.abc import ByteStream, TaskGroup
from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import Object
from kube_actors.campaign import prefer_private
from kube_actors.cluster import Cluster, PreferPrivate
from kube_actors.host import has_other_ids, mapping_command, real_time_only
from kube_actors.host.features import SUBORDINATE_IDS
from kube_actors.net.outbound import connect_tcp
from kube_actors.node.runtimes import ImageSpec, ImageState, ImageStatus
from kube_actors.operators.plan import ImageUnusable, OperatorTest
from kube_actors.operators.record.events import RestartRequested
from kube_actors.operators.record.record import OperatorRecord
from kube_actors.operators.run.observer import Observer
from kube_actors.operators.run.pod_states import (
    container_statuses,
    image_problem,
    open_questions,
    transition,
)
from kube_actors.operators.runners.protocol import RealNetwork
from kube_actors.operators.runners.refusals import A_POD
from kube_actors.operators.stand_ins.server import StandIns

_LOOK_S: Final = 0.25
_SIMULATED_PODS: Final = re.compile(r"(^|//)10\.[\d.]*\*")
_DOMAIN: Final = "cluster.local"


def pod_network_of(test: OperatorTest) -> PreferPrivate:
    """Return the cluster's ``pod_network`` setting, chosen to suit the IP addresses in the test."""
    steps = (test.setup, *test.steps)
    objects = [obj for step in steps for obj in (*step.applied, *step.patched)]
    waits = [(step.awaited, step.done) for step in steps]
    inputs = (test.operator.arguments, test.always, test.expect, test.stand_ins, test.images)
    network = prefer_private("namespaces", objects, waits, inputs)
    assert isinstance(network, PreferPrivate)
    # A rule for "10.*" is written for simulated pods, and must not answer in place of real ones.
    if test.stand_ins and any(_SIMULATED_PODS.search(rule.url) for rule in test.stand_ins.http):
        return evolve(network, avoided=network.avoided | {IPv4Network("10.0.0.0/8")})
    return network


class RealPods:
    """Watches the pods that run real containers, and notes their image IDs in the run's record.

    ``is_reordered`` means that the run repeats a passing run with another schedule.
    """

    def __init__(
        self,
        cluster: Cluster,
        observer: Observer,
        record: OperatorRecord,
        *,
        is_reordered: bool = False,
    ) -> None:
        self._cluster, self._observer, self._record = cluster, observer, record
        self._is_reordered = is_reordered
        self._images = record.images = dict[str, str]()
        self._deadlines_s: dict[tuple[str, str], float] = {}
        """The deadline of each pending pod change, on a clock that stops during image pulls."""
        self._is_pulling = False

    async def admit(self, tasks: TaskGroup, namespace: str) -> RealNetwork:
        """Let the operator's process join the pod network while ``tasks`` run. Raises OSError."""
        wiring = self._cluster.wiring
        assert wiring.fabric
        entry = await wiring.admit_clients(tasks, self._cluster.client)
        return RealNetwork(
            entry, wiring.fabric.address, wiring.name_servers[0], _searches(namespace)
        )

    async def dial(self, namespace: str, host: str, port: int) -> ByteStream:
        """Connect to a real pod or Service, resolving ``host`` as a pod in ``namespace`` would."""
        assert self._cluster.wiring.fabric
        cidrs = list(map(ip_network, self._cluster.wiring.fabric.routes))
        for record in await self._resolve(namespace, host):
            with suppress(ValueError):  # It may be an alias.
                if any(ip_address(record) in cidr for cidr in cidrs):
                    try:
                        return await connect_tcp(record, port)
                    except OSError:
                        self._observer.refused(A_POD)
                        raise
        raise socket.gaierror(f"the cluster has no host {host}")

    async def _resolve(self, namespace: str, host: str) -> tuple[str, ...]:
        with suppress(ValueError):
            return (str(ip_address(host)),)
        host = host.rstrip(".")
        for name in (*(f"{host}.{domain}" for domain in _searches(namespace)), host):
            with suppress(ActorError):
                if name.endswith(_DOMAIN) and (records := await self._cluster.resolve(name)):
                    return records
        return ()

    def script_exec(self, stand_ins: StandIns) -> None:
        """Answer ``exec`` calls from the test's script; unmatched calls run in the container."""
        from kube_actors.node.runtimes import ProcessRuntime  # It needs Linux.

        for machine in self._cluster.faults.machines.values():
            runtime: object = machine.runtime
            if isinstance(runtime, ProcessRuntime):
                runtime.on_exec = partial(stand_ins.exec, is_real=True)

    def are_changing(self) -> bool:
        """Check whether an image is being pulled, or a pod is still expected to become stable."""
        now_s = self._observer.elapsed_s - self._observer.pulled_s
        current = {
            (pod["metadata"]["uid"], question): now_s + wait_s
            for pod in self._pods()
            for question, wait_s in open_questions(pod)
        }
        self._deadlines_s = {key: self._deadlines_s.get(key, new) for key, new in current.items()}
        return self._is_pulling or now_s < max(self._deadlines_s.values(), default=-math.inf)

    async def follow(self) -> None:
        """Record the pods' image IDs until cancelled. Raises ImageUnusable.

        While an image is being pulled, the clock does not skip idle time.
        """
        observer = self._observer
        one_user = ""
        if not has_other_ids():
            one_user = SUBORDINATE_IDS.obstacle() or f"run this command under `{mapping_command()}`"
        while True:
            changed = observer.next_change("pods", "events")
            for pod in self._pods():
                self._check_images(pod, one_user)
                for container in container_statuses(pod):
                    _, is_real, digest = container.get("imageID", "").rpartition("sha256:")
                    if is_real:
                        self._images[container["image"]] = is_real + digest
            if self._has_pull():
                await self._await_pulls()
            # A node that only asks Docker or Podman for an image does not say so.
            with anyio.move_on_after(4 * _LOOK_S if self.are_changing() else None):
                await changed.wait()

    def _check_images(self, pod: Object, one_user: str) -> None:
        """Raise ImageUnusable if a pod's image cannot be used, unless the test may be the cause.

        The test may be the cause if it injected a fault, reordered requests or restarted the
        operator. The pod is then judged like a simulated pod.
        """
        if not (problem := image_problem(pod, one_user)):
            return
        is_restarted = image_problem(pod) and RestartRequested() in self._record.remarks
        if not (self._is_reordered or is_restarted or self._record.injected):
            raise ImageUnusable(problem)

    async def _await_pulls(self) -> None:
        self._is_pulling = True
        with real_time_only():
            while self._has_pull():
                began_s = anyio.current_time()
                await anyio.sleep(_LOOK_S)
                self._observer.pulled_s += anyio.current_time() - began_s
        self._is_pulling = False

    def _has_pull(self) -> bool:
        statuses = self._statuses(lambda pod: transition(pod) == "starting")
        return any(status.state is ImageState.PULLING for _, status in statuses)

    def _statuses(self, is_wanted: Callable[[Object], bool]) -> Iterator[tuple[str, ImageStatus]]:
        """Yield each image of the pods that ``is_wanted`` accepts, with its status on each node."""
        runtimes = [each.runtime for each in self._cluster.faults.machines.values() if each.runtime]
        for pod in filter(is_wanted, self._pods()):
            containers = (*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"])
            specs = [ImageSpec(each["image"], "command" in each) for each in containers]
            specs += (
                ImageSpec(each["image"].get("reference", ""), volume=f"volume/{each['name']}")
                for each in pod["spec"].get("volumes", ())
                if each.get("image")
            )
            for spec, runtime in product(specs, runtimes):
                yield spec.image, runtime.image(pod["metadata"]["uid"], spec)

    def _pods(self) -> list[Object]:
        return [obj for key, obj in self._observer.objects.items() if key[:2] == ("", "pods")]


def _searches(namespace: str) -> tuple[str, ...]:
    return f"{namespace}.svc.{_DOMAIN}", f"svc.{_DOMAIN}", _DOMAIN
