"""Makes one run of a user's test, with new clusters, on skipped time."""

import os
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, nullcontext
from pathlib import Path
from typing import Any

import anyio
from attrs import Factory, evolve, frozen

from kube_actors.actor.loop import HelperWatch, short_collections, watch_helper
from kube_actors.api import DEFAULT_RELEASE, Object, Release
from kube_actors.campaign import captured_logs
from kube_actors.campaign.redaction import current_redactor
from kube_actors.campaign.suite import TestCase, TestProcess
from kube_actors.cluster import Cluster, NodeSpec, Timings
from kube_actors.cluster.kind_replacement import (
    OWN_KUBECONFIG,
    hide_credentials,
    prepare_for_tests,
    temporary_kubeconfig,
    wait_for_defaults,
    write_temporary_kubeconfig,
)
from kube_actors.cluster.stand_ins import Envtest, Kind, Program, serving
from kube_actors.host import skipped_time, skipping_status, tracer_process
from kube_actors.node.images import Image
from kube_actors.operators.suite.record import Run, SuiteRunPlan
from kube_actors.operators.suite.tap import Tap


@frozen
class Clusters:
    """The clusters that a test gets: the cluster in ``$KUBECONFIG``, and those of ``kind``.

    envtest's control planes have no nodes, and get none of this but the skipped time and the
    version.

    Attributes:
        setup: The objects that are applied to each cluster before the test can use the cluster.
        release: The version of Kubernetes, if the user has chosen one.
    """

    nodes: Sequence[NodeSpec]
    images: Mapping[str, Image] = Factory(dict)
    setup: Sequence[Object] = ()
    skips_idle: bool = True
    release: Release | None = None


class _StandIns:
    """The programs of envtest and of kind together, since a command does not say which it uses."""

    def __init__(self, envtest: Envtest, kind: Kind, variables: Mapping[str, str]) -> None:
        self._envtest, self._kind, self._variables = envtest, kind, variables

    @property
    def programs(self) -> Mapping[str, Program]:
        # Only the scripts' directory leads to kind, and must not hide the user's etcd or kubectl.
        envtest = {f"envtest/{name}": run for name, run in self._envtest.programs.items()}
        return {**envtest, **self._kind.programs}

    def environment(self, scripts: Path) -> dict[str, str | None]:
        ours = self._envtest.environment(scripts / "envtest") | self._kind.environment(scripts)
        users = {name: self._variables[name] for name in self._variables if name != "KUBECONFIG"}
        merged = {**ours, **users, **{name: value for name, value in ours.items() if value}}
        if path := users.get("PATH"):
            merged["PATH"] = f"{scripts}{os.pathsep}{path}"
        return merged


def run_test(
    test: TestCase, plan: SuiteRunPlan, clusters: Clusters, limit_s: float, *, has_kubeconfig: bool
) -> Run:
    """Run a test once, and end it after ``limit_s`` on its own clock.

    ``$KUBECONFIG`` leads to a cluster if ``has_kubeconfig``, and else is an empty file. Raises
    HelperDied, and the errors of a cluster's start.
    """
    notes: list[str] = []
    began_s = time.monotonic()
    with (
        skipped_time(notes.append) if clusters.skips_idle else nullcontext(),
        short_collections(),
        captured_logs(lambda record: None),
    ):
        run = anyio.run(_run, test, plan, clusters, limit_s, has_kubeconfig, notes)
        notes += skipping_status().notes
    return evolve(run, cost_s=time.monotonic() - began_s, notes=tuple(notes))


async def _run(
    test: TestCase,
    plan: SuiteRunPlan,
    clusters: Clusters,
    limit_s: float,
    has_kubeconfig: bool,
    notes: list[str],
) -> Run:
    async with AsyncExitStack() as stack:
        helpers = stack.enter_context(HelperWatch())
        kubeconfig = stack.enter_context(temporary_kubeconfig())
        hiding = hide_credentials(stack.enter_context(ExitStack()), kubeconfig)
        tasks = await stack.enter_async_context(anyio.create_task_group())
        stack.callback(tasks.cancel_scope.cancel)
        if tracer := tracer_process():
            watch_helper(tracer)
        helpers.interrupt(tasks)
        process = TestProcess(test, kubeconfig.parent, hiding.prefix)
        tap = Tap(plan, process, tasks)
        release = clusters.release or DEFAULT_RELEASE

        @asynccontextmanager
        async def running(
            arguments: dict[str, Any], prepare: Callable[[Cluster], None] = lambda _: None
        ) -> AsyncIterator[Cluster]:
            defaults: dict[str, Any] = {
                "masters": 1,
                "nodes": clusters.nodes,
                "images": clusters.images,
                "listen": "127.0.0.1:0",
                "pod_network": "auto",
                "kubernetes_version": str(release),
                "timings": Timings(paced_controllers=True),
            }
            prepare(cluster := Cluster(**defaults | arguments))
            async with cluster:
                await (wait_for_defaults if arguments else prepare_for_tests)(cluster)
                if clusters.setup:
                    await cluster.client.apply(list(clusters.setup))
                tap.attach(cluster)
                yield cluster

        envtest = Envtest(on_start=tap.attach, release=clusters.release)
        kind = Kind(running, clusters.nodes, clusters.release)
        stand_ins = _StandIns(envtest, kind, test.variables)
        environment = await stack.enter_async_context(
            serving(stand_ins, kubeconfig, notes.append, hiding)
        )
        cluster = await stack.enter_async_context(running({})) if has_kubeconfig else None
        if cluster:
            write_temporary_kubeconfig(kubeconfig, cluster.kubeconfig)
            environment[OWN_KUBECONFIG] = str(kubeconfig)
        outcome = await process.run(
            environment, limit_s, cluster.wiring.fabric if cluster else None
        )
        current_redactor().update(redactor := tap.redactor(clusters.setup))
        lines = zip(outcome.output, redactor.lines(outcome.texts), strict=True)
        output = tuple(line._replace(text=text) for line, text in lines)
        run = redactor.data(tap.record(evolve(outcome, output=())))
        outcome = evolve(run.outcome, output=output)
        return evolve(run, plan=plan, outcome=outcome, uses_kubeconfig=cluster in tap.used)
